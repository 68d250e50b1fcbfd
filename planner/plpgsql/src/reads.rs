//! Functions that only compute with what they are given.

use sql_error::SqlError;

use crate::{
    lexer::{Kind, Token, tokens},
    parser::parse,
    texts::each_text,
};

/// Words without which a text in a function cannot run a query.
const QUERIES: [&str; 7] = ["call", "execute", "fetch", "move", "open", "select", "table"];

/// Whether a function runs no query and calls nothing that `is_routine` knows, so that what others do meanwhile makes no
/// difference to it. Says no where it cannot tell.
pub fn only_computes(body: &str, is_routine: &dyn Fn(&str) -> bool) -> bool {
    let Ok(tokens) = tokens(body) else { return false };
    let suspicious = tokens.iter().any(|token| match &token.kind {
        Kind::Word(word) => QUERIES.contains(&word.as_str()) || is_routine(word),
        Kind::Quoted(name) => is_routine(name),
        _ => false,
    });
    if suspicious || has_from_clause(&tokens) {
        return false;
    }
    let Ok(function) = parse(body) else { return false };
    let no_statement = |_: &_, is_statement| match is_statement {
        true => Err(SqlError::internal("a statement")),
        false => Ok(()),
    };
    each_text(&function.block, &mut { no_statement }).is_ok()
}

/// The words and quoted names of a text, among which are the variables that it reads.
pub fn names_in(text: &str) -> Vec<String> {
    let name = |token: Token| if let Kind::Word(name) | Kind::Quoted(name) = token.kind { Some(name) } else { None };
    tokens(text).into_iter().flatten().filter_map(name).collect()
}

/// An expression is a query without its SELECT, as in `RETURN max(a) FROM t`. In parentheses and after DISTINCT, FROM begins no clause.
fn has_from_clause(tokens: &[Token]) -> bool {
    let (mut depth, mut previous) = (0_usize, "");
    tokens.iter().any(|token| {
        let word = match &token.kind {
            Kind::Word(word) => word.as_str(),
            Kind::Symbol(symbol) => symbol,
            _ => "",
        };
        depth = (depth + usize::from(word == "(")).saturating_sub(usize::from(word == ")"));
        std::mem::replace(&mut previous, word) != "distinct" && word == "from" && depth == 0
    })
}

#[cfg(test)]
mod tests {
    use super::only_computes;

    #[test]
    fn queries_in_any_form_are_found() {
        let plain = |body| only_computes(body, &|name| name == "own");
        assert!(plain("begin new.a := now(); if new.b is null then new.b := 'select'; end if; return new; end"));
        assert!(!plain("begin new.a := (select 1); return new; end"));
        assert!(!plain("begin new.a := own(1); return new; end"));
        assert!(!plain("begin insert into t values (1); return new; end"));
        assert!(!plain("begin execute 'truncate t'; return new; end"));
        assert!(!plain("begin perform now(); return new; end"));
        assert!(!plain("begin return max(a) from t; end"));
        assert!(plain("begin return extract(day from now()) is distinct from 1; end"));
        assert!(!plain("not a function"));
    }
}
