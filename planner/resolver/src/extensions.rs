//! What extensions and users have added to the built-in functions, operators and casts.

use catalog::{CastDescriptor, OperatorDescriptor};
use functions::{Extensions, builtin, extension_named};
use types::{Oid, SqlType, UserType};

use crate::{Resolver, names::Name};

impl Resolver<'_> {
    /// The extensions that the database has.
    pub fn extensions(&self) -> Extensions {
        Extensions::created_in(self.catalog())
    }

    /// The bare name of a function that is named with the schema of its extension; `None` for any other.
    pub fn extension_function(&self, name: &Name) -> Option<String> {
        let schema = self.catalog().schema(name.schema.as_deref()?)?;
        let mut known = schema.extensions.iter().filter_map(|extension| extension_named(&extension.name));
        known.any(|extension| extension.has_function(&name.name)).then(|| name.name.clone())
    }

    pub fn has_hstore(&self) -> bool {
        self.catalog().extension("hstore").is_some()
    }

    /// `citext('text')`: a type of an extension called as a function.
    pub fn type_called(&self, name: &str) -> Option<SqlType> {
        if self.extensions() == Extensions::default() {
            return None;
        }
        self.user_type(None, name).filter(|found| found.oid.user_type() == Some(UserType::Base))
    }

    /// The operators of a symbol, with the schemas that they are in.
    pub fn own_operators(&self, symbol: &str) -> impl Iterator<Item = (Oid, &OperatorDescriptor)> {
        self.catalog().extended_schemas().flat_map(move |schema| {
            let named = schema.operators.iter().filter(move |operator| operator.name == symbol);
            named.map(move |operator| (schema.oid, operator))
        })
    }

    /// Whether a built-in operator takes exactly these operands.
    pub fn is_builtin_operator(symbol: &str, left: Oid, right: Oid) -> bool {
        builtin::operators_named(symbol).any(|known| (known.left, known.right) == (left, right))
    }

    /// The cast between two types that the catalog defines, with its schema.
    pub fn own_cast_between(&self, source: Oid, target: Oid) -> Option<(Oid, &CastDescriptor)> {
        self.catalog().extended_schemas().find_map(|schema| {
            let found = schema.casts.iter().find(|cast| (cast.source, cast.target) == (source, target))?;
            Some((schema.oid, found))
        })
    }
}
