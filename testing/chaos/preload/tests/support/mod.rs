//! A directory, a journal, and a program that changes the one and thereby writes the other.

use std::{
    collections::BTreeMap,
    fs,
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use chaos_journal::{ASIDE_VARIABLE, CONTROL, JOURNAL_VARIABLE, Loss, ROOT_VARIABLE, control::Failing, restore};
use tempfile::TempDir;

/// A machine: its disk, and what is not on it yet.
pub(crate) struct Machine {
    directory: TempDir,
}

impl Machine {
    /// One with files that are durable.
    pub(crate) fn new(files: &[(&str, &str)]) -> Self {
        let machine = Self { directory: tempfile::tempdir().expect("a directory") };
        for part in ["root", "root/.aside", "journal"] {
            fs::create_dir(machine.path(part)).expect("made");
        }
        for (name, text) in files {
            fs::write(machine.path("root").join(name), text).expect("written");
        }
        machine.fail(Failing::default());
        machine
    }

    /// A path on it.
    pub(crate) fn path(&self, part: &str) -> PathBuf {
        self.directory.path().join(part)
    }

    /// Has calls fail from now on.
    pub(crate) fn fail(&self, failing: Failing) {
        fs::write(self.path("journal").join(CONTROL), failing.encode()).expect("written");
    }

    /// Runs a program to its sudden end; answers how each command went.
    pub(crate) fn run(&self, commands: &[&str]) -> Vec<String> {
        let mut command = Command::new(env!("CARGO_BIN_EXE_sharddb-chaos-scribe"));
        command
            .args(commands)
            .current_dir(self.path("root"))
            .env("LD_PRELOAD", chaos_journal::built_library().expect("Cargo has built it"));
        command.env(ROOT_VARIABLE, self.path("root")).env(JOURNAL_VARIABLE, self.path("journal"));
        command.env(ASIDE_VARIABLE, self.path("root/.aside"));
        let mut program = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("started");
        let out = BufReader::new(program.stdout.take().expect("piped"));
        let said = out.lines().take(commands.len()).map(|line| line.expect("a line")).collect();
        program.kill().expect("killed");
        program.wait().expect("ended");
        said
    }

    /// The same, when every command must go well.
    pub(crate) fn succeed(&self, commands: &[&str]) {
        let said = self.run(commands);
        assert_eq!(said, vec!["done"; commands.len()]);
    }

    /// Takes the power away.
    pub(crate) fn lose_power(&self, loss: Loss) {
        restore(&self.path("root"), &self.path("journal"), &self.path("root/.aside"), loss).expect("restored");
    }

    /// Everything on the disk; directories end in a slash.
    pub(crate) fn files(&self) -> BTreeMap<String, String> {
        let mut files = BTreeMap::new();
        look(&self.path("root"), "", &mut files);
        files
    }
}

fn look(directory: &Path, prefix: &str, files: &mut BTreeMap<String, String>) {
    for entry in fs::read_dir(directory).expect("a directory") {
        let entry = entry.expect("an entry");
        let name = format!("{prefix}{}", entry.file_name().to_string_lossy());
        if name == ".aside" {
            assert!(fs::read_dir(entry.path()).expect("a directory").next().is_none(), "nothing is left aside");
        } else if entry.file_type().expect("a type").is_dir() {
            look(&entry.path(), &format!("{name}/"), files);
            files.insert(format!("{name}/"), String::new());
        } else {
            files.insert(name, fs::read_to_string(entry.path()).expect("text"));
        }
    }
}
