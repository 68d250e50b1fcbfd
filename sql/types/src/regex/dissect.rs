//! Finds out what the groups of a match have matched.
//!
//! Where a match begins and ends is known; its parts are tried in the lengths that they prefer, earlier parts first,
//! until all of them fit.

use sql_error::SqlResult;

use super::{
    machine::{Machine, Text, Wanted},
    tree::{Kind, Node},
};

/// Beginnings and ends of groups, in characters; the match itself is group 0.
pub(super) type Groups = Vec<Option<(usize, usize)>>;

/// A match that is taken apart.
pub(super) struct Dissection<'m, 't> {
    pub(super) machine: &'m mut Machine,
    pub(super) text: Text<'t>,
    pub(super) ignore_case: bool,
    pub(super) groups: Groups,
}

impl Dissection<'_, '_> {
    /// Whether a part matches the text between two places; its language does.
    pub(super) fn fits(&mut self, node: &Node, from: usize, to: usize) -> SqlResult<bool> {
        let fits = match &node.kind {
            Kind::Leaf => true,
            Kind::Concat(parts) => self.concat(&parts.0, &parts.1, from, to)?,
            Kind::Either(branches) => self.either(branches, from, to)?,
            Kind::Repeat { inner, least, most } => self.repeat(inner, *least, *most, from, to)?,
            Kind::Back { group, least, most } => self.back(*group, *least, *most, from, to),
            Kind::Group(inner) => self.fits(inner, from, to)?,
        };
        if let Some(group) = node.group.filter(|_| fits) {
            self.groups[group] = Some((from, to));
        }
        Ok(fits)
    }

    /// The end of a part that begins at a place, in the length it prefers, within limits.
    fn end(&mut self, node: &Node, from: usize, least: usize, limit: usize) -> SqlResult<Option<usize>> {
        let wanted = if node.traits.is_short() { Wanted::Shortest(least) } else { Wanted::Longest };
        self.machine.end(node.program()?, self.text, from, limit, wanted)
    }

    fn concat(&mut self, left: &Node, right: &Node, from: usize, to: usize) -> SqlResult<bool> {
        let short = left.traits.is_short();
        let (mut least, mut most) = (from, to);
        while let Some(middle) = self.end(left, from, least, most)? {
            if self.machine.is_whole(right.program()?, self.text, middle, to)?
                && self.fits(left, from, middle)?
                && self.fits(right, middle, to)?
            {
                return Ok(true);
            }
            if middle == if short { to } else { from } {
                break;
            }
            (least, most) = if short { (middle + 1, to) } else { (from, middle - 1) };
            self.forget(left);
            self.forget(right);
        }
        Ok(false)
    }

    /// Groups of an attempt that failed have matched nothing.
    fn forget(&mut self, node: &Node) {
        if let Some(group) = node.group {
            self.groups[group] = None;
        }
        match &node.kind {
            Kind::Leaf | Kind::Back { .. } => {}
            Kind::Concat(parts) => {
                self.forget(&parts.0);
                self.forget(&parts.1);
            }
            Kind::Either(branches) => branches.iter().for_each(|branch| self.forget(branch)),
            Kind::Repeat { inner, .. } | Kind::Group(inner) => self.forget(inner),
        }
    }

    fn either(&mut self, branches: &[Node], from: usize, to: usize) -> SqlResult<bool> {
        for branch in branches {
            if self.machine.is_whole(branch.program()?, self.text, from, to)? && self.fits(branch, from, to)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn back(&self, group: usize, least: u32, most: Option<u32>, from: usize, to: usize) -> bool {
        let Some((start, end)) = self.groups[group] else { return false };
        let (length, taken) = (end - start, to - from);
        let allowed = |times: usize| times >= least as usize && most.is_none_or(|most| times <= most as usize);
        match (length, taken) {
            (0, taken) => taken == 0 && most.is_none_or(|most| least <= most),
            (_, 0) => least == 0,
            _ => {
                let same = |(at, c): (usize, &char)| self.is_same(self.text.chars[start + at % length], *c);
                taken.is_multiple_of(length)
                    && allowed(taken / length)
                    && self.text.chars[from..to].iter().enumerate().all(same)
            }
        }
    }

    fn is_same(&self, a: char, b: char) -> bool {
        a == b || (self.ignore_case && a.to_lowercase().eq(b.to_lowercase()))
    }

    /// Cuts a text into repetitions of a part: first so that its language matches each, then with a look at all of them.
    fn repeat(&mut self, inner: &Node, least: u32, most: Option<u32>, from: usize, to: usize) -> SqlResult<bool> {
        if least == 0 && from == to {
            // No text is taken for one empty repetition rather than for none.
            if self.machine.is_whole(inner.program()?, self.text, from, to)? && !self.fits(inner, from, to)? {
                self.forget(inner);
            }
            return Ok(true);
        }
        let least = least.max(1) as usize;
        let most = most.map_or(usize::MAX, |most| most as usize).min(to - from).max(least);
        let short = inner.traits.is_short();
        // Ends of the repetitions so far, after the beginning; those up to `verified` fit in all.
        let mut ends = vec![from];
        let mut verified = 0;
        // How near and how far the next end may be.
        let (mut nearest, mut farthest) = (from, to);
        loop {
            let start = ends[ends.len() - 1];
            let number = ends.len();
            if short {
                let needed = number >= least || least - number < to - nearest;
                if nearest == start && nearest != to && needed {
                    nearest += 1;
                }
                if number >= most {
                    nearest = to;
                }
            }
            let found = if nearest > to { None } else { self.end(inner, start, nearest, farthest)? };
            if let Some(end) = found {
                ends.push(end);
                verified = verified.min(number - 1);
                let empty = end == start && (number >= least || least - number < to - end);
                if end != to && number < most && (short || !empty) {
                    (nearest, farthest) = (end, to);
                    continue;
                }
                if end != to && number >= most {
                    // It would have to reach the end, which a shorter one does even less.
                    ends.pop();
                } else if end == to && number >= least && self.verify(inner, &mut ends, &mut verified)? {
                    return Ok(true);
                }
            }
            // The last end moves on; if it cannot, the one before does.
            loop {
                if ends.len() == 1 {
                    return Ok(false);
                }
                let end = ends.pop().unwrap_or(from);
                let start = ends[ends.len() - 1];
                let number = ends.len();
                if short && end < to {
                    (nearest, farthest) = (end + 1, to);
                    break;
                }
                let shorter_may_do =
                    end > start && (end - 1 > start || (number < least && least - number >= to - start));
                if !short && shorter_may_do {
                    (nearest, farthest) = (start, end - 1);
                    break;
                }
            }
        }
    }

    /// Looks at the repetitions that were not looked at; drops all behind one that does not fit.
    fn verify(&mut self, inner: &Node, ends: &mut Vec<usize>, verified: &mut usize) -> SqlResult<bool> {
        for number in *verified + 1..ends.len() {
            self.forget(inner);
            if !self.fits(inner, ends[number - 1], ends[number])? {
                ends.truncate(number + 1);
                return Ok(false);
            }
            *verified = number;
        }
        Ok(true)
    }
}
