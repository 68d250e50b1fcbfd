//! The reference pages list what the running binary has, and nothing else.

use std::collections::{BTreeMap, BTreeSet};

use super::{Page, code, title};
use crate::{
    cluster::client,
    http::get,
    process::{Process, command},
};

type Names = BTreeSet<String>;

fn assert_same(documented: &Names, real: &Names) {
    let missing: Vec<_> = real.difference(documented).collect();
    let invented: Vec<_> = documented.difference(real).collect();
    assert!(!real.is_empty(), "the binary has shown nothing");
    assert!(missing.is_empty() && invented.is_empty(), "not in the manual: {missing:#?}\nonly there: {invented:#?}");
}

/// Every command without subcommands, such as `sharddb node drain`, with the flags and variables of its `--help`.
fn commands() -> BTreeMap<String, Names> {
    let (mut found, mut open) = (BTreeMap::new(), vec!["sharddb".to_owned()]);
    while let Some(name) = open.pop() {
        let output = command().args(name.split(' ').skip(1)).arg("--help").output().expect("the binary starts");
        let help = String::from_utf8(output.stdout).expect("text");
        if let Some((_, list)) = help.split_once("\nCommands:\n") {
            let words = list.lines().map_while(|line| line.split_whitespace().next());
            open.extend(words.filter(|word| *word != "help").map(|word| format!("{name} {word}")));
        } else {
            found.insert(name, options(&help));
        }
    }
    found
}

/// The flags that a help text declares, but for its own, and the variables that it names.
fn options(help: &str) -> Names {
    let lines = help.lines().filter(|line| !line.contains("--help"));
    let flags = lines.flat_map(|line| line.split_whitespace().take_while(|word| word.starts_with('-') && *word != "-"));
    let variables = help.split("[env: ").skip(1);
    flags.chain(variables).filter_map(|word| word.split([',', '=', '[', ']']).next()).map(str::to_owned).collect()
}

#[test]
fn every_command_flag_and_variable_is_listed() {
    let mut documented = Names::new();
    for (page, columns) in [("docs/commands.md", 1), ("docs/settings.md", 2)] {
        let page = Page::read(page);
        documented.extend(page.prose.iter().filter_map(|line| title(line)).flat_map(code).map(str::to_owned));
        for (heading, cells) in page.rows() {
            for name in code(heading) {
                let options = cells.iter().take(columns).flat_map(|cell| code(cell));
                documented.extend(options.map(|option| format!("{name} {option}")));
            }
        }
    }
    let mut real = Names::new();
    for (name, options) in commands() {
        real.extend(options.iter().map(|option| format!("{name} {option}")));
        real.insert(name);
    }
    assert_same(&documented, &real);
}

/// This is all that is checked of an example that cannot run here.
#[test]
fn examples_use_commands_and_flags_that_exist() {
    let commands = commands();
    for block in Page::all().iter().flat_map(|page| &page.blocks).filter(|block| block.language == "sh") {
        for line in block.text.replace("\\\n", "").lines().filter(|line| line.starts_with("sharddb ")) {
            let known = commands.iter().find(|(name, _)| format!("{line} ").starts_with(&format!("{name} ")));
            let (_, options) = known.unwrap_or_else(|| panic!("{}: no such command: {line}", block.place));
            for flag in line.split_whitespace().take_while(|word| *word != "#").filter(|word| word.starts_with('-')) {
                assert!(options.contains(flag), "{}: no such flag: {flag}", block.place);
            }
        }
    }
}

/// ShardDB's own settings are those with its prefix, and those of the cluster, which alone ALTER SYSTEM takes.
#[tokio::test]
async fn every_setting_of_sharddb_is_listed_with_its_default() {
    let server = Process::start();
    let client = client(&server).await;
    let mut real = Names::new();
    for row in client.query("SELECT name, current_setting(name) FROM pg_settings", &[]).await.expect("settings") {
        let (name, value): (&str, Option<&str>) = (row.get(0), row.get(1));
        if name.starts_with("sharddb.") || client.batch_execute(&format!("ALTER SYSTEM RESET {name}")).await.is_ok() {
            real.insert(format!("{name} = {}", value.unwrap_or_default()));
        }
    }
    let page = Page::read("docs/settings.md");
    let rows = page.rows().into_iter().filter(|(heading, _)| heading.ends_with(" settings"));
    let documented: Names = rows.map(|(_, cells)| format!("{} = {}", cells[0], cells[1]).replace('`', "")).collect();
    assert_same(&documented, &real);
}

#[tokio::test]
async fn every_column_of_the_system_tables_is_listed_with_its_type() {
    const COLUMNS: &str = "SELECT format('sharddb.%s %s %s', relname, attname, format_type(atttypid, NULL)) \
                           FROM pg_attribute JOIN pg_class c ON c.oid = attrelid \
                           JOIN pg_namespace n ON n.oid = relnamespace WHERE nspname = 'pg_sharddb' AND attnum > 0";
    let server = Process::start();
    let client = client(&server).await;
    let real: Names =
        client.query(COLUMNS, &[]).await.expect("columns").iter().map(|row| row.get::<_, String>(0)).collect();
    let page = Page::read("docs/system-tables.md");
    let columns = page.rows().into_iter().map(|(table, cells)| format!("{table} {} {}", cells[0], cells[1]));
    assert_same(&columns.map(|column| column.replace('`', "")).collect(), &real);
}

#[test]
fn every_metric_is_listed() {
    let server = Process::start();
    let (_, text) = get(server.http, "/metrics");
    let real = text.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split(' ').next());
    let page = Page::read("docs/monitoring.md");
    let rows = page.rows().into_iter().filter(|(heading, _)| *heading == "Metrics");
    let documented = rows.flat_map(|(_, cells)| code(cells[0]));
    assert_same(&documented.map(str::to_owned).collect(), &real.map(str::to_owned).collect());
}
