//! hstore as text: `"key"=>"value", "other"=>NULL`.

use sql_error::{SqlError, SqlResult};

use super::Pair;

/// What is read, and how far.
struct Reader<'t> {
    text: &'t str,
    at: usize,
}

/// 22XXX codes would be better; PostgreSQL says XX000 here.
fn unexpected_end() -> SqlError {
    SqlError::internal("Unexpected end of string")
}

impl Reader<'_> {
    fn peek(&self) -> Option<char> {
        self.text[self.at..].chars().next()
    }

    fn next(&mut self) -> Option<char> {
        let next = self.peek()?;
        self.at += next.len_utf8();
        Some(next)
    }

    fn skip_blanks(&mut self) {
        while self.peek().is_some_and(is_blank) {
            self.next();
        }
    }

    fn syntax_error(&self) -> SqlError {
        let near = self.peek().map(String::from).unwrap_or_default();
        SqlError::internal(format!("Syntax error near \"{near}\" at position {}", self.at))
    }

    /// The next character, which must be this one.
    fn expect(&mut self, wanted: char) -> SqlResult<()> {
        match self.peek() {
            Some(found) if found == wanted => {
                self.next();
                Ok(())
            }
            Some(_) => Err(self.syntax_error()),
            None => Err(unexpected_end()),
        }
    }

    /// A word with whether it was in quotation marks; `None` at the end. A bare one ends at a blank and at `end`.
    fn word(&mut self, end: char) -> SqlResult<Option<(String, bool)>> {
        self.skip_blanks();
        let quoted = match self.peek() {
            None => return Ok(None),
            Some('=') if end == '=' => return Err(self.syntax_error()),
            Some('"') => {
                self.next();
                true
            }
            Some(_) => false,
        };
        let mut word = String::new();
        let first = self.at;
        loop {
            match self.peek() {
                Some('"') if quoted => {
                    self.next();
                    return Ok(Some((word, true)));
                }
                None if quoted => return Err(unexpected_end()),
                None => return Ok(Some((word, false))),
                Some(c) if !quoted && (is_blank(c) || (c == end && self.at > first)) => return Ok(Some((word, false))),
                Some('\\') => {
                    self.next();
                    word.push(self.next().ok_or_else(unexpected_end)?);
                }
                Some(c) => {
                    self.next();
                    word.push(c);
                }
            }
        }
    }
}

/// What C's isspace takes for a blank.
fn is_blank(c: char) -> bool {
    matches!(c, ' ' | '\t'..='\r')
}

/// The pairs in the order in which they stand.
pub(super) fn parse(text: &str) -> SqlResult<Vec<Pair>> {
    let mut reader = Reader { text, at: 0 };
    let mut pairs = Vec::new();
    while let Some((key, _)) = reader.word('=')? {
        reader.skip_blanks();
        reader.expect('=')?;
        reader.expect('>')?;
        let (value, quoted) = reader.word(',')?.ok_or_else(unexpected_end)?;
        let is_null = !quoted && value.eq_ignore_ascii_case("null");
        pairs.push((key.into(), (!is_null).then(|| value.into())));
        reader.skip_blanks();
        if reader.peek().is_some() {
            reader.expect(',')?;
        }
    }
    Ok(pairs)
}

fn quote(text: &str, out: &mut String) {
    out.push('"');
    for c in text.chars() {
        if matches!(c, '"' | '\\') {
            out.push('\\');
        }
        out.push(c);
    }
    out.push('"');
}

pub(super) fn write(pairs: &[Pair], out: &mut String) {
    for (at, (key, value)) in pairs.iter().enumerate() {
        if at > 0 {
            out.push_str(", ");
        }
        quote(key, out);
        out.push_str("=>");
        match value {
            Some(value) => quote(value, out),
            None => out.push_str("NULL"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_reads_as_in_postgresql() {
        let shown = |text: &str| {
            let mut out = String::new();
            write(&parse(text).map_err(|error| error.message().to_owned())?, &mut out);
            Ok::<_, String>(out)
        };
        for (text, expected) in [
            ("a=>1,b => nUll , \"c d\"=>\"x\\\"y\"", "\"a\"=>\"1\", \"b\"=>NULL, \"c d\"=>\"x\\\"y\""),
            ("a=>b=>c", "\"a\"=>\"b=>c\""),
            ("a=>\"null\",", "\"a\"=>\"null\""),
            ("", ""),
            ("a\\ b=>\\,", "\"a b\"=>\",\""),
        ] {
            assert_eq!(shown(text).as_deref(), Ok(expected));
        }
        for (text, expected) in [
            ("a=1", "Syntax error near \"1\" at position 2"),
            ("=>1", "Syntax error near \"=\" at position 0"),
            ("a=>1 b=>2", "Syntax error near \"b\" at position 5"),
            ("a = > 1", "Syntax error near \" \" at position 3"),
            ("a", "Unexpected end of string"),
            ("a=>", "Unexpected end of string"),
            ("a=>\"1", "Unexpected end of string"),
        ] {
            assert_eq!(shown(text), Err(expected.to_owned()), "{text}");
        }
    }
}
