//! tsquery as text.

use std::fmt::Write;

use sql_error::SqlResult;

use super::{
    lexeme::write_quoted,
    query::{Item, TsQuery, Word},
    query_build::without_stops,
    query_parse::{Literal, parse},
    vector::weight_letter,
};

/// The text of a subexpression and how strongly its operator binds.
struct Shown {
    text: String,
    priority: u8,
    is_phrase: bool,
}

impl Shown {
    fn in_parentheses(self, needed: bool) -> String {
        if needed { format!("( {} )", self.text) } else { self.text }
    }
}

impl TsQuery {
    /// The input function.
    pub fn parse(text: &str) -> SqlResult<Self> {
        without_stops(parse(text, &mut Literal)?)
    }

    /// The output function.
    pub fn write_to(&self, out: &mut String) {
        let mut operands: Vec<Shown> = Vec::new();
        for item in self.items() {
            let priority = item.priority();
            let text = match item {
                Item::Word(word) => show_word(word),
                Item::Not => {
                    let operand = operands.pop();
                    let operand = operand.map(|operand| {
                        let needed = operand.priority < priority;
                        operand.in_parentheses(needed)
                    });
                    format!("!{}", operand.unwrap_or_default())
                }
                Item::And | Item::Or | Item::Phrase(_) => {
                    let is_phrase = matches!(item, Item::Phrase(_));
                    let right = operands.pop().map(|right| {
                        let needed = right.priority < priority || is_phrase && right.is_phrase;
                        right.in_parentheses(needed)
                    });
                    let left = operands.pop().map(|left| {
                        let needed = left.priority < priority;
                        left.in_parentheses(needed)
                    });
                    let mut text = left.unwrap_or_default();
                    write_operator(item, &mut text);
                    text.push_str(&right.unwrap_or_default());
                    text
                }
            };
            operands.push(Shown { text, priority, is_phrase: matches!(item, Item::Phrase(_)) });
        }
        out.extend(operands.into_iter().map(|operand| operand.text));
    }
}

fn write_operator(item: &Item, out: &mut String) {
    match item {
        Item::And => out.push_str(" & "),
        Item::Or => out.push_str(" | "),
        Item::Phrase(1) => out.push_str(" <-> "),
        Item::Phrase(distance) => {
            // Writing to a string cannot fail.
            let _ = write!(out, " <{distance}> ");
        }
        Item::Word(_) | Item::Not => {}
    }
}

fn show_word(word: &Word) -> String {
    let mut text = String::with_capacity(word.text.len() + 2);
    write_quoted(&word.text, &mut text);
    if word.prefix || word.weights != 0 {
        text.push(':');
        if word.prefix {
            text.push('*');
        }
        text.extend((0..4).rev().filter(|weight| word.weights & (1 << weight) != 0).map(weight_letter));
    }
    text
}
