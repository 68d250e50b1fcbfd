//! LIKE and substring searches under a nondeterministic collation. Equal texts may differ in length, so every substring is tried.

use std::{collections::BTreeSet, ops::Range};

use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, collation::Collator};

use crate::value::mismatch;

/// The arguments are those of a [sort key](crate::collation::SORT_KEY), the name of the search, and its other arguments.
pub(crate) fn evaluate(args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Text(text), Datum::Text(locale), _, _, Datum::Text(name), Datum::Text(part), rest @ ..] = args else {
        return Err(mismatch(args));
    };
    let search = Search { collator: Collator { locale, deterministic: false }, text };
    Ok(match (&name[..], rest) {
        ("~~" | "!~~", []) => Datum::Bool(search.is_like(part)? != name.starts_with('!')),
        ("strpos" | "position", []) if part.is_empty() => Datum::Int4(1),
        ("strpos" | "position", []) => {
            Datum::Int4(search.find(part, 0)?.map_or(0, |found| text[..found.start].chars().count() as i32 + 1))
        }
        ("split_part", [Datum::Int4(0)]) => {
            return Err(SqlError::new(SqlState::InvalidParameterValue, "field position must not be zero"));
        }
        ("split_part", [Datum::Int4(number)]) => {
            let (mut fields, skipped) = (search.split(part)?.into_iter(), number.unsigned_abs() as usize - 1);
            Datum::text(if *number > 0 { fields.nth(skipped) } else { fields.nth_back(skipped) }.unwrap_or_default())
        }
        _ => return Err(mismatch(args)),
    })
}

struct Search<'a> {
    collator: Collator<'a>,
    text: &'a str,
}

impl Search<'_> {
    /// The character boundaries from one on.
    fn boundaries(&self, from: usize) -> impl Iterator<Item = usize> {
        (from..=self.text.len()).filter(|at| self.text.is_char_boundary(*at))
    }

    /// Where the substrings end that begin at `start` and equal `part`.
    fn ends(&self, part: &str, start: usize) -> SqlResult<Vec<usize>> {
        let mut ends = Vec::new();
        for end in self.boundaries(start) {
            types::interrupt::check()?;
            ends.extend(self.collator.are_equivalent(&self.text[start..end], part)?.then_some(end));
        }
        Ok(ends)
    }

    /// The first match that is not empty, at its longest.
    fn find(&self, part: &str, from: usize) -> SqlResult<Option<Range<usize>>> {
        for start in self.boundaries(from).take_while(|_| !part.is_empty()) {
            if let Some(end) = self.ends(part, start)?.pop().filter(|end| *end > start) {
                return Ok(Some(start..end));
            }
        }
        Ok(None)
    }

    fn split(&self, separator: &str) -> SqlResult<Vec<&str>> {
        let (mut fields, mut from) = (Vec::new(), 0);
        while let Some(found) = self.find(separator, from)? {
            fields.push(&self.text[from..found.start]);
            from = found.end;
        }
        fields.push(&self.text[from..]);
        Ok(fields)
    }

    fn is_like(&self, pattern: &str) -> SqlResult<bool> {
        let unfinished =
            || SqlError::new(SqlState::InvalidEscapeSequence, "LIKE pattern must not end with escape character");
        // Where the pattern so far may end in the text.
        let (mut reached, mut pattern) = (BTreeSet::from([0]), pattern.chars().peekable());
        while let (Some(&first), Some(_)) = (reached.first(), pattern.peek()) {
            types::interrupt::check()?;
            let (before, mut literal) = (std::mem::take(&mut reached), String::new());
            while let Some(next) = pattern.next_if(|next| !matches!(next, '%' | '_')) {
                literal.push(if next == '\\' { pattern.next().ok_or_else(unfinished)? } else { next });
            }
            if !literal.is_empty() {
                for start in before {
                    reached.extend(self.ends(&literal, start)?);
                }
            } else if pattern.next() == Some('%') {
                reached.extend(self.boundaries(first));
            } else {
                reached.extend(before.into_iter().filter_map(|at| self.boundaries(at).nth(1)));
            }
        }
        Ok(reached.contains(&self.text.len()))
    }
}
