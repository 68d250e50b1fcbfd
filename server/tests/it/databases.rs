//! Statements that need a database to themselves, beside the server's own sessions.

use catalog_store::BOOTSTRAP_ROLE;
use session::Session;

use crate::{
    cluster::value,
    reclaim::{connect, run, serve},
    transactions::Fixture,
};

#[test]
fn a_background_task_keeps_no_database_from_being_copied_renamed_or_dropped() {
    run(async {
        let fixture = Fixture::new().await;
        let (engine, server) = serve(&fixture).await;
        let client = connect(&server).await;
        value(&client, "CREATE DATABASE busy").await;
        let oid = value(&client, "SELECT oid FROM pg_database WHERE datname = 'busy'").await;
        let database = types::Oid(oid.parse().expect("an OID"));
        let mut worker = Session::for_worker(&engine, database, BOOTSTRAP_ROLE, "task", &[]).await.expect("a session");
        worker.execute_text("CREATE TABLE public.t (id int)").await.expect("a table");
        for statement in
            ["CREATE DATABASE twin TEMPLATE busy", "ALTER DATABASE busy RENAME TO gone", "DROP DATABASE gone"]
        {
            value(&client, statement).await;
        }
        let left = "SELECT string_agg(datname, ' ') FROM pg_database WHERE datname IN ('busy', 'twin', 'gone')";
        assert_eq!(value(&client, left).await, "twin");
        assert!(worker.execute_text("INSERT INTO public.t VALUES (1)").await.is_err());
        worker.close().await;
    });
}
