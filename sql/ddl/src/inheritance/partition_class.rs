//! Operator classes of partition keys.
//!
//! Values are compared as those of their type are, which each built-in class for them does as well: those for patterns compare bytes.
//! A class that somebody has made must have the type's own operators; a hash function of its own divides rows among hash
//! partitions.

use catalog::{
    IndexMethod, OperatorClassDescriptor, TableDescriptor,
    partition::{PartitionStrategy, SEED},
};
use functions::builtin;
use plan::PartitionKeyDefinition;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, SqlType};

use crate::Draft;

/// The number of the function in a class for hashes that takes a seed.
const SEEDED_HASH: i16 = 2;

impl Draft {
    /// OID of the class that a key names, unless its type has that anyway, and what hashes values for such a class.
    pub(super) fn partition_class(
        &self,
        table: &TableDescriptor,
        key: &PartitionKeyDefinition,
        name: &str,
        sql_type: SqlType,
        strategy: PartitionStrategy,
    ) -> SqlResult<(Option<Oid>, Option<String>)> {
        let method = if strategy == PartitionStrategy::Hash { IndexMethod::Hash } else { IndexMethod::Btree };
        let refused = || {
            let shown = types::type_names::format_type(SqlType::new(sql_type.oid));
            let message = format!("operator class \"{name}\" does not accept data type {shown}");
            SqlError::new(SqlState::DatatypeMismatch, message)
        };
        let usual = builtin::default_operator_class(method, sql_type.oid);
        if let Some(found) = builtin::operator_class_named(method, name) {
            let differs = usual.is_none_or(|usual| usual.oid != found.oid);
            let accepts = builtin::class_accepts(found, sql_type.oid);
            return if accepts { Ok((differs.then_some(found.oid), None)) } else { Err(refused()) };
        }
        let Some((_, class)) = self.catalog.operator_class(method, name) else {
            let message = format!("operator class \"{name}\" does not exist for access method \"{}\"", method.name());
            return Err(SqlError::new(SqlState::UndefinedObject, message));
        };
        if class.input != sql_type.oid {
            return Err(refused());
        }
        if !has_usual_operators(class, usual) {
            return Err(SqlError::unsupported("partitions by operators that are not those of the type's own class"));
        }
        let hash = (strategy == PartitionStrategy::Hash).then(|| self.own_hash(table, key, class)).transpose()?;
        Ok((Some(class.oid), hash.flatten()))
    }

    /// The call of the function by which a class hashes a key; `None` if it is built in.
    fn own_hash(
        &self,
        table: &TableDescriptor,
        key: &PartitionKeyDefinition,
        class: &OperatorClassDescriptor,
    ) -> SqlResult<Option<String>> {
        let families = self.catalog.extended_schemas().flat_map(|schema| &schema.operator_families);
        let of_family = families.filter(|family| family.oid == class.family).flat_map(|family| &family.functions);
        let Some((_, function)) = class.functions.iter().chain(of_family).find(|(number, _)| *number == SEEDED_HASH)
        else {
            let input = types::type_names::format_type(SqlType::new(class.input));
            let message = format!(
                "operator class \"{}\" of access method hash is missing support function {SEEDED_HASH} for type {input}",
                class.name
            );
            return Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
        };
        let Some(routine) = self.catalog.routine(*function) else { return Ok(None) };
        let value = match &key.column {
            Some(column) => types::quote::quote_identifier(column).into_owned(),
            None => format!("({})", key.expression),
        };
        let home = types::quote::quote_identifier(self.catalog.schema_name(routine.schema).unwrap_or_default());
        let name = types::quote::quote_identifier(&routine.name);
        let text = format!("CASE WHEN {value} IS NOT NULL THEN {home}.{name}({value}, {SEED}::bigint) END");
        let context = resolver::BindContext { catalog: &self.catalog, eval: &self.eval };
        binder::check_partition_hash(&text, table, &context)?;
        Ok(Some(text))
    }
}

/// Whether a class has the operators of a built-in one, so that it finds the same values in the same order.
fn has_usual_operators(class: &OperatorClassDescriptor, usual: Option<&builtin::OperatorClass>) -> bool {
    let Some(usual) = usual else { return false };
    let is_usual = |(number, operator): &(i16, Oid)| {
        let mut members = builtin::family_operators();
        members.any(|member| (member.family, member.strategy, member.operator) == (usual.family, *number, *operator))
    };
    class.operators.iter().all(is_usual)
}
