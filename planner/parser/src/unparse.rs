//! Text from syntax trees, for what is parsed again later.

use std::{fmt::Display, ops::ControlFlow};

use sqlparser::ast::{Ident, Value};

use crate::visit::{VisitMut, VisitorMut};

/// A text that is read as this tree.
pub fn unparse(mut tree: impl VisitMut + Display) -> String {
    let _ = tree.visit_mut(&mut DoubleQuotes);
    tree.to_string()
}

/// `sqlparser` takes two quotes in a row, or one behind a backslash, as escaped already and prints them as they are. So it prints
/// every value right only if all its quotes are doubled before.
struct DoubleQuotes;

impl VisitorMut for DoubleQuotes {
    fn post_visit_value(&mut self, value: &mut Value) -> ControlFlow<()> {
        if let Value::SingleQuotedString(text) = value {
            *text = text.replace('\'', "''");
        }
        ControlFlow::Continue(())
    }

    fn post_visit_ident(&mut self, ident: &mut Ident) -> ControlFlow<()> {
        if ident.quote_style == Some('"') {
            ident.value = ident.value.replace('"', "\"\"");
        }
        ControlFlow::Continue(())
    }
}

#[cfg(test)]
mod tests {
    use super::unparse;
    use crate::parse_expression;

    #[test]
    fn every_short_string_and_name_is_read_back() {
        const CHARACTERS: [char; 4] = ['a', '\'', '"', '\\'];
        for length in 1..=5 {
            for number in 0..4_usize.pow(length) {
                let text: String = (0..length).map(|place| CHARACTERS[number / 4_usize.pow(place) % 4]).collect();
                let (string, name) = (text.replace('\'', "''"), text.replace('"', "\"\""));
                let sql = format!(r#""{name}"("{name}", '{string}'::"{name}", date '{string}')"#);
                let tree = parse_expression(&sql).expect("an expression");
                assert_eq!(parse_expression(&unparse(tree.clone())).ok(), Some(tree), "{sql}");
            }
        }
    }
}
