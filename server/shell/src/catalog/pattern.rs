//! What commands such as `\dt` take as names.

/// A name with an optional schema. `*` and `?` stand for anything, and whoever knows regular expressions may use them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Pattern {
    schema: Option<String>,
    name: Option<String>,
}

/// Where a pattern is looked for. Empty where there is no such column or rule.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Named {
    pub(crate) schema: &'static str,
    pub(crate) name: &'static str,
    /// The name as people may write it, too.
    pub(crate) other: &'static str,
    /// Holds for what is found without its schema.
    pub(crate) visible: &'static str,
}

impl Pattern {
    pub(crate) fn new(text: &str) -> Self {
        let (mut parts, mut quoted) = (vec![String::new()], false);
        let mut characters = text.chars().peekable();
        while let Some(c) = characters.next() {
            if c == '"' {
                if quoted && characters.next_if_eq(&'"').is_some() {
                    parts.last_mut().expect("there is always a part").push('"');
                } else {
                    quoted = !quoted;
                }
                continue;
            }
            if c == '.' && !quoted {
                parts.push(String::new());
                continue;
            }
            let part = parts.last_mut().expect("there is always a part");
            match c {
                '*' if !quoted => part.push_str(".*"),
                '?' if !quoted => part.push('.'),
                // These are rather part of an array's name than an expression.
                '$' | '[' | ']' => part.extend(['\\', c]),
                '|' | '*' | '+' | '?' | '(' | ')' | '{' | '}' | '.' | '^' | '\\' if quoted => part.extend(['\\', c]),
                _ if quoted => part.push(c),
                _ => part.extend(c.to_lowercase()),
            }
        }
        let name = parts.pop().filter(|name| !name.is_empty());
        Self { schema: parts.pop().filter(|name| !name.is_empty()), name }
    }

    /// The conditions on what is found.
    pub(crate) fn conditions(&self, named: Named) -> Vec<String> {
        let mut conditions = Vec::new();
        if let Some(name) = &self.name {
            let found = like(named.name, name);
            conditions.push(match named.other {
                "" => found,
                other => format!("({found} OR {})", like(other, name)),
            });
        }
        match &self.schema {
            Some(schema) if !named.schema.is_empty() => conditions.push(like(named.schema, schema)),
            None if !named.visible.is_empty() => conditions.push(named.visible.to_owned()),
            _ => {}
        }
        conditions
    }
}

fn like(column: &str, pattern: &str) -> String {
    let quoted = pattern.replace('\'', "''");
    let literal = if pattern.contains('\\') {
        format!("E'^({})$'", quoted.replace('\\', "\\\\"))
    } else {
        format!("'^({quoted})$'")
    };
    format!("{column} OPERATOR(pg_catalog.~) {literal} COLLATE pg_catalog.default")
}

#[cfg(test)]
mod tests {
    use super::*;

    const NAMED: Named = Named { schema: "s", name: "n", other: "", visible: "v" };

    #[test]
    fn patterns_are_names_unless_they_have_wildcards() {
        let found = |text: &str| Pattern::new(text).conditions(NAMED);
        assert_eq!(found("Ord*"), [like("n", "ord.*"), "v".to_owned()]);
        assert_eq!(found("public.a?c"), [like("n", "a.c"), like("s", "public")]);
        assert_eq!(found("\"A.b\""), [like("n", "A\\.b"), "v".to_owned()]);
        assert_eq!(found("(a|b)"), [like("n", "(a|b)"), "v".to_owned()]);
        assert_eq!(found("s."), [like("s", "s")]);
        assert_eq!(found(""), ["v"]);
    }

    #[test]
    fn texts_are_quoted() {
        assert_eq!(like("n", "o'x"), "n OPERATOR(pg_catalog.~) '^(o''x)$' COLLATE pg_catalog.default");
        assert!(like("n", "a\\$").contains("E'^(a\\\\$)$'"));
    }
}
