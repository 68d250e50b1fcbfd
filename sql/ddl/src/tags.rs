//! Command tags of DDL statements.

use plan::{
    Ddl, EventTriggerChange, ExtensionChange, OperatorChange, OperatorKind, OwnedObject, RelationKind, RoutineChange,
    RoutineWord, RuleChange, SearchChange, SearchKind, StatisticsChange, TriggerChange, TypeDefinition,
};

/// Command tag of a statement.
pub fn tag(ddl: &Ddl) -> &'static str {
    match ddl {
        Ddl::CreateSchema { .. } => "CREATE SCHEMA",
        Ddl::DropSchema { .. } => "DROP SCHEMA",
        Ddl::RenameSchema { .. } => "ALTER SCHEMA",
        Ddl::CreateTable(_) => "CREATE TABLE",
        Ddl::CreateTableAs { .. } => "CREATE TABLE AS",
        Ddl::Drop { kind, .. } => drop_tag(*kind),
        Ddl::DropMissing { tag, .. } => tag,
        Ddl::Extension(change) => match change {
            ExtensionChange::Create { .. } => "CREATE EXTENSION",
            ExtensionChange::Update { .. } | ExtensionChange::SetSchema { .. } => "ALTER EXTENSION",
            ExtensionChange::Drop { .. } => "DROP EXTENSION",
        },
        Ddl::TextSearch(change) => text_search_tag(change),
        Ddl::ObjectFile(_) => "CREATE FUNCTION",
        Ddl::AlterTable { .. } => "ALTER TABLE",
        Ddl::Rename { kind, .. } | Ddl::SetSchema { kind, .. } | Ddl::AlterView { kind, .. } => alter_tag(*kind),
        Ddl::CreateIndex(_) => "CREATE INDEX",
        Ddl::AlterIndex { .. } | Ddl::AttachIndex { .. } => "ALTER INDEX",
        Ddl::Reindex { .. } => "REINDEX",
        Ddl::Cluster { .. } => "CLUSTER",
        Ddl::CreateView(_) => "CREATE VIEW",
        Ddl::CreateMaterializedView { .. } => "CREATE MATERIALIZED VIEW",
        Ddl::Refresh { .. } => "REFRESH MATERIALIZED VIEW",
        Ddl::CreateSequence { .. } => "CREATE SEQUENCE",
        Ddl::AlterSequence { .. } => "ALTER SEQUENCE",
        Ddl::CreateType { definition: TypeDefinition::Domain(_), .. } => "CREATE DOMAIN",
        Ddl::CreateType { .. } => "CREATE TYPE",
        Ddl::AlterType { domain, .. } => {
            if *domain {
                "ALTER DOMAIN"
            } else {
                "ALTER TYPE"
            }
        }
        Ddl::DropTypes { domains, .. } => {
            if *domains {
                "DROP DOMAIN"
            } else {
                "DROP TYPE"
            }
        }
        Ddl::Truncate { .. } => "TRUNCATE TABLE",
        Ddl::Statistics(change) => match &**change {
            StatisticsChange::Create { .. } => "CREATE STATISTICS",
            StatisticsChange::Drop { .. } => "DROP STATISTICS",
            StatisticsChange::SetSchema { .. }
            | StatisticsChange::SetTarget { .. }
            | StatisticsChange::Rename { .. } => "ALTER STATISTICS",
        },
        Ddl::Comment { .. } => "COMMENT",
        Ddl::CreateDatabase { .. } => "CREATE DATABASE",
        Ddl::AlterDatabase { .. } | Ddl::AlterDatabaseSetting { .. } => "ALTER DATABASE",
        Ddl::DropDatabase { .. } => "DROP DATABASE",
        Ddl::EnableTriggers(_) => "ALTER TABLE",
        Ddl::EventTrigger { change, .. } => match **change {
            EventTriggerChange::Create { .. } => "CREATE EVENT TRIGGER",
            EventTriggerChange::Comment(_) => "COMMENT",
            _ => "ALTER EVENT TRIGGER",
        },
        Ddl::DropEventTriggers { .. } => "DROP EVENT TRIGGER",
        Ddl::Publication { change, .. } => publication_tag(change),
        Ddl::DropPublications { .. } => "DROP PUBLICATION",
        other => role_tag(other).unwrap_or_else(|| routine_tag(other)),
    }
}

fn publication_tag(change: &plan::PublicationChange) -> &'static str {
    match change {
        plan::PublicationChange::Create { .. } => "CREATE PUBLICATION",
        plan::PublicationChange::Comment(_) => "COMMENT",
        _ => "ALTER PUBLICATION",
    }
}

fn drop_tag(kind: RelationKind) -> &'static str {
    match kind {
        RelationKind::Table => "DROP TABLE",
        RelationKind::View => "DROP VIEW",
        RelationKind::Sequence => "DROP SEQUENCE",
        RelationKind::Index => "DROP INDEX",
        RelationKind::MaterializedView => "DROP MATERIALIZED VIEW",
    }
}

fn alter_tag(kind: RelationKind) -> &'static str {
    match kind {
        RelationKind::Table => "ALTER TABLE",
        RelationKind::View => "ALTER VIEW",
        RelationKind::Sequence => "ALTER SEQUENCE",
        RelationKind::Index => "ALTER INDEX",
        RelationKind::MaterializedView => "ALTER MATERIALIZED VIEW",
    }
}

/// Tags of statements about roles, owners, privileges and policies.
fn role_tag(ddl: &Ddl) -> Option<&'static str> {
    Some(match ddl {
        Ddl::CreateRole { .. } => "CREATE ROLE",
        Ddl::AlterRole { .. } | Ddl::RenameRole { .. } | Ddl::AlterGroup { .. } | Ddl::AlterRoleSetting { .. } => {
            "ALTER ROLE"
        }
        Ddl::DropRole { .. } => "DROP ROLE",
        Ddl::Grant(grant) if grant.grant => "GRANT",
        Ddl::Grant(_) => "REVOKE",
        Ddl::GrantRole(grant) if grant.grant => "GRANT ROLE",
        Ddl::GrantRole(_) => "REVOKE ROLE",
        Ddl::DefaultPrivileges(_) => "ALTER DEFAULT PRIVILEGES",
        Ddl::OwnerTo { object, .. } => match object {
            OwnedObject::Relation { kind, .. } => alter_tag(*kind),
            OwnedObject::Schema(_) => "ALTER SCHEMA",
            OwnedObject::Database(_) => "ALTER DATABASE",
            OwnedObject::Statistics(_) => "ALTER STATISTICS",
            OwnedObject::LargeObject(_) => "ALTER LARGE OBJECT",
        },
        Ddl::ReassignOwned { .. } => "REASSIGN OWNED",
        Ddl::DropOwned { .. } => "DROP OWNED",
        Ddl::CreatePolicy(_) => "CREATE POLICY",
        Ddl::AlterPolicy(_) => "ALTER POLICY",
        Ddl::DropPolicy { .. } => "DROP POLICY",
        Ddl::RowSecurity { .. } => "ALTER TABLE",
        _ => return None,
    })
}

/// Tags of statements about functions, procedures and triggers.
fn routine_tag(ddl: &Ddl) -> &'static str {
    match ddl {
        Ddl::CreateRoutine(create) => match create.routine.kind {
            catalog::RoutineKind::Function => "CREATE FUNCTION",
            catalog::RoutineKind::Procedure => "CREATE PROCEDURE",
            catalog::RoutineKind::Aggregate => "CREATE AGGREGATE",
        },
        Ddl::DropRoutines { word, .. } => match word {
            RoutineWord::Procedure => "DROP PROCEDURE",
            RoutineWord::Routine => "DROP ROUTINE",
            RoutineWord::Aggregate => "DROP AGGREGATE",
            RoutineWord::Function => "DROP FUNCTION",
        },
        Ddl::AlterRoutine { change: RoutineChange::Comment(_), .. } => "COMMENT",
        Ddl::AlterRoutine { routine, .. } => match routine.word {
            RoutineWord::Function => "ALTER FUNCTION",
            RoutineWord::Procedure => "ALTER PROCEDURE",
            RoutineWord::Routine => "ALTER ROUTINE",
            RoutineWord::Aggregate => "ALTER AGGREGATE",
        },
        Ddl::CreateRule(_) => "CREATE RULE",
        Ddl::Operator(change) => match &**change {
            OperatorChange::Create { .. } => "CREATE OPERATOR",
            OperatorChange::CreateCast(..) => "CREATE CAST",
            OperatorChange::CreateCollation { .. } => "CREATE COLLATION",
            OperatorChange::DropCollations { .. } => "DROP COLLATION",
            OperatorChange::CreateClass { .. } => "CREATE OPERATOR CLASS",
            OperatorChange::CreateFamily { .. } => "CREATE OPERATOR FAMILY",
            OperatorChange::AddToFamily { .. } => "ALTER OPERATOR FAMILY",
            OperatorChange::DropClasses { families: false, .. } => "DROP OPERATOR CLASS",
            OperatorChange::DropClasses { families: true, .. } => "DROP OPERATOR FAMILY",
            OperatorChange::Place { kind: OperatorKind::Operator, .. } => "ALTER OPERATOR",
            OperatorChange::Place { kind: OperatorKind::Class, .. } => "ALTER OPERATOR CLASS",
            OperatorChange::Place { kind: OperatorKind::Collation, .. } => "ALTER COLLATION",
            OperatorChange::Place { kind: OperatorKind::Family, .. } => "ALTER OPERATOR FAMILY",
            OperatorChange::Place { kind: OperatorKind::Cast, .. } => "ALTER CAST",
            OperatorChange::Drop { casts: true, .. } => "DROP CAST",
            OperatorChange::Drop { casts: false, .. } => "DROP OPERATOR",
        },
        Ddl::AlterRule(alter) => match alter.change {
            RuleChange::Drop { .. } => "DROP RULE",
            RuleChange::Rename(_) => "ALTER RULE",
            RuleChange::Enable(_) => "ALTER TABLE",
            RuleChange::Comment(_) => "COMMENT",
        },
        Ddl::CreateTrigger(_) => "CREATE TRIGGER",
        Ddl::AlterTrigger(alter) => match alter.change {
            TriggerChange::Drop { .. } => "DROP TRIGGER",
            TriggerChange::Rename(_) => "ALTER TRIGGER",
            TriggerChange::Comment(_) => "COMMENT",
        },
        _ => "",
    }
}

fn text_search_tag(change: &SearchChange) -> &'static str {
    match change {
        SearchChange::CreateDictionary { .. } => "CREATE TEXT SEARCH DICTIONARY",
        SearchChange::CreateConfiguration { .. } => "CREATE TEXT SEARCH CONFIGURATION",
        SearchChange::AlterDictionary { .. } | SearchChange::Alter { kind: SearchKind::Dictionary, .. } => {
            "ALTER TEXT SEARCH DICTIONARY"
        }
        SearchChange::AlterMapping { .. } | SearchChange::Alter { kind: SearchKind::Configuration, .. } => {
            "ALTER TEXT SEARCH CONFIGURATION"
        }
        SearchChange::Drop { kind: SearchKind::Dictionary, .. } => "DROP TEXT SEARCH DICTIONARY",
        SearchChange::Drop { kind: SearchKind::Configuration, .. } => "DROP TEXT SEARCH CONFIGURATION",
    }
}
