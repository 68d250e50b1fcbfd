//! The operations, and the transactions that a seed makes of them.

use std::fmt::{self, Display, Formatter};

const FILE: &str = include_str!("../../../pairs/operations.sql");
/// The sections that come before the operations.
const FIXED_SECTIONS: usize = 4;
/// Its function blocks a thread, and there is only one.
const ONLY_ON_PROCESSES: &str = "advisory lock";

pub(crate) const COMMIT_PREPARED: &str = "COMMIT PREPARED 'first'";
pub(crate) const COUNT_PADDING: &str = "SELECT count(*) FROM padding";
/// Enough to be flushed under small thresholds.
pub(crate) const PADDING_ROWS: i64 = 40;

/// How the first transaction of a pair commits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Path {
    /// Everything lies in one shard. On the other paths each table has its own.
    OnePhase,
    Parallel,
    /// SERIALIZABLE, which has reads to validate.
    TwoPhase,
    Large,
    Prepared,
    Deferred,
}

const PATHS: [Path; 6] = [Path::OnePhase, Path::Parallel, Path::TwoPhase, Path::Large, Path::Prepared, Path::Deferred];

/// Statements between which nothing is put.
pub(crate) type Step = Vec<String>;

pub(crate) struct Pair {
    names: [&'static str; 2],
    pub(crate) path: Path,
    pub(crate) first: Vec<Step>,
    pub(crate) second: Vec<Step>,
}

impl Display for Pair {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        write!(out, "{} ({:?}) against {}", self.names[0], self.path, self.names[1])
    }
}

pub(crate) struct Operations(Vec<(&'static str, Vec<&'static str>)>);

impl Operations {
    pub(crate) fn read() -> Self {
        let mut sections: Vec<(&str, Vec<&str>)> = Vec::new();
        for line in FILE.lines().filter(|line| !line.is_empty() && !line.starts_with("--")) {
            match line.strip_prefix('[') {
                Some(name) => sections.push((name.trim_end_matches(']'), Vec::new())),
                None => sections.last_mut().expect("a statement lies in a section").1.push(line),
            }
        }
        sections.retain(|(name, _)| *name != ONLY_ON_PROCESSES);
        Self(sections)
    }

    pub(crate) fn section(&self, name: &str) -> &[&'static str] {
        &self.0.iter().find(|(known, _)| *known == name).expect("the section is there").1
    }

    pub(crate) fn seeds(&self) -> u64 {
        ((self.0.len() - FIXED_SECTIONS).pow(2) * PATHS.len()) as u64
    }

    pub(crate) fn pair(&self, seed: u64) -> Pair {
        assert!(seed < self.seeds(), "there are {} seeds", self.seeds());
        let (all, seed) = (&self.0[FIXED_SECTIONS..], seed as usize);
        let (path, number) = (PATHS[seed % PATHS.len()], seed / PATHS.len());
        let (first, second) = (&all[number / all.len()], &all[number % all.len()]);
        Pair {
            names: [first.0, second.0],
            path,
            first: transaction(&first.1, "7", path),
            second: transaction(&second.1, "8", Path::OnePhase),
        }
    }
}

fn transaction(lines: &[&str], who: &str, path: Path) -> Vec<Step> {
    let pad = format!("INSERT INTO padding SELECT generate_series(1, {PADDING_ROWS})");
    let (begin, end): (String, &[&str]) = match path {
        Path::OnePhase => ("BEGIN".to_owned(), &["COMMIT"]),
        Path::Parallel => (format!("BEGIN; {pad}"), &["COMMIT"]),
        Path::TwoPhase => (format!("BEGIN ISOLATION LEVEL SERIALIZABLE; {COUNT_PADDING}; {pad}"), &["COMMIT"]),
        Path::Large => (
            format!("BEGIN; SET LOCAL sharddb.small_thresholds = on; {pad}"),
            &["SELECT count(*) FROM padding; COMMIT"],
        ),
        Path::Prepared => (format!("BEGIN; {pad}"), &["PREPARE TRANSACTION 'first'", COMMIT_PREPARED]),
        Path::Deferred => ("BEGIN; SET CONSTRAINTS ALL DEFERRED".to_owned(), &["COMMIT"]),
    };
    let first = format!("{begin}; {}", lines[0]);
    let steps = [first.as_str()].into_iter().chain(lines[1..].iter().copied()).chain(end.iter().copied());
    steps.map(|step| step.replace("$who", who).split("; ").map(str::to_owned).collect()).collect()
}
