//! Spellings that `sqlparser` does not know, as ones that mean the same to it.
//!
//! Works on a statement's tokens, which keep their places, so that errors point at what was written.

use functions::KeywordClass;
use sqlparser::tokenizer::{Token, TokenWithSpan, Word};

/// The tokens in spellings that `sqlparser` reads.
pub(crate) fn rewrite(tokens: &[TokenWithSpan]) -> Vec<TokenWithSpan> {
    let kept = tokens.iter().enumerate().filter(|(at, _)| !in_trim(tokens, *at));
    let mut out: Vec<TokenWithSpan> = kept.map(|(_, token)| token.clone()).collect();
    bracket_arrays(&mut out);
    out
}

/// `integer ARRAY[4]` and `integer ARRAY` as `integer[4]` and `integer[]`.
fn bracket_arrays(tokens: &mut Vec<TokenWithSpan>) {
    for at in (1..tokens.len()).rev() {
        if !follows_any(Some(&tokens[at]), &["array"]) || !ends_with_type(&tokens[..at]) {
            continue;
        }
        let is_sized = tokens.get(at + 1).is_some_and(|next| next.token == Token::LBracket);
        let span = tokens[at].span;
        let brackets = [Token::LBracket, Token::RBracket].map(|token| TokenWithSpan { token, span });
        tokens.splice(at..=at, brackets.into_iter().filter(|_| !is_sized));
    }
}

/// Whether the last token can end a type. Before the constructor ARRAY stands an operator or a keyword that begins an operand.
fn ends_with_type(tokens: &[TokenWithSpan]) -> bool {
    let is_reserved = |word: &Word| {
        let class = functions::keywords().find(|known| is(word, known.word)).map(|known| known.class);
        matches!(class, Some(KeywordClass::Reserved | KeywordClass::FunctionName))
    };
    match tokens {
        // IS JSON ARRAY
        [.., before, last] if follows_any(Some(before), &["is", "not"]) && follows_any(Some(last), &["json"]) => false,
        [.., modifier, last] if last.token == Token::RParen => matches!(modifier.token, Token::Number(..)),
        [.., TokenWithSpan { token: Token::Word(word), .. }] => {
            word.quote_style.is_some() || !(is_reserved(word) || is(word, "between") || is(word, "symmetric"))
        }
        _ => false,
    }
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
