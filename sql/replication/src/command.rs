//! The commands of a replication connection, which are not SQL.

use std::{iter::Peekable, vec};

use sql_error::{SqlError, SqlResult, SqlState};

use crate::parse_lsn;

#[derive(Debug, PartialEq, Eq)]
pub enum Command {
    IdentifySystem,
    CreateSlot { name: String, temporary: bool, plugin: String, snapshot: SnapshotUse },
    DropSlot { name: String, wait: bool },
    Start { slot: String, lsn: u64, options: Vec<(String, String)> },
}

/// What becomes of the snapshot at which a new slot begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotUse {
    Export,
    Use,
    Nothing,
}

/// Commands of physical replication and of newer versions.
const UNSUPPORTED: [&str; 5] =
    ["base_backup", "timeline_history", "read_replication_slot", "alter_replication_slot", "upload_manifest"];

/// Longest command.
const COMMAND_BYTES_MAX: usize = 64 << 10;

fn syntax() -> SqlError {
    SqlError::new(SqlState::SyntaxError, "syntax error in a replication command")
}

/// `None` for SQL.
pub fn parse(text: &str) -> SqlResult<Option<Command>> {
    let first = text.trim_start().split(|c: char| !c.is_ascii_alphabetic() && c != '_').next().unwrap_or_default();
    let read = match first.to_ascii_lowercase().as_str() {
        "identify_system" => |_: &mut Tokens| Ok(Command::IdentifySystem),
        "create_replication_slot" => create_slot,
        "drop_replication_slot" => {
            |tokens: &mut Tokens| Ok(Command::DropSlot { name: tokens.name()?, wait: tokens.take("wait") })
        }
        "start_replication" => start,
        other if UNSUPPORTED.contains(&other) => return Err(SqlError::unsupported(first.to_ascii_uppercase())),
        _ => return Ok(None),
    };
    let mut tokens = Tokens::new(text)?;
    tokens.name()?;
    let command = read(&mut tokens)?;
    tokens.take(";");
    if tokens.0.next().is_none() { Ok(Some(command)) } else { Err(syntax()) }
}

pub(crate) fn is_off(value: &str) -> bool {
    matches!(value.to_ascii_lowercase().as_str(), "false" | "off" | "0")
}

fn create_slot(tokens: &mut Tokens) -> SqlResult<Command> {
    let (name, temporary) = (tokens.name()?, tokens.take("temporary"));
    if !tokens.take("logical") {
        return Err(SqlError::unsupported("physical replication"));
    }
    let (plugin, mut options) = (tokens.name()?, tokens.options()?);
    for (word, value) in [("export_snapshot", "export"), ("noexport_snapshot", "nothing"), ("use_snapshot", "use")] {
        options.extend(tokens.take(word).then(|| ("snapshot".to_owned(), value.to_owned())));
    }
    options.extend(tokens.take("two_phase").then(|| ("two_phase".to_owned(), String::new())));
    let mut snapshot = SnapshotUse::Export;
    for (option, value) in options {
        match (option.as_str(), value.as_str()) {
            ("snapshot", "export") => snapshot = SnapshotUse::Export,
            ("snapshot", "use") => snapshot = SnapshotUse::Use,
            ("snapshot", "nothing") => snapshot = SnapshotUse::Nothing,
            ("two_phase", value) if is_off(value) => {}
            // Every slot can be read at any node.
            ("failover", _) => {}
            _ => return Err(SqlError::unsupported(format!("the slot option {option} \"{value}\""))),
        }
    }
    Ok(Command::CreateSlot { name, temporary, plugin, snapshot })
}

fn start(tokens: &mut Tokens) -> SqlResult<Command> {
    let slot = tokens.take("slot").then(|| tokens.name()).transpose()?;
    let Some(slot) = slot.filter(|_| tokens.take("logical")) else {
        return Err(SqlError::unsupported("physical replication"));
    };
    let lsn = parse_lsn(&tokens.name()?).ok_or_else(syntax)?;
    Ok(Command::Start { slot, lsn, options: tokens.options()? })
}

/// Identifiers between commas.
pub(crate) fn names(text: &str) -> SqlResult<Vec<String>> {
    Tokens::new(text)?.list(Tokens::name)
}

/// Each with whether it was quoted. Other words are in lower case.
struct Tokens(Peekable<vec::IntoIter<(String, bool)>>);

impl Tokens {
    fn new(text: &str) -> SqlResult<Self> {
        if text.len() > COMMAND_BYTES_MAX {
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, "the replication command is too long"));
        }
        let (mut tokens, mut rest) = (Vec::new(), text.chars().peekable());
        while let Some(first) = rest.next() {
            let mut token = String::new();
            match first {
                _ if first.is_whitespace() => continue,
                '\'' | '"' => loop {
                    match rest.next().ok_or_else(syntax)? {
                        c if c == first && rest.next_if_eq(&first).is_none() => break,
                        c => token.push(c),
                    }
                },
                '(' | ')' | ',' | ';' => token.push(first),
                _ => {
                    let word = std::iter::from_fn(|| rest.next_if(|c| !c.is_whitespace() && !"'\"(),;".contains(*c)));
                    token.extend([first].into_iter().chain(word).map(|c| c.to_ascii_lowercase()));
                }
            }
            tokens.push((token, matches!(first, '\'' | '"')));
        }
        Ok(Self(tokens.into_iter().peekable()))
    }

    fn take(&mut self, word: &str) -> bool {
        self.0.next_if(|(token, is_quoted)| !is_quoted && token == word).is_some()
    }

    fn name(&mut self) -> SqlResult<String> {
        let found = self.0.next_if(|(token, is_quoted)| *is_quoted || !"(),;".contains(token.as_str()));
        found.map(|(token, _)| token).ok_or_else(syntax)
    }

    fn list<T>(&mut self, read: impl Fn(&mut Self) -> SqlResult<T>) -> SqlResult<Vec<T>> {
        let mut items = vec![read(self)?];
        while self.take(",") {
            items.push(read(self)?);
        }
        Ok(items)
    }

    /// `[(name [value], …)]`
    fn options(&mut self) -> SqlResult<Vec<(String, String)>> {
        if !self.take("(") {
            return Ok(Vec::new());
        }
        let options = self.list(|tokens| Ok((tokens.name()?, tokens.name().unwrap_or_default())))?;
        if self.take(")") { Ok(options) } else { Err(syntax()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_read_as_clients_write_them() {
        let start = r#"START_REPLICATION SLOT "s" LOGICAL 1/A (proto_version '3', "publication_names" '"A""b",Other')"#;
        let options = [("proto_version", "3"), ("publication_names", r#""A""b",Other"#)];
        assert_eq!(names(options[1].1).unwrap(), ["A\"b", "other"]);
        let options = options.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        assert_eq!(parse(start).unwrap(), Some(Command::Start { slot: "s".into(), lsn: (1 << 32) + 10, options }));
        for text in [
            "CREATE_REPLICATION_SLOT s TEMPORARY LOGICAL p (SNAPSHOT 'use');",
            "create_replication_slot s temporary logical p USE_SNAPSHOT",
        ] {
            let (name, plugin) = ("s".into(), "p".into());
            assert_eq!(
                parse(text).unwrap(),
                Some(Command::CreateSlot { name, temporary: true, plugin, snapshot: SnapshotUse::Use })
            );
        }
        assert_eq!(parse("SELECT 'unended").unwrap(), None);
        for (text, state) in
            [("DROP_REPLICATION_SLOT", "42601"), ("IDENTIFY_SYSTEM 'x", "42601"), ("START_REPLICATION 0/0", "0A000")]
        {
            assert_eq!(parse(text).unwrap_err().code(), state, "{text}");
        }
    }
}
