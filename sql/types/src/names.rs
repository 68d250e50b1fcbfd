//! What reading and showing values needs of the session: names of objects, labels of enums, fields of rows, domains.
//!
//! The catalog lies above this crate, so [`FormatSettings`] carries it as a [`Names`].

use std::{any::Any, borrow::Cow, fmt::Debug};

use sql_error::{SqlError, SqlResult};

use crate::{
    Datum, FormatSettings, Oid, SqlType, UserType, collation,
    internal_types::kept_type_name,
    quote::quote_identifier,
    textsearch::{Configuration, Dictionary},
    type_names::type_by_name,
};

/// A session's view of the catalog, along its search path.
pub trait Names: Any + Debug + Send + Sync {
    /// What a value of a `reg…` type shows: a name, with its schema if the name alone means something else; digits if
    /// there is no such object.
    fn show(&self, kind: Oid, oid: u32) -> String;
    /// The OID that text means as a value of a `reg…` type.
    fn read_object(&self, kind: Oid, text: &str) -> SqlResult<u32>;
    /// An entry of an access control list in its normal form; its roles must exist.
    fn acl_item(&self, text: &str) -> SqlResult<String>;
    /// The value of a label: 22P02 if the enum has no such one.
    fn enum_value(&self, oid: Oid, label: &str) -> SqlResult<Datum>;
    /// Appends the label of a value.
    fn write_label(&self, oid: Oid, position: i64, out: &mut String);
    /// Types of the fields of rows of a type: 0A000 for `record`, whose rows have no type of their own.
    fn field_types(&self, row_type: Oid) -> SqlResult<Vec<SqlType>>;
    /// Names of the fields of rows of a type.
    fn field_names(&self, row_type: Oid) -> Option<Vec<String>>;
    /// A type with the base type that it has if it is a domain.
    fn declared_type(&self, oid: Oid) -> SqlType;
    /// Checks the constraints of a domain, or of the domain that an array's elements have.
    fn check_domain(&self, domain: Oid, value: &Datum) -> SqlResult<()>;
    /// Text with the names of the types that [`type_name`](crate::type_names::type_name) has marked.
    fn spell<'t>(&self, text: &'t str) -> Cow<'t, str>;
    /// The schema of an extension with a dot behind it, or nothing if its members are found without that.
    fn extension_prefix(&self, extension: &str) -> String;
    /// A collation's name, with its schema if that is not on the search path.
    fn collation_shown(&self, name: &str) -> String;
    /// Whether both are of one session and role, with one search path.
    fn is_same(&self, other: &dyn Names) -> bool;
}

impl dyn Names {
    /// An error with the names of types in it.
    pub fn spell_error(&self, error: SqlError) -> SqlError {
        let mut fields = error.fields().clone();
        let optional = [&mut fields.detail, &mut fields.hint, &mut fields.context, &mut fields.data_type];
        for text in optional.into_iter().flatten() {
            if let Cow::Owned(spelled) = self.spell(text) {
                *text = spelled;
            }
        }
        let message = self.spell(error.message()).into_owned();
        error.with_message(message).with_fields(fields)
    }
}

impl PartialEq for dyn Names {
    fn eq(&self, other: &Self) -> bool {
        self.is_same(other)
    }
}

/// The session's names, without which there are no values of user-defined types.
pub fn known_names(settings: &FormatSettings) -> SqlResult<&dyn Names> {
    let missing = || SqlError::internal("a value of a user-defined type is read outside of a session");
    settings.names.as_deref().ok_or_else(missing)
}

/// Whether values of a type, or what is inside them, can be read and shown by the session only.
pub fn needs_names(sql_type: SqlType) -> bool {
    let oid = sql_type.oid.element_type().unwrap_or(sql_type.oid);
    oid.is_object_name() || matches!(oid.user_type(), Some(UserType::Enum | UserType::Row)) || oid == Oid::RECORD
}

/// What a value of a `reg…` type shows without a session: the name of a built-in type, collation or object of text
/// search, "-" for none, and otherwise digits.
pub fn fixed_name(kind: Oid, oid: u32) -> String {
    let found = match kind {
        _ if oid == 0 => Some(if matches!(kind, Oid::REGOPER | Oid::REGOPERATOR) { "0" } else { "-" }.to_owned()),
        Oid::REGTYPE => {
            let known = Oid(oid).type_info().map(|info| info.sql_name);
            known.or_else(|| kept_type_name(Oid(oid))).map(str::to_owned)
        }
        Oid::REGCOLLATION => {
            collation::builtin_with_oid(Oid(oid)).map(|known| quote_identifier(&known.name).into_owned())
        }
        Oid::REGCONFIG => Configuration::of(Oid(oid)).and_then(|found| found.name()).map(str::to_owned),
        Oid::REGDICTIONARY => Dictionary::of(Oid(oid)).and_then(|found| found.name()).map(str::to_owned),
        _ => None,
    };
    found.unwrap_or_else(|| oid.to_string())
}

/// Reads a value of a `reg…` type; without a session, only what [`fixed_name`] shows.
pub(crate) fn read_object(settings: &FormatSettings, kind: Oid, text: &str) -> SqlResult<u32> {
    if let Some(names) = &settings.names {
        return names.read_object(kind, text);
    }
    let name = text.trim();
    let named = || match kind {
        _ if name == "-" => Some(Oid::INVALID),
        Oid::REGTYPE => type_by_name(name),
        Oid::REGCOLLATION => {
            collation::builtin().iter().find(|known| quote_identifier(&known.name) == name).map(|known| known.oid)
        }
        Oid::REGCONFIG => Configuration::named(name).map(|found| found.oid()),
        Oid::REGDICTIONARY => Dictionary::named(name).map(|found| found.oid()),
        _ => None,
    };
    let found = name.parse().ok().or_else(|| named().map(|oid| oid.0));
    found.ok_or_else(|| SqlError::internal("the name of an object is read outside of a session"))
}
