//! What the server answers to a statement, on its way to the output.

use std::{
    fs::File,
    future,
    io::{self, Read, Write},
    time::Duration,
};

use fallible_iterator::FallibleIterator;
use postgres_protocol::message::backend::{
    CommandCompleteBody, DataRowBody, Message, NotificationResponseBody, RowDescriptionBody,
};
use tokio::time::Instant;

use client::Report;

use crate::{
    ShellError,
    input::Lines,
    output::say,
    print::{Column, Foot, Format, Printer, Row},
    session::{Outcome, Session},
};

/// Bytes of a file that are read at once for a COPY.
const COPY_BYTES: usize = 32 << 10;
/// The SQLSTATE of a statement that was stopped because somebody wanted it.
const CANCELED: &str = "57014";
/// Ends rows among the lines of a script.
const END_OF_DATA: &str = "\\.";

/// What COPY reads and writes.
pub(crate) struct Streams<'a> {
    pub(crate) lines: &'a mut dyn Lines,
    /// In place of the lines.
    pub(crate) given: Option<File>,
    /// In place of the output.
    pub(crate) taken: Option<File>,
}

impl<'a> Streams<'a> {
    /// The usual ones.
    pub(crate) fn of(lines: &'a mut dyn Lines) -> Self {
        Self { lines, given: None, taken: None }
    }
}

/// How far the answer to a statement has come.
struct Answer<'a> {
    statement: &'a str,
    printer: Option<Printer>,
    outcome: Outcome,
    /// Rows of COPY were written to the output, where nothing else belongs.
    has_copied: bool,
    /// Who reads it has had enough.
    is_unheard: bool,
}

/// Columns and rows of a query of the terminal's own, or why there are none.
pub(crate) type Found = Result<(Vec<Column>, Vec<Row>), Report>;

impl Session {
    /// Sends a statement and shows what comes back. Ctrl-C ends the statement, not the terminal.
    pub(crate) async fn execute(&mut self, statement: &str, mut streams: Streams<'_>) -> Result<Outcome, ShellError> {
        statement.clone_into(&mut self.last);
        let is_typed = streams.lines.names().is_some();
        while is_typed && self.was_interrupted().await {}
        if self.variables.get("ECHO") == Some("queries") {
            self.write(&format!("{statement}\n"))?;
        }
        let begun = Instant::now();
        let mut answer =
            Answer { statement, printer: None, outcome: Outcome::Done, has_copied: false, is_unheard: false };
        self.connection.ask(statement).await?;
        loop {
            let message = tokio::select! {
                message = self.connection.next() => message?,
                _ = self.interrupts.recv() => {
                    self.cancel(&mut answer, is_typed).await;
                    continue;
                }
            };
            if let Message::ReadyForQuery(body) = message {
                self.status = body.status();
                break;
            }
            match self.show(message, &mut answer, &mut streams).await {
                Err(ShellError::Io(error)) if error.kind() == io::ErrorKind::BrokenPipe && !answer.is_unheard => {
                    answer.is_unheard = true;
                    self.cancel(&mut answer, false).await;
                }
                shown => shown?,
            }
        }
        if self.timing && !answer.is_unheard {
            self.write(&time(begun.elapsed()))?;
        }
        match self.out.end_answer() {
            // Only a pager can be left early without ending the terminal.
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe && is_typed => {}
            ended => ended?,
        }
        Ok(answer.outcome)
    }

    async fn was_interrupted(&mut self) -> bool {
        tokio::select! {
            biased;
            _ = self.interrupts.recv() => true,
            () = future::ready(()) => false,
        }
    }

    async fn cancel(&mut self, answer: &mut Answer<'_>, is_typed: bool) {
        answer.outcome = Outcome::Interrupted;
        match self.connection.cancel().await {
            Ok(()) if is_typed => say("Cancel request sent\n"),
            Ok(()) => {}
            Err(error) => say(&format!("Could not send cancel request: {error}\n")),
        }
    }

    async fn show(
        &mut self,
        message: Message,
        answer: &mut Answer<'_>,
        streams: &mut Streams<'_>,
    ) -> Result<(), ShellError> {
        match message {
            Message::RowDescription(body) => {
                answer.printer = Some(Printer::new(&self.look, None, columns(&body)?));
            }
            Message::DataRow(body) => {
                if let Some(printer) = answer.printer.as_mut().filter(|_| !answer.is_unheard) {
                    printer.row(values(&body)?, &mut self.out)?;
                }
            }
            Message::CommandComplete(body) => self.complete(&body, answer)?,
            Message::ErrorResponse(body) => self.fail(Report::read(body.fields())?, answer),
            Message::NoticeResponse(body) => self.tell_report(&Report::read(body.fields())?, answer.statement),
            Message::CopyInResponse(_) => self.send_rows(answer, streams).await?,
            Message::CopyOutResponse(_) => answer.has_copied = streams.taken.is_none(),
            Message::CopyData(body) if !answer.is_unheard => match &mut streams.taken {
                Some(file) => file.write_all(body.data())?,
                None => self.out.write_all(body.data())?,
            },
            Message::NotificationResponse(body) => self.notify(&body)?,
            _ => {}
        }
        Ok(())
    }

    /// Ends the rows, and says what was done where that is not seen.
    fn complete(&mut self, body: &CommandCompleteBody, answer: &mut Answer<'_>) -> io::Result<()> {
        let tag = body.tag()?;
        self.has_new_names |= ["CREATE", "ALTER", "DROP"].iter().any(|verb| tag.starts_with(verb));
        let count = tag.rsplit(' ').next().filter(|count| count.parse::<u64>().is_ok()).unwrap_or("0");
        for (name, value) in [("ROW_COUNT", count), ("ERROR", "false"), ("SQLSTATE", "00000")] {
            // These names are fine.
            drop(self.variables.set(name, value));
        }
        let changes_rows = ["INSERT", "UPDATE", "DELETE", "MERGE"].iter().any(|verb| tag.starts_with(verb));
        let is_seen = answer.printer.is_some() && !changes_rows || std::mem::take(&mut answer.has_copied);
        if answer.is_unheard {
            return Ok(());
        }
        if let Some(printer) = answer.printer.take() {
            printer.end(&Foot::Count, &mut self.out)?;
        }
        // Programs want rows and nothing else.
        let is_for_people = matches!(self.look.format, Format::Table | Format::Unaligned);
        match is_seen || !is_for_people || self.variables.is_on("QUIET") {
            true => Ok(()),
            false => writeln!(self.out, "{tag}"),
        }
    }

    fn fail(&mut self, report: Report, answer: &mut Answer<'_>) {
        answer.printer = None;
        if answer.outcome == Outcome::Done {
            answer.outcome = Outcome::Failed;
        }
        if !(answer.is_unheard && report.state == CANCELED) {
            self.tell_report(&report, answer.statement);
        }
        let known = [("ERROR", "true"), ("SQLSTATE", &report.state), ("LAST_ERROR_SQLSTATE", &report.state)];
        for (name, value) in known.into_iter().chain([("LAST_ERROR_MESSAGE", report.message.as_str())]) {
            // These names are fine.
            drop(self.variables.set(name, value));
        }
        self.last_error = Some((report, answer.statement.to_owned()));
    }

    fn notify(&mut self, body: &NotificationResponseBody) -> io::Result<()> {
        let payload = match body.message()? {
            "" => String::new(),
            text => format!(" with payload \"{text}\""),
        };
        let (channel, process) = (body.channel()?, body.process_id());
        let text = format!(
            "Asynchronous notification \"{channel}\"{payload} received from server process with PID {process}.\n"
        );
        self.write(&text)
    }

    /// Sends rows for COPY. When the server has had enough, the rest is read and left out, so that no row is taken for SQL.
    async fn send_rows(&mut self, answer: &mut Answer<'_>, streams: &mut Streams<'_>) -> Result<(), ShellError> {
        if streams.given.is_none() && streams.lines.names().is_some() && !self.variables.is_on("QUIET") {
            say("Enter data to be copied followed by a newline.\n\
                 End with a backslash and a period on a line by itself, or an EOF signal.\n");
        }
        let mut is_wanted = true;
        loop {
            let part = match &mut streams.given {
                Some(file) => read_part(file),
                None => streams.lines.data().map(|line| {
                    line.filter(|line| line.trim_end() != END_OF_DATA).map(String::into_bytes).unwrap_or_default()
                }),
            };
            match part {
                Ok(part) if part.is_empty() => break,
                Ok(part) if is_wanted => {
                    if self.connection.copy(&part).await? {
                        is_wanted = self.hear(answer).await?;
                    }
                }
                Ok(_) if streams.given.is_some() => return Ok(()),
                Ok(_) => {}
                Err(error) => return Ok(self.connection.end_copy(Some(&error.to_string())).await?),
            }
            if streams.given.is_some() && self.was_interrupted().await {
                answer.outcome = Outcome::Interrupted;
                return Ok(self.connection.end_copy(Some("canceled by user")).await?);
            }
        }
        self.place = streams.lines.place();
        if is_wanted { Ok(self.connection.end_copy(None).await?) } else { Ok(()) }
    }

    /// Listens to the server while it takes rows; answers whether it takes more.
    async fn hear(&mut self, answer: &Answer<'_>) -> Result<bool, ShellError> {
        while let Some(message) = self.connection.arrived().await? {
            match message {
                Message::NoticeResponse(body) => self.tell_report(&Report::read(body.fields())?, answer.statement),
                Message::NotificationResponse(body) => self.notify(&body)?,
                other => {
                    self.connection.give_back(other);
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// Runs a query of the terminal's own. One that takes longer than it may is given up.
    pub(crate) async fn ask(&mut self, query: &str, within: Option<Duration>) -> Result<Found, ShellError> {
        if self.variables.is_on("ECHO_HIDDEN") && within.is_none() {
            self.write(&format!("{query}\n"))?;
        }
        self.connection.ask(query).await?;
        let (mut found, mut failure) = ((Vec::new(), Vec::new()), None);
        let mut deadline = within.map(|time| Instant::now() + time);
        loop {
            let late = async {
                match deadline {
                    Some(deadline) => tokio::time::sleep_until(deadline).await,
                    None => future::pending().await,
                }
            };
            let message = tokio::select! {
                message = self.connection.next() => message?,
                _ = self.interrupts.recv() => {
                    self.connection.cancel().await?;
                    continue;
                }
                () = late => {
                    deadline = None;
                    self.connection.cancel().await?;
                    continue;
                }
            };
            match message {
                Message::RowDescription(body) => found.0 = columns(&body)?,
                Message::DataRow(body) => found.1.push(values(&body)?),
                Message::ErrorResponse(body) => failure = Some(Report::read(body.fields())?),
                Message::NoticeResponse(body) => self.tell_report(&Report::read(body.fields())?, query),
                Message::CopyInResponse(_) => self.connection.end_copy(Some("no rows are expected here")).await?,
                Message::ReadyForQuery(body) => {
                    self.status = body.status();
                    return Ok(failure.map_or(Ok(found), Err));
                }
                _ => {}
            }
        }
    }
}

fn read_part(file: &mut File) -> io::Result<Vec<u8>> {
    let mut part = vec![0; COPY_BYTES];
    let length = file.read(&mut part)?;
    part.truncate(length);
    Ok(part)
}

/// How long a statement took; from a second on also as people read it.
fn time(time: Duration) -> String {
    let (seconds, milliseconds) = (time.as_secs_f64(), time.as_secs_f64() * 1000.0);
    if seconds < 1.0 {
        return format!("Time: {milliseconds:.3} ms\n");
    }
    let minutes = time.as_secs() / 60;
    let rest = seconds - (minutes * 60) as f64;
    let hours = if minutes >= 60 { format!("{:02}:", minutes / 60) } else { String::new() };
    format!("Time: {milliseconds:.3} ms ({hours}{:02}:{rest:06.3})\n", minutes % 60)
}

fn columns(body: &RowDescriptionBody) -> io::Result<Vec<Column>> {
    body.fields().map(|field| Ok(Column { name: field.name().to_owned(), type_oid: field.type_oid() })).collect()
}

fn values(body: &DataRowBody) -> io::Result<Row> {
    let text = |range: std::ops::Range<usize>| String::from_utf8_lossy(&body.buffer()[range]).into_owned();
    body.ranges().map(|range| Ok(range.map(text))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_by_people() {
        assert_eq!(time(Duration::from_micros(1_234)), "Time: 1.234 ms\n");
        assert_eq!(time(Duration::from_millis(61_500)), "Time: 61500.000 ms (01:01.500)\n");
        assert_eq!(time(Duration::from_secs(3_661)), "Time: 3661000.000 ms (01:01:01.000)\n");
    }
}
