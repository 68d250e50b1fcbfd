//! Whole answers of bounded size, for programs that pass them on as JSON.

use fallible_iterator::FallibleIterator;
use postgres_protocol::message::backend::Message;
use serde::Serialize;
use serde_json::{Map, Value};
use tokio_postgres::types::{Kind, Type};

use crate::{ClientError, Connection, Detail, Report, Row, query::values};

/// Results and notices kept of one answer: more than anybody reads.
const MESSAGES_MAX: usize = 1000;
/// Bytes kept of each field of an error or a notice. RAISE can make them any length.
const FIELD_BYTES_MAX: usize = 16 << 10;
/// What is set aside for the error and the tags, which are always kept. JSON may need six bytes for one, of the message twice and of
/// four other fields; a result without rows and columns has less than 100.
const RESERVED_BYTES: usize = 6 * 6 * FIELD_BYTES_MAX + 100 * MESSAGES_MAX + REPORT_BYTES;
/// More than a report's keys and its excerpts of the statement take.
const REPORT_BYTES: usize = 2 << 10;

/// How much of an answer is kept. The rest is read and dropped, so the statements still run to their end.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Of each result.
    pub rows: usize,
    /// Of the whole answer as JSON, with each report as its message and its full text.
    pub bytes: usize,
}

/// What the server has said to one request.
#[derive(Debug, Default)]
pub struct Answer {
    pub results: Vec<ResultSet>,
    pub notices: Vec<Report>,
    pub error: Option<Report>,
    /// A transaction block is still open.
    pub in_transaction: bool,
}

/// The result of one statement.
#[derive(Debug, Default, Serialize)]
pub struct ResultSet {
    pub tag: String,
    pub columns: Vec<String>,
    #[serde(skip)]
    types: Vec<Option<Type>>,
    pub rows: Vec<Row>,
    /// Rows were dropped.
    pub truncated: bool,
}

impl Connection {
    /// The answer to what was [asked](Self::ask). COPY from or to the client is not served, and spoils the connection.
    pub async fn read_answer(&mut self, limits: Limits) -> Result<Answer, ClientError> {
        let (mut answer, mut result) = (Answer::default(), ResultSet::default());
        let mut room = Room(limits.bytes.saturating_sub(RESERVED_BYTES));
        loop {
            let message = self.next().await;
            match message
                .map_err(|lost| answer.error.take().map_or(lost.into(), |it| ClientError::Server(it.into())))?
            {
                Message::RowDescription(body) => {
                    let fields = body.fields().map(|it| Ok((it.name().to_owned(), Type::from_oid(it.type_oid()))));
                    (result.columns, result.types) = fields.unzip()?;
                    if !room.take(result.columns.iter().map(|name| json_bytes(name)).sum()) {
                        result = ResultSet { truncated: true, ..ResultSet::default() };
                    }
                }
                Message::DataRow(row) => {
                    result.truncated |= result.rows.len() >= limits.rows || row.buffer().len() > limits.bytes;
                    if !result.truncated {
                        let row = values(&row)?;
                        let bytes: usize = row.iter().map(|value| json_bytes(value.as_deref().unwrap_or("null"))).sum();
                        result.truncated = !room.take(bytes + "[],".len());
                        result.rows.extend((!result.truncated).then_some(row));
                    }
                }
                Message::CommandComplete(body) => {
                    // The last one tells how a script has ended.
                    answer.results.truncate(MESSAGES_MAX - 1);
                    answer.results.push(ResultSet { tag: body.tag()?.to_owned(), ..std::mem::take(&mut result) });
                }
                Message::NoticeResponse(body) if answer.notices.len() < MESSAGES_MAX => {
                    let notice = Report::read_cut(body.fields(), FIELD_BYTES_MAX)?;
                    if room
                        .take(json_bytes(&notice.message) + json_bytes(&notice.show("", Detail::Plain)) + REPORT_BYTES)
                    {
                        answer.notices.push(notice);
                    }
                }
                Message::ErrorResponse(body) => answer.error = Some(Report::read_cut(body.fields(), FIELD_BYTES_MAX)?),
                Message::CopyInResponse(_) | Message::CopyOutResponse(_) => {
                    let report = Report::error("0A000", "COPY FROM STDIN and COPY TO STDOUT are not supported here");
                    return Err(ClientError::Server(report.into()));
                }
                Message::ReadyForQuery(body) => return Ok(Answer { in_transaction: body.status() != b'I', ..answer }),
                _ => {}
            }
        }
    }
}

/// The bytes that an answer may still grow by.
struct Room(usize);

impl Room {
    /// Takes all of these or none.
    fn take(&mut self, bytes: usize) -> bool {
        let fits = bytes <= self.0;
        self.0 -= if fits { bytes } else { 0 };
        fits
    }
}

/// The most that a text takes as a JSON string with a comma behind it.
fn json_bytes(text: &str) -> usize {
    let escaped = |byte| match byte {
        b'"' | b'\\' | b'\n' | b'\r' | b'\t' => 2,
        0..0x20 => 6,
        _ => 1,
    };
    text.bytes().map(escaped).sum::<usize>() + "\"\",".len()
}

impl Answer {
    /// The result of the last statement, unless one has failed.
    pub fn into_last(mut self) -> Result<ResultSet, ClientError> {
        match self.error {
            Some(report) => Err(ClientError::Server(report.into())),
            None => Ok(self.results.pop().unwrap_or_default()),
        }
    }
}

impl ResultSet {
    /// The settings under which [`objects`](Self::objects) reads values, and under which no user's function hides a built-in one.
    pub const SETTINGS: &str = "SET search_path = pg_catalog; SET DateStyle = ISO; SET TimeZone = 'UTC'";

    /// Each row as an object. Numbers, booleans, JSON and arrays of integers keep their type, and times are RFC 3339.
    pub fn objects(&self) -> Vec<Map<String, Value>> {
        let object = |row: &Row| {
            let value = |(text, of): (&Option<String>, &Option<Type>)| {
                text.as_deref().map_or(Value::Null, |text| json(text, of.as_ref().unwrap_or(&Type::TEXT)))
            };
            self.columns.iter().cloned().zip(row.iter().zip(&self.types).map(value)).collect()
        };
        self.rows.iter().map(object).collect()
    }
}

fn json(text: &str, of: &Type) -> Value {
    match (of, of.kind()) {
        (&Type::BOOL, _) => (text == "t").into(),
        (&Type::INT2 | &Type::INT4 | &Type::INT8 | &Type::FLOAT8 | &Type::NUMERIC | &Type::JSON, _) => {
            text.parse().unwrap_or_else(|_| text.into())
        }
        (&Type::TIMESTAMPTZ, _) => text.replacen(' ', "T", 1).replacen("+00", "Z", 1).into(),
        (&Type::INT4_ARRAY | &Type::INT8_ARRAY, Kind::Array(element)) => {
            text.trim_matches(['{', '}']).split_terminator(',').map(|number| json(number, element)).collect()
        }
        _ => text.into(),
    }
}
