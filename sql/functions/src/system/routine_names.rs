//! Names of the catalog's functions and procedures, as regproc and regprocedure read and show them.

use std::sync::Arc;

use catalog::{Catalog, Descriptor, RoutineDescriptor};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, names::Names, quote::quote_identifier, type_names::type_name};

use super::{
    builtin_names::{find_builtin, procedure_name, signature},
    names::{ObjectNames, parts},
};
use crate::{builtin, members};

/// The routines that a name of one or two parts means, those of earlier schemas first.
fn routines_named(catalog: &Catalog, path: &[String], parts: &[String]) -> Vec<Arc<RoutineDescriptor>> {
    let Some((schemas, name)) = searched(path, parts) else { return Vec::new() };
    let mut found: Vec<Arc<RoutineDescriptor>> = Vec::new();
    for schema in schemas.iter().filter_map(|schema| catalog.schema(schema)) {
        for routine in catalog.routines_named(name).filter(|routine| routine.schema == schema.oid) {
            if found.iter().all(|known| known.signature() != routine.signature()) {
                found.push(Arc::clone(routine));
            }
        }
    }
    found
}

/// The schemas in which a name is looked for, and its last part.
fn searched<'n>(path: &'n [String], parts: &'n [String]) -> Option<(&'n [String], &'n String)> {
    match parts {
        [name] => Some((path, name)),
        [schema, name] | [_, schema, name] => Some((std::slice::from_ref(schema), name)),
        _ => None,
    }
}

/// OIDs and arguments of the routines and the functions of extensions that a name means.
fn candidates(catalog: &Catalog, path: &[String], parts: &[String]) -> Vec<(Oid, Vec<Oid>)> {
    let own = routines_named(catalog, path, parts).into_iter().map(|routine| (routine.oid, routine.signature()));
    let added = searched(path, parts).into_iter().flat_map(|(schemas, name)| members::named(catalog, schemas, name));
    own.chain(added.map(|function| (function.oid, function.args.clone()))).collect()
}

fn user_type(catalog: &Catalog, path: &[String], text: &str) -> Option<Oid> {
    let parts = parts(text.trim_end_matches("[]")).ok()?;
    let (schemas, name) = searched(path, &parts)?;
    let found = schemas.iter().find_map(|schema| catalog.type_named(schema, name))?;
    if text.ends_with("[]") { found.array_type() } else { Some(found) }
}

/// Whether a routine is the one that its bare name with its arguments means.
pub(super) fn is_visible(catalog: &Catalog, path: &[String], routine: &RoutineDescriptor) -> bool {
    let named = routines_named(catalog, path, std::slice::from_ref(&routine.name));
    let hidden = builtin::functions_named(&routine.name).iter().any(|known| known.args == routine.signature());
    !hidden && named.iter().any(|found| found.oid == routine.oid)
}

impl ObjectNames {
    /// A routine as regproc or regprocedure shows it, with its schema if the name alone means something else.
    pub(super) fn routine_shown(&self, kind: Oid, oid: u32) -> Option<String> {
        let catalog = self.catalog();
        if let Some(member) = members::get(Oid(oid)) {
            let (name, schema) = (member.function.name, catalog.schema_name(member.schema(&catalog)?)?);
            let (others, visible) = (builtin::functions_named(name), members::named(&catalog, self.path(), name));
            let (shown, plain) = match kind {
                Oid::REGPROC => (quote_identifier(name).into_owned(), others.is_empty() && visible.len() == 1),
                _ => (procedure_name(&member.function), others.iter().all(|other| other.args != member.function.args)),
            };
            let plain = plain && self.path().iter().any(|near| near == schema);
            return Some(
                self.spell(&if plain { shown } else { format!("{}.{shown}", quote_identifier(schema)) }).into_owned(),
            );
        }
        let Some(Descriptor::Routine(routine)) = catalog.get(Oid(oid)) else { return None };
        let mut shown = quote_identifier(&routine.name).into_owned();
        let plain = match kind {
            Oid::REGPROC => {
                let all = routines_named(&catalog, self.path(), std::slice::from_ref(&routine.name));
                let is_only = builtin::functions_named(&routine.name).is_empty() && all.len() == 1;
                is_only && all[0].oid == routine.oid
            }
            _ => is_visible(&catalog, self.path(), routine),
        };
        if !plain {
            shown = format!("{}.{shown}", quote_identifier(catalog.schema_name(routine.schema)?));
        }
        if kind == Oid::REGPROC {
            return Some(shown);
        }
        let types: Vec<String> = routine.signature().into_iter().map(type_name).collect();
        Some(self.spell(&format!("{shown}({})", types.join(","))).into_owned())
    }
}

/// OID of the function that text names as regproc or regprocedure.
///
/// # Errors
/// 42883 if there is none, 42725 if the name means several.
pub(super) fn find_routine(names: Option<&ObjectNames>, kind: Oid, text: &str) -> SqlResult<Oid> {
    let Some(names) = names else { return find_builtin(kind, text) };
    let catalog = names.catalog();
    if kind == Oid::REGPROCEDURE {
        let own = text.split_once('(').map_or(text, |(name, _)| name).trim();
        let own = candidates(&catalog, names.path(), &parts(own)?);
        if own.is_empty() {
            return find_builtin(kind, text);
        }
        let (_, args) = signature(text, &|name| user_type(&catalog, names.path(), name))?;
        let found = own.iter().find(|(_, known)| *known == args);
        return find_builtin(kind, text).or_else(|error| found.map(|(oid, _)| *oid).ok_or(error));
    }
    let own = candidates(&catalog, names.path(), &parts(text)?);
    match (own.as_slice(), find_builtin(kind, text)) {
        ([], builtin) => builtin,
        ([(only, _)], Err(error)) if error.state() == SqlState::UndefinedFunction => Ok(*only),
        // An extension's copy of a built-in function.
        ([(only, args)], Ok(found))
            if members::get(*only).is_some() && builtin::function(found).is_some_and(|known| known.args == *args) =>
        {
            Ok(found)
        }
        _ => {
            let message = format!("more than one function named \"{text}\"");
            Err(SqlError::new(SqlState::AmbiguousFunction, message))
        }
    }
}
