//! SQLx: its migrations up, down and up again, then typed queries through a pool.

use std::path::Path;

use futures_util::TryStreamExt;
use sqlx::{Acquire, FromRow, PgPool, Row, migrate::Migrator, postgres::PgPoolOptions};

#[derive(FromRow, Debug, PartialEq)]
struct Note {
    id: i64,
    text: String,
    tags: Vec<String>,
    words: Option<i32>,
}

async fn migrate(pool: &PgPool) -> Result<(), sqlx::Error> {
    let migrator = Migrator::new(Path::new("migrations")).await?;
    migrator.run(pool).await?;
    migrator.undo(pool, 20240101000000).await?;
    migrator.run(pool).await?;
    // Nothing is left to do, and what was done is found unchanged.
    migrator.run(pool).await?;
    Ok(())
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), sqlx::Error> {
    let url = std::env::var("DATABASE_URL").expect("DATABASE_URL is set");
    let pool = PgPoolOptions::new().max_connections(3).connect(&url).await?;
    migrate(&pool).await?;

    let texts: Vec<String> = (1..=50).map(|n| "word ".repeat(n)).collect();
    let add = "insert into notes (text, tags, words) select t, array['long'], count_words(t) from unnest($1::text[]) t";
    assert_eq!(sqlx::query(add).bind(&texts).execute(&pool).await?.rows_affected(), 50);
    let find = "select id, text, tags, words from notes where words = $1";
    let note: Note = sqlx::query_as(find).bind(2).fetch_one(&pool).await?;
    assert_eq!(note, Note { id: 2, text: "word word ".into(), tags: vec!["long".into()], words: Some(2) });

    let mut transaction = pool.begin().await?;
    let mut nested = transaction.begin().await?;
    sqlx::query("delete from notes").execute(&mut *nested).await?;
    nested.rollback().await?;
    let left = sqlx::query_scalar::<_, i64>("select count(*) from notes").fetch_one(&mut *transaction).await?;
    transaction.commit().await?;
    assert_eq!(left, 50);

    let mut rows = sqlx::query("select words from notes order by id").fetch(&pool);
    let mut words = 0;
    while let Some(row) = rows.try_next().await? {
        words += row.get::<i32, _>(0);
    }
    assert_eq!(words, 1275);
    drop(rows);
    let error = sqlx::query("insert into notes (text) values (null)").execute(&pool).await.expect_err("text is needed");
    assert_eq!(error.as_database_error().map(|error| error.kind()), Some(sqlx::error::ErrorKind::NotNullViolation));
    Ok(())
}
