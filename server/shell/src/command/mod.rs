//! Commands that begin with a backslash: those of psql, as far as people use them.

mod buffer;
mod files;
mod help;
mod place;
mod settings;
mod words;

use std::path::Path;

use self::words::{Words, plain};
use crate::{
    ShellError,
    input::Lines,
    output::shell,
    session::{Outcome, Session},
    split::Splitter,
};

/// What can be completed; `\d` has many relatives.
pub(crate) const COMMANDS: [&str; 78] = [
    "!",
    "?",
    "a",
    "c",
    "cd",
    "conninfo",
    "connect",
    "copy",
    "d",
    "dA",
    "dC",
    "dD",
    "dE",
    "dF",
    "dL",
    "dO",
    "dP",
    "dRp",
    "dRs",
    "dT",
    "dX",
    "da",
    "db",
    "dc",
    "dconfig",
    "dd",
    "ddp",
    "des",
    "det",
    "deu",
    "dew",
    "df",
    "dg",
    "di",
    "dl",
    "dm",
    "dn",
    "do",
    "dp",
    "drds",
    "ds",
    "dt",
    "du",
    "dv",
    "dx",
    "dy",
    "e",
    "echo",
    "encoding",
    "errverbose",
    "f",
    "g",
    "gexec",
    "gset",
    "gx",
    "i",
    "ir",
    "l",
    "o",
    "p",
    "password",
    "pset",
    "q",
    "qecho",
    "r",
    "set",
    "sf",
    "sv",
    "t",
    "timing",
    "unset",
    "w",
    "warn",
    "watch",
    "x",
    "z",
    "include",
    "quit",
];
/// These take the rest of their line as it is.
const OF_WHOLE_LINES: [&str; 5] = ["!", "copy", "sf", "sf+", "sv"];

impl Session {
    /// Runs the commands of a line that was typed from its first backslash on, which is left out.
    pub(crate) async fn command(
        &mut self,
        line: &str,
        begun: &mut Splitter,
        lines: &mut dyn Lines,
    ) -> Result<Outcome, ShellError> {
        let mut rest = line;
        loop {
            let name_end = rest.find(|c: char| c.is_whitespace() || c == '\\').unwrap_or(rest.len()).max(1);
            let name_end = if rest.starts_with(['!', '?']) { 1 } else { name_end.min(rest.len()) };
            let (name, others) = rest.split_at(name_end);
            let words = match OF_WHOLE_LINES.contains(&name) {
                true => Words { rest: "", ..Words::default() },
                false => Words::read(others, &self.variables),
            };
            let outcome = self.run_command(name, others.trim(), &words.found, begun, lines).await?;
            match words.rest.strip_prefix('\\') {
                // Two backslashes end the command, and SQL follows.
                Some(sql) if sql.starts_with('\\') => {
                    begun.insert(&sql[1..]);
                    return Ok(outcome);
                }
                Some(next) if outcome == Outcome::Done => rest = next,
                _ => return Ok(outcome),
            }
        }
    }

    async fn run_command(
        &mut self,
        name: &str,
        line: &str,
        words: &[String],
        begun: &mut Splitter,
        lines: &mut dyn Lines,
    ) -> Result<Outcome, ShellError> {
        let first = words.first().map(String::as_str);
        match name {
            "q" | "quit" => return Ok(Outcome::Quit),
            "?" => self.write(help::TEXT)?,
            "!" => drop(shell(line).status()?),
            "a" | "f" | "pset" | "t" | "timing" | "x" | "set" | "unset" => {
                return self.change(name, words);
            }
            "echo" | "qecho" | "warn" => self.echo(name, words)?,
            "e" | "edit" | "g" | "gx" | "gset" | "gexec" | "p" | "print" | "r" | "reset" | "w" | "write" | "watch" => {
                return self.with_buffer(name, words, begun, lines).await;
            }
            "copy" => return self.copy_file(line, lines).await,
            "i" | "include" | "ir" | "include_relative" => match first {
                Some(path) => return self.include(Path::new(plain(path))).await,
                None => return Ok(self.complain(&format!("\\{name}: missing required argument"))),
            },
            "o" | "out" => return self.redirect(first),
            "cd" => {
                let home = std::env::var("HOME").unwrap_or_default();
                if let Err(error) = std::env::set_current_dir(first.map_or(home.as_str(), plain)) {
                    return Ok(self.complain(&format!("\\cd: {error}")));
                }
            }
            "c" | "connect" => return self.connect(words, lines.names().is_some()).await,
            "conninfo" | "encoding" | "errverbose" | "password" => return self.tell_of_place(name, words).await,
            "l" | "l+" | "list" | "list+" | "z" => return self.list(name, words).await,
            "sf" | "sf+" | "sv" | "sv+" => return self.show_source(name, line).await,
            _ if name.starts_with('d') => return self.list(name, words).await,
            _ => return Ok(self.unknown(name)),
        }
        Ok(Outcome::Done)
    }

    pub(crate) fn unknown(&mut self, name: &str) -> Outcome {
        self.complain(&format!("invalid command \\{name}"))
    }

    fn echo(&mut self, name: &str, words: &[String]) -> Result<(), ShellError> {
        let (words, end) = match words.first().map(String::as_str) {
            Some("-n") => (&words[1..], ""),
            _ => (words, "\n"),
        };
        let text = words.iter().map(|word| plain(word)).collect::<Vec<_>>().join(" ") + end;
        if name == "warn" {
            crate::output::say(&text);
            return Ok(());
        }
        Ok(self.write(&text)?)
    }
}
