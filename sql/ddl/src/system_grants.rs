//! GRANT and REVOKE on what the system brings along: tables, functions and languages.

use std::sync::Arc;

use catalog::{
    Catalog, Descriptor,
    rights::{Acl, GrantChange, Rights, SYSTEM_OWNER, SystemObject, denied, kept_schema_name},
};
use functions::{builtin, members};
use plan::{
    NameParts, RoutineName,
    system_catalog::{VirtualTable, virtual_table, virtual_table_by_oid, virtual_table_in, virtual_tables},
};
use sql_error::{SqlError, SqlResult};
use types::{Oid, SqlType};

use super::Draft;
use crate::{
    Changes,
    grants::{Wanted, invalid_privilege},
    languages::language_name,
};

/// Its name, without a schema.
fn name_of(object: SystemObject) -> &'static str {
    match object {
        SystemObject::Relation(oid) => virtual_table_by_oid(oid).map_or("?", |table| table.name),
        SystemObject::Function(oid) => builtin::function(oid).map_or("?", |function| function.name),
        SystemObject::Language(oid) => language_name(oid),
    }
}

/// The tables of these schemas, as far as they are the system's.
pub(crate) fn system_tables_in(schemas: &[String]) -> impl Iterator<Item = Oid> {
    let within = move |table: &&VirtualTable| schemas.iter().any(|schema| kept_schema_name(schema) == table.schema);
    virtual_tables(types::PgVersion::V18).filter(within).map(|table| table.oid)
}

/// The built-in function that a GRANT means. Built-in ones come before those of the search path.
pub(crate) fn builtin_named(name: &RoutineName) -> Option<Oid> {
    name.schemas
        .iter()
        .any(|schema| schema == "pg_catalog")
        .then(|| only_fitting(name, builtin::functions_named(&name.name)))?
}

/// The function of an extension that a GRANT means, unless a routine of the catalog fits too.
pub(crate) fn member_named(name: &RoutineName, catalog: &Catalog) -> Option<Oid> {
    let is_own = catalog.routines_named(&name.name).any(|routine| {
        name.schemas.iter().any(|schema| catalog.schema_name(routine.schema) == Some(schema.as_str()))
            && name.arguments.as_ref().is_none_or(|inputs| routine.has_inputs(inputs))
    });
    only_fitting(name, &members::named(catalog, &name.schemas, &name.name)).filter(|_| !is_own)
}

fn only_fitting(name: &RoutineName, named: &[&builtin::BuiltinFunction]) -> Option<Oid> {
    let same = |types: &[SqlType], args: &[Oid]| types.iter().map(|given| given.declared()).eq(args.iter().copied());
    let mut of_name = named.iter().filter(|known| match &name.arguments {
        Some(types) => same(types, &known.args),
        None => true,
    });
    let found = of_name.next()?;
    (name.arguments.is_some() || of_name.next().is_none()).then_some(found.oid)
}

impl Changes<'_> {
    /// Changes the list of one object.
    pub(crate) fn grant_on_system(
        &mut self,
        object: SystemObject,
        wanted: &Wanted,
        change: &GrantChange<'_>,
    ) -> SqlResult<()> {
        let (kind, name) = (object.kind(), name_of(object));
        if !wanted.columns.is_empty() {
            return Err(SqlError::unsupported("privileges on single columns of the system's tables"));
        }
        let whole = if wanted.all { kind.all() } else { wanted.whole };
        if !kind.all().contains(whole) {
            return Err(invalid_privilege(whole & !kind.all(), kind.word()));
        }
        let acl = self.draft.acl_of_system(object);
        let rights = Rights::of_role(&self.draft.catalog, self.draft.actor.role);
        let grantor = acl.best_grantor(&rights, SYSTEM_OWNER, whole);
        if grantor.grantable.is_empty() && acl.held(&rights, kind.all()).is_empty() {
            return Err(denied(kind.word(), name));
        }
        let possible = whole & grantor.grantable;
        self.warn_of_missing(change.grant, (possible, whole, wanted.all), &format!("\"{name}\""));
        let acl = acl.changed(change, possible, (grantor.role, SYSTEM_OWNER), &self.draft.catalog)?;
        self.put_acl_of_system(object, acl)
    }

    /// Forgets what was granted on the functions and views of an extension that goes.
    pub(crate) fn forget_member_acls(&mut self, extension: &str) -> SqlResult<()> {
        let is_member = |object: SystemObject| match object {
            SystemObject::Function(oid) => members::get(oid).is_some_and(|member| member.extension == extension),
            _ => plan::system_catalog::extension_of_view(name_of(object)) == Some(extension),
        };
        let Some(mut database) = self.draft.catalog.database().cloned() else { return Ok(()) };
        if !database.system_acls.iter().any(|(object, _)| is_member(*object)) {
            return Ok(());
        }
        Arc::make_mut(&mut database).system_acls.retain(|(object, _)| !is_member(*object));
        self.put(Descriptor::Database(database))
    }

    pub(crate) fn put_acl_of_system(&mut self, object: SystemObject, acl: Acl) -> SqlResult<()> {
        let Some(mut database) = self.draft.catalog.database().cloned() else { return Ok(()) };
        Arc::make_mut(&mut database).set_list_of_system(object, acl);
        self.put(Descriptor::Database(database))
    }
}

impl Draft {
    /// The table of the system that a name means.
    pub(crate) fn system_table(&self, parts: &NameParts) -> Option<&'static VirtualTable> {
        match parts.as_slice() {
            [name] => {
                let path = self.eval.relation_path();
                let is_own = |schema: &String| self.catalog.relation(schema, name).is_some();
                path.iter().take_while(|schema| !is_own(schema)).find_map(|schema| virtual_table(schema, name))
            }
            [schema, name] if self.catalog.relation(schema, name).is_none() => {
                virtual_table_in(&self.catalog, schema, name)
            }
            [database, schema, name] if **database == *self.eval.database => virtual_table(schema, name),
            _ => None,
        }
    }

    pub(crate) fn acl_of_system(&self, object: SystemObject) -> Acl {
        Acl::of_system(&self.catalog, object, name_of(object))
    }

    /// As messages name it, with its kind.
    pub(crate) fn describe_system(&self, object: SystemObject) -> String {
        match object {
            SystemObject::Relation(oid) => {
                let is_view = virtual_table_by_oid(oid).is_some_and(VirtualTable::is_view);
                format!("{} {}", if is_view { "view" } else { "table" }, name_of(object))
            }
            SystemObject::Function(oid) => {
                let args = builtin::function(oid).map_or(&[][..], |function| &function.args);
                let args: Vec<SqlType> = args.iter().map(|arg| SqlType::new(*arg)).collect();
                format!("function {}({})", name_of(object), self.type_list(&args))
            }
            SystemObject::Language(_) => format!("language {}", name_of(object)),
        }
    }
}
