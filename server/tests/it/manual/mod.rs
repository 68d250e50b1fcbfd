//! The README and the manual against the product: examples run, reference pages are complete, links lead somewhere.
//!
//! CONTRIBUTING.md says how an example is marked.

mod examples;
mod links;
mod reference;

use std::{
    fs,
    path::{Path, PathBuf},
};

/// The top of the repository.
fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the crate is a folder of the repository")
}

/// A Markdown file.
struct Page {
    path: PathBuf,
    /// The lines outside of fenced blocks.
    prose: Vec<String>,
    blocks: Vec<Block>,
}

/// A fenced block.
struct Block {
    /// File and line, for messages.
    place: String,
    language: String,
    /// What follows the language on the opening fence.
    mark: String,
    text: String,
}

impl Page {
    /// Reads a page by its path from the top of the repository, or an absolute one.
    fn read(name: impl AsRef<Path>) -> Self {
        let path = root().join(name);
        let text = fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        let (mut prose, mut blocks) = (Vec::new(), Vec::new());
        let mut lines = text.lines().zip(1_usize..);
        while let Some((line, number)) = lines.next() {
            let Some(opening) = line.trim_start().strip_prefix("```") else {
                prose.push(line.to_owned());
                continue;
            };
            let (language, mark) = opening.split_once(' ').unwrap_or((opening, ""));
            let body = lines.by_ref().map(|(line, _)| line).take_while(|line| line.trim() != "```");
            blocks.push(Block {
                place: format!("{}:{number}", path.display()),
                language: language.to_owned(),
                mark: mark.to_owned(),
                text: body.flat_map(|line| [line, "\n"]).collect(),
            });
        }
        Self { path, prose, blocks }
    }

    /// The pages at the top of the repository and under `docs`.
    fn all() -> Vec<Self> {
        let folders = ["", "docs", "docs/internals"].into_iter();
        let entries = folders.flat_map(|folder| fs::read_dir(root().join(folder)).expect("a folder"));
        let paths = entries.map(|entry| entry.expect("an entry").path());
        paths.filter(|path| path.extension().is_some_and(|extension| extension == "md")).map(Self::read).collect()
    }

    /// The cells of each table row that begins with code, with the heading above it.
    fn rows(&self) -> Vec<(&str, Vec<&str>)> {
        let (mut heading, mut rows) = ("", Vec::new());
        for line in &self.prose {
            if let Some(title) = title(line) {
                heading = title;
            } else if line.starts_with("| `") {
                rows.push((heading, line.split('|').skip(1).map(str::trim).collect()));
            }
        }
        rows
    }
}

/// The text of a line that is a heading.
fn title(line: &str) -> Option<&str> {
    line.strip_prefix('#')?.trim_start_matches('#').strip_prefix(' ')
}

/// The parts of a line that stand in backticks.
fn code(line: &str) -> impl Iterator<Item = &str> {
    line.split('`').skip(1).step_by(2)
}
