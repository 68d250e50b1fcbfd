//! Files of this machine: `\copy` and `\o`.

use std::{fs::File, process::Stdio};

use crate::{
    ShellError,
    answer::Streams,
    input::{Lines, reason},
    output::{Output, shell},
    session::{Outcome, Session},
};

impl Session {
    /// Sends answers elsewhere, or back to the terminal.
    pub(super) fn redirect(&mut self, place: Option<&str>) -> Result<Outcome, ShellError> {
        let place = match place.map(|place| Output::named(super::plain(place))) {
            Some(Err(error)) => return Ok(self.complain(&error.to_string())),
            Some(Ok(place)) => place,
            None => Output::standard(self.uses_pager),
        };
        std::mem::replace(&mut self.out, place).close()?;
        Ok(Outcome::Done)
    }

    /// `\copy … from 'file' …` and `\copy … to 'file' …`: the server sees STDIN or STDOUT.
    pub(super) async fn copy_file(&mut self, text: &str, lines: &mut dyn Lines) -> Result<Outcome, ShellError> {
        let Some(copy) = FileCopy::read(text) else {
            return Ok(self.complain("\\copy: TABLE or (QUERY), FROM or TO, and a file are required"));
        };
        let mut streams = Streams::of(lines);
        match &copy.place {
            Place::Stream => {}
            Place::File(path) => {
                let opened = if copy.reads { File::open(path) } else { File::create(path) };
                match opened {
                    Ok(file) if copy.reads => streams.given = Some(file),
                    Ok(file) => streams.taken = Some(file),
                    Err(error) => return Ok(self.complain(&format!("{path}: {}", reason(&error)))),
                }
            }
            Place::Program(program) => return self.copy_program(&copy, program, streams).await,
        }
        self.execute(&copy.statement, streams).await
    }

    async fn copy_program(
        &mut self,
        copy: &FileCopy,
        program: &str,
        mut streams: Streams<'_>,
    ) -> Result<Outcome, ShellError> {
        let mut command = shell(program);
        let mut child = match copy.reads {
            true => command.stdout(Stdio::piped()).spawn()?,
            false => command.stdin(Stdio::piped()).spawn()?,
        };
        streams.given = child.stdout.take().map(|out| File::from(std::os::fd::OwnedFd::from(out)));
        streams.taken = child.stdin.take().map(|input| File::from(std::os::fd::OwnedFd::from(input)));
        let outcome = self.execute(&copy.statement, streams).await?;
        let ended = child.wait()?;
        if outcome == Outcome::Done && !ended.success() {
            return Ok(self.complain(&format!("{program}: {ended}")));
        }
        Ok(outcome)
    }
}

/// What stands behind FROM or TO.
#[derive(Debug, PartialEq, Eq)]
enum Place {
    File(String),
    Program(String),
    /// STDIN, STDOUT and their kin.
    Stream,
}

/// A COPY between a table and a place here.
#[derive(Debug, PartialEq, Eq)]
struct FileCopy {
    statement: String,
    place: Place,
    reads: bool,
}

impl FileCopy {
    /// The place follows the first FROM or TO that is outside of parentheses.
    fn read(text: &str) -> Option<Self> {
        let text = text.trim_end().trim_end_matches(';');
        let lower = text.to_ascii_lowercase();
        let depth_before =
            |at: usize| text[..at].chars().fold(0_i32, |depth, c| depth + i32::from(c == '(') - i32::from(c == ')'));
        let found = |word: &str| lower.match_indices(word).map(|(at, _)| at).find(|at| depth_before(*at) == 0);
        let (from, to) = (found(" from "), found(" to "));
        let (at, reads) = match (from, to) {
            (Some(from), to) if to.is_none_or(|to| from < to) => (from, true),
            (_, to) => (to?, false),
        };
        let place = text[at + if reads { " from ".len() } else { " to ".len() }..].trim_start();
        let program =
            place.get(..8).filter(|word| word.eq_ignore_ascii_case("program ")).map(|_| place[8..].trim_start());
        let (name, options) = name(program.unwrap_or(place))?;
        let is_stream = ["stdin", "stdout", "pstdin", "pstdout"].contains(&name.to_lowercase().as_str());
        let place = match program {
            Some(_) => Place::Program(name),
            None if is_stream && !place.starts_with('\'') => Place::Stream,
            None => Place::File(name),
        };
        let stream = if reads { "FROM STDIN" } else { "TO STDOUT" };
        let statement = format!("COPY {} {stream} {}", text[..at].trim(), options.trim());
        Some(Self { statement: statement.trim_end().to_owned(), place, reads })
    }
}

/// A word or a quoted text, and what follows it.
fn name(text: &str) -> Option<(String, &str)> {
    let Some(quoted) = text.strip_prefix('\'') else {
        let (word, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
        return (!word.is_empty()).then(|| (word.to_owned(), rest));
    };
    let (mut name, mut rest) = (String::new(), quoted);
    loop {
        let (part, others) = rest.split_once('\'')?;
        name.push_str(part);
        match others.strip_prefix('\'') {
            Some(others) => {
                name.push('\'');
                rest = others;
            }
            None => return (!name.is_empty()).then_some((name, others)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copy_takes_the_place_out_of_the_statement() {
        let copy = |text| FileCopy::read(text).map(|copy| (copy.statement, copy.place, copy.reads));
        let file = |name: &str| Place::File(name.to_owned());
        let from = copy("t (a, b) from 'a b.csv' with (format csv)");
        assert_eq!(from, Some(("COPY t (a, b) FROM STDIN with (format csv)".to_owned(), file("a b.csv"), true)));
        let to = copy("(select * from t) to /tmp/t;");
        assert_eq!(to, Some(("COPY (select * from t) TO STDOUT".to_owned(), file("/tmp/t"), false)));
        let program = copy("t from program 'cat ''x''' csv").map(|(_, place, _)| place);
        assert_eq!(program, Some(Place::Program("cat 'x'".to_owned())));
        assert_eq!(copy("t to stdout").map(|(_, place, _)| place), Some(Place::Stream));
        assert_eq!(copy("t"), None);
        assert_eq!(copy("t from ''"), None);
    }
}
