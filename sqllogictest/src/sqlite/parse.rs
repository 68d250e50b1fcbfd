//! The parser of `.test` files: records separated by blank lines, each with its conditions first.
//!
//! A line that begins with `#` is a comment wherever it stands. A record for another engine is not parsed further.

use std::path::Path;

use super::values::ColumnType;
use crate::Error;

/// The name under which `skipif` and `onlyif` know the server: files name dialects, and ShardDB's is PostgreSQL's.
const ENGINE: &str = "postgresql";

/// A line with its number.
type Line<'a> = (usize, &'a str);

/// One step of a file.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Record {
    Statement {
        line: usize,
        sql: String,
        must_fail: bool,
    },
    Query(Query),
    HashThreshold(usize),
    /// A statement or query for other engines.
    Skipped,
}

/// `query TYPES [SORT] [LABEL]`, with its text and results.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Query {
    pub(crate) line: usize,
    pub(crate) types: Vec<ColumnType>,
    pub(crate) sort: Sort,
    pub(crate) label: Option<String>,
    pub(crate) sql: String,
    /// One value a line, or one line with their hash.
    pub(crate) expected: Vec<String>,
}

/// What is sorted before results are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sort {
    Nothing,
    Rows,
    Values,
}

/// The records of a file up to its `halt`.
pub(crate) fn parse(path: &Path, text: &str) -> Result<Vec<Record>, Error> {
    let lines: Vec<Line<'_>> = (1..).zip(text.lines()).filter(|(_, line)| !line.starts_with('#')).collect();
    let mut records = Vec::new();
    for mut block in lines.split(|(_, line)| line.trim().is_empty()) {
        let mut applies = true;
        while let [(line, head), rest @ ..] = block {
            let invalid = |reason: String| Error::at_line(path, *line, reason);
            let words: Vec<&str> = head.split_whitespace().take_while(|word| !word.starts_with('#')).collect();
            block = rest;
            match words.as_slice() {
                [] => {}
                ["skipif" | "onlyif", ..] if rest.is_empty() => {
                    return Err(invalid("a condition must be followed by a record".to_owned()));
                }
                ["skipif", engine, ..] => applies &= !engine.eq_ignore_ascii_case(ENGINE),
                ["onlyif", engine, ..] => applies &= engine.eq_ignore_ascii_case(ENGINE),
                ["halt"] if applies => return Ok(records),
                ["hash-threshold", number] if applies => {
                    let threshold = number.parse().map_err(|_| invalid(format!("`{number}` is not a number")))?;
                    records.push(Record::HashThreshold(threshold));
                }
                ["halt" | "hash-threshold", ..] if !applies => applies = true,
                ["statement" | "query", ..] if !applies => {
                    records.push(Record::Skipped);
                    break;
                }
                ["statement", arguments @ ..] => {
                    records.push(statement(*line, arguments, rest).map_err(invalid)?);
                    break;
                }
                ["query", arguments @ ..] => {
                    records.push(query(*line, arguments, rest).map_err(invalid)?);
                    break;
                }
                _ => return Err(invalid(format!("unknown record `{head}`"))),
            }
        }
    }
    Ok(records)
}

fn statement(line: usize, arguments: &[&str], body: &[Line<'_>]) -> Result<Record, String> {
    let must_fail = match arguments {
        ["ok"] => false,
        ["error"] => true,
        _ => return Err("expected `statement ok` or `statement error`".to_owned()),
    };
    if body.iter().any(is_separator) {
        return Err("a statement has no results; use `query`".to_owned());
    }
    Ok(Record::Statement { line, sql: sql(body)?, must_fail })
}

fn query(line: usize, arguments: &[&str], body: &[Line<'_>]) -> Result<Record, String> {
    let (types, sort, label) = match *arguments {
        [types] => (types, "nosort", None),
        [types, sort] => (types, sort, None),
        [types, sort, label] => (types, sort, Some(label.to_owned())),
        _ => return Err("expected `query TYPES [SORT [LABEL]]`".to_owned()),
    };
    let types = types.chars().map(ColumnType::parse).collect::<Result<Vec<ColumnType>, String>>()?;
    let sort = match sort {
        "nosort" => Sort::Nothing,
        "rowsort" => Sort::Rows,
        "valuesort" => Sort::Values,
        _ => return Err(format!("unknown sort mode `{sort}`; expected nosort, rowsort or valuesort")),
    };
    // Without the separator the result must be empty.
    let (text, results) = body.split_at(body.iter().position(is_separator).unwrap_or(body.len()));
    let expected = results.iter().skip(1).map(|(_, value)| (*value).to_owned()).collect();
    Ok(Record::Query(Query { line, types, sort, label, sql: sql(text)?, expected }))
}

fn is_separator(line: &Line<'_>) -> bool {
    line.1.trim_end() == "----"
}

fn sql(lines: &[Line<'_>]) -> Result<String, String> {
    if lines.is_empty() {
        return Err("the record has no SQL".to_owned());
    }
    Ok(lines.iter().map(|(_, line)| *line).collect::<Vec<&str>>().join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(text: &str) -> Result<Vec<Record>, String> {
        parse(Path::new("a.test"), text).map_err(|error| error.to_string())
    }

    #[test]
    fn a_query_has_types_a_sort_mode_a_label_and_values() {
        let expected = Query {
            line: 2,
            types: vec![ColumnType::Integer, ColumnType::Text],
            sort: Sort::Rows,
            label: Some("one".to_owned()),
            sql: "SELECT 1,\n 'a b'".to_owned(),
            expected: vec!["1".to_owned(), "a b".to_owned()],
        };
        let text = "# first\r\nquery IT rowsort one\r\nSELECT 1,\r\n# second\r\n 'a b'\r\n----\r\n1\r\na b\r\n";
        assert_eq!(parsed(text), Ok(vec![Record::Query(expected)]));
    }

    #[test]
    fn conditions_govern_one_record_and_halt_ends_the_file() {
        let text = "onlyif sqlite # why\nhalt\n\nskipif mysql\nskipif postgresql\nquery X\n?\n\nhash-threshold 8\n\n\
                    onlyif postgresql\nstatement error\nx\n\nhalt\n\nnonsense\n";
        let statement = Record::Statement { line: 12, sql: "x".to_owned(), must_fail: true };
        assert_eq!(parsed(text), Ok(vec![Record::Skipped, Record::HashThreshold(8), statement]));
    }

    #[test]
    fn a_mistake_is_reported_with_its_line() {
        for (text, reason) in [
            ("select 1", "unknown record"),
            ("statement maybe\nx", "expected `statement ok`"),
            ("statement ok", "the record has no SQL"),
            ("statement ok\nx\n----\n1", "a statement has no results"),
            ("query\nx", "expected `query TYPES"),
            ("query IB\nx", "unknown column type `B`"),
            ("query I sorted\nx", "unknown sort mode"),
            ("hash-threshold many", "`many` is not a number"),
            ("skipif mysql", "a condition must be followed"),
        ] {
            let error = parsed(&format!("\n{text}\n")).expect_err(text);
            assert!(error.starts_with(&format!("a.test:2: {reason}")), "{error}");
        }
    }
}
