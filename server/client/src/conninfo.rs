//! Reading libpq's two forms of connection strings into keywords and values.
//!
//! No error quotes a value: any of them may be a password, or a part of one.

use std::collections::BTreeMap;

use percent_encoding::percent_decode_str;

use crate::ClientError;

/// The options of a connection string that have not been taken yet. Of two values for a keyword the last counts.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Options(BTreeMap<String, String>);

fn invalid(why: &str) -> ClientError {
    ClientError::InvalidOption(format!("invalid connection string: {why}"))
}

impl Options {
    /// Of a URL, or of `keyword = value` pairs.
    pub(crate) fn read(text: &str) -> Result<Self, ClientError> {
        match ["postgresql://", "postgres://"].into_iter().find_map(|scheme| text.strip_prefix(scheme)) {
            Some(rest) => Self::of_url(rest),
            None => Self::of_pairs(text),
        }
    }

    fn of_pairs(text: &str) -> Result<Self, ClientError> {
        let (mut options, mut rest) = (Self::default(), text.trim_start());
        while !rest.is_empty() {
            let found = rest.split_once('=').map(|(keyword, after)| (keyword.trim_end(), after.trim_start()));
            let is_word = |keyword: &str| keyword.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
            let (keyword, after) =
                found.filter(|(keyword, _)| is_word(keyword)).ok_or_else(|| invalid("a word has no \"=\" after it"))?;
            let (is_quoted, mut value) = (after.starts_with('\''), String::new());
            let mut characters = after[usize::from(is_quoted)..].chars();
            loop {
                match characters.next() {
                    None if is_quoted => return Err(invalid("a quoted value has no end")),
                    None => break,
                    Some('\'') if is_quoted => break,
                    Some(c) if c.is_ascii_whitespace() && !is_quoted => break,
                    Some('\\') => value.extend(characters.next()),
                    Some(c) => value.push(c),
                }
            }
            options.0.insert(keyword.to_owned(), value);
            rest = characters.as_str().trim_start();
        }
        Ok(options)
    }

    fn of_url(mut rest: &str) -> Result<Self, ClientError> {
        let decoded = |text: &str| match percent_decode_str(text).decode_utf8() {
            Ok(text) if !text.contains('\0') => Ok(text.into_owned()),
            _ => Err(invalid("a percent-encoded value is no text")),
        };
        let mut parts = Vec::new();
        if let Some((who, after)) = rest.split_once('@').filter(|(who, _)| !who.contains('/')) {
            let (user, password) = who.split_once(':').unwrap_or((who, ""));
            parts.extend([("user", user), ("password", password)]);
            rest = after;
        }
        let (place, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (servers, database) = place.split_once('/').unwrap_or((place, ""));
        let (hosts, ports): (Vec<_>, Vec<_>) = servers.split(',').map(host_and_port).collect::<Result<_, _>>()?;
        let (hosts, ports) = (hosts.join(","), ports.join(","));
        parts.extend([("host", &*hosts), ("port", &ports), ("dbname", database)]);
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            let pair = pair.split_once('=').ok_or_else(|| invalid("a parameter of the URL has no \"=\""))?;
            // As JDBC writes it.
            parts.push(if pair == ("ssl", "true") { ("sslmode", "require") } else { pair });
        }
        parts
            .into_iter()
            .map(|(keyword, value)| Ok((decoded(keyword)?, decoded(value)?)))
            .collect::<Result<_, _>>()
            .map(Self)
    }

    /// An empty value counts as none.
    pub(crate) fn take(&mut self, keyword: &str) -> Option<String> {
        self.0.remove(keyword).filter(|value| !value.is_empty())
    }

    pub(crate) fn take_with<T>(
        &mut self,
        keyword: &str,
        read: impl FnOnce(&str) -> Option<T>,
    ) -> Result<Option<T>, ClientError> {
        self.take(keyword).map(|value| read(&value).ok_or_else(|| invalid_value(keyword))).transpose()
    }

    pub(crate) fn take_number(&mut self, keyword: &str) -> Result<Option<i64>, ClientError> {
        self.take_with(keyword, |value| value.trim().parse::<i32>().ok().map(i64::from))
    }

    /// One of some words.
    pub(crate) fn take_choice<T: Copy>(
        &mut self,
        keyword: &str,
        choices: &[(&str, T)],
    ) -> Result<Option<T>, ClientError> {
        self.take_with(keyword, |value| choice(value, choices))
    }

    /// An option of libpq that is supported only with some values, or with none.
    pub(crate) fn allow_only(&mut self, keyword: &str, values: &[&str]) -> Result<(), ClientError> {
        if self.take(keyword).is_none_or(|given| values.iter().any(|value| value.eq_ignore_ascii_case(&given))) {
            return Ok(());
        }
        let which = if values.is_empty() { "the" } else { "this value of the" };
        Err(ClientError::UnsupportedOption(format!("{which} connection option \"{keyword}\"")))
    }

    /// Fails if any is left.
    pub(crate) fn finish(self) -> Result<(), ClientError> {
        let unknown = |keyword| Err(ClientError::InvalidOption(format!("invalid connection option \"{keyword}\"")));
        self.0.into_keys().next().map_or(Ok(()), unknown)
    }
}

pub(crate) fn choice<T: Copy>(word: &str, choices: &[(&str, T)]) -> Option<T> {
    choices.iter().find(|(known, _)| *known == word).map(|(_, chosen)| *chosen)
}

pub(crate) fn invalid_value(keyword: &str) -> ClientError {
    ClientError::InvalidOption(format!("invalid value of the connection option \"{keyword}\""))
}

/// A URL that names a host and no port means PostgreSQL's.
fn host_and_port(server: &str) -> Result<(&str, &str), ClientError> {
    let (host, port) = match server.strip_prefix('[') {
        Some(address) => address.split_once(']').ok_or_else(|| invalid("an IPv6 address has no \"]\""))?,
        None => server.split_at(server.find(':').unwrap_or(server.len())),
    };
    match port.strip_prefix(':') {
        Some(port) => Ok((host, port)),
        None if port.is_empty() => Ok((host, if host.is_empty() { "" } else { "5432" })),
        None => Err(invalid("something other than a port follows an IPv6 address")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> String {
        let given = Options::read(text).unwrap().0.into_iter().filter(|(_, value)| !value.is_empty());
        given.map(|(keyword, value)| format!("{keyword}<{value}>")).collect()
    }

    #[test]
    fn pairs_may_have_white_space_quotes_and_escapes() {
        assert_eq!(read(" host = h\n\tsslmode\t=require port=1 port=2 "), "host<h>port<2>sslmode<require>");
        assert_eq!(read(r"password='a \'b\\ sslmode=x'user=c\ d dbname=''"), r"password<a 'b\ sslmode=x>user<c d>");
        assert_eq!(read("options=-ca=b host=http://x"), "host<http://x>options<-ca=b>");
    }

    #[test]
    fn urls_may_have_several_hosts_and_encoded_parts() {
        assert_eq!(
            read("postgres://a%40:p?:%2F@[::1]:1,h/d%20b?ssl=true"),
            "dbname<d b>host<::1,h>password<p?:/>port<1,5432>sslmode<require>user<a@>"
        );
        assert_eq!(
            read("postgresql:///d?host=%2Ftmp&%73slmode=verify%2Dca&options=a+b@"),
            "dbname<d>host</tmp>options<a+b@>sslmode<verify-ca>"
        );
    }

    #[test]
    fn a_broken_string_is_refused_without_a_word_of_it() {
        for text in [
            "password=a hush",
            "password=a hush user=b",
            "password='hush",
            "postgresql://h?hush",
            "postgresql://[hush",
            "postgresql://h/hush%00",
        ] {
            let error = Options::read(text).unwrap_err().to_string();
            assert!(error.starts_with("invalid connection string") && !error.contains("hush"), "{error}");
        }
    }
}
