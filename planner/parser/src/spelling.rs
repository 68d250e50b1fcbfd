//! Spellings that `sqlparser` does not know, as ones that mean the same to it.
//!
//! Works on a statement's tokens, which keep their places, so that errors point at what was written.

use sqlparser::tokenizer::{Token, TokenWithSpan, Word};

use crate::grammar::TYPES;

/// The tokens in spellings that `sqlparser` reads.
pub(crate) fn rewrite(tokens: &[TokenWithSpan]) -> Vec<TokenWithSpan> {
    let kept = tokens.iter().enumerate().filter(|(at, _)| !in_trim(tokens, *at));
    let mut out: Vec<TokenWithSpan> = kept.map(|(_, token)| token.clone()).collect();
    order_identity_options(&mut out);
    bracket_arrays(&mut out);
    out
}

/// `integer ARRAY[4]` and `integer ARRAY` as `integer[4]` and `integer[]`.
fn bracket_arrays(tokens: &mut Vec<TokenWithSpan>) {
    for at in (1..tokens.len()).rev() {
        if !follows_any(Some(&tokens[at]), &["array"]) || !follows_any(Some(&tokens[at - 1]), &TYPES) {
            continue;
        }
        let is_sized = tokens.get(at + 1).is_some_and(|next| next.token == Token::LBracket);
        let span = tokens[at].span;
        let brackets = [Token::LBracket, Token::RBracket].map(|token| TokenWithSpan { token, span });
        tokens.splice(at..=at, brackets.into_iter().filter(|_| !is_sized));
    }
}

/// Options of an identity column in the one order that `sqlparser` takes.
fn order_identity_options(tokens: &mut [TokenWithSpan]) {
    for at in 2..tokens.len() {
        let opens = tokens[at].token == Token::LParen
            && follows_any(Some(&tokens[at - 1]), &["identity"])
            && follows_any(Some(&tokens[at - 2]), &["as"]);
        let Some(length) = tokens[at..].iter().position(|token| token.token == Token::RParen) else { continue };
        if opens {
            let inside = &mut tokens[at + 1..at + length];
            let mut options: Vec<Vec<TokenWithSpan>> = Vec::new();
            for token in inside.iter() {
                let negated = options.last().is_some_and(|option| option.len() == 1 && rank(&option[0]) == Some(0));
                match options.last_mut() {
                    Some(option) if rank(token).is_none() || negated => option.push(token.clone()),
                    _ => options.push(vec![token.clone()]),
                }
            }
            // NO takes the place of what it negates.
            options.sort_by_key(|option| option.iter().filter_map(rank).max());
            inside.clone_from_slice(&options.concat());
        }
    }
}

/// Place of the identity option that a word begins; 0 is NO.
fn rank(token: &TokenWithSpan) -> Option<usize> {
    const ORDER: [&str; 7] = ["no", "increment", "minvalue", "maxvalue", "start", "cache", "cycle"];
    let word = word(token)?;
    ORDER.iter().position(|name| is(word, name))
}

/// FROM right behind LEADING, TRAILING or BOTH, which begin TRIM.
fn in_trim(tokens: &[TokenWithSpan], at: usize) -> bool {
    if !follows_any(Some(&tokens[at]), &["from"]) {
        return false;
    }
    let before = |steps: usize| at.checked_sub(steps).map(|at| &tokens[at]);
    let opens = |token: Option<&TokenWithSpan>| token.is_some_and(|token| token.token == Token::LParen);
    follows_any(before(1), &["leading", "trailing", "both"]) && opens(before(2)) && follows_any(before(3), &["trim"])
}

fn follows_any(token: Option<&TokenWithSpan>, names: &[&str]) -> bool {
    token.and_then(word).is_some_and(|word| names.iter().any(|name| is(word, name)))
}

fn word(token: &TokenWithSpan) -> Option<&Word> {
    match &token.token {
        Token::Word(word) if word.quote_style.is_none() => Some(word),
        _ => None,
    }
}

fn is(word: &Word, name: &str) -> bool {
    word.value.eq_ignore_ascii_case(name)
}
