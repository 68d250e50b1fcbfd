//! tokio-postgres: jobs of a queue that workers take, pipelined.

use futures_util::{SinkExt, future::join_all};
use tokio_postgres::{Client, Error, NoTls, error::SqlState, types::Type};

async fn connect() -> Client {
    let url = std::env::var("DATABASE_URL").expect("DATABASE_URL is set");
    let (client, connection) = tokio_postgres::connect(&url, NoTls).await.expect("the server answers");
    tokio::spawn(connection);
    client
}

async fn fill(client: &Client) -> Result<(), Error> {
    client
        .batch_execute(
            "create type state as enum ('waiting', 'done');
             create table jobs (id int primary key, state state not null default 'waiting', input text[], result float8);",
        )
        .await?;
    let sink = client.copy_in("copy jobs (id, input) from stdin").await?;
    futures_util::pin_mut!(sink);
    let lines: String = (0..100).map(|id| format!("{id}\t{{a,{id}}}\n")).collect();
    sink.send(bytes(lines)).await?;
    assert_eq!(sink.finish().await?, 100);
    Ok(())
}

fn bytes(text: String) -> std::io::Cursor<Vec<u8>> {
    std::io::Cursor::new(text.into_bytes())
}

async fn work(mut client: Client) -> Result<usize, Error> {
    let mut done = 0;
    loop {
        let transaction = client.transaction().await?;
        let take = "select id, input from jobs where state = 'waiting' order by id limit 5 for update skip locked";
        let jobs = transaction.query(take, &[]).await?;
        if jobs.is_empty() {
            return Ok(done);
        }
        let finish = transaction
            .prepare_typed("update jobs set state = 'done', result = $2 where id = $1", &[Type::INT4, Type::FLOAT8])
            .await?;
        let updates = jobs.iter().map(|job| {
            let (id, input): (i32, Vec<String>) = (job.get(0), job.get("input"));
            assert_eq!(input[1], id.to_string());
            let (transaction, finish) = (&transaction, &finish);
            async move { transaction.execute(finish, &[&id, &f64::from(id)]).await }
        });
        for updated in join_all(updates).await {
            assert_eq!(updated?, 1);
        }
        transaction.commit().await?;
        done += jobs.len();
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Error> {
    let client = connect().await;
    fill(&client).await?;
    let workers = join_all([work(connect().await), work(connect().await), work(connect().await)]).await;
    assert_eq!(workers.into_iter().collect::<Result<Vec<_>, _>>()?.iter().sum::<usize>(), 100);

    let row =
        client.query_one("select sum(result), max(state), count(*) filter (where id > $1) from jobs", &[&89]).await?;
    assert_eq!((row.get::<_, f64>(0), row.get::<_, i64>(2)), (4950.0, 10));
    assert_eq!(row.columns()[1].type_().name(), "state");

    let error = client.execute("insert into jobs (id) values ($1)", &[&1]).await.expect_err("the key exists");
    assert_eq!(error.code(), Some(&SqlState::UNIQUE_VIOLATION));
    let statement = client.prepare("select $1::text::jsonb ->> 'a' as a, $2::timestamptz as at").await?;
    assert_eq!(statement.params(), [Type::TEXT, Type::TIMESTAMPTZ]);
    let now = std::time::SystemTime::now();
    let row = client.query_one(&statement, &[&"{\"a\": \"b\"}", &now]).await?;
    assert_eq!(row.get::<_, &str>("a"), "b");
    // PostgreSQL keeps microseconds.
    let kept: std::time::SystemTime = row.get("at");
    assert!(now.duration_since(kept).is_ok_and(|lost| lost.as_micros() < 2));
    Ok(())
}
