//! Where lines come from: somebody at a terminal, or a script.

mod assistant;
mod terminal;

use std::{
    fs::File,
    io::{self, BufRead, BufReader, Cursor},
    path::Path,
};

pub(crate) use self::{assistant::Names, terminal::Terminal};

/// An editor may put it before a script, and psql skips it.
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

/// What an input gives.
pub(crate) enum Line {
    Text(String),
    /// Ctrl-C: what has been begun is forgotten.
    Nothing,
    End,
}

/// What is shown before somebody types.
#[derive(Clone, Debug, Default)]
pub(crate) struct Prompt {
    pub(crate) database: String,
    /// What the line continues; `=` begins a statement.
    pub(crate) mark: char,
    /// `*` in a transaction, `!` in one that has failed.
    pub(crate) transaction: &'static str,
    pub(crate) is_superuser: bool,
}

/// Something that gives lines.
pub(crate) trait Lines {
    /// The next line of statements and commands. A terminal may give several at once.
    fn line(&mut self, prompt: &Prompt) -> io::Result<Line>;

    /// The next line of rows for COPY, or `None` at the end.
    fn data(&mut self) -> io::Result<Option<String>>;

    /// File and number of the last line, for messages.
    fn place(&self) -> Option<String> {
        None
    }

    /// Names that somebody may want to complete; `None` when nobody types.
    fn names(&mut self) -> Option<&mut Names> {
        None
    }
}

/// A file, a text, or what is piped in.
pub(crate) struct Script {
    reader: Box<dyn BufRead>,
    name: Option<String>,
    number: u64,
}

impl Script {
    /// No lines.
    pub(crate) fn empty() -> Self {
        Self { reader: Box::new(Cursor::new(Vec::new())), name: None, number: 0 }
    }

    pub(crate) fn file(path: &Path) -> io::Result<Self> {
        if path == Path::new("-") {
            return Ok(Self::standard_input());
        }
        let name = path.display().to_string();
        let named = |error: io::Error| io::Error::new(error.kind(), format!("{name}: {}", reason(&error)));
        let file = File::open(path).map_err(named)?;
        if file.metadata()?.is_dir() {
            return Err(io::Error::other(format!("{name}: Is a directory")));
        }
        Ok(Self { reader: Box::new(BufReader::new(file)), name: Some(name), number: 0 })
    }

    pub(crate) fn standard_input() -> Self {
        Self { reader: Box::new(BufReader::new(io::stdin())), name: None, number: 0 }
    }

    fn read(&mut self) -> io::Result<Option<String>> {
        let mut line = Vec::new();
        if self.reader.read_until(b'\n', &mut line)? == 0 {
            return Ok(None);
        }
        self.number += 1;
        if self.number == 1 && line.starts_with(BYTE_ORDER_MARK) {
            line.drain(..BYTE_ORDER_MARK.len());
        }
        String::from_utf8(line).map(Some).map_err(|_| io::Error::other("the script is not UTF-8"))
    }
}

impl Lines for Script {
    fn line(&mut self, _: &Prompt) -> io::Result<Line> {
        Ok(self.read()?.map_or(Line::End, Line::Text))
    }

    fn data(&mut self) -> io::Result<Option<String>> {
        self.read()
    }

    fn place(&self) -> Option<String> {
        self.name.as_ref().map(|name| format!("{name}:{}", self.number))
    }
}

/// An error of the system in its own words.
pub(crate) fn reason(error: &io::Error) -> String {
    plain(&error.to_string()).to_owned()
}

/// Leaves out the number that the standard library adds to errors of the system.
pub(crate) fn plain(text: &str) -> &str {
    text.split(" (os error").next().unwrap_or(text)
}
