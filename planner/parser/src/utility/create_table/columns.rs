//! Clauses about one column that `sqlparser` does not know: NOT NULL as a table constraint, STORAGE and COMPRESSION.

use plan::{ColumnChange, ConstraintDefinition, ConstraintDefinitionKind};
use sql_error::SqlResult;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use crate::{Positions, cursor::Cursor};

/// `[CONSTRAINT name] NOT NULL column [NO INHERIT] [NOT VALID]`
#[derive(Clone, Debug)]
pub struct RawNotNull {
    name: Option<String>,
    column: String,
    no_inherit: bool,
    not_valid: bool,
}

impl RawNotNull {
    pub(crate) fn read(item: &[TokenWithSpan], positions: &Positions<'_>) -> SqlResult<Option<Self>> {
        let mut cursor = Cursor::new(item, positions);
        let name = if cursor.take("constraint") { Some(cursor.name()?) } else { None };
        if !cursor.take_all(&["not", "null"]) {
            return Ok(None);
        }
        let column = cursor.name()?;
        let no_inherit = cursor.take_all(&["no", "inherit"]);
        let not_valid = cursor.take_all(&["not", "valid"]);
        let no_inherit = no_inherit || cursor.take_all(&["no", "inherit"]);
        cursor.expect_end()?;
        Ok(Some(Self { name, column, no_inherit, not_valid }))
    }

    /// A column's flag holds for all rows and children, so a constraint that does not becomes a CHECK.
    pub fn definition(&self, table: &str) -> ConstraintDefinition {
        let Self { mut name, column, no_inherit, not_valid } = self.clone();
        let kind = if no_inherit || not_valid {
            name.get_or_insert_with(|| catalog::names::compose(table, Some(&column), "not_null"));
            ConstraintDefinitionKind::Check {
                expression: format!("{} IS NOT NULL", types::quote::quote_identifier(&column)),
            }
        } else {
            ConstraintDefinitionKind::NotNull { column }
        };
        ConstraintDefinition {
            name,
            kind,
            not_valid,
            no_inherit,
            not_enforced: false,
            deferrable: catalog::Deferrable::No,
        }
    }
}

/// A column's definition without the STORAGE and COMPRESSION behind its type, which are added to `changes`.
pub(crate) fn without_storage(
    item: &[TokenWithSpan],
    positions: &Positions<'_>,
    changes: &mut Vec<(String, ColumnChange)>,
) -> SqlResult<Vec<TokenWithSpan>> {
    let mut cursor = Cursor::new(item, positions);
    let is_named = (2..item.len()).any(|at| cursor.is_word(at, "storage") || cursor.is_word(at, "compression"));
    if !is_named || !matches!(cursor.peek(), Some(Token::Word(_))) {
        return Ok(item.to_vec());
    }
    let column = cursor.name()?;
    cursor.type_name()?;
    let head = &item[..item.len() - cursor.rest().len()];
    for (word, change) in [("storage", ColumnChange::Storage as fn(_) -> _), ("compression", ColumnChange::Compression)]
    {
        if cursor.take(word) {
            changes.push((column.clone(), change(cursor.name()?)));
        }
    }
    Ok([head, cursor.rest()].concat())
}
