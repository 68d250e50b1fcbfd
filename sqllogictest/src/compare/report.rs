//! The comparison as a Markdown document, which is written anew after each file: a run that is ended leaves what it has found.

use std::{collections::BTreeMap, fmt::Write, fs, path::PathBuf, sync::Mutex};

use super::{corpus::Difference, tally::Tally};

const OPENING: &str = "# Compatibility with PostgreSQL

Written by `scripts/compare` from a run on PostgreSQL 15 and ShardDB; do not edit. Every statement ran on both. Compared were rows, names and types of
columns, command tags and SQLSTATEs; not messages, notices and plans.

* *equal*: all of this is the same.
* *metadata*: the rows are the same, a column's name or type or the command's tag is not.
* *error*: both fail, with different SQLSTATEs.
* *ShardDB fails*, *PostgreSQL fails*: only one of them does. A statement that fails lets others fail that need what it would have made.
* *rows*: both succeed and answer different rows.
* *unexplained*: those among these for which no reason is listed below the table.
* *not counted*: PostgreSQL itself answers differently when it is asked twice.

Files of the corpus that need a later version or pgvector are left out.
";

const HEAD: &str = "
| file | statements | equal | metadata | error | ShardDB fails | PostgreSQL fails | rows | unexplained | not counted |
|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|
";

/// A table of files and what belongs to it.
pub(crate) struct Section {
    pub(crate) title: &'static str,
    /// How many files there are.
    pub(crate) files: usize,
    pub(crate) tallies: Vec<Tally>,
    /// Differences that are meant.
    pub(crate) meant: Vec<Difference>,
}

/// The document, which several hands add to.
pub(crate) struct Report<const N: usize> {
    pub(crate) path: PathBuf,
    pub(crate) sections: Mutex<[Section; N]>,
}

impl<const N: usize> Report<N> {
    /// Adds a file to a section; one that several hands run counts once.
    pub(crate) fn add(&self, section: usize, tally: Tally) {
        let mut sections = self.sections.lock().expect("nobody fails with the lock");
        let tallies = &mut sections[section].tallies;
        if let Err(place) = tallies.binary_search_by(|other| other.name.cmp(&tally.name)) {
            tallies.insert(place, tally);
        }
        // What stands above the generated part is written by hand.
        let mut text = fs::read_to_string(&self.path).unwrap_or_default();
        text.truncate(text.find(OPENING.lines().next().unwrap_or_default()).unwrap_or(text.len()));
        text.push_str(OPENING);
        sections.iter().for_each(|section| section.write(&mut text));
        fs::write(&self.path, text).expect("the document can be written");
    }
}

impl Section {
    fn write(&self, text: &mut String) {
        let mut total = Tally { name: "**all**".to_owned(), ..Tally::default() };
        self.tallies.iter().for_each(|tally| total.add(tally));
        line(text, &format!("\n## {}", self.title));
        if self.tallies.len() < self.files {
            line(text, &format!("\nThe run was ended after {} of {} files.", self.tallies.len(), self.files));
        }
        line(text, &format!("{HEAD}{}", total.row()));
        let (equal, differing): (Vec<&Tally>, Vec<&Tally>) = self.tallies.iter().partition(|tally| tally.is_equal());
        differing.iter().for_each(|tally| line(text, &tally.row()));
        line(text, &format!("\nIn the other {} files every statement that counts is equal.", equal.len()));
        let mut refusals: Vec<(&String, &usize)> = total.refusals.iter().collect();
        refusals.sort_by_key(|(message, count)| (std::cmp::Reverse(**count), *message));
        if !refusals.is_empty() {
            line(text, "\nWhat ShardDB refuses in them with 0A000, and how many statements that ends:\n");
        }
        refusals.iter().for_each(|(message, count)| line(text, &format!("* {count} × {message}")));
        list(text, "they are counted above", self.tallies.iter().flat_map(|tally| &tally.meant).collect());
        list(text, "they run on one server only, and are not counted above", self.meant.iter().collect());
    }
}

fn list(text: &mut String, counted: &str, meant: Vec<&Difference>) {
    if !meant.is_empty() {
        line(
            text,
            &format!("\nDifferences that are meant, with the number of statements that show them; {counted}:\n"),
        );
    }
    let mut by_reason: BTreeMap<&str, BTreeMap<&str, usize>> = BTreeMap::new();
    for meant in meant {
        *by_reason.entry(&meant.reason).or_default().entry(&meant.file).or_default() += meant.records;
    }
    let item = |(reason, files): (&str, BTreeMap<&str, usize>)| {
        let files: Vec<String> = files.iter().map(|(file, records)| format!("{file} ({records})")).collect();
        format!("* {}: {reason}", files.join(", "))
    };
    let mut items: Vec<String> = by_reason.into_iter().map(item).collect();
    items.sort();
    items.iter().for_each(|item| line(text, item));
}

fn line(text: &mut String, line: &str) {
    writeln!(text, "{line}").expect("a string grows");
}
