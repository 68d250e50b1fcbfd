//! Flags: marks of words in a dictionary that say which affixes they take, and how words are put together.

use std::collections::BTreeSet;

use sql_error::{SqlError, SqlResult, SqlState};

/// How flags are written one after the other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Form {
    /// Each is a character.
    #[default]
    Single,
    /// Each is two characters.
    Long,
    /// Each is a number, with commas between them.
    Number,
}

/// Numbers above this are no flags.
const NUMBER_MAX: u32 = 65_535;

/// What flags say about compounds, and affixes about the words that they make.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Role(u8);

impl Role {
    /// Only as a part of a compound.
    pub(super) const ONLY: Self = Self(1);
    pub(super) const FIRST: Self = Self(2);
    pub(super) const MIDDLE: Self = Self(4);
    pub(super) const LAST: Self = Self(8);
    /// Anywhere in a compound.
    pub(super) const ANY: Self = Self(2 | 4 | 8);
    /// An affix with it may stand within a compound.
    pub(super) const PERMITTED: Self = Self(16);
    /// An affix with it may not.
    pub(super) const FORBIDDEN: Self = Self(32);

    pub(super) fn has(self, any: Self) -> bool {
        self.0 & any.0 != 0
    }

    pub(super) fn with(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    pub(super) fn without(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    /// What may only be in compounds may be anywhere in them, unless it says where.
    pub(super) fn placed(self) -> Self {
        if self.has(Self::ONLY.with(Self::PERMITTED)) && !self.has(Self::ANY) { self.with(Self::ANY) } else { self }
    }
}

/// A set of flags.
pub(super) type Flags = BTreeSet<Box<str>>;

/// How the files of a dictionary write flags and what some of them mean.
#[derive(Debug, Default)]
pub(super) struct Notation {
    pub(super) form: Form,
    /// Sets that numbers stand for, from 1 on, if the affix file names any.
    pub(super) aliases: Vec<String>,
    /// Flags that say something about compounds.
    pub(super) roles: Vec<(Box<str>, Role)>,
}

impl Notation {
    /// The flags that a text stands for.
    pub(super) fn flags(&self, text: &str) -> SqlResult<Flags> {
        if self.aliases.is_empty() || text.is_empty() {
            return self.split(text);
        }
        let alias = text.parse::<usize>().ok().and_then(|number| self.aliases.get(number.checked_sub(1)?));
        self.split(alias.ok_or_else(|| invalid(format!("invalid affix alias \"{text}\"")))?)
    }

    fn split(&self, text: &str) -> SqlResult<Flags> {
        match self.form {
            Form::Single => Ok(text.chars().map(|c| c.to_string().into_boxed_str()).collect()),
            Form::Long => {
                let chars: Vec<char> = text.chars().collect();
                let pair = |pair: &[char]| match pair {
                    [_, _] => Ok(pair.iter().collect::<String>().into_boxed_str()),
                    _ => Err(invalid(format!("invalid affix flag \"{text}\" with \"long\" flag value"))),
                };
                chars.chunks(2).map(pair).collect()
            }
            Form::Number => {
                let number = |part: &str| {
                    let bad = || invalid(format!("invalid affix flag \"{part}\""));
                    let number = part.trim().parse::<u32>().map_err(|_| bad())?;
                    if number > NUMBER_MAX {
                        return Err(invalid(format!("affix flag \"{part}\" is out of range")));
                    }
                    Ok(number.to_string().into_boxed_str())
                };
                text.split(',').filter(|part| !part.trim().is_empty()).map(number).collect()
            }
        }
    }

    /// What flags say about compounds.
    pub(super) fn role(&self, flags: &Flags) -> Role {
        let known = self.roles.iter().filter(|(flag, _)| flags.contains(flag));
        known.fold(Role::default(), |role, (_, more)| role.with(*more))
    }
}

pub(super) fn invalid(message: String) -> SqlError {
    SqlError::new(SqlState::ConfigFileError, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn flags(form: Form, text: &str) -> Result<Vec<String>, String> {
        let notation = Notation { form, ..Notation::default() };
        let flags = notation.flags(text).map_err(|error| error.message().to_owned())?;
        Ok(flags.into_iter().map(String::from).collect())
    }

    #[test]
    fn flags_are_written_in_three_forms() {
        assert_eq!(flags(Form::Single, "SB"), Ok(vec!["B".to_owned(), "S".to_owned()]));
        assert_eq!(flags(Form::Long, "sSpB"), Ok(vec!["pB".to_owned(), "sS".to_owned()]));
        assert_eq!(flags(Form::Number, "302,7"), Ok(vec!["302".to_owned(), "7".to_owned()]));
        assert!(flags(Form::Long, "abc").is_err());
        assert!(flags(Form::Number, "70000").is_err());
    }
}
