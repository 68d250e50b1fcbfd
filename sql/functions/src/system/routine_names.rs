//! Names of the catalog's functions and procedures, as regproc and regprocedure read and show them.

use std::sync::Arc;

use catalog::{Catalog, Descriptor, RoutineDescriptor};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, names::Names, quote::quote_identifier, type_names::type_name};

use super::{
    builtin_names::{find_builtin, signature},
    names::{ObjectNames, parts},
};
use crate::builtin;

/// The routines that a name of one or two parts means, those of earlier schemas first.
fn routines_named(catalog: &Catalog, path: &[String], parts: &[String]) -> Vec<Arc<RoutineDescriptor>> {
    let (schemas, name) = match parts {
        [name] => (path, name),
        [schema, name] | [_, schema, name] => (std::slice::from_ref(schema), name),
        _ => return Vec::new(),
    };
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
        let own = routines_named(&catalog, names.path(), &parts(own)?);
        if own.is_empty() {
            return find_builtin(kind, text);
        }
        let (_, args) = signature(text)?;
        let found = own.iter().find(|routine| routine.signature() == args);
        return found.map_or_else(|| find_builtin(kind, text), |routine| Ok(routine.oid));
    }
    let own = routines_named(&catalog, names.path(), &parts(text)?);
    match (own.as_slice(), find_builtin(kind, text)) {
        ([], builtin) => builtin,
        ([only], Err(error)) if error.state() == SqlState::UndefinedFunction => Ok(only.oid),
        _ => {
            let message = format!("more than one function named \"{text}\"");
            Err(SqlError::new(SqlState::AmbiguousFunction, message))
        }
    }
}
