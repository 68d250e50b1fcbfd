//! Variables of the terminal: what scripts set and use, and some that tell it what to do.

use std::collections::BTreeMap;

/// What psql's variables of these names do is not done here. Setting them is refused, so that no script relies on it.
const NOT_DONE: [&str; 5] = ["AUTOCOMMIT", "ON_ERROR_ROLLBACK", "SINGLELINE", "SINGLESTEP", "SHOW_ALL_RESULTS"];

/// Names and values.
#[derive(Clone, Debug, Default)]
pub(crate) struct Variables(BTreeMap<String, String>);

impl Variables {
    /// Sets a variable.
    pub(crate) fn set(&mut self, name: &str, value: &str) -> Result<(), String> {
        if name.is_empty() || !name.chars().all(is_part) {
            return Err(format!("invalid variable name: \"{name}\""));
        }
        if NOT_DONE.contains(&name) {
            return Err(format!("variable \"{name}\" is not supported"));
        }
        self.0.insert(name.to_owned(), value.to_owned());
        Ok(())
    }

    pub(crate) fn remove(&mut self, name: &str) {
        self.0.remove(name);
    }

    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    pub(crate) fn is_on(&self, name: &str) -> bool {
        self.get(name).is_some_and(|value| !matches!(value.to_lowercase().as_str(), "" | "0" | "off" | "false" | "no"))
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = (&String, &String)> {
        self.0.iter()
    }

    /// What `:name`, `:'name'` or `:"name"` at the beginning of a text stands for, and how long it is there.
    pub(crate) fn find(&self, text: &str) -> Option<(usize, String)> {
        let rest = text.strip_prefix(':')?;
        let quote = rest.chars().next().filter(|c| matches!(c, '\'' | '"'));
        let begin = 1 + usize::from(quote.is_some());
        let length = text[begin..].find(|c| !is_part(c)).unwrap_or(text.len() - begin);
        let end = begin + length;
        let value = self.get(&text[begin..end])?;
        match quote {
            None => Some((end, value.to_owned())),
            Some(quote) if text[end..].starts_with(quote) => Some((end + 1, quoted(value, quote))),
            Some(_) => None,
        }
    }
}

/// A value as a literal or a name.
fn quoted(value: &str, quote: char) -> String {
    let doubled = value.replace(quote, &format!("{quote}{quote}"));
    if quote == '\'' && value.contains('\\') {
        return format!(" E'{}'", doubled.replace('\\', "\\\\"));
    }
    format!("{quote}{doubled}{quote}")
}

fn is_part(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_stand_plain_or_quoted() {
        let mut variables = Variables::default();
        variables.set("a", "it's \"x\"").expect("a name");
        assert_eq!(variables.find(":a, b"), Some((2, "it's \"x\"".to_owned())));
        assert_eq!(variables.find(":'a' b"), Some((4, "'it''s \"x\"'".to_owned())));
        assert_eq!(variables.find(":\"a\""), Some((4, "\"it's \"\"x\"\"\"".to_owned())));
        assert_eq!(variables.find(":b"), None);
        assert_eq!(variables.find(":'a"), None);
        variables.set("path", "c:\\x").expect("a name");
        assert_eq!(variables.find(":'path'"), Some((7, " E'c:\\\\x'".to_owned())));
    }

    #[test]
    fn what_is_not_done_is_refused() {
        let mut variables = Variables::default();
        assert!(variables.set("AUTOCOMMIT", "off").is_err());
        assert!(variables.set("a b", "").is_err());
        variables.set("QUIET", "on").expect("a name");
        assert!(variables.is_on("QUIET") && !variables.is_on("ECHO"));
    }
}
