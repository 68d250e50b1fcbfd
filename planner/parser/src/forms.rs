//! Forms of expressions that `sqlparser` does not read, as forms that it does.
//!
//! * `(row).*` becomes `(row)."*"`: a field named `*` stands for all fields.
//! * `VARIADIC array` as an argument becomes one of the name [`VARIADIC`].
//! * `name := value` as an argument becomes `name => value`.
//! * `ORDER BY a USING <` becomes `ORDER BY a ASC`, with `>` DESC.
//! * `CHECK (condition) NO INHERIT` becomes `CHECK ("NO INHERIT *"(condition))`.
//! * `GENERATED ALWAYS AS (a) [VIRTUAL]` becomes `GENERATED ALWAYS AS (a) STORED`, which has the same values.
//! * `PRIMARY KEY (a) INCLUDE (b)` becomes `PRIMARY KEY "INCLUDE *b" (a)`, and the same with UNIQUE.
//! * `FOREIGN KEY (a, b) … ON DELETE SET NULL (b)` becomes `FOREIGN KEY "SET *b" (a, b) … ON DELETE SET NULL`.

use sqlparser::{
    keywords::Keyword,
    tokenizer::{Token, TokenWithSpan, Word},
};

/// The field that stands for all fields of a row.
pub const ALL_FIELDS: &str = "*";

/// The name of an argument that is written `VARIADIC array`.
pub const VARIADIC: &str = "VARIADIC *";

/// The function around a condition for NO INHERIT.
pub const NO_INHERIT: &str = "NO INHERIT *";

/// What the names of a key's INCLUDE begin with, where they stand before its columns.
pub const INCLUDED: &str = "INCLUDE *";

/// What the names of ON DELETE SET … ( names ) begin with, where they stand before the key's columns, and what is between them.
pub const SET_COLUMNS: &str = "SET *";
/// What stands there for ON UPDATE SET … ( names ), which PostgreSQL refuses.
pub const SET_ON_UPDATE: &str = "SET ON UPDATE *";
pub const SEPARATOR: char = '\u{1}';

/// Rewrites the tokens of a statement.
pub(crate) fn rewrite(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    if !tokens.iter().any(|token| is_special(&token.token)) {
        return tokens;
    }
    let mut out: Vec<TokenWithSpan> = Vec::with_capacity(tokens.len() + 4);
    let mut rest = tokens.into_iter().peekable();
    while let Some(token) = rest.next() {
        let before = |back: usize| out.len().checked_sub(back).map(|at| &out[at].token);
        let follows_row = before(1) == Some(&Token::Period) && before(2) == Some(&Token::RParen);
        let begins_argument = matches!(before(1), Some(Token::LParen | Token::Comma));
        match &token.token {
            Token::Mul if follows_row => out.push(TokenWithSpan { token: quoted(ALL_FIELDS), ..token }),
            Token::Assignment if matches!(before(2), Some(Token::LParen | Token::Comma)) => {
                out.push(TokenWithSpan { token: Token::RArrow, ..token });
            }
            Token::Word(word) if begins_argument && is_word(word, "variadic") => {
                let span = token.span;
                out.push(TokenWithSpan { token: quoted(VARIADIC), ..token });
                out.push(TokenWithSpan { token: Token::RArrow, span });
            }
            Token::Word(word) if word.keyword == Keyword::USING => match rest.peek().map(|next| &next.token) {
                Some(Token::Lt) => {
                    rest.next();
                    out.push(TokenWithSpan { token: Token::make_keyword("ASC"), ..token });
                }
                Some(Token::Gt) => {
                    rest.next();
                    out.push(TokenWithSpan { token: Token::make_keyword("DESC"), ..token });
                }
                _ => out.push(token),
            },
            Token::Word(word)
                if is_word(word, "no")
                    && before(1) == Some(&Token::RParen)
                    && rest
                        .peek()
                        .is_some_and(|next| matches!(&next.token, Token::Word(w) if is_word(w, "inherit"))) =>
            {
                rest.next();
                wrap_condition(&mut out);
            }
            Token::LParen if includes_columns(&out) => {
                let names: Vec<TokenWithSpan> = rest.by_ref().take_while(|next| next.token != Token::RParen).collect();
                name_included(&mut out, &names);
            }
            Token::LParen if sets_columns(&out, "delete") => {
                let names: Vec<TokenWithSpan> = rest.by_ref().take_while(|next| next.token != Token::RParen).collect();
                name_set_columns(&mut out, SET_COLUMNS, &names);
            }
            Token::LParen if sets_columns(&out, "update") => {
                rest.by_ref().take_while(|next| next.token != Token::RParen).for_each(drop);
                name_set_columns(&mut out, SET_ON_UPDATE, &[]);
            }
            _ => out.push(token),
        }
    }
    with_stored(out)
}

/// The COMMENT, as another dialect has it, that marks a virtual column. No statement can contain it.
pub const VIRTUAL: &str = "\0virtual";

/// Puts STORED behind each generation expression.
fn with_stored(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    let is = |token: &TokenWithSpan, name: &str| matches!(&token.token, Token::Word(word) if is_word(word, name));
    let (mut out, mut rest) = (Vec::with_capacity(tokens.len()), tokens.into_iter().peekable());
    // For each open bracket, whether it holds such an expression.
    let mut open = Vec::new();
    while let Some(token) = rest.next() {
        if token.token == Token::LParen {
            open.push(matches!(&out[..], [.., a, b, c] if is(a, "generated") && is(b, "always") && is(c, "as")));
        }
        let (ends, span) = (token.token == Token::RParen && open.pop() == Some(true), token.span);
        out.push(token);
        if ends {
            let kind = rest.next_if(|next| is(next, "virtual") || is(next, "stored"));
            out.push(TokenWithSpan::new(Token::make_keyword("STORED"), span));
            if !kind.is_some_and(|kind| is(&kind, "stored")) {
                out.extend(
                    [Token::make_keyword("COMMENT"), Token::SingleQuotedString(VIRTUAL.to_owned())]
                        .map(|token| TokenWithSpan::new(token, span)),
                );
            }
        }
    }
    out
}

/// Whether the last words are `) INCLUDE`.
fn includes_columns(out: &[TokenWithSpan]) -> bool {
    let [.., before, last] = out else { return false };
    before.token == Token::RParen && matches!(&last.token, Token::Word(word) if is_word(word, "include"))
}

/// Puts the names that were taken off before the key's columns.
fn name_included(out: &mut Vec<TokenWithSpan>, names: &[TokenWithSpan]) {
    out.pop();
    let Some(at) = last_opening(out) else { return };
    let span = out[at].span;
    out.insert(at, TokenWithSpan { token: quoted(&format!("{INCLUDED}{}", listed(names))), span });
}

/// Where the last brackets open.
fn last_opening(out: &[TokenWithSpan]) -> Option<usize> {
    let mut depth = 0;
    out.iter().rposition(|token| {
        match token.token {
            Token::RParen => depth += 1,
            Token::LParen => depth -= 1,
            _ => {}
        }
        depth == 0
    })
}

/// Names in one text.
fn listed(names: &[TokenWithSpan]) -> String {
    let named = names.iter().filter_map(|token| match &token.token {
        Token::Word(word) if word.quote_style.is_none() => Some(word.value.to_lowercase()),
        Token::Word(word) => Some(word.value.clone()),
        _ => None,
    });
    named.collect::<Vec<_>>().join(&SEPARATOR.to_string())
}

/// Puts a call around what stands in the last brackets.
fn wrap_condition(out: &mut Vec<TokenWithSpan>) {
    let (Some(at), Some(last)) = (last_opening(out), out.last().cloned()) else { return };
    let span = out[at].span;
    let call = [quoted(NO_INHERIT), Token::LParen].map(|token| TokenWithSpan { token, span });
    out.splice(at + 1..at + 1, call);
    out.push(last);
}

/// Whether the last words are ON DELETE (or another event) SET NULL or SET DEFAULT.
fn sets_columns(out: &[TokenWithSpan], event: &str) -> bool {
    let word = |back: usize, names: &[&str]| {
        let token = out.len().checked_sub(back).map(|at| &out[at].token);
        matches!(token, Some(Token::Word(word)) if names.iter().any(|name| is_word(word, name)))
    };
    word(1, &["null", "default"]) && word(2, &["set"]) && word(3, &[event]) && word(4, &["on"])
}

/// Puts the names that were taken off behind the last FOREIGN KEY.
fn name_set_columns(out: &mut Vec<TokenWithSpan>, prefix: &str, names: &[TokenWithSpan]) {
    let is = |token: &TokenWithSpan, name: &str| matches!(&token.token, Token::Word(word) if is_word(word, name));
    let place = out.windows(2).rposition(|pair| is(&pair[0], "foreign") && is(&pair[1], "key"));
    let Some(place) = place else { return };
    let span = out[place + 1].span;
    out.insert(place + 2, TokenWithSpan { token: quoted(&format!("{prefix}{}", listed(names))), span });
}

fn is_special(token: &Token) -> bool {
    match token {
        Token::Mul | Token::Assignment => true,
        Token::Word(word) => {
            word.keyword == Keyword::USING
                || ["variadic", "no", "foreign", "include", "generated"].iter().any(|known| is_word(word, known))
        }
        _ => false,
    }
}

fn is_word(word: &Word, name: &str) -> bool {
    word.quote_style.is_none() && word.value.eq_ignore_ascii_case(name)
}

fn quoted(name: &str) -> Token {
    Token::make_word(name, Some('"'))
}
