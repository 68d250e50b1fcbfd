//! Sets of privileges, with the letters and words that PostgreSQL has for them.

use std::ops::{BitAnd, BitOr, BitOrAssign, Not};

use serde::{Deserialize, Serialize};

/// A set of privileges. The bits are PostgreSQL's and part of the catalog's format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Privileges(u16);

/// Bit, letter and word of each privilege, in the order in which lists show them.
const ALL: [(Privileges, char, &str); 15] = [
    (Privileges::INSERT, 'a', "INSERT"),
    (Privileges::SELECT, 'r', "SELECT"),
    (Privileges::UPDATE, 'w', "UPDATE"),
    (Privileges::DELETE, 'd', "DELETE"),
    (Privileges::TRUNCATE, 'D', "TRUNCATE"),
    (Privileges::REFERENCES, 'x', "REFERENCES"),
    (Privileges::TRIGGER, 't', "TRIGGER"),
    (Privileges::EXECUTE, 'X', "EXECUTE"),
    (Privileges::USAGE, 'U', "USAGE"),
    (Privileges::CREATE, 'C', "CREATE"),
    (Privileges::TEMPORARY, 'T', "TEMPORARY"),
    (Privileges::CONNECT, 'c', "CONNECT"),
    (Privileges::SET, 's', "SET"),
    (Privileges::ALTER_SYSTEM, 'A', "ALTER SYSTEM"),
    (Privileges::MAINTAIN, 'm', "MAINTAIN"),
];

impl Privileges {
    /// None.
    pub const NONE: Self = Self(0);
    /// INSERT
    pub const INSERT: Self = Self(1);
    /// SELECT
    pub const SELECT: Self = Self(1 << 1);
    /// UPDATE
    pub const UPDATE: Self = Self(1 << 2);
    /// DELETE
    pub const DELETE: Self = Self(1 << 3);
    /// TRUNCATE
    pub const TRUNCATE: Self = Self(1 << 4);
    /// REFERENCES
    pub const REFERENCES: Self = Self(1 << 5);
    /// TRIGGER
    pub const TRIGGER: Self = Self(1 << 6);
    /// EXECUTE
    pub const EXECUTE: Self = Self(1 << 7);
    /// USAGE
    pub const USAGE: Self = Self(1 << 8);
    /// CREATE
    pub const CREATE: Self = Self(1 << 9);
    /// TEMPORARY
    pub const TEMPORARY: Self = Self(1 << 10);
    /// CONNECT
    pub const CONNECT: Self = Self(1 << 11);
    /// SET
    pub const SET: Self = Self(1 << 12);
    /// ALTER SYSTEM
    pub const ALTER_SYSTEM: Self = Self(1 << 13);
    /// MAINTAIN
    pub const MAINTAIN: Self = Self(1 << 14);

    /// Both sets.
    pub const fn with(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Whether there is none.
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Whether all of the others are among these.
    pub const fn contains(self, others: Self) -> bool {
        self.0 & others.0 == others.0
    }

    /// Whether any of the others is among these.
    pub const fn intersects(self, others: Self) -> bool {
        self.0 & others.0 != 0
    }

    /// How many there are.
    pub const fn count(self) -> u32 {
        self.0.count_ones()
    }

    /// Each of them, in the order in which lists show them.
    pub fn each(self) -> impl Iterator<Item = Self> {
        ALL.into_iter().map(|(one, ..)| one).filter(move |one| self.contains(*one))
    }

    /// The word of a single privilege.
    pub fn word(self) -> &'static str {
        ALL.iter().find(|(one, ..)| *one == self).map_or("", |(.., word)| word)
    }

    /// The letter of a single privilege.
    pub fn letter(self) -> char {
        ALL.iter().find(|(one, ..)| *one == self).map_or('?', |(_, letter, _)| *letter)
    }

    /// The privilege with this letter.
    pub fn of_letter(letter: char) -> Option<Self> {
        ALL.iter().find(|(_, known, _)| *known == letter).map(|(one, ..)| *one)
    }

    /// The privilege with this word, whatever its case. RULE is one that there was once, and grants nothing.
    pub fn of_word(word: &str) -> Option<Self> {
        match word.to_ascii_uppercase().as_str() {
            "TEMP" => Some(Self::TEMPORARY),
            "RULE" => Some(Self::NONE),
            upper => ALL.iter().find(|(.., known)| *known == upper).map(|(one, ..)| *one),
        }
    }
}

impl BitOr for Privileges {
    type Output = Self;
    fn bitor(self, other: Self) -> Self {
        self.with(other)
    }
}

impl BitOrAssign for Privileges {
    fn bitor_assign(&mut self, other: Self) {
        self.0 |= other.0;
    }
}

impl BitAnd for Privileges {
    type Output = Self;
    fn bitand(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }
}

impl Not for Privileges {
    type Output = Self;
    fn not(self) -> Self {
        Self(!self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn letters_and_words_lead_back_to_their_privilege() {
        for (one, letter, word) in ALL {
            assert_eq!(one.count(), 1);
            assert_eq!((Privileges::of_letter(letter), Privileges::of_word(word)), (Some(one), Some(one)));
            assert_eq!((one.letter(), one.word()), (letter, word));
        }
        assert_eq!(Privileges::of_word("temp"), Some(Privileges::TEMPORARY));
        assert_eq!(Privileges::of_word("nothing"), None);
    }
}
