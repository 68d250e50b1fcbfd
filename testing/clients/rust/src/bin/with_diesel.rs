//! Diesel: its migrations and its query builder.

use diesel::{
    prelude::*,
    result::{DatabaseErrorKind, Error},
    upsert::excluded,
};
use diesel_migrations::{FileBasedMigrations, MigrationHarness};

diesel::table! {
    users (id) { id -> Integer, name -> Text, karma -> Nullable<BigInt>, }
}
diesel::table! {
    posts (id) { id -> Integer, author -> Integer, title -> Text, labels -> Array<Text>, }
}
diesel::joinable!(posts -> users (author));
diesel::allow_tables_to_appear_in_same_query!(users, posts);

fn main() {
    let url = std::env::var("DATABASE_URL").expect("DATABASE_URL is set");
    let mut connection = PgConnection::establish(&url).expect("the server answers");
    let migrations = FileBasedMigrations::from_path("diesel").expect("the migrations are there");
    connection.run_pending_migrations(migrations.clone()).expect("migrations run");
    connection.revert_last_migration(migrations.clone()).expect("the last one is undone");
    connection.run_pending_migrations(migrations).expect("migrations run again");
    program(&mut connection).expect("queries run");
}

fn program(connection: &mut PgConnection) -> QueryResult<()> {
    let names = ["Ada", "Bob", "Cid"].map(|name| users::name.eq(name));
    let ids: Vec<i32> =
        diesel::insert_into(users::table).values(&names[..]).returning(users::id).get_results(connection)?;
    let titles = ids
        .iter()
        .map(|id| (posts::author.eq(id), posts::title.eq(format!("Post of {id}")), posts::labels.eq(vec!["new"])));
    diesel::insert_into(posts::table).values(titles.collect::<Vec<_>>()).execute(connection)?;

    let raised = diesel::insert_into(users::table)
        .values((users::id.eq(ids[0]), users::name.eq("Ada"), users::karma.eq(5)))
        .on_conflict(users::name)
        .do_update()
        .set(users::karma.eq(excluded(users::karma)))
        .returning(users::karma)
        .get_result::<Option<i64>>(connection)?;
    assert_eq!(raised, Some(5));

    let found: Vec<(String, String)> = users::table
        .inner_join(posts::table)
        .filter(users::karma.is_null().and(posts::labels.contains(vec!["new"])).and(users::id.eq_any(&ids)))
        .select((users::name, posts::title))
        .order(users::name.desc())
        .load(connection)?;
    assert_eq!(found.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>(), ["Cid", "Bob"]);

    let outcome = connection.transaction::<_, Error, _>(|connection| {
        diesel::delete(posts::table).execute(connection)?;
        diesel::update(users::table).set(users::name.eq("Ada")).execute(connection)
    });
    assert!(matches!(outcome, Err(Error::DatabaseError(DatabaseErrorKind::UniqueViolation, _))), "{outcome:?}");
    assert_eq!(posts::table.count().get_result::<i64>(connection)?, 3);
    connection
        .build_transaction()
        .serializable()
        .read_only()
        .run(|connection| users::table.count().get_result::<i64>(connection))?;
    Ok(())
}
