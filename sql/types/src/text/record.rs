//! Row values: `(1,"a b",)`.

use sql_error::{SqlError, SqlResult, SqlState};

use super::{check_domain, parse_datum, write_part, write_text};
use crate::{CastContext, Datum, FormatSettings, Oid, Record, SqlType, datetime::Now, names::known_names};

/// Reads a row of a type that has a name.
pub(super) fn parse_record(
    row_type: Oid,
    text: &str,
    settings: &FormatSettings,
    now: Now,
    context: CastContext,
) -> SqlResult<Datum> {
    let types = known_names(settings)?.field_types(row_type)?;
    let read = |(sql_type, part): (&SqlType, Option<String>)| {
        let value = match part {
            Some(part) => parse_datum(*sql_type, &part, settings, now, context)?,
            None => {
                check_domain(*sql_type, &Datum::Null, settings)?;
                Datum::Null
            }
        };
        Ok((sql_type.oid, value))
    };
    let fields = split(text, types.len())?;
    Ok(Datum::Record(types.iter().zip(fields).map(read).collect::<SqlResult<Record>>()?))
}

/// 22P02
fn malformed(text: &str, detail: &str) -> SqlError {
    let message = format!("malformed record literal: \"{text}\"");
    SqlError::new(SqlState::InvalidTextRepresentation, message).with_detail(detail)
}

/// Texts of so many fields; `None` for NULL.
fn split(text: &str, count: usize) -> SqlResult<Vec<Option<String>>> {
    let inside = text.trim_start().strip_prefix('(').ok_or_else(|| malformed(text, "Missing left parenthesis."))?;
    let mut chars = inside.chars();
    let mut fields = Vec::with_capacity(count);
    if count == 0 {
        return match chars.next() {
            Some(')') if chars.as_str().trim().is_empty() => Ok(fields),
            Some(')') => Err(malformed(text, "Junk after right parenthesis.")),
            _ => Err(malformed(text, "Too many columns.")),
        };
    }
    loop {
        let (field, end) = field(&mut chars).ok_or_else(|| malformed(text, "Unexpected end of input."))?;
        fields.push(field);
        match end {
            ',' if fields.len() == count => return Err(malformed(text, "Too many columns.")),
            ',' => {}
            _ if fields.len() < count => return Err(malformed(text, "Too few columns.")),
            _ if chars.as_str().trim().is_empty() => return Ok(fields),
            _ => return Err(malformed(text, "Junk after right parenthesis.")),
        }
    }
}

/// One field with the comma or bracket behind it; `None` where the text ends before. Only a field without any character, a
/// quote neither, is NULL.
fn field(chars: &mut std::str::Chars<'_>) -> Option<(Option<String>, char)> {
    let (mut out, mut quoted, mut empty) = (String::new(), false, true);
    loop {
        let c = chars.next()?;
        match c {
            ',' | ')' if !quoted => return Some(((!empty).then_some(out), c)),
            '\\' => out.push(chars.next()?),
            '"' if quoted && chars.as_str().starts_with('"') => {
                chars.next();
                out.push('"');
            }
            '"' => quoted = !quoted,
            c => out.push(c),
        }
        empty = false;
    }
}

/// `(1,"a b",)`: NULL is nothing, an empty string is quoted.
pub(super) fn write_record(fields: &[(Oid, Datum)], settings: &FormatSettings, out: &mut String) {
    out.push('(');
    for (at, (oid, field)) in fields.iter().enumerate() {
        if at > 0 {
            out.push(',');
        }
        if field.is_null() {
            continue;
        }
        let mut text = String::new();
        write_text(field, SqlType::new(*oid), settings, &mut text);
        write_part(&text, &['(', ')'], out);
    }
    out.push(')');
}
