//! The fixed beginning of a pattern, as a range of texts.

/// How a pattern is written.
#[derive(Clone, Copy, Debug)]
pub(super) enum Syntax {
    /// As for LIKE, with the backslash for its escape character.
    Like,
    Regex,
    /// The beginning itself.
    Literal,
}

impl Syntax {
    /// What every text begins with that matches a pattern. It may be shorter than it could be.
    pub(super) fn prefix(self, pattern: &str) -> String {
        match self {
            Self::Like => like_prefix(pattern),
            Self::Regex => regex_prefix(pattern),
            Self::Literal => pattern.to_owned(),
        }
    }
}

fn like_prefix(pattern: &str) -> String {
    let (mut prefix, mut chars) = (String::new(), pattern.chars());
    loop {
        match chars.next() {
            None | Some('%' | '_') => return prefix,
            Some('\\') => prefix.extend(chars.next()),
            Some(plain) => prefix.push(plain),
        }
    }
}

fn regex_prefix(pattern: &str) -> String {
    // An alternative may be without the anchor, and a comment may stand between a character and its quantifier.
    let anchored = pattern.strip_prefix('^').filter(|rest| !rest.contains('|') && !rest.contains("(?#"));
    let Some(rest) = anchored else { return String::new() };
    let end = rest.find(|c| "\\.^$*+?()[]{}".contains(c)).unwrap_or(rest.len());
    let mut prefix = rest[..end].to_owned();
    if rest[end..].starts_with(['*', '?', '{']) {
        prefix.pop();
    }
    prefix
}

/// A text above all that begin with a prefix; `None` if there is none. Texts are ordered by code points.
pub(super) fn successor(prefix: &str) -> Option<String> {
    let mut text = prefix.to_owned();
    while let Some(last) = text.pop() {
        if let Some(next) = (last..=char::MAX).nth(1) {
            text.push(next);
            return Some(text);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_ends_where_a_pattern_leaves_a_choice() {
        for (pattern, prefix) in [("abc%", "abc"), ("a_c", "a"), ("%a", ""), ("a\\%b%", "a%b"), ("abc", "abc")] {
            assert_eq!(Syntax::Like.prefix(pattern), prefix, "{pattern}");
        }
        let regexes = [("^abc", "abc"), ("abc", ""), ("^abc?", "ab"), ("^ab+", "ab"), ("^a|b", ""), ("^a\\d", "a")];
        for (pattern, prefix) in regexes {
            assert_eq!(Syntax::Regex.prefix(pattern), prefix, "{pattern}");
        }
    }

    #[test]
    fn the_successor_skips_what_is_no_character() {
        assert_eq!(successor("ab").as_deref(), Some("ac"));
        assert_eq!(successor("a\u{d7ff}").as_deref(), Some("a\u{e000}"));
        assert_eq!(successor("a\u{10ffff}").as_deref(), Some("b"));
        assert_eq!(successor("\u{10ffff}"), None);
    }
}
