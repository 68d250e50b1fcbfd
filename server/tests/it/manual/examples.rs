//! Runs the examples of each page in order, in a directory of their own and on new servers.
//!
//! A line `sharddb start … &` starts a node on free ports, which stand for the ports of the page from then on. A page that
//! starts none gets one with default settings. Each block of SQL is a session of psql at the first node. A line
//! `kill [-SIGNAL] %JOB…` stops nodes, which are numbered as a shell numbers its jobs.

use std::{collections::HashMap, fs, process::Output, sync::Arc};

use super::{Block, Page};
use crate::{
    cluster::{Cluster, rpc_address, said},
    ports,
    process::{Directory, Process, command, directory},
    psql::psql,
};

/// The flags for addresses, with their variables and default ports.
const ADDRESSES: [(&str, &str, &str); 3] = [
    ("--sql-addr", "SHARDDB_SQL_ADDR", "5433"),
    ("--rpc-addr", "SHARDDB_RPC_ADDR", "7433"),
    ("--http-addr", "SHARDDB_HTTP_ADDR", "8433"),
];

/// Has `sharddb` in a script be the binary under test, and its commands ask the first node instead of the default port.
const PRELUDE: &str = r#"sharddb() {
    case $1 in
        node | cluster | shard | rebalance | check | backup | restore | bench | debug) "$BINARY" "$@" --sql-addr "$PGHOST:$PGPORT" ;;
        *) "$BINARY" "$@" ;;
    esac
}"#;

/// What somebody has who follows one page.
struct Reader {
    cluster: Cluster,
    directory: Directory,
    /// The real port for each one of the page.
    ports: HashMap<String, String>,
    /// The job number of each node.
    jobs: Vec<usize>,
    /// Whether a node has joined since the cluster was last waited for.
    has_grown: bool,
    /// Whether a node was stopped while others went on. Such a cluster does not settle by itself.
    has_lost: bool,
    /// The output of the last example.
    printed: String,
}

impl Reader {
    fn follow(page: &Page) {
        let cluster = Cluster { nodes: Vec::new() };
        let (ports, jobs, has_grown, has_lost, printed) = Default::default();
        let mut reader = Self { cluster, directory: directory(), ports, jobs, has_grown, has_lost, printed };
        for block in &page.blocks {
            reader.take(block);
        }
    }

    fn take(&mut self, block: &Block) {
        let (mark, value) = block.mark.split_once('=').unwrap_or((block.mark.as_str(), ""));
        match (block.language.as_str(), mark) {
            ("sql", "") => self.printed = printed(block, &self.sql(block)),
            ("sql", "error") => {
                let errors = said(&self.sql(block));
                assert!(errors.contains(&format!("ERROR:  {value}:")), "{}: not {value}: {errors}", block.place);
            }
            ("sh", "") => self.shell(block),
            ("text", "output") => assert_eq!(trimmed(&self.printed), trimmed(&block.text), "{}", block.place),
            (_, "file") => fs::write(self.directory.path().join(value), &block.text).expect("the file is written"),
            ("sh", "norun") | ("text", "") => {}
            _ => panic!("{}: a block of an unknown kind", block.place),
        }
    }

    fn sql(&mut self, block: &Block) -> Output {
        fs::write(self.directory.path().join("example.sql"), &block.text).expect("the script is written");
        self.run("psql -X -q -U postgres -v ON_ERROR_STOP=1 -v VERBOSITY=verbose -f example.sql")
    }

    /// Stops and starts the block's nodes, and then runs its other lines.
    fn shell(&mut self, block: &Block) {
        let text = block.text.replace("\\\n", "");
        let (starts, others): (Vec<&str>, Vec<&str>) = text.lines().partition(|line| line.starts_with("sharddb start"));
        let (kills, others): (Vec<&str>, Vec<&str>) = others.into_iter().partition(|line| line.starts_with("kill "));
        for line in kills {
            self.kill(line);
        }
        for line in starts {
            self.start(line);
        }
        if !others.is_empty() {
            self.printed = printed(block, &self.run(&others.join("\n")));
        }
    }

    fn kill(&mut self, line: &str) {
        let signal = line.split_whitespace().find_map(|word| word.strip_prefix('-')).unwrap_or("TERM");
        for job in line.split_whitespace().filter_map(|word| word.strip_prefix('%')) {
            let at = self.jobs.iter().position(|known| known.to_string() == job).expect("a job that runs");
            self.jobs.remove(at);
            let node = self.cluster.nodes.remove(at);
            node.signal(signal);
            node.wait();
        }
        self.has_lost = !self.jobs.is_empty();
    }

    fn start(&mut self, line: &str) {
        let mut words: Vec<&str> = line.trim_end_matches('&').split_whitespace().skip(1).collect();
        let mut command = command();
        let mut named = Vec::new();
        for (flag, variable, default) in ADDRESSES {
            let address = words.iter().position(|word| *word == flag).and_then(|at| words.drain(at..at + 2).nth(1));
            named.push(address.map_or(default, port).to_owned());
            command.env(variable, ports::reserve());
        }
        command.args(words.iter().map(|word| self.with_real_ports(word)));
        command.env("SHARDDB_CACHE_MB", "64").current_dir(self.directory.path());
        let node = Process::spawn(command, Arc::clone(&self.directory));
        let real = [node.sql.to_string(), rpc_address(&node), node.http.to_string()];
        self.ports.extend(named.into_iter().zip(real.iter().map(|address| port(address).to_owned())));
        self.has_grown |= !self.jobs.is_empty();
        self.jobs.push(self.jobs.last().map_or(1, |last| last + 1));
        self.cluster.nodes.push(node);
    }

    /// Runs a script once the nodes are ready for it.
    fn run(&mut self, script: &str) -> Output {
        if self.ports.is_empty() {
            self.start("sharddb start");
        }
        if std::mem::take(&mut self.has_grown) && !self.has_lost {
            self.cluster.settle();
        }
        let mut shell = std::process::Command::new("bash");
        for (name, value) in psql().get_envs() {
            match value {
                Some(value) => shell.env(name, value),
                None => shell.env_remove(name),
            };
        }
        shell.env("BINARY", command().get_program()).env("PSQLRC", "/dev/null");
        // While no node runs, a reserved port keeps an example away from the default one.
        let address = self.cluster.nodes.first().map_or_else(ports::reserve, |node| node.sql.to_string());
        shell.env("PGHOST", "127.0.0.1").env("PGPORT", port(&address));
        shell.arg("-ec").arg(format!("{PRELUDE}\n{}", self.with_real_ports(script)));
        shell.current_dir(self.directory.path()).output().expect("bash starts")
    }

    /// Replaces the ports of the page. One that no node of the page has could be somebody else's, and is refused.
    fn with_real_ports(&self, text: &str) -> String {
        let mut replaced = String::new();
        for piece in text.split_inclusive(|c: char| !c.is_ascii_digit()) {
            let number = piece.trim_end_matches(|c: char| !c.is_ascii_digit());
            if number.len() == 4 && ["543", "743", "843"].contains(&&number[..3]) {
                replaced.push_str(self.ports.get(number).unwrap_or_else(|| panic!("no node at {number}: {text}")));
                replaced.push_str(&piece[number.len()..]);
            } else {
                replaced.push_str(piece);
            }
        }
        replaced
    }
}

fn port(address: &str) -> &str {
    address.rsplit_once(':').expect("an address with a port").1
}

/// The output of an example that must succeed.
fn printed(block: &Block, output: &Output) -> String {
    assert!(output.status.success(), "{}: {}", block.place, said(output));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Lines without the white space that a page does not show.
fn trimmed(text: &str) -> Vec<&str> {
    text.trim_end().lines().map(str::trim_end).collect()
}

/// The slowest pages, which have tests of their own.
const CLUSTER: &str = "docs/cluster.md";
const DISASTERS: &str = "docs/disasters.md";

#[test]
fn the_examples_of_a_cluster_run() {
    Reader::follow(&Page::read(CLUSTER));
}

#[test]
fn the_examples_of_disasters_run() {
    Reader::follow(&Page::read(DISASTERS));
}

#[test]
fn the_examples_of_all_other_pages_run() {
    let is_other = |page: &&Page| !page.path.ends_with(CLUSTER) && !page.path.ends_with(DISASTERS);
    Page::all().iter().filter(is_other).for_each(Reader::follow);
}
