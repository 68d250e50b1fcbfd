//! Interleaved transactions: what each isolation level lets through, and who waits for whom.
//!
//! A case is a list of steps `session> statement`. A step that does not answer is `blocked`; its answer is shown after
//! the step that let it go on. The expectations in `expected/LEVEL/CASE.txt` were recorded from PostgreSQL. Where
//! ShardDB is stricter, or lets a transaction through that PostgreSQL only suspects, `expected/LEVEL/CASE.sharddb.txt`
//! holds its own answer. Every case runs with its table on one shard and again on eight; further tables
//! get the same placement where their statement says `$WITH`. Cases share a server, so a second schema is named `$OTHER`.
//!
//! `ISOLATION_RECORD="host=… user=…"` records the expectations from the PostgreSQL server at that address instead, of the cases
//! whose names contain the filter.

mod script;

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use libtest_mimic::{Arguments, Failed, Trial};
use slt::Server;

use crate::script::Script;

const LEVELS: [(&str, &str); 3] =
    [("read_committed", "read committed"), ("repeatable_read", "repeatable read"), ("serializable", "serializable")];
const PLACEMENTS: [(&str, &str); 2] = [("1_shard", ""), ("8_shards", " with (shards = 8, shard_by = 'hash')")];

fn main() {
    let arguments = Arguments::from_args();
    let folder = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/isolation");
    if let Ok(oracle) = std::env::var("ISOLATION_RECORD") {
        record(&folder, &oracle, arguments.filter.as_deref().unwrap_or_default());
        return;
    }
    let binary = Path::new(env!("CARGO_BIN_EXE_sharddb"));
    let server = (!arguments.list).then(|| Arc::new(Server::start(binary).expect("the server starts")));
    let trials = cases(&folder).into_iter().flat_map(|name| trials(&folder, &name, &server)).collect();
    let conclusion = libtest_mimic::run(&arguments, trials);
    drop(server);
    conclusion.exit();
}

fn trials(folder: &Path, name: &str, server: &Option<Arc<Server>>) -> Vec<Trial> {
    let mut trials = Vec::new();
    for (level, sql) in LEVELS {
        for (placement, with) in PLACEMENTS {
            let (folder, name, server) = (folder.to_owned(), name.to_owned(), server.clone());
            let title = format!("{level}/{name}/{placement}");
            trials.push(Trial::test(title, move || {
                let server = server.as_ref().expect("a server runs unless tests are only listed");
                let own = folder.join(format!("expected/{level}/{name}.sharddb.txt"));
                let path = if own.exists() { own } else { folder.join(format!("expected/{level}/{name}.txt")) };
                let expected = fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?;
                let case = read(&folder, &name, sql).expecting(&expected);
                same(&expected, &script::run(&case, &server.address(), with))
            }));
        }
    }
    trials
}

fn read(folder: &Path, name: &str, level: &str) -> Script {
    let text = fs::read_to_string(folder.join(format!("cases/{name}.txt"))).expect("a case can be read");
    Script::parse(&text.replace("$LEVEL", level))
}

fn same(expected: &str, shown: &str) -> Result<(), Failed> {
    if expected == shown {
        return Ok(());
    }
    Err(format!("--- expected\n{expected}--- answered\n{shown}").into())
}

fn record(folder: &Path, oracle: &str, filter: &str) {
    for (level, sql) in LEVELS {
        let expected = folder.join("expected").join(level);
        fs::create_dir_all(&expected).expect("the folder can be made");
        for name in cases(folder).into_iter().filter(|name| name.contains(filter)) {
            let shown = script::run(&read(folder, &name, sql), oracle, "");
            fs::write(expected.join(format!("{name}.txt")), shown).expect("an expectation can be written");
        }
    }
}

fn cases(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder.join("cases")).expect("the cases can be listed");
    let mut names: Vec<String> =
        entries.filter_map(|entry| Some(entry.ok()?.path().file_stem()?.to_str()?.to_owned())).collect();
    names.sort();
    names
}
