//! Objects that privileges are asked about.

use catalog::{
    Catalog, ColumnId, Descriptor,
    rights::{LANGUAGES, ObjectKind, Privileges, Rights, SystemObject},
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use super::{super::names, Asked};
use crate::{EvalContext, resolve_object};

const TABLESPACES: [(u32, &str); 2] = [(1663, "pg_default"), (1664, "pg_global")];

/// Something that there are privileges on.
pub(super) enum Object {
    /// It is in the catalog.
    Known(Descriptor),
    /// A table of the system: its OID, schema and name.
    Relation(Oid, String, String),
    /// A function of the system.
    Function(Oid),
    /// A language of routines.
    Language(Oid),
    /// Something built in, on which everybody has these.
    BuiltIn(Privileges),
}

/// A column that was asked for.
pub(super) enum Column {
    /// Its `attnum`.
    Live(u16),
    /// There is none of this number.
    Missing,
}

impl Object {
    /// The object of a name or OID; `None` for an OID of nothing.
    pub(super) fn find(
        env: &EvalContext,
        catalog: &Catalog,
        kind: ObjectKind,
        named: &Datum,
    ) -> SqlResult<Option<Self>> {
        let oid = match named {
            Datum::Oid(oid) => Oid(*oid),
            Datum::Text(name) => oid_of(env, catalog, kind, name)?,
            _ => return Ok(None),
        };
        let found = Self::with_oid(env, catalog, kind, oid);
        if kind == ObjectKind::Sequence
            && let Some(other) = found.as_ref().filter(|found| !matches!(found, Self::Known(Descriptor::Sequence(_))))
        {
            let message = format!("\"{}\" is not a sequence", other.name());
            return Err(SqlError::new(SqlState::WrongObjectType, message));
        }
        Ok(found)
    }

    fn with_oid(env: &EvalContext, catalog: &Catalog, kind: ObjectKind, oid: Oid) -> Option<Self> {
        let public = |known: bool| known.then_some(Self::BuiltIn(Privileges::USAGE));
        let relation = matches!(kind, ObjectKind::Table | ObjectKind::Sequence | ObjectKind::Column);
        match catalog.get(oid) {
            Some(object) if relation && object.relation_name().is_some() => return Some(Self::Known(object.clone())),
            Some(object) if !relation && object.privilege_kind() == Some(kind) => {
                return Some(Self::Known(object.clone()));
            }
            _ => {}
        }
        match kind {
            ObjectKind::Table | ObjectKind::Sequence | ObjectKind::Column => {
                names::relation_parts(env, oid).map(|(schema, name)| Self::Relation(oid, schema, name))
            }
            ObjectKind::Function => crate::builtin::function(oid).map(|_| Self::Function(oid)),
            ObjectKind::Type => match catalog.user_type(oid) {
                Some(found) => Some(Self::Known(Descriptor::Type(found.clone()))),
                None => public(oid.type_info().is_some() || catalog.type_name(oid).is_some()),
            },
            ObjectKind::Language => LANGUAGES.iter().any(|(known, ..)| *known == oid).then_some(Self::Language(oid)),
            ObjectKind::Tablespace => {
                TABLESPACES.iter().any(|(known, _)| *known == oid.0).then_some(Self::BuiltIn(Privileges::NONE))
            }
            _ => None,
        }
    }

    fn name(&self) -> &str {
        match self {
            Self::Known(object) => object.name(),
            Self::Relation(_, _, name) => name,
            Self::Function(_) | Self::Language(_) | Self::BuiltIn(_) => "",
        }
    }

    /// Whether a role has a privilege on all of it.
    pub(super) fn allows(&self, asked: Asked, rights: &Rights<'_>) -> bool {
        match self {
            Self::Known(object) => asked.on(object, rights),
            Self::Relation(oid, _, name) => asked.on_system(SystemObject::Relation(*oid), name, rights),
            Self::Function(oid) => asked.on_system(SystemObject::Function(*oid), "", rights),
            Self::Language(oid) if !rights.may_use_language(*oid) => false,
            Self::Language(_) => asked.among(Privileges::USAGE, rights),
            Self::BuiltIn(public) => asked.among(*public, rights),
        }
    }

    /// Whether a role has a privilege on one column of it.
    pub(super) fn allows_column(&self, asked: Asked, column: u16, rights: &Rights<'_>) -> bool {
        matches!(self, Self::Known(object) if asked.on_column(object, column, rights))
    }

    /// Whether a role has a privilege on any column of it.
    pub(super) fn allows_any_column(&self, asked: Asked, rights: &Rights<'_>) -> bool {
        let Self::Known(object) = self else { return false };
        let columns = object.relation_access().map_or(&[][..], |access| &access.columns);
        columns.iter().any(|(column, _)| self.allows_column(asked, *column, rights))
    }

    /// The column of a name or number.
    pub(super) fn column(&self, env: &EvalContext, named: &Datum) -> SqlResult<Column> {
        let columns: Vec<(u16, &str)> = match self {
            Self::Known(Descriptor::Table(table)) => {
                table.columns.iter().map(|column| (column.id.0, column.name.as_str())).collect()
            }
            Self::Known(Descriptor::View(view)) => {
                (1..).zip(view.columns.iter().map(|(name, _)| name.as_str())).collect()
            }
            Self::Relation(_, schema, name) => return system_column(env, (schema, name), named),
            Self::Known(_) | Self::Function(_) | Self::Language(_) | Self::BuiltIn(_) => Vec::new(),
        };
        let found = columns.iter().find(|(number, name)| match named {
            Datum::Text(wanted) => **wanted == **name,
            Datum::Int2(wanted) => i32::from(*wanted) == i32::from(*number),
            _ => false,
        });
        match (found, named) {
            (Some((number, _)), _) => Ok(Column::Live(*number)),
            (None, Datum::Text(wanted)) if self.has_dropped(wanted) => Ok(Column::Missing),
            (None, Datum::Text(wanted)) => Err(undefined_column(wanted, self.name())),
            (None, _) => Ok(Column::Missing),
        }
    }
}

impl Object {
    /// Whether a name is that of a column that was dropped.
    fn has_dropped(&self, name: &str) -> bool {
        let Self::Known(Descriptor::Table(table)) = self else { return false };
        let mut dropped = (1..table.next_column).map(ColumnId).filter(|column| table.column(*column).is_none());
        dropped.any(|column| column.dropped_name() == name)
    }
}

fn undefined_column(column: &str, relation: &str) -> SqlError {
    let message = format!("column \"{column}\" of relation \"{relation}\" does not exist");
    SqlError::new(SqlState::UndefinedColumn, message)
}

fn system_column(env: &EvalContext, (schema, name): (&str, &str), named: &Datum) -> SqlResult<Column> {
    let columns = super::host(env)?.system_columns(schema, name);
    match named {
        Datum::Int2(number) => {
            let live = usize::try_from(*number).is_ok_and(|number| (1..=columns.len()).contains(&number));
            Ok(if live { Column::Live(number.unsigned_abs()) } else { Column::Missing })
        }
        Datum::Text(wanted) if columns.iter().any(|column| **column == **wanted) => Ok(Column::Live(1)),
        Datum::Text(wanted) => Err(undefined_column(wanted, name)),
        _ => Ok(Column::Missing),
    }
}

/// The OID behind a name; an unknown one is an error.
fn oid_of(env: &EvalContext, catalog: &Catalog, kind: ObjectKind, name: &str) -> SqlResult<Oid> {
    let missing = |state| SqlError::new(state, format!("{} \"{name}\" does not exist", kind.word()));
    let listed = |list: &[(u32, &str)]| list.iter().find(|(_, known)| *known == name).map(|(oid, _)| Oid(*oid));
    match kind {
        ObjectKind::Table | ObjectKind::Sequence | ObjectKind::Column => names::relation(env, name)?
            .ok_or_else(|| SqlError::new(SqlState::UndefinedTable, format!("relation \"{name}\" does not exist"))),
        ObjectKind::Database => {
            let mut databases = catalog.objects().filter(|object| matches!(object, Descriptor::Database(_)));
            let found = databases.find(|object| object.name() == name);
            found.map(Descriptor::oid).ok_or_else(|| missing(SqlState::InvalidCatalogName))
        }
        ObjectKind::Schema => {
            catalog.schema(name).map(|schema| schema.oid).ok_or_else(|| missing(SqlState::InvalidSchemaName))
        }
        ObjectKind::Function => resolve_object(env, Oid::REGPROCEDURE, name).map(Oid),
        ObjectKind::Type => resolve_object(env, Oid::REGTYPE, name).map(Oid),
        ObjectKind::Language => {
            let found = LANGUAGES.iter().find(|(_, known, _)| *known == name);
            found.map(|(oid, ..)| *oid).ok_or_else(|| missing(SqlState::UndefinedObject))
        }
        ObjectKind::Tablespace => listed(&TABLESPACES).ok_or_else(|| missing(SqlState::UndefinedObject)),
        ObjectKind::ForeignServer => {
            Err(SqlError::new(SqlState::UndefinedObject, format!("server \"{name}\" does not exist")))
        }
        _ => Err(missing(SqlState::UndefinedObject)),
    }
}
