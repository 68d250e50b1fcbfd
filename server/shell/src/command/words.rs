//! What follows a command's name, as words.

use crate::variables::Variables;

/// Words up to the end of the line, or to a backslash that begins something else.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Words<'a> {
    pub(crate) found: Vec<String>,
    pub(crate) rest: &'a str,
}

impl<'a> Words<'a> {
    /// `'…'` is text with spaces, in which a quote is doubled; `"…"` keeps its quotes, as a name with capitals does.
    pub(crate) fn read(line: &'a str, variables: &Variables) -> Self {
        let mut found = Vec::new();
        let mut rest = line.trim_start();
        while !rest.is_empty() && !rest.starts_with('\\') {
            let (word, length) = word(rest, variables);
            found.push(word);
            rest = rest[length..].trim_start();
        }
        Self { found, rest }
    }
}

fn word(text: &str, variables: &Variables) -> (String, usize) {
    let (mut word, mut at, mut quote) = (String::new(), 0, None);
    while let Some(c) = text[at..].chars().next() {
        let rest = &text[at..];
        let mut length = c.len_utf8();
        match (quote, c) {
            (None, _) if c.is_whitespace() => break,
            (None, ':') => match variables.find(rest) {
                Some((name, value)) => {
                    word.push_str(&value);
                    length = name;
                }
                None => word.push(c),
            },
            (None, '\'') => quote = Some(c),
            (None, '"') => {
                quote = Some(c);
                word.push(c);
            }
            (Some('\''), '\'') if rest.starts_with("''") => {
                word.push(c);
                length = 2;
            }
            (Some('\''), '\\') => {
                let escaped = rest[1..].chars().next();
                word.extend(escaped.map(|c| match c {
                    'n' => '\n',
                    't' => '\t',
                    _ => c,
                }));
                length += escaped.map_or(0, char::len_utf8);
            }
            (Some(open), _) if c == open => {
                quote = None;
                word.extend((c == '"').then_some(c));
            }
            _ => word.push(c),
        }
        at += length;
    }
    (word, at)
}

/// A word that is no name: without the quotes around it.
pub(crate) fn plain(word: &str) -> &str {
    word.strip_prefix('"').and_then(|word| word.strip_suffix('"')).unwrap_or(word)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_keep_words_together() {
        let mut variables = Variables::default();
        variables.set("v", "x y").expect("a name");
        let words = |line| Words::read(line, &variables);
        assert_eq!(words(" a 'b c' \"D e\".f  ''").found, ["a", "b c", "\"D e\".f", ""]);
        assert_eq!(words("'it''s' :v b:c").found, ["it's", "x y", "b:c"]);
        assert_eq!(words("on \\dt").rest, "\\dt");
        assert_eq!(plain("\"a b\""), "a b");
    }
}
