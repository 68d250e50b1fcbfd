//! Texts of queries on the system catalog that differ only in quoted names and numbers, made one.
//!
//! psql and mappers write the table that they ask about into the text: `oid = '16400'`, `relname = 'orders'`. The type of such a
//! literal follows from its place, as that of a parameter does which nobody has declared: these become `$1`, `$2` …, so that one
//! plan serves all tables. Where the place asks for a type of other values than names and numbers, the text is left alone.
//!
//! Does not: look at other queries, for which a value may decide how they are carried out.

use types::{Datum, Oid};

use crate::integer_literals::{Normalized, after_string};

/// Longest text looked at.
const TEXT_BYTES_MAX: usize = 4096;
/// Most literals of one text.
const LITERALS_MAX: usize = 16;
/// Longest literal: a name has no more bytes.
const LITERAL_BYTES_MAX: usize = 63;

/// The text with its quoted names and numbers taken out; `None` when there are none or it is no such query.
pub fn normalize(sql: &str) -> Option<Normalized> {
    // Plans are kept by the statement alone.
    let sql = sql.trim_ascii().trim_end_matches(';').trim_ascii_end();
    let bytes = sql.as_bytes();
    let is_select = bytes.len() <= TEXT_BYTES_MAX && bytes.get(..6)?.eq_ignore_ascii_case(b"select");
    // A backslash may be one of a string with rules of its own.
    if !is_select || !sql.contains("pg_") || sql.contains('\\') {
        return None;
    }
    let mut out = Normalized { text: String::with_capacity(sql.len()), values: Vec::new(), types: Vec::new() };
    let (mut at, mut copied) = (0, 0);
    while at < bytes.len() {
        match bytes[at] {
            b'\'' => {
                let end = after_string(bytes, at)?;
                let literal = &sql[at + 1..end - 1];
                if is_operand(&sql[..at]) && is_name_or_number(literal) && out.values.len() < LITERALS_MAX {
                    out.text.push_str(&sql[copied..at]);
                    out.values.push(Datum::text(literal));
                    out.types.push(Oid::INVALID);
                    out.text.push('$');
                    out.text.push_str(&out.values.len().to_string());
                    copied = end;
                }
                at = end;
            }
            // Quoted names, comments, parameters and dollar quotes are for the parser.
            b'"' | b'$' => return None,
            b'-' if bytes.get(at + 1) == Some(&b'-') => return None,
            b'/' if bytes.get(at + 1) == Some(&b'*') => return None,
            _ => at += 1,
        }
    }
    if out.values.is_empty() {
        return None;
    }
    out.text.push_str(&sql[copied..]);
    Some(out)
}

/// Whether a literal behind this text is compared with something or an argument, and not part of a typed constant.
fn is_operand(before: &str) -> bool {
    let before = before.trim_end_matches([' ', '\n']);
    before.ends_with(['=', '(']) || before.ends_with("~)")
}

/// One character is a code, which says the same in every text, and a bracket begins an array.
fn is_name_or_number(literal: &str) -> bool {
    (2..=LITERAL_BYTES_MAX).contains(&literal.len()) && !literal.contains('\'') && !literal.starts_with('{')
}

/// The values as what their places ask for; `None` if one is no such value.
pub fn typed(normalized: Vec<Datum>, declared: &[Oid], inferred: &[Oid]) -> Option<Vec<Datum>> {
    let typed = |((value, declared), inferred): ((Datum, &Oid), &Oid)| match (&value, *declared) {
        (Datum::Text(text), Oid::INVALID) => value_of(text, *inferred),
        _ => Some(value),
    };
    normalized.into_iter().zip(declared).zip(inferred).map(typed).collect()
}

fn value_of(text: &str, oid: Oid) -> Option<Datum> {
    match oid {
        Oid::TEXT | Oid::NAME | Oid::VARCHAR => Some(Datum::text(text)),
        _ if !text.bytes().all(|byte| byte.is_ascii_digit()) => None,
        Oid::INT2 => text.parse().ok().map(Datum::Int2),
        Oid::INT4 => text.parse().ok().map(Datum::Int4),
        Oid::INT8 => text.parse().ok().map(Datum::Int8),
        oid if oid.is_unsigned() => text.parse().ok().map(Datum::Oid),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(sql: &str) -> Option<String> {
        normalize(sql).map(|normalized| normalized.text)
    }

    #[test]
    fn names_and_numbers_become_parameters() {
        assert_eq!(
            text("SELECT 1 FROM pg_class c WHERE c.oid = '16400' AND relkind = 'r' AND relname ='t'' AND f('12')")
                .as_deref(),
            None,
            "the last string has no end"
        );
        assert_eq!(
            text("SELECT 'ab', 1 FROM pg_class WHERE oid = '16400' AND relkind = 'r' AND f('12'::regclass)").as_deref(),
            Some("SELECT 'ab', 1 FROM pg_class WHERE oid = $1 AND relkind = 'r' AND f($2::regclass)")
        );
        assert_eq!(
            text("select oid from pg_class where relname OPERATOR(pg_catalog.~) '^(t1)$' COLLATE x").as_deref(),
            Some("select oid from pg_class where relname OPERATOR(pg_catalog.~) $1 COLLATE x")
        );
    }

    #[test]
    fn what_stands_around_the_statement_is_left_out() {
        let normalized = text("\n  SELECT oid FROM pg_class WHERE relname = 'orders' ;\n");
        assert_eq!(normalized.as_deref(), Some("SELECT oid FROM pg_class WHERE relname = $1"));
    }

    #[test]
    fn other_texts_are_left_alone() {
        for sql in [
            "SELECT a FROM t WHERE b = 'value'",
            "SELECT oid FROM pg_class",
            "SELECT oid FROM pg_class WHERE relkind = 'r'",
            "SELECT oid FROM pg_class WHERE relname = 'it''s'",
            "SELECT oid FROM pg_class WHERE relname = E'ab'",
            "SELECT oid FROM pg_class WHERE relname = 'ab' -- 'cd'",
            "SELECT oid FROM pg_policy WHERE polroles = '{0}'",
            "SELECT oid FROM pg_class WHERE relname = 'ab' AND oid = $1",
            "DELETE FROM pg_class WHERE relname = 'ab'",
        ] {
            assert_eq!(text(sql), None, "{sql}");
        }
    }

    #[test]
    fn places_decide_types() {
        let typed = |text: &str, oid| typed(vec![Datum::text(text)], &[Oid::INVALID], &[oid])?.pop();
        assert!(matches!(typed("16400", Oid::OID), Some(Datum::Oid(16400))));
        assert!(matches!(typed("16400", Oid::NAME), Some(Datum::Text(text)) if *text == *"16400"));
        assert!(typed("orders", Oid::REGCLASS).is_none());
        assert!(typed("99999999999", Oid::INT4).is_none());
        assert!(typed("2020-01-01", Oid::DATE).is_none());
    }
}
