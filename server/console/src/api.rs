//! The JSON API, as docs/console.md describes it.

use axum::{
    Extension, Json, Router,
    extract::{State, rejection::JsonRejection},
    http::StatusCode,
    routing::{get, post},
};
use client::{Detail, Limits, Report};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::{
    Console, Visitor,
    error::Error,
    sessions::{Caller, Credentials},
};

/// Of the answer to a user's own statements: what a page can show.
const LIMITS: Limits = Limits { rows: 1000, bytes: 8 << 20 };

/// Each path with its query. The comment in them keeps them out of the list of statements.
const VIEWS: [(&str, &str); 12] = [
    ("/health", include_str!("../views/health.sql")),
    ("/history", include_str!("../views/history.sql")),
    ("/nodes", include_str!("../views/nodes.sql")),
    ("/shards", include_str!("../views/shards.sql")),
    ("/events", include_str!("../views/events.sql")),
    ("/jobs", include_str!("../views/jobs.sql")),
    ("/statements", include_str!("../views/statements.sql")),
    ("/connections", include_str!("../views/connections.sql")),
    ("/activity", include_str!("../views/activity.sql")),
    ("/tables", include_str!("../views/tables.sql")),
    ("/settings", include_str!("../views/settings.sql")),
    ("/advice", include_str!("../views/advice.sql")),
];

type Body<T> = Result<Json<T>, JsonRejection>;
type Reply = Result<Json<Value>, Error>;

pub(crate) fn routes() -> Router<Console> {
    let actions = Router::new()
        .route("/login", post(log_in))
        .route("/logout", post(log_out))
        .route("/cancel", post(cancel))
        .route("/sql", post(sql))
        .route("/plan", post(plan));
    VIEWS.into_iter().fold(actions, |routes, (path, query)| routes.route(path, get(move |caller| view(caller, query))))
}

async fn log_in(
    State(console): State<Console>,
    Extension(visitor): Extension<Visitor>,
    body: Body<Credentials>,
) -> Reply {
    Ok(Json(json!({"token": Caller::log_in(console, visitor, body?.0).await?})))
}

async fn log_out(caller: Caller) -> Json<Value> {
    caller.log_out();
    Json(json!({}))
}

async fn view(caller: Caller, query: &str) -> Reply {
    let result = caller.query(query).await?;
    Ok(Json(json!({"rows": result.objects(), "truncated": result.truncated})))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Cancel {
    pid: i32,
    #[serde(default)]
    terminate: bool,
}

async fn cancel(caller: Caller, body: Body<Cancel>) -> Reply {
    let Cancel { pid, terminate } = body?.0;
    let function = if terminate { "pg_terminate_backend" } else { "pg_cancel_backend" };
    let result = caller.query(&format!("SELECT /* console */ {function}({pid}) AS found")).await?;
    Ok(Json(json!(result.objects().pop())))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Script {
    sql: String,
}

/// On a connection of its own, so that a closed tab leaves no transaction open.
async fn sql(caller: Caller, body: Body<Script>) -> Reply {
    let Script { sql } = body?.0;
    let mut connection = caller.connect(None).await?;
    connection.ask(&sql).await?;
    let answer = connection.read_answer(LIMITS).await?;
    let shown =
        |it: &Report| json!({"sqlstate": it.state, "message": it.message, "text": it.show(&sql, Detail::Plain)});
    Ok(Json(json!({
        "results": answer.results,
        "notices": answer.notices.iter().map(shown).collect::<Value>(),
        "error": answer.error.as_ref().map(shown),
        "rolled_back": answer.in_transaction,
    })))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Explain {
    sql: String,
    database: Option<String>,
    #[serde(default)]
    analyze: bool,
}

/// The statement may be another role's, so it is held to one statement in a transaction that cannot write.
async fn plan(caller: Caller, body: Body<Explain>) -> Reply {
    let Explain { sql, database, analyze } = body?.0;
    let mut connection = caller.connect(database).await?;
    connection.query("BEGIN /* console */ READ ONLY").await?;
    connection
        .prepare("plan", &format!("EXPLAIN /* console */ (FORMAT JSON, VERBOSE, ANALYZE {analyze}) {sql}"))
        .await?;
    connection.ask_prepared("plan", &[]).await?;
    let rows = connection.read_answer(LIMITS).await?.into_last()?.objects();
    let plan = rows.first().and_then(|row| row.values().next()?.get(0)).cloned();
    plan.map(Json).ok_or_else(|| Error::new(StatusCode::BAD_REQUEST, "the plan is too large to show"))
}
