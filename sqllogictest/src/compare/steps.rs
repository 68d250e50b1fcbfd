//! What is done on a server, one step after the other, and what it answers.

use std::collections::HashMap;

use super::{
    outcome::Outcome,
    server::{Database, Session},
};

/// Which server runs a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Engine {
    PostgreSql,
    ShardDb,
}

/// One step of a file.
#[derive(Clone, Debug)]
pub(crate) struct Step {
    /// Where it begins in the file, from one.
    pub(crate) line: u32,
    /// Which of the file's sessions does it.
    pub(crate) session: String,
    pub(crate) act: Act,
}

/// What a step does.
#[derive(Clone, Debug)]
pub(crate) enum Act {
    /// Sends a statement, and what it wants to copy.
    Ask { sql: String, data: Option<Vec<u8>>, only: Option<Engine> },
    /// Begins the session anew, perhaps as another user.
    Connect { user: Option<String> },
}

/// Takes the steps in sessions of their own and answers what each of them does; `None` where nothing was asked.
pub(crate) fn play(database: &Database<'_>, engine: Engine, settings: &str, steps: &[Step]) -> Vec<Option<Outcome>> {
    let mut sessions = Sessions { database, engine, settings, open: HashMap::new() };
    steps.iter().map(|step| sessions.take(step)).collect()
}

struct Sessions<'a> {
    database: &'a Database<'a>,
    engine: Engine,
    settings: &'a str,
    open: HashMap<String, Session>,
}

impl Sessions<'_> {
    fn take(&mut self, step: &Step) -> Option<Outcome> {
        match &step.act {
            Act::Connect { user } => {
                self.open.remove(&step.session);
                self.connect(&step.session, user.as_deref());
                None
            }
            Act::Ask { only: Some(only), .. } if *only != self.engine => None,
            Act::Ask { sql, data, .. } => Some(self.ask(&step.session, sql, data.as_deref())),
        }
    }

    /// A session that does not come about shows at its next statement.
    fn connect(&mut self, name: &str, user: Option<&str>) {
        if let Ok(session) = self.database.connect(user, self.settings) {
            self.open.insert(name.to_owned(), session);
        }
    }

    fn ask(&mut self, name: &str, sql: &str, data: Option<&[u8]>) -> Outcome {
        if !self.open.contains_key(name) {
            self.connect(name, None);
        }
        let Some(session) = self.open.get_mut(name) else { return Outcome::Lost };
        session.ask(sql, data).unwrap_or_else(|_gone| {
            self.open.remove(name);
            Outcome::Lost
        })
    }
}
