//! Where the statements of a query string end.
//!
//! A semicolon ends a statement, except inside the body of a routine that is written as a part of its definition:
//! `CREATE FUNCTION … BEGIN ATOMIC …; … END`, and between the statements of a rule, which stand in brackets.

use sqlparser::tokenizer::{Token, TokenWithSpan};

/// The tokens of each statement, without the semicolons between them.
pub(crate) fn statements(tokens: &[TokenWithSpan]) -> Vec<&[TokenWithSpan]> {
    let mut parts = Vec::new();
    let (mut start, mut depth, mut brackets) = (0, 0usize, 0usize);
    for (at, token) in tokens.iter().enumerate() {
        match &token.token {
            Token::LParen if begins_rule(&tokens[start..at]) => brackets += 1,
            Token::RParen => brackets = brackets.saturating_sub(1),
            Token::SemiColon if depth == 0 && brackets == 0 => {
                parts.push(&tokens[start..at]);
                start = at + 1;
            }
            Token::Word(word) if word.quote_style.is_none() => {
                let is = |name: &str| word.value.eq_ignore_ascii_case(name);
                if depth > 0 {
                    depth = if is("end") { depth - 1 } else { depth + usize::from(is("case")) };
                } else if is("atomic") && begins_body(&tokens[start..at]) {
                    depth = 1;
                }
            }
            _ => {}
        }
    }
    parts.push(&tokens[start..]);
    parts.retain(|part| !part.is_empty());
    parts
}

/// Whether these tokens are the beginning of a rule.
fn begins_rule(before: &[TokenWithSpan]) -> bool {
    let is = |at: usize, name: &str| {
        matches!(before.get(at).map(|token| &token.token), Some(Token::Word(word))
            if word.quote_style.is_none() && word.value.eq_ignore_ascii_case(name))
    };
    is(0, "create") && (is(1, "rule") || is(3, "rule"))
}

/// Whether ATOMIC behind these tokens begins a routine's body.
fn begins_body(before: &[TokenWithSpan]) -> bool {
    let is = |token: Option<&TokenWithSpan>, names: &[&str]| {
        matches!(token.map(|token| &token.token), Some(Token::Word(word))
            if word.quote_style.is_none() && names.iter().any(|name| word.value.eq_ignore_ascii_case(name)))
    };
    let routine = before.iter().take(4).any(|token| is(Some(token), &["function", "procedure"]));
    is(before.first(), &["create"]) && routine && is(before.last(), &["begin"])
}
