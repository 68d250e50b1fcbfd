//! tsquery: words joined by operators.
//!
//! # Invariants
//! * Items stand in postfix order: operands before their operator. So no walk over a query calls itself, however long
//!   the query is.
//! * A query is empty or has exactly one result.

use std::sync::Arc;

use sql_error::{SqlError, SqlResult, SqlState};

/// The greatest distance of a phrase operator.
pub(crate) const DISTANCE_MAX: u16 = 16_384;
/// Bytes that a query may take, as PostgreSQL counts them.
const BYTES_MAX: usize = (1 << 20) - 1;

/// A word that a document must have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Word {
    pub text: Arc<str>,
    /// The weights it may have, a bit for each; 0 for any.
    pub weights: u8,
    /// Whether longer lexemes will do.
    pub prefix: bool,
}

/// A word or an operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Item {
    Word(Word),
    Not,
    And,
    Or,
    /// The right operand this many positions after the left one.
    Phrase(u16),
}

impl Item {
    /// How many operands it has.
    pub fn operands(&self) -> usize {
        match self {
            Self::Word(_) => 0,
            Self::Not => 1,
            Self::And | Self::Or | Self::Phrase(_) => 2,
        }
    }

    /// How strongly it binds.
    pub(crate) fn priority(&self) -> u8 {
        match self {
            Self::Or => 1,
            Self::And => 2,
            Self::Phrase(_) => 3,
            Self::Not => 4,
            Self::Word(_) => 5,
        }
    }
}

/// A value of tsquery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TsQuery(Arc<[Item]>);

impl TsQuery {
    /// # Errors
    /// 54000 if it is too large.
    pub fn new(items: Vec<Item>) -> SqlResult<Self> {
        let query = Self(items.into());
        if query.size() > BYTES_MAX {
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, "tsquery is too large"));
        }
        Ok(query)
    }

    pub fn items(&self) -> &[Item] {
        &self.0
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn words(&self) -> impl Iterator<Item = &Word> {
        self.0.iter().filter_map(|item| match item {
            Item::Word(word) => Some(word),
            _ => None,
        })
    }

    /// Both queries and an operator behind them; an empty query leaves the other one.
    pub fn join(&self, other: &Self, operator: Item) -> SqlResult<Self> {
        if self.is_empty() {
            return Ok(other.clone());
        }
        if other.is_empty() {
            return Ok(self.clone());
        }
        Self::new(self.0.iter().chain(other.0.iter()).cloned().chain([operator]).collect())
    }

    /// The opposite.
    pub fn negate(&self) -> SqlResult<Self> {
        match self.is_empty() {
            true => Ok(self.clone()),
            false => Self::new(self.0.iter().cloned().chain([Item::Not]).collect()),
        }
    }

    /// Bytes that PostgreSQL stores.
    pub fn size(&self) -> usize {
        8 + 12 * self.0.len() + self.words().map(|word| word.text.len() + 1).sum::<usize>()
    }
}

/// 22023 for a distance that no phrase operator has.
pub fn distance(number: i64) -> SqlResult<u16> {
    u16::try_from(number).ok().filter(|number| *number <= DISTANCE_MAX).ok_or_else(|| {
        let range = format!("an integer value between zero and {DISTANCE_MAX} inclusive");
        SqlError::new(SqlState::InvalidParameterValue, format!("distance in phrase operator must be {range}"))
    })
}
