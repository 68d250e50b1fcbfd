//! Options of a regular expression.

use sql_error::{SqlError, SqlResult, SqlState};

/// Options, as letters set them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Options {
    /// i: upper and lower case are alike.
    pub ignore_case: bool,
    /// n, m, p: `.` and negated brackets do not match newlines.
    pub stop_at_newline: bool,
    /// n, m, w: `^` and `$` match at line ends too.
    pub line_anchors: bool,
    /// x: white space and comments do not count.
    pub expanded: bool,
    /// q: no character is special.
    pub literal: bool,
    /// g: every match, for the functions that know it.
    pub global: bool,
    /// b, e: POSIX's basic expressions, which are not supported.
    pub basic: bool,
}

impl Options {
    /// No options.
    pub const NONE: Self = Self {
        ignore_case: false,
        stop_at_newline: false,
        line_anchors: false,
        expanded: false,
        literal: false,
        global: false,
        basic: false,
    };

    /// Reads option letters.
    pub fn parse(letters: &str) -> SqlResult<Self> {
        let mut options = Self::default();
        for letter in letters.chars() {
            if letter == 'g' {
                options.global = true;
            } else if !options.set(letter) {
                let message = format!("invalid regular expression option: \"{letter}\"");
                return Err(SqlError::new(SqlState::InvalidParameterValue, message));
            }
        }
        Ok(options)
    }

    /// Sets an option; `false` if there is none of this letter.
    pub(super) fn set(&mut self, letter: char) -> bool {
        match letter {
            'i' => self.ignore_case = true,
            'c' => self.ignore_case = false,
            'n' | 'm' => (self.stop_at_newline, self.line_anchors) = (true, true),
            'p' => (self.stop_at_newline, self.line_anchors) = (true, false),
            'w' => (self.stop_at_newline, self.line_anchors) = (false, true),
            's' => (self.stop_at_newline, self.line_anchors) = (false, false),
            'x' => self.expanded = true,
            't' => self.expanded = false,
            'q' => (self.literal, self.basic) = (true, false),
            'b' | 'e' => (self.literal, self.basic) = (false, true),
            _ => return false,
        }
        true
    }
}
