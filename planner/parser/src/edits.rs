//! Changes to SQL text that the catalog keeps, at the places that its syntax tree names.
//!
//! The tree is not printed instead: it holds some of PostgreSQL's syntax in other dialects' fields ([`crate::pg_syntax`]), and
//! would print that as theirs.

use std::collections::BTreeMap;

use sqlparser::{ast::Ident, tokenizer::Span};

use crate::Positions;

/// Replacements in one text. They must not overlap.
pub struct Edits<'t> {
    positions: Positions<'t>,
    /// By the offset at which each begins: where it ends, and the new text. A tree may hold a part of its text twice.
    replacements: BTreeMap<usize, (usize, String)>,
}

impl<'t> Edits<'t> {
    pub fn new(text: &'t str) -> Self {
        Self { positions: Positions::new(text), replacements: BTreeMap::new() }
    }

    /// Replaces what stands at a span. Nodes that the grammar has added stand nowhere, and are left alone.
    pub fn replace(&mut self, span: Span, new: String) {
        let (start, end) = (self.positions.offset(span.start), self.positions.offset(span.end));
        if start < end {
            self.replacements.insert(start, (end, new));
        }
    }

    /// Puts a text in front of what stands at a span.
    pub fn prefix(&mut self, span: Span, prefix: &str) {
        let written = self.positions.text().get(self.positions.offset(span.start)..self.positions.offset(span.end));
        self.replace(span, format!("{prefix}{}", written.unwrap_or_default()));
    }

    pub fn rename(&mut self, name: &Ident, new_name: &str) {
        self.replace(name.span, crate::unparse(Ident::with_quote('"', new_name)));
    }

    /// The text with all replacements.
    pub fn finish(self) -> String {
        let (text, mut edited, mut copied) = (self.positions.text(), String::new(), 0);
        for (start, (end, new)) in self.replacements {
            edited.push_str(&text[copied..start.max(copied)]);
            // A quoted name needs no space beside a word; what replaces it may.
            if edited.ends_with(is_in_word) && new.starts_with(is_in_word) {
                edited.push(' ');
            }
            edited.push_str(&new);
            copied = copied.max(end);
        }
        edited + &text[copied..]
    }
}

fn is_in_word(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}
