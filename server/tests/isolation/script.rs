//! Running a case: sessions side by side, one step at a time.

use std::{collections::BTreeMap, fmt::Write as _, time::Duration};

use tokio::{
    sync::{mpsc, oneshot},
    time::timeout,
};
use tokio_postgres::{Client, NoTls, SimpleQueryMessage};

/// A step that has not answered after this long counts as blocked. Generous: a slow machine must not look like a wait.
const BLOCKED_AFTER: Duration = Duration::from_millis(1500);
/// The same for a step that is expected to answer, such as DDL that makes shards on a loaded machine.
const ANSWERED_WITHIN: Duration = Duration::from_secs(60);
/// How long a blocked step is given to go on after each later step, unless it is expected to.
const SETTLE: Duration = Duration::from_millis(400);

/// A case.
pub(crate) struct Script {
    steps: Vec<(String, String)>,
    /// For each step, whether it is expected to answer without a wait; empty while recording.
    answers: Vec<bool>,
    /// For each step, the sessions that are expected to go on after it.
    unblocks: Vec<Vec<String>>,
}

impl Script {
    /// Reads `session> statement` lines; `#` starts a comment.
    pub(crate) fn parse(text: &str) -> Self {
        let lines = text.lines().filter(|line| !line.starts_with('#') && !line.trim().is_empty());
        let steps = lines
            .map(|line| {
                let (session, statement) = line.split_once("> ").expect("a step is `session> statement`");
                (session.to_owned(), statement.to_owned())
            })
            .collect();
        Self { steps, answers: Vec::new(), unblocks: Vec::new() }
    }

    /// Gives the steps that an expectation does not show as blocked all the time that they need.
    pub(crate) fn expecting(self, expected: &str) -> Self {
        let (mut answers, mut unblocks) = (Vec::new(), Vec::<Vec<String>>::new());
        for line in expected.lines() {
            if !line.starts_with(' ') {
                answers.push(!line.ends_with("-> blocked"));
                unblocks.push(Vec::new());
            } else if let (Some((session, _)), Some(last)) = (line.trim().split_once(" goes on"), unblocks.last_mut()) {
                last.push(session.to_owned());
            }
        }
        Self { answers, unblocks, ..self }
    }
}

struct Session {
    statements: mpsc::UnboundedSender<(String, oneshot::Sender<String>)>,
    blocked: Option<oneshot::Receiver<String>>,
}

/// Runs a case on a fresh table and answers what each step showed.
pub(crate) fn run(script: &Script, address: &str, with: &str) -> String {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async {
        let setup = connect(address).await;
        let schema = format!("isolation_{:08x}", rand::random::<u32>());
        let table = format!("create table test (id int primary key, value int){with}");
        for statement in [
            format!("create schema {schema}"),
            format!("set search_path = {schema}"),
            table,
            "insert into test (id, value) values (1, 10), (2, 20)".to_owned(),
        ] {
            setup.simple_query(&statement).await.unwrap_or_else(|error| panic!("{statement}: {error}"));
        }
        let shown = run_steps(script, address, &schema, with).await;
        setup.simple_query(&format!("drop schema {schema} cascade")).await.expect("the schema can be dropped");
        shown
    })
}

async fn run_steps(script: &Script, address: &str, schema: &str, with: &str) -> String {
    let mut sessions: BTreeMap<&str, Session> = BTreeMap::new();
    let mut shown = String::new();
    for (at, (name, statement)) in script.steps.iter().enumerate() {
        if !sessions.contains_key(name.as_str()) {
            sessions.insert(name, open(address, schema).await);
        }
        let session = sessions.get_mut(name.as_str()).expect("the session is open");
        if let Some(answer) = session.blocked.take() {
            let answer = answer.await.expect("a blocked step answers in the end");
            writeln!(shown, "  {name} goes on -> {answer}").expect("text");
        }
        let (answer, mut answered) = oneshot::channel();
        let sql = statement.replace(" $WITH", with).replace("$OTHER", &format!("{schema}_other"));
        session.statements.send((sql, answer)).expect("the session lives");
        let patience = if script.answers.get(at) == Some(&true) { ANSWERED_WITHIN } else { BLOCKED_AFTER };
        match timeout(patience, &mut answered).await {
            Ok(answer) => {
                let answer = answer.expect("a step answers");
                writeln!(shown, "{name}> {statement} -> {answer}").expect("text");
            }
            Err(_) => {
                writeln!(shown, "{name}> {statement} -> blocked").expect("text");
                session.blocked = Some(answered);
            }
        }
        show_unblocked(&mut sessions, script.unblocks.get(at).map_or(&[], Vec::as_slice), &mut shown).await;
    }
    shown
}

async fn show_unblocked(sessions: &mut BTreeMap<&str, Session>, expected: &[String], shown: &mut String) {
    for (name, session) in sessions {
        let Some(mut answer) = session.blocked.take() else { continue };
        let patience = if expected.iter().any(|one| one == name) { ANSWERED_WITHIN } else { SETTLE };
        match timeout(patience, &mut answer).await {
            Ok(answer) => writeln!(shown, "  {name} goes on -> {}", answer.expect("a step answers")).expect("text"),
            Err(_) => session.blocked = Some(answer),
        }
    }
}

async fn open(address: &str, schema: &str) -> Session {
    let client = connect(address).await;
    client.simple_query(&format!("set search_path = {schema}")).await.expect("the search path can be set");
    let (statements, mut queue) = mpsc::unbounded_channel::<(String, oneshot::Sender<String>)>();
    tokio::spawn(async move {
        while let Some((statement, answer)) = queue.recv().await {
            let shown = show(client.simple_query(&statement).await);
            let _gone = answer.send(shown);
        }
    });
    Session { statements, blocked: None }
}

async fn connect(address: &str) -> Client {
    let (client, connection) = tokio_postgres::connect(address, NoTls).await.expect("the server answers");
    tokio::spawn(connection);
    client
}

fn show(result: Result<Vec<SimpleQueryMessage>, tokio_postgres::Error>) -> String {
    let messages = match result {
        Ok(messages) => messages,
        Err(error) => {
            return match error.code() {
                Some(code) => format!("error {}", code.code()),
                None => format!("lost connection: {error}"),
            };
        }
    };
    let mut rows = Vec::new();
    let mut count = 0;
    for message in messages {
        match message {
            SimpleQueryMessage::Row(row) => {
                let values: Vec<&str> = (0..row.len()).map(|i| row.get(i).unwrap_or("null")).collect();
                rows.push(format!("({})", values.join(", ")));
            }
            SimpleQueryMessage::CommandComplete(n) => count = n,
            _ => {}
        }
    }
    if rows.is_empty() { format!("ok {count}") } else { rows.join(" ") }
}
