//! Free names for indexes, constraints and sequences.

use catalog::TableDescriptor;
pub(crate) use catalog::names::*;
use types::Oid;

use super::Draft;

impl Draft {
    /// A free name for a new relation or index.
    pub(crate) fn choose_relation_name(&self, schema: Oid, first: &str, second: Option<&str>, label: &str) -> String {
        choose(first, second, label, |name| self.relation_exists(schema, name))
    }

    /// A free name for an index that stands for a constraint, which shares the table's constraint names too.
    pub(crate) fn choose_key_name(&self, table: &TableDescriptor, second: Option<&str>, label: &str) -> String {
        choose(&table.name, second, label, |name| {
            self.relation_exists(table.schema, name) || has_constraint(table, name) || has_index(table, name)
        })
    }
}

/// A free name for a CHECK or FOREIGN KEY constraint.
pub(crate) fn choose_constraint_name(table: &TableDescriptor, second: Option<&str>, label: &str) -> String {
    choose(&table.name, second, label, |name| has_constraint(table, name))
}

pub(crate) fn has_constraint(table: &TableDescriptor, name: &str) -> bool {
    table.constraints.iter().any(|constraint| constraint.name == name)
}

pub(crate) fn has_index(table: &TableDescriptor, name: &str) -> bool {
    table.indexes.iter().any(|index| index.name == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn made_up_names_fit() {
        assert_eq!(compose("t", Some("a_b"), "key"), "t_a_b_key");
        assert_eq!(compose("t", None, "pkey"), "t_pkey");
        let long = "x".repeat(63);
        assert_eq!(compose(&long, Some("a"), "key").len(), 63);
        // Names are cut between characters.
        assert_eq!(compose(&"é".repeat(31), Some("a"), "key").len(), 62);
        assert_eq!(choose("t", Some("a"), "idx", |name| name == "t_a_idx"), "t_a_idx1");
    }
}
