//! What a statement of EXECUTE sees of its function if it names a transition table: that table and the values of USING, but no
//! variables.

use binder::{NameConflict, Variable, Variables};
use collation_pass::ParameterCollations;
use resolver::VariableType;
use types::{Oid, SqlType};

use crate::frame::Columns;

/// The parameters of such a statement: the values of USING, then the rows of each table.
pub struct DynamicParameters<'d> {
    pub using: &'d [Oid],
    pub tables: &'d [(String, Columns)],
}

impl Variables for DynamicParameters<'_> {
    fn find(&self, name: &[String]) -> Option<Variable> {
        let parameter = name.first()?.strip_prefix('$')?.parse::<usize>().ok()?.checked_sub(1)?;
        let of = VariableType::Value(SqlType::new(*self.using.get(parameter)?));
        Some(Variable { parameter, of, parts: 1 })
    }

    fn conflict(&self) -> NameConflict {
        NameConflict::UseColumn
    }

    fn table(&self, name: &str) -> Option<(usize, Vec<(String, SqlType)>)> {
        let at = self.tables.iter().position(|(known, _)| known == name)?;
        Some((self.using.len() + at, self.tables[at].1.to_vec()))
    }
}

impl ParameterCollations for DynamicParameters<'_> {}
