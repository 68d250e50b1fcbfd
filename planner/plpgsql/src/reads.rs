//! Functions that only compute with what they are given.

use sql_error::SqlError;

use crate::{
    lexer::{Kind, tokens},
    parser::parse,
    texts::each_text,
};

/// Words without which a text in a function cannot run a query.
const QUERIES: [&str; 6] = ["call", "execute", "fetch", "open", "select", "table"];

/// Whether a function runs no query and calls nothing that `is_routine` knows, so that what others do meanwhile makes no
/// difference to it. Says no where it cannot tell.
pub fn only_computes(body: &str, is_routine: &dyn Fn(&str) -> bool) -> bool {
    let Ok(tokens) = tokens(body) else { return false };
    let suspicious = tokens.iter().any(|token| match &token.kind {
        Kind::Word(word) => QUERIES.contains(&word.as_str()) || is_routine(word),
        Kind::Quoted(name) => is_routine(name),
        _ => false,
    });
    if suspicious {
        return false;
    }
    let Ok(function) = parse(body) else { return false };
    let no_statement = |_: &_, is_statement| match is_statement {
        true => Err(SqlError::internal("a statement")),
        false => Ok(()),
    };
    each_text(&function.block, &mut { no_statement }).is_ok()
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
        assert!(!plain("not a function"));
    }
}
