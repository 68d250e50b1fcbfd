//! Every line of a release's `interface.txt`, checked against the binary.

use std::{
    collections::{BTreeSet, HashMap},
    fs,
};

use tokio_postgres::{Client, types::Kind};

use crate::{
    cluster::{Cluster, client},
    http::get,
    process::command,
};

/// The binary and a node of it, as programs see them.
struct Subject {
    cluster: Cluster,
    client: Client,
    metrics: String,
    /// By command.
    helps: HashMap<String, String>,
}

impl Subject {
    /// What `--help` prints of a command such as `sharddb node drain`; empty if there is none.
    fn help(&mut self, words: &str) -> &str {
        self.helps.entry(words.to_owned()).or_insert_with(|| {
            let output = command().args(words.split(' ').skip(1)).arg("--help").output().expect("the binary starts");
            String::from_utf8(output.stdout).expect("text")
        })
    }

    async fn has(&mut self, line: &str) -> bool {
        let (kind, rest) = line.split_once(' ').unwrap_or((line, ""));
        let (front, last) = rest.rsplit_once(' ').unwrap_or_default();
        match kind {
            // It asks for a login; a path that does not exist answers 404.
            "api" => get(self.cluster.nodes[0].http, rest).0 == 401,
            "column" => self.column_type(front).await.is_some_and(|found| found == last),
            "command" => self.help(rest).contains(&format!("Usage: {rest}")),
            "flag" => self.help(front).lines().any(|line| declares(line, last)),
            "json" => {
                let printed = self.cluster.json(&front.split(' ').collect::<Vec<_>>());
                printed.get(0).unwrap_or(&printed).pointer(&last.replace('.', "/")).is_some()
            }
            "metric" => self.metrics.lines().any(|line| line.split([' ', '{']).next() == Some(rest)),
            "route" => get(self.cluster.nodes[0].http, rest).0 == 200,
            "setting" => self.client.query_one("SELECT current_setting($1)", &[&rest]).await.is_ok(),
            "variable" => self.reads_variable(rest),
            _ => false,
        }
    }

    async fn column_type(&self, column: &str) -> Option<String> {
        let (table, name) = column.rsplit_once('.')?;
        let statement = self.client.prepare(&format!("SELECT \"{name}\" FROM {table}")).await.ok()?;
        let found = statement.columns().first()?.type_();
        Some(match found.kind() {
            Kind::Array(element) => format!("{}[]", element.name()),
            _ => found.name().to_owned(),
        })
    }

    /// The help of a command names the variables that its parser reads.
    fn reads_variable(&mut self, name: &str) -> bool {
        let named = format!("[env: {name}");
        let names = |help: &str| ["=", "]"].iter().any(|end| help.contains(&format!("{named}{end}")));
        names(self.help("sharddb start")) || names(self.help("sharddb sql"))
    }
}

/// Whether a line of a help text declares a flag, as `-c, --command <SQL>  Runs …` does.
fn declares(line: &str, flag: &str) -> bool {
    let mut names = line.split_whitespace().take_while(|word| word.starts_with('-'));
    names.any(|name| name.split(['[', '=', ',']).next() == Some(flag))
}

#[tokio::test(flavor = "multi_thread")]
async fn everything_that_the_release_offered_to_programs_is_there() {
    let Some(folder) = super::folder() else { return };
    let cluster = Cluster::one();
    let (client, metrics) = (client(&cluster.nodes[0]).await, get(cluster.nodes[0].http, "/metrics").1);
    let mut subject = Subject { cluster, client, metrics, helps: HashMap::new() };
    let lists = ["interface.txt", "format-3/interface.txt", "format-4/interface.txt"]
        .map(|list| fs::read_to_string(folder.join(list)).expect("a list"));
    let mut missing = Vec::new();
    for line in lists.iter().flat_map(|list| list.lines()).collect::<BTreeSet<_>>() {
        if !subject.has(line).await {
            missing.push(line);
        }
    }
    assert!(!lists.iter().any(String::is_empty) && missing.is_empty(), "{missing:#?}");

    let invented = [
        "api /api/v1/nothing",
        "column sharddb.nodes.node_id text",
        "command sharddb node fly",
        "flag sharddb start --sql",
        "json node status .colour",
        "metric sharddb_shard",
        "route /nothing",
        "setting nothing",
        "variable SHARDDB_SQL",
    ];
    for line in invented {
        assert!(!subject.has(line).await, "{line}");
    }
}
