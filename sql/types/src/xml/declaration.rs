//! `<?xml version="1.0" encoding="UTF-8" standalone="yes"?>`

use std::fmt::Write;

use super::read::is_space;

/// What a declaration says besides the encoding, which is UTF-8 whatever it names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Declaration {
    pub version: Option<String>,
    pub standalone: Option<bool>,
}

impl Declaration {
    /// The declaration that a text begins with and its length; nothing, and 0, if it has none.
    pub fn read(text: &str) -> Result<(Self, usize), &'static str> {
        let Some(rest) = text.strip_prefix("<?xml").filter(|rest| rest.starts_with(is_space)) else {
            return Ok((Self::default(), 0));
        };
        let Some((inside, behind)) = rest.split_once("?>") else {
            return Err("parsing XML declaration: '?>' expected");
        };
        let mut found = Self::default();
        let mut inside = inside.trim_matches(is_space);
        let mut place = 0;
        while !inside.is_empty() {
            let (name, value, further) = part(inside).ok_or("Malformed declaration expecting version")?;
            let order = ["version", "encoding", "standalone"].iter().position(|known| *known == name);
            match (order, value) {
                (Some(at), _) if at < place || (place == 0 && at > 0) => {
                    return Err("Malformed declaration expecting version");
                }
                (Some(0), value) => found.version = Some(value.to_owned()),
                (Some(1), _) => {}
                (Some(_), "yes") => found.standalone = Some(true),
                (Some(_), "no") => found.standalone = Some(false),
                (Some(_), _) => return Err("standalone accepts only 'yes' or 'no'"),
                (None, _) => return Err("parsing XML declaration: '?>' expected"),
            }
            place = order.unwrap_or_default() + 1;
            inside = further;
        }
        if place == 0 {
            return Err("Malformed declaration expecting version");
        }
        Ok((found, text.len() - behind.len()))
    }

    /// Writes it where it says more than what goes without saying.
    pub fn write(&self, out: &mut String) -> bool {
        let version = self.version.as_deref().unwrap_or("1.0");
        if version == "1.0" && self.standalone.is_none() {
            return false;
        }
        let standalone = match self.standalone {
            Some(true) => " standalone=\"yes\"",
            Some(false) => " standalone=\"no\"",
            None => "",
        };
        write!(out, "<?xml version=\"{version}\"{standalone}?>").expect("a string takes every write");
        true
    }
}

/// `name="value"` and what comes behind it.
fn part(text: &str) -> Option<(&str, &str, &str)> {
    let (name, rest) = text.split_once('=')?;
    let rest = rest.trim_start_matches(is_space);
    let quote = rest.chars().next().filter(|c| ['"', '\''].contains(c))?;
    let (value, further) = rest[1..].split_once(quote)?;
    Some((name.trim_end_matches(is_space), value, further.trim_start_matches(is_space)))
}
