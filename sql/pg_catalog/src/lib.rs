//! Rows of the virtual tables: the catalog as PostgreSQL's clients read it.
//!
//! Each module fills some tables from the statement's catalog snapshot. Columns that a module does not set are NULL, or
//! the type's zero where PostgreSQL never has NULL.

#![allow(clippy::disallowed_methods, reason = "statements tell the time; nothing here is applied by a state machine")]

mod access;
mod classes;
pub mod cluster_tables;
mod collations;
mod column_statistics;
mod columns;
mod constraints;
mod dependencies;
mod extensions;
mod families;
mod file_rules;
mod indexes;
mod information;
mod key_triggers;
mod locks;
mod objects;
mod own_classes;
mod own_routines;
mod own_rules;
mod policies;
pub mod prepared;
mod progress;
mod pushdown;
mod relation_statistics;
pub mod replication;
mod roles;
mod routines;
pub mod rows;
mod rules;
mod settings;
mod sharding_hints;
mod shared_dependencies;
pub mod statement_counts;
mod statements;
mod statistics;
mod text_search;
mod types;
mod user_types;
mod zones;

use std::collections::HashMap;

use ::settings::{AccessFile, ParameterRow};
use ::types::{Datum, Oid};
use catalog::{
    Catalog, ColumnDescriptor, Descriptor, TableDescriptor,
    rights::{ObjectKind, Rights},
};
use functions::EvalContext;
pub use locks::advisory_parts;
use optimizer::virtual_tables::Wanted;
use plan::system_catalog::virtual_table;
use proto::kv::{RelationReport, SessionReport, StatementReports};
use sql_error::{SqlError, SqlResult};

use self::rows::Rows;
pub use self::{
    pushdown::{Pushdown, extent},
    relation_statistics::OF_RELATIONS,
    statistics::wait_event,
};

/// What rows are made from.
pub struct Source<'a> {
    pub catalog: &'a Catalog,
    pub eval: &'a EvalContext,
    pub database: Oid,
    /// Transactions that this node has committed and rolled back.
    pub ended: (u64, u64),
    /// Memory that the queries of this node have reserved.
    pub reserved_bytes: &'a (dyn Fn() -> usize + Sync),
    /// The file of access rules, if there is one.
    pub access_file: Option<&'a dyn AccessFile>,
    /// Every parameter.
    pub settings: Vec<ParameterRow>,
    /// Last values of sequences, for `pg_sequences`.
    pub positions: HashMap<Oid, i64>,
    /// The sessions of all nodes, where the table is about them.
    pub sessions: Vec<SessionReport>,
    /// What statements have cost on every node, where the table is about that.
    pub statements: Vec<StatementReports>,
    /// How every node has used the relations, where the table is about that.
    pub relations: Vec<RelationReport>,
    /// The access rules that were set for the cluster, where the table is about those.
    pub cluster_rules: Option<std::sync::Arc<str>>,
    /// Whose rows are needed.
    pub focus: Pushdown<'a>,
}

/// Tables about what statements have cost begin so.
pub const OF_STATEMENTS: &str = "pg_stat_statements";

/// Tables about sessions.
pub const OF_SESSIONS: [&str; 9] = [
    "pg_stat_progress_analyze",
    "pg_stat_progress_cluster",
    "pg_stat_progress_create_index",
    "pg_replication_slots",
    "pg_stat_activity",
    "pg_locks",
    "pg_stat_ssl",
    "pg_stat_gssapi",
    "pg_stat_database",
];

impl<'a> Source<'a> {
    /// The objects that rows are made of.
    pub fn objects(&self) -> Box<dyn Iterator<Item = &'a Descriptor> + '_> {
        match self.focus.objects() {
            Some(objects) => Box::new(objects.iter().copied()),
            None => Box::new(self.catalog.objects()),
        }
    }
}

impl Source<'_> {
    /// What the present user may do.
    pub fn rights(&self) -> Rights<'_> {
        Rights::of(self.catalog, &self.eval.user)
    }

    /// Whether the information schema shows a column to a role: it has any privilege on it.
    pub(crate) fn sees_column(&self, rights: &Rights<'_>, relation: Oid, column: u16) -> bool {
        let Some(object) = self.catalog.get(relation) else { return false };
        let all = ObjectKind::Column.all();
        rights.owns(object) || !rights.on(object, all).is_empty() || !rights.on_column(object, column, all).is_empty()
    }

    /// Whether the information schema shows a relation to a role: it has any privilege on it or a column.
    pub(crate) fn sees(&self, rights: &Rights<'_>, relation: Oid) -> bool {
        let Some(object) = self.catalog.get(relation) else { return false };
        let kind = object.privilege_kind().unwrap_or(ObjectKind::Table);
        let columns = object.relation_access().map_or(&[][..], |access| &access.columns);
        let on_column =
            |(column, _): &(u16, _)| !rights.on_column(object, *column, ObjectKind::Column.all()).is_empty();
        rights.owns(object) || !rights.on(object, kind.all()).is_empty() || columns.iter().any(on_column)
    }

    /// An expression over a table's row as SQL shows it.
    pub fn expression(&self, table: &TableDescriptor, text: &str) -> Datum {
        Datum::text(functions::expression_text(self.eval, table, text, None, false))
    }

    /// The expression of a default or generated column.
    pub fn value(&self, table: &TableDescriptor, column: &ColumnDescriptor, text: &str) -> Datum {
        let expected = column.generated.is_none().then_some(column.sql_type);
        Datum::text(functions::expression_text(self.eval, table, text, expected, false))
    }
}

/// The rows of a table that are in focus, with the wanted columns.
pub fn rows(schema: &str, name: &str, source: &Source<'_>, wanted: &Wanted) -> SqlResult<Vec<Vec<Datum>>> {
    let unknown = || SqlError::internal(format!("no virtual table {schema}.{name}"));
    let table = virtual_table(schema, name).ok_or_else(unknown)?;
    let mut rows = Rows::new(table, wanted);
    match (schema, name) {
        ("pg_catalog", "pg_class") => classes::fill(source, &mut rows),
        ("pg_catalog", "pg_index") => indexes::fill(source, &mut rows),
        ("pg_catalog", "pg_tables") => objects::tables(source, &mut rows),
        ("pg_catalog", "pg_views") => objects::views(source, &mut rows)?,
        ("pg_catalog", "pg_indexes") => objects::indexes(source, &mut rows)?,
        ("pg_catalog", "pg_sequences") => objects::sequences(source, &mut rows),
        ("pg_catalog", "pg_sequence") => objects::sequence_parameters(source, &mut rows),
        ("pg_catalog", "pg_attribute") => columns::fill(source, &mut rows),
        ("pg_catalog", "pg_attrdef") => columns::fill_defaults(source, &mut rows),
        ("pg_catalog", "pg_description") => {
            columns::fill_comments(source, &mut rows);
            own_routines::fill_comments(source, &mut rows);
        }
        ("pg_catalog", "pg_shdescription") => columns::fill_shared_comments(source, &mut rows),
        ("pg_catalog", "pg_depend") => dependencies::fill(source, &mut rows),
        ("pg_catalog", "pg_extension") => extensions::fill(source, &mut rows),
        ("pg_catalog", "pg_available_extensions") => extensions::available(source, &mut rows),
        ("pg_catalog", "pg_available_extension_versions") => extensions::available_versions(source, &mut rows),
        ("pg_catalog", "pg_init_privs") => extensions::initial_privileges(source, &mut rows),
        ("pg_catalog", "pg_rewrite") => {
            rules::rewrites(source, &mut rows);
            own_rules::rewrites(source, &mut rows);
        }
        ("pg_catalog", "pg_rules") => own_rules::shown(source, &mut rows),
        ("pg_catalog", "pg_matviews") => rules::materialized(source, &mut rows),
        ("pg_catalog", "pg_statistic_ext") => rules::statistics(source, &mut rows),
        ("pg_catalog", "pg_constraint") => {
            constraints::fill(source, &mut rows);
            constraints::of_triggers(source, &mut rows);
            user_types::constraints(source, &mut rows);
        }
        ("pg_catalog", "pg_type") => {
            types::fill(source, &mut rows);
            user_types::fill(source, &mut rows);
        }
        ("pg_catalog", "pg_range") => {
            types::fill_ranges(&mut rows);
            user_types::ranges(source, &mut rows);
        }
        ("pg_catalog", "pg_enum") => user_types::labels(source, &mut rows),
        ("pg_catalog", "pg_inherits") => families::parents(source, &mut rows),
        ("pg_catalog", "pg_partitioned_table") => families::partitioned(source, &mut rows),
        ("pg_catalog", "pg_cast") => types::fill_casts(source, &mut rows),
        ("pg_catalog", "pg_proc") => {
            routines::functions(source, &mut rows);
            own_routines::fill_functions(source, &mut rows);
        }
        ("pg_catalog", "pg_trigger") => {
            own_routines::fill_triggers(source, &mut rows);
            key_triggers::fill(source, &mut rows);
        }
        ("pg_catalog", "pg_aggregate" | "pg_operator" | "pg_opclass" | "pg_opfamily" | "pg_amop" | "pg_amproc") => {
            operators(name, source, &mut rows);
        }
        ("pg_catalog", name) if name.starts_with("pg_ts_") => text_search::fill(name, source, &mut rows),
        ("pg_catalog", _) => of_server(name, source, &mut rows)?,
        ("information_schema", _) => information::fill(name, source, &mut rows),
        _ => {}
    }
    Ok(rows.finish())
}

/// Aggregates, operators and what indexes do with these.
fn operators(name: &str, source: &Source<'_>, rows: &mut Rows) {
    match name {
        "pg_aggregate" => {
            routines::aggregates(source, rows);
            own_routines::fill_aggregates(source, rows);
        }
        "pg_operator" => routines::operators(source, rows),
        "pg_opclass" => routines::operator_classes(source, rows),
        "pg_opfamily" => routines::operator_families(source, rows),
        "pg_amop" => routines::family_operators(rows),
        "pg_amproc" => routines::family_functions(rows),
        _ => {}
    }
    own_classes::fill(name, source, rows);
}

/// Tables about the server, its roles and what happens in it.
fn of_server(name: &str, source: &Source<'_>, rows: &mut Rows) -> SqlResult<()> {
    match name {
        "pg_timezone_names" => zones::fill_names(source, rows),
        "pg_timezone_abbrevs" => zones::fill_abbreviations(source, rows),
        "pg_event_trigger" => own_routines::event_triggers(source, rows),
        "pg_collation" => collations::fill(source, rows),
        "pg_namespace" => access::namespaces(source, rows),
        "pg_database" => access::databases(source, rows),
        "pg_roles" | "pg_authid" => roles::roles(source, rows, name == "pg_authid"),
        "pg_user" | "pg_shadow" => roles::users(source, rows, name == "pg_shadow"),
        "pg_group" => roles::groups(source, rows),
        "pg_auth_members" => roles::members(source, rows),
        "pg_db_role_setting" => roles::role_settings(source, rows),
        "pg_default_acl" => roles::default_acls(source, rows),
        "pg_policy" => policies::fill(source, rows),
        "pg_policies" => policies::shown(source, rows),
        "pg_am" => access::methods(source, rows),
        "pg_tablespace" => access::tablespaces(rows),
        "pg_language" => access::languages(source, rows),
        "pg_settings" => settings::fill(source, rows),
        "pg_hba_file_rules" => file_rules::fill(source, rows)?,
        "pg_locks" => locks::locks(source, rows),
        "pg_stat_activity" => statistics::activity(source, rows),
        _ if name.starts_with("pg_stat_progress_") => progress::rows(name, source, rows),
        "pg_wait_events" => statistics::wait_events(rows),
        "pg_stat_ssl" => statistics::encryption(source, rows),
        "pg_stat_gssapi" => statistics::gss(source, rows),
        "pg_statistic" => column_statistics::kept(source, rows),
        "pg_stats" => column_statistics::shown(source, rows),
        "pg_shdepend" => shared_dependencies::fill(source, rows),
        "pg_config" => settings::build(rows),
        "pg_backend_memory_contexts" => statistics::memory(source, rows),
        name if name.starts_with("pg_stat") => access_statistics(name, source, rows),
        name if name.starts_with("pg_publication") => replication::publications(name, source, rows),
        // Tables of what does not exist here: foreign servers and so on.
        _ => {}
    }
    Ok(())
}

/// `pg_stat_…` and `pg_statio_…`
fn access_statistics(name: &str, source: &Source<'_>, rows: &mut Rows) {
    use relation_statistics::{Scope, of_indexes, of_sequences, of_tables};
    let scope = if name.contains("_sys_") {
        Scope::System
    } else if name.contains("_all_") {
        Scope::All
    } else {
        Scope::User
    };
    match name {
        "pg_stat_database" => statistics::databases(source, rows),
        "pg_stat_slru" => statistics::caches(rows),
        "pg_stat_statements" => statements::fill(source, rows),
        "pg_stat_statements_info" => statements::about(source, rows),
        "pg_stat_bgwriter" | "pg_stat_checkpointer" | "pg_stat_archiver" | "pg_stat_wal" => {
            statistics::nothing_counted(source, rows)
        }
        _ if name.ends_with("_tables") => of_tables(source, scope, rows),
        _ if name.ends_with("_indexes") && scope != Scope::System => of_indexes(source, rows),
        _ if name.ends_with("_sequences") && scope != Scope::System => of_sequences(source, rows),
        // Nothing is counted for slots, or for the progress of commands.
        _ => {}
    }
    rows.zero_counters();
}

/// A name.
pub(crate) fn name(text: &str) -> Datum {
    Datum::text(text)
}

/// An OID.
pub(crate) fn oid(oid: Oid) -> Datum {
    Datum::Oid(oid.0)
}

/// A one-byte code.
pub(crate) fn code(code: char) -> Datum {
    Datum::Char(u8::try_from(code).unwrap_or_default())
}

/// A one-dimensional array; `lower` is its first subscript.
pub fn array(element: Oid, lower: i32, values: Vec<Datum>) -> Datum {
    // An empty `int2vector` or `oidvector` keeps its dimension.
    let dims = if values.is_empty() && lower != 0 {
        Vec::new()
    } else {
        vec![(i32::try_from(values.len()).unwrap_or(0), lower)]
    };
    Datum::Array(std::sync::Arc::new(::types::ArrayValue { element, dims, values }))
}
