//! XMLELEMENT and its kin. The parser makes calls of them, with their names and options as constant arguments.

use plan::Expr;
use types::{Datum, quote::quote_identifier, xml::sql_name};

use crate::expression::Writer;

/// Writes a call in SQL's syntax; false, with nothing written, if it has none.
pub(super) fn write(out: &mut Writer<'_>, function: &str, args: &[Expr]) -> bool {
    let kind =
        |document: &Expr| if matches!(constant(document), Some(Datum::Bool(true))) { "DOCUMENT" } else { "CONTENT" };
    match (function, args) {
        ("xmlconcat", _) => out.named("XMLCONCAT", args),
        ("xmlelement", [name, count, rest @ ..]) if let Some(Datum::Int4(count)) = constant(count) => {
            let Some((attributes, contents)) = rest.split_at_checked(2 * *count as usize) else { return false };
            out.push(&format!("XMLELEMENT(NAME {}", label(name)));
            if !attributes.is_empty() {
                labelled(out, ", XMLATTRIBUTES(", attributes);
            }
            further(out, contents);
        }
        ("xmlforest", _) => labelled(out, "XMLFOREST(", args),
        ("xmlpi", [name, content @ ..]) => {
            out.push(&format!("XMLPI(NAME {}", label(name)));
            further(out, content);
        }
        ("xmlparse", [text, document]) => {
            out.between_words(&[&format!("XMLPARSE({} ", kind(document)), " STRIP WHITESPACE)"], &[text]);
        }
        ("xmlserialize" | "xmlserialize_indented", [value, document]) => {
            let end = if function == "xmlserialize" { " AS text)" } else { " AS text INDENT)" };
            out.between_words(&[&format!("XMLSERIALIZE({} ", kind(document)), end], &[value]);
        }
        ("xmlroot", [value, version, standalone]) => {
            let end = match constant(standalone) {
                Some(Datum::Int4(0)) => ", STANDALONE NO)",
                Some(Datum::Int4(1)) => ", STANDALONE YES)",
                Some(Datum::Int4(2)) => ", STANDALONE NO VALUE)",
                _ => ")",
            };
            match version.is_null() {
                true => out.between_words(&["XMLROOT(", &format!(", VERSION NO VALUE{end}")], &[value]),
                false => out.between_words(&["XMLROOT(", ", VERSION ", end], &[value, version]),
            }
        }
        ("xmlexists", [path, document]) => out.between_words(&["XMLEXISTS((", ") PASSING (", "))"], &[path, document]),
        ("xmldocument", [value]) => out.between_words(&["(", " IS DOCUMENT)"], &[value]),
        _ => return false,
    }
    true
}

fn constant(expr: &Expr) -> Option<&Datum> {
    match expr {
        Expr::Constant { value, .. } => Some(value),
        Expr::Cast { input, .. } => constant(input),
        _ => None,
    }
}

fn label(name: &Expr) -> String {
    let Some(Datum::Text(name)) = constant(name) else { return String::new() };
    quote_identifier(&sql_name(name)).to_string()
}

/// Names and values in turn, and the closing bracket.
fn labelled(out: &mut Writer<'_>, start: &str, args: &[Expr]) {
    for (at, [name, value]) in args.as_chunks::<2>().0.iter().enumerate() {
        out.between_words(&[if at == 0 { start } else { ", " }, &format!(" AS {}", label(name))], &[value]);
    }
    out.push(")");
}

/// Arguments behind a first one, and the closing bracket.
fn further(out: &mut Writer<'_>, args: &[Expr]) {
    args.iter().for_each(|arg| out.between_words(&[", "], &[arg]));
    out.push(")");
}
