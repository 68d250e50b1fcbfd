//! Stretches each construct that can be repeated or nested (`constructs.txt`) to 10, 1,000 and 100,000.
//!
//! Up to the size that its line names it must work; beyond, it may fail with an error of its own. The server must stay alive and
//! within its memory, and answer another connection meanwhile although it has a single worker thread.
//!
//! What need not work gets a `statement_timeout` of `SHARDDB_STRETCH_SECONDS`, which an unoptimized server often meets. With
//! `--no-capture` each outcome is shown with its time. With `SHARDDB_STRETCH_EVERY=8` only every eighth construct is
//! stretched beyond the smallest size.

use std::{collections::BTreeSet, pin::pin, time::Duration};

use tokio::time::Instant;
use tokio_postgres::{Client, error::SqlState};

use crate::{
    cluster::client,
    process::{Process, command, data, directory, start_arguments},
};

const SIZES: [usize; 3] = [10, 1_000, 100_000];

/// Resident memory beyond which the server fails the test.
const MEMORY_CAP_BYTES: usize = 2 << 30;

/// Answers that another connection must have got during a statement that ran until its timeout. The first may have come before
/// the statement began.
const ANSWERS_MIN: usize = 2;

const PAUSE: Duration = Duration::from_millis(20);

const TABLE: &str = "CREATE TABLE t (id int PRIMARY KEY, x int, s text, j jsonb, a int[]);
    INSERT INTO t VALUES (1, 1, 'a', '{}', '{1}'), (2, 2, 'b', '[]', '{2}')";

/// A construct's text in a size.
fn stretched(template: &str, size: usize) -> String {
    let template = template.replace("$N", &size.to_string()).replace("\\n", "\n");
    let mut text = String::new();
    for (at, part) in template.split("{{").flat_map(|part| part.splitn(2, "}}")).enumerate() {
        if at % 2 == 0 {
            text.push_str(part);
            continue;
        }
        // Before a blank, @ is the operator.
        let numbered = |n: usize| part.replace('#', &n.to_string()).replace('@', &(n - 1).to_string());
        text.extend((1..=size).map(|n| if part == "@ " { part.to_owned() } else { numbered(n) }));
    }
    text
}

struct Server {
    process: Process,
    other: Client,
}

/// What was seen of the server during a statement.
#[derive(Default)]
struct Seen {
    answers: usize,
    longest_wait: Duration,
    resident_bytes: usize,
}

impl Server {
    async fn start() -> Self {
        let (directory, mut command) = (directory(), command());
        command.args(start_arguments(&data(&directory))).env("SHARDDB_PROCESSORS", "1");
        let process = Process::spawn(command, directory);
        let other = client(&process).await;
        other.batch_execute(TABLE).await.expect("the table is made");
        Self { process, other }
    }

    /// Asks for `SELECT 1` until the server fails; answers how.
    async fn watch(&self, seen: &mut Seen) -> String {
        loop {
            let asked = Instant::now();
            let mut answer = pin!(self.other.simple_query("SELECT 1"));
            let answer = loop {
                seen.resident_bytes = seen.resident_bytes.max(self.process.memory_bytes("VmRSS").unwrap_or(0));
                if seen.resident_bytes > MEMORY_CAP_BYTES {
                    return "the server is beyond its memory cap".to_owned();
                }
                seen.longest_wait = seen.longest_wait.max(asked.elapsed());
                if let Ok(answer) = tokio::time::timeout(PAUSE, &mut answer).await {
                    break answer;
                }
            };
            if let Err(error) = answer {
                return format!("the other connection failed: {error:?}");
            }
            seen.answers += 1;
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Runs a text and undoes it; answers its outcome, or what is wrong with that.
    async fn run(&self, text: &str, must_work: bool, seen: &mut Seen) -> Result<String, String> {
        let seconds = std::env::var("SHARDDB_STRETCH_SECONDS").unwrap_or_else(|_| "2".to_owned());
        let seconds = if must_work { 0 } else { seconds.parse().expect("a number of seconds") };
        // Of its own: a late request to cancel must not hit the next text.
        let worker = client(&self.process).await;
        let begin = format!("BEGIN; SET LOCAL statement_timeout = '{seconds}s'");
        worker.batch_execute(&begin).await.map_err(|error| format!("{error:?}"))?;
        let cancel = worker.cancel_token();
        // The timeout is for each statement of a text, which may have a hundred thousand.
        let cancelling = async {
            tokio::time::sleep(Duration::from_secs(seconds + 1)).await;
            while !must_work && cancel.cancel_query(tokio_postgres::NoTls).await.is_ok() {
                tokio::time::sleep(PAUSE).await;
            }
            std::future::pending().await
        };
        let began = Instant::now();
        let result = tokio::select! {
            result = worker.batch_execute(text) => result,
            failure = self.watch(seen) => return Err(failure),
            never = cancelling => never,
        };
        if !must_work && began.elapsed().as_secs() >= seconds && seen.answers < ANSWERS_MIN {
            return Err("nobody else was answered".to_owned());
        }
        // A request to cancel may still be on its way.
        while let Err(error) = worker.batch_execute("ROLLBACK").await {
            if error.code() != Some(&SqlState::QUERY_CANCELED) {
                return Err(format!("after {result:?}, ROLLBACK failed: {error:?}"));
            }
        }
        let Err(error) = result else { return Ok("result".to_owned()) };
        let error = error.as_db_error().ok_or_else(|| format!("{error:?}"))?;
        let said = format!("{} {:.100}", error.code().code(), error.message());
        match *error.code() {
            _ if must_work => Err(said),
            SqlState::INTERNAL_ERROR => Err(said),
            _ => Ok(said),
        }
    }
}

#[expect(clippy::print_stdout, reason = "the outcomes are for whoever asks to see them")]
async fn stretch(section: &str) {
    let (_, lines) = include_str!("constructs.txt").split_once(&format!("[{section}]\n")).expect("the section");
    let (mut server, mut failures) = (Server::start().await, Vec::new());
    let every = std::env::var("SHARDDB_STRETCH_EVERY").map_or(1, |every| every.parse().expect("a number"));
    for (at, line) in lines.lines().take_while(|line| !line.is_empty()).enumerate() {
        let (works, template) = line.split_once(' ').expect("a size and a text");
        let works: usize = works.parse().expect("a size");
        let sizes: BTreeSet<usize> = SIZES.into_iter().chain([works]).collect();
        for size in sizes.into_iter().take(if (at + 1).is_multiple_of(every) { usize::MAX } else { 1 }) {
            let (began, mut seen) = (Instant::now(), Seen::default());
            let outcome = server.run(&stretched(template, size), size <= works, &mut seen).await;
            let (took, waited, megabytes) =
                (began.elapsed().as_millis(), seen.longest_wait.as_millis(), seen.resident_bytes >> 20);
            println!(
                "{took:6} ms, others waited {waited:4} ms, {megabytes:4} MB, {size:6} of {template:.90}: {outcome:?}"
            );
            if let Err(failure) = outcome {
                failures.push(format!("{size} of {template}: {failure:.300}"));
                server = Server::start().await;
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

macro_rules! sections {
    ($($section:ident),*) => {
        $(
            #[tokio::test]
            async fn $section() {
                stretch(stringify!($section)).await;
            }
        )*

        #[test]
        fn every_section_is_run() {
            let sections = include_str!("constructs.txt").lines().filter_map(|line| line.strip_prefix('[')?.strip_suffix(']'));
            assert_eq!(sections.collect::<Vec<_>>(), [$(stringify!($section)),*]);
        }
    };
}

sections!(operators, conditions, calls, lists, set_operations, joins, subqueries, definitions, routines, literals);
