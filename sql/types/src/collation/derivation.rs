//! What is known of the collation of a value.

use std::rc::Rc;

use sql_error::{SqlError, SqlResult, SqlState};

use super::DEFAULT;
use crate::SqlType;

/// Where a collation comes from; a stronger source decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Strength {
    /// There is none, or nobody can tell.
    None,
    /// A column or type has it.
    Implicit,
    /// Two columns have different ones.
    Conflict,
    /// COLLATE
    Explicit,
}

/// The collation of a value.
#[derive(Clone, Debug)]
pub struct State {
    strength: Strength,
    name: Rc<str>,
    /// The other one of a conflict.
    other: Rc<str>,
    /// Of a row value, which has none itself.
    fields: Option<Rc<[(State, SqlType)]>>,
}

impl State {
    fn new(strength: Strength, name: &str) -> Self {
        Self { strength, name: name.into(), other: Rc::default(), fields: None }
    }

    pub fn none() -> Self {
        Self::new(Strength::None, "")
    }

    /// That of a column or type.
    pub fn implicit(name: &str) -> Self {
        Self::new(Strength::Implicit, name)
    }

    /// That of COLLATE.
    pub fn explicit(name: &str) -> Self {
        Self::new(Strength::Explicit, name)
    }

    /// That of a column or type that may have none.
    pub fn named(name: Option<&str>) -> Self {
        name.map_or_else(Self::none, Self::implicit)
    }

    /// That of a row value, or of a list of them.
    pub fn row(fields: impl IntoIterator<Item = (Self, SqlType)>) -> Self {
        Self { fields: Some(fields.into_iter().map(|(field, of)| (field.seen(), of)).collect()), ..Self::none() }
    }

    pub fn fields(&self) -> Option<&[(Self, SqlType)]> {
        self.fields.as_deref()
    }

    pub fn is_explicit(&self) -> bool {
        self.strength == Strength::Explicit
    }

    /// The name, if there is one and no other.
    pub fn name(&self) -> Option<&str> {
        matches!(self.strength, Strength::Implicit | Strength::Explicit).then_some(&*self.name)
    }

    /// Whether nothing of it has a collation, or nobody could tell which.
    pub fn is_none(&self) -> bool {
        self.strength == Strength::None
    }

    /// What whoever reads the column of a query knows of it.
    pub fn seen(&self) -> Self {
        Self { fields: self.fields.clone(), ..Self::named(self.name()) }
    }

    /// Adds what another operand has.
    ///
    /// # Errors
    /// 42P21 if both were given by COLLATE and differ.
    pub fn add(&mut self, other: &Self) -> SqlResult<()> {
        self.fields = self.fields.take().or_else(|| other.fields.clone());
        if other.strength != self.strength {
            if other.strength > self.strength {
                *self = other.clone();
            }
            return Ok(());
        }
        match self.strength {
            _ if self.name == other.name => {}
            Strength::None | Strength::Conflict => {}
            Strength::Explicit => return Err(mismatch("explicit", &self.name, &other.name)),
            Strength::Implicit if &*self.name == DEFAULT => *self = other.clone(),
            Strength::Implicit if &*other.name == DEFAULT => {}
            Strength::Implicit => {
                self.strength = Strength::Conflict;
                self.other = Rc::clone(&other.name);
            }
        }
        Ok(())
    }

    /// 42P21 if two columns have a claim.
    pub fn check(&self) -> SqlResult<()> {
        if self.strength != Strength::Conflict {
            return Ok(());
        }
        Err(mismatch("implicit", &self.name, &self.other)
            .with_hint("You can choose the collation by applying the COLLATE clause to one or both expressions."))
    }
}

fn mismatch(kind: &str, one: &str, other: &str) -> SqlError {
    let message = format!("collation mismatch between {kind} collations \"{one}\" and \"{other}\"");
    SqlError::new(SqlState::CollationMismatch, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stronger_source_decides() {
        let both = |a: State, b: State| {
            let mut state = a;
            state.add(&b).map(|()| state.name().map(str::to_owned))
        };
        let (default, c, posix) = (State::implicit(DEFAULT), State::implicit("C"), State::implicit("POSIX"));
        assert_eq!(both(default.clone(), c.clone()), Ok(Some("C".to_owned())));
        assert_eq!(both(c.clone(), default), Ok(Some("C".to_owned())));
        assert_eq!(both(c.clone(), posix.clone()), Ok(None));
        assert_eq!(both(c, State::explicit("POSIX")), Ok(Some("POSIX".to_owned())));
        assert!(both(State::explicit("C"), State::explicit("POSIX")).is_err());
        let mut conflict = posix;
        assert!(conflict.add(&State::implicit("C")).is_ok() && conflict.check().is_err());
    }
}
