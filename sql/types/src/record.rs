//! Row values.

use std::{ops::Deref, sync::Arc};

use sql_error::{SqlError, SqlResult, SqlState};

use crate::{Datum, Oid};

/// Bytes of quotes in the text of a row. Each row or array around a value doubles its quotes, so this allows 27 levels. That
/// bounds every recursion over a value, too.
const QUOTES_MAX: usize = 1 << 29;

/// Levels around a text from which on its own quotes are counted.
const DEEP: u32 = 4;

/// A row value: fields with the OIDs of their types.
///
/// What the fields are called says the row's type. Rows of a type without a name that are put away (in an array, say) carry
/// the names themselves, so that they can still be shown as JSON objects.
#[derive(Clone, Debug)]
pub struct Record(Arc<Fields>);

#[derive(Clone, Debug)]
struct Fields {
    names: Option<Arc<[Arc<str>]>>,
    values: Box<[(Oid, Datum)]>,
}

impl Record {
    /// Names of the fields, if the value carries them.
    pub fn names(&self) -> Option<&[Arc<str>]> {
        self.0.names.as_deref()
    }

    /// The same fields under these names, one for each.
    pub fn named(self, names: Arc<[Arc<str>]>) -> Self {
        let fields = Arc::unwrap_or_clone(self.0);
        Self(Arc::new(Fields { names: Some(names), values: fields.values }))
    }

    /// The row as a value that a statement has made of other values.
    ///
    /// # Errors
    /// 54001 if rows are nested too deeply in it.
    pub fn checked(self) -> SqlResult<Datum> {
        let mut left = QUOTES_MAX;
        match self.iter().try_for_each(|(_, value)| count_quotes(value, 1, &mut left)) {
            Some(()) => Datum::Record(self).reserved(),
            None => Err(SqlError::new(SqlState::StatementTooComplex, "row value is nested too deeply")),
        }
    }
}

/// Takes the quotes of a value inside of so many others from what is `left`; `None` once that is used up.
fn count_quotes(value: &Datum, level: u32, left: &mut usize) -> Option<()> {
    let mut take = |quotes: usize| {
        *left = left.checked_sub(quotes.checked_mul(1 << (level - 1))?)?;
        Some(())
    };
    match value {
        Datum::Record(fields) => {
            take(2)?;
            fields.iter().try_for_each(|(_, field)| count_quotes(field, level + 1, left))
        }
        Datum::Array(array) if level >= DEEP || array.element.is_row() => {
            take(2)?;
            array.values.iter().try_for_each(|element| count_quotes(element, level + 1, left))
        }
        Datum::Text(text) | Datum::Json(text) | Datum::Jsonb(text) if level >= DEEP => {
            take(2 + text.bytes().filter(|byte| matches!(byte, b'"' | b'\\')).count())
        }
        _ => Some(()),
    }
}

impl Deref for Record {
    type Target = [(Oid, Datum)];

    fn deref(&self) -> &Self::Target {
        &self.0.values
    }
}

impl FromIterator<(Oid, Datum)> for Record {
    fn from_iter<I: IntoIterator<Item = (Oid, Datum)>>(fields: I) -> Self {
        Self(Arc::new(Fields { names: None, values: fields.into_iter().collect() }))
    }
}

impl From<Vec<(Oid, Datum)>> for Record {
    fn from(fields: Vec<(Oid, Datum)>) -> Self {
        fields.into_iter().collect()
    }
}

impl<const N: usize> From<[(Oid, Datum); N]> for Record {
    fn from(fields: [(Oid, Datum); N]) -> Self {
        fields.into_iter().collect()
    }
}
