//! Compares ShardDB with PostgreSQL, statement by statement, and writes `docs/compatibility.md`.
//!
//! `compare POSTGRESQL SHARDDB FOLDER` as arguments of the test binary runs psql's scripts in the folder (PostgreSQL's own
//! regression files are meant) and then the corpus on both servers: in two databases of PostgreSQL, since what PostgreSQL
//! itself answers differently twice is not counted, and in one of ShardDB. A difference of the corpus that is meant is marked
//! there (`onlyif`, `skipif`) and has its reason in a comment, `Differs: …`; one of PostgreSQL's files is in `meant.txt`.
//!
//! Messages, notices and plans are not compared.

mod corpus;
mod meant;
mod order;
mod outcome;
mod report;
mod script;
mod server;
mod steps;
mod tally;

use std::{
    fs,
    io::{self, Write},
    path::{Path, PathBuf},
    sync::Mutex,
    thread::{self, Scope},
};

pub(crate) use self::corpus::without_reason;
use self::{
    report::{Report, Section},
    server::{Database, Target},
    steps::{Engine, Step, play},
    tally::Tally,
};

/// The script that others need to have run before them.
const PREPARATION: &str = "test_setup";
/// How many files run at once, of the scripts and of the corpus.
const HANDS: usize = 4;
/// What PostgreSQL's own runner tells its sessions.
const SCRIPT_SETTINGS: &str = "SET datestyle = 'Postgres, MDY'; SET timezone = 'PST8PDT'; \
                               SET intervalstyle = 'postgres_verbose'; SET extra_float_digits = 0";
const CORPUS_SETTINGS: &str = "SET timezone = 'UTC'";

/// Runs the comparison if the arguments ask for it; answers whether they did.
pub(crate) fn asked(arguments: &[String], corpus: &[PathBuf]) -> bool {
    let [word, postgresql, sharddb, folder] = arguments else { return false };
    if word != "compare" {
        return false;
    }
    let scripts = Scripts::of(Path::new(folder));
    let corpus = &Vec::from_iter(corpus.iter().filter(|path| corpus::is_comparable(path)).cloned());
    let sections = [
        Section {
            title: "PostgreSQL's regression files",
            files: scripts.files.len() + scripts.preparation.iter().len(),
            tallies: Vec::new(),
            meant: Vec::new(),
        },
        Section {
            title: "The corpus of this project",
            files: corpus.len(),
            tallies: Vec::new(),
            meant: corpus.iter().flat_map(|path| corpus::meant(path)).collect(),
        },
    ];
    let comparison = Comparison {
        postgresql: Target::new(postgresql),
        sharddb: Target::new(sharddb),
        report: Report {
            path: Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/compatibility.md"),
            sections: Mutex::new(sections),
        },
    };
    thread::scope(|scope| in_shares(scope, &scripts.files, |share| comparison.scripts(&scripts.preparation, share)));
    // Not beside them: a script lists the prepared transactions of the whole server, and the corpus makes some.
    thread::scope(|scope| in_shares(scope, corpus, |share| comparison.corpus(share)));
    true
}

/// A line for whoever waits.
fn say(line: &str) {
    // Nobody reads it any more: the table is written all the same.
    let _closed = writeln!(io::stdout().lock(), "{line}");
}

/// The scripts of a folder.
struct Scripts {
    preparation: Option<PathBuf>,
    /// The others, by name.
    files: Vec<PathBuf>,
}

impl Scripts {
    fn of(folder: &Path) -> Self {
        let mut files: Vec<PathBuf> = fs::read_dir(folder)
            .expect("the folder can be listed")
            .map(|entry| entry.expect("an entry can be read").path())
            .filter(|path| path.extension().is_some_and(|extension| extension == "sql"))
            .collect();
        files.sort();
        let preparation = files.iter().position(|path| title(path) == PREPARATION).map(|at| files.remove(at));
        Self { preparation, files }
    }
}

/// The name of a script.
fn title(path: &Path) -> String {
    path.file_stem().unwrap_or_default().to_string_lossy().into_owned()
}

struct Comparison {
    postgresql: Target,
    sharddb: Target,
    /// Its sections are the scripts and the corpus.
    report: Report<2>,
}

/// Two databases of PostgreSQL and one of ShardDB, which all get the same statements.
struct Databases<'a> {
    postgresql: [Database<'a>; 2],
    sharddb: Database<'a>,
}

impl Comparison {
    fn databases(&self) -> Databases<'_> {
        let postgresql = [self.postgresql.create_database(), self.postgresql.create_database()];
        Databases { postgresql, sharddb: self.sharddb.create_database() }
    }

    /// Runs scripts in one database, one after the other, after the one that prepares it.
    fn scripts(&self, preparation: &Option<PathBuf>, files: &[&PathBuf]) {
        let databases = self.databases();
        for path in preparation.iter().chain(files.iter().copied()) {
            self.report.add(0, databases.compare(title(path), SCRIPT_SETTINGS, &script::steps(path)));
        }
        databases.forget();
    }

    /// Runs files of the corpus, each in databases of its own.
    fn corpus(&self, files: &[&PathBuf]) {
        for path in files {
            let databases = self.databases();
            self.report.add(1, databases.compare(crate::files::title(path), CORPUS_SETTINGS, &corpus::steps(path)));
            databases.forget();
        }
    }
}

/// Deals files out to several hands.
fn in_shares<'scope, 'env>(
    scope: &'scope Scope<'scope, 'env>,
    files: &'env [PathBuf],
    work: impl Fn(&[&PathBuf]) + Copy + Send + 'scope,
) {
    for hand in 0..HANDS {
        scope.spawn(move || work(&files.iter().skip(hand).step_by(HANDS).collect::<Vec<_>>()));
    }
}

impl Databases<'_> {
    fn compare(&self, name: String, settings: &str, steps: &[Step]) -> Tally {
        // PostgreSQL's two runs follow each other: they would get in each other's way with roles.
        let (postgresql, sharddb) = thread::scope(|scope| {
            let sharddb = scope.spawn(|| play(&self.sharddb, Engine::ShardDb, settings, steps));
            let postgresql = self.postgresql.each_ref().map(|one| play(one, Engine::PostgreSql, settings, steps));
            (postgresql, sharddb.join().expect("every step can be taken"))
        });
        let tally = Tally::of(name, steps, &postgresql, &sharddb);
        tally.differences.iter().for_each(|difference| say(difference));
        say(&tally.row());
        tally
    }

    fn forget(self) {
        self.postgresql.into_iter().for_each(Database::forget);
        self.sharddb.forget();
    }
}
