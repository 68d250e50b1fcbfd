//! Lets the evaluation of an XPath be interrupted.
//!
//! The library has no hook for that but functions. So each step gets a first predicate that polls and holds for every node.

use sxd_xpath::{
    Context, Value,
    context::Evaluation,
    function::{Error, Function},
};

use super::read::{begins_name, continues_name};

const NAME: &str = "sharddb-poll";
const NODE_TYPES: [&str; 4] = ["node", "text", "comment", "processing-instruction"];

struct Poll;

impl Function for Poll {
    fn evaluate<'d>(&self, _: &Evaluation<'_, 'd>, _: Vec<Value<'d>>) -> Result<Value<'d>, Error> {
        crate::interrupt::poll();
        Ok(Value::Boolean(true))
    }
}

pub(super) fn register(context: &mut Context<'_>) {
    context.set_function(NAME, Poll);
}

/// The length of the name that a text begins with, which may have a prefix and then be `*`.
fn name_length(text: &str) -> usize {
    let part = |text: &str| text.find(|c| c == ':' || !continues_name(c)).unwrap_or(text.len());
    let first = part(text);
    match text[first..].strip_prefix(':') {
        Some(local) if local.starts_with('*') => first + 2,
        Some(local) if !local.starts_with(':') => first + 1 + part(local),
        _ => first,
    }
}

/// A valid path with that predicate behind each node test. As in XPath's grammar, a name or `*` behind an operand is an operator.
pub(super) fn rewritten(mut rest: &str) -> String {
    let (mut out, mut follows_operand, mut is_in_node_type) = (String::new(), false, false);
    while let Some(first) = rest.chars().next() {
        let is_name = begins_name(first) && first != ':';
        let length = match first {
            '"' | '\'' => rest[1..].find(first).map_or(rest.len(), |end| end + 2),
            '$' => 1 + name_length(&rest[1..]),
            _ if is_name && follows_operand => {
                let operator = ["and", "or", "div", "mod"].into_iter().find(|word| rest.starts_with(word));
                operator.map_or_else(|| name_length(rest), str::len)
            }
            _ if is_name => name_length(rest),
            _ => first.len_utf8(),
        };
        let (token, after) = rest.split_at(length);
        let ends_test = match first {
            _ if first.is_whitespace() => None,
            _ if is_name && after.trim_start().starts_with(['(', ':']) => {
                is_in_node_type = !follows_operand && NODE_TYPES.contains(&token);
                Some(false)
            }
            ')' => Some(std::mem::take(&mut is_in_node_type)),
            _ => Some((is_name || first == '*') && !follows_operand),
        };
        out.push_str(token);
        if let Some(ends_test) = ends_test {
            follows_operand = ends_test || matches!(first, ')' | ']' | '"' | '\'' | '$' | '.' | '0'..='9');
            out.extend(["[", NAME, "()]"].into_iter().filter(|_| ends_test));
        }
        rest = after;
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_node_test_polls_and_nothing_else() {
        for marked in [
            "//*#/following::a#[2]/@b#|../x:*#",
            "count(a-b.c#) * 2 div div# mod *#",
            "*#**# and (or# or 'a/b')",
            "child :: text()#[. = \"(\"]/processing-instruction('p')#/x:node#",
            "$v + 1.5 - -name(.)",
        ] {
            assert_eq!(rewritten(&marked.replace('#', "")), marked.replace('#', "[sharddb-poll()]"));
        }
    }
}
