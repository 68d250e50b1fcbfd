//! The session's names as the input and output of values ask for them.

use std::{any::Any, borrow::Cow};

use catalog::{
    Descriptor,
    rights::{parse_item, show_item},
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Datum, Oid, SqlType,
    names::Names,
    quote::quote_identifier,
    type_names::{CLOSE, OPEN, type_name},
};

use super::{
    builtin_names::builtin_name,
    names::{ObjectNames, read_object},
};
use crate::enum_value_of;

impl Names for ObjectNames {
    fn show(&self, kind: Oid, oid: u32) -> String {
        let found = match kind {
            Oid::REGCLASS => self.relation_shown(Oid(oid)),
            Oid::REGTYPE => self.user_type_shown(Oid(oid)),
            Oid::REGROLE => self.named(oid, |object| match object {
                Descriptor::Role(role) => Some(role.name.clone()),
                _ => None,
            }),
            Oid::REGNAMESPACE => self.named(oid, |object| match object {
                Descriptor::Schema(schema) => Some(schema.name.clone()),
                _ => None,
            }),
            Oid::REGPROC | Oid::REGPROCEDURE => self.routine_shown(kind, oid),
            Oid::REGCONFIG | Oid::REGDICTIONARY => self.search_object_shown(kind, Oid(oid)),
            _ => None,
        };
        found.unwrap_or_else(|| builtin_name(kind, oid))
    }

    fn read_object(&self, kind: Oid, text: &str) -> SqlResult<u32> {
        read_object(Some(self), kind, text)
    }

    fn acl_item(&self, text: &str) -> SqlResult<String> {
        let catalog = self.catalog();
        parse_item(text, &catalog).map(|item| show_item(&item, &catalog))
    }

    fn enum_value(&self, oid: Oid, label: &str) -> SqlResult<Datum> {
        let catalog = self.catalog();
        let found = catalog.user_type(oid).and_then(|found| found.labels().iter().find(|known| known.name == label));
        let found = found.ok_or_else(|| {
            let message = format!("invalid input value for enum {}: \"{label}\"", type_name(oid));
            SqlError::new(SqlState::InvalidTextRepresentation, message).with_cause(UnknownLabel(oid))
        })?;
        enum_value_of(oid, found)
    }

    fn write_label(&self, oid: Oid, position: i64, out: &mut String) {
        let catalog = self.catalog();
        let labels = catalog.user_type(oid).map_or(&[][..], |found| found.labels());
        if let Ok(at) = labels.binary_search_by_key(&position, |label| label.position) {
            out.push_str(&labels[at].name);
        }
    }

    fn field_types(&self, row_type: Oid) -> SqlResult<Vec<SqlType>> {
        if row_type == Oid::RECORD {
            return Err(SqlError::unsupported("input of anonymous composite types"));
        }
        let fields = self.catalog().row_fields(row_type);
        let gone = || SqlError::new(SqlState::UndefinedObject, format!("type with OID {row_type} does not exist"));
        Ok(fields.ok_or_else(gone)?.into_iter().map(|(_, sql_type)| sql_type).collect())
    }

    fn field_names(&self, row_type: Oid) -> Option<Vec<String>> {
        Some(self.catalog().row_fields(row_type)?.into_iter().map(|(name, _)| name).collect())
    }

    fn declared_type(&self, oid: Oid) -> SqlType {
        self.catalog().declared_type(oid)
    }

    fn check_domain(&self, domain: Oid, value: &Datum) -> SqlResult<()> {
        match (domain.element_type(), value) {
            (Some(element), Datum::Array(array)) => {
                array.values.iter().try_for_each(|value| self.host.check_domain(&self.user, element, value))
            }
            (Some(_), _) => Ok(()),
            (None, value) => self.host.check_domain(&self.user, domain, value),
        }
    }

    fn spell<'t>(&self, text: &'t str) -> Cow<'t, str> {
        if !text.contains(OPEN) {
            return Cow::Borrowed(text);
        }
        let mut out = String::with_capacity(text.len());
        let mut rest = text;
        while let Some((before, after)) = rest.split_once(OPEN) {
            out.push_str(before);
            let Some((digits, behind)) = after.split_once(CLOSE) else {
                rest = after;
                continue;
            };
            match digits.split_once(':').map(|(oid, position)| (oid.parse(), position.parse())) {
                Some((Ok(oid), Ok(position))) => self.write_label(Oid(oid), position, &mut out),
                _ => {
                    let found = digits.parse().ok().and_then(|oid| self.user_type_shown(Oid(oid)));
                    out.push_str(found.as_deref().unwrap_or("???"));
                }
            }
            rest = behind;
        }
        out.push_str(rest);
        Cow::Owned(out)
    }

    fn extension_prefix(&self, extension: &str) -> String {
        let catalog = self.catalog();
        let home = catalog.extended_schemas().find(|schema| schema.extensions.iter().any(|own| own.name == extension));
        self.prefix(home.map(|schema| schema.name.as_str()))
    }

    fn collation_shown(&self, name: &str) -> String {
        let catalog = self.catalog();
        self.prefix(catalog.collation(name).and_then(|(schema, _)| catalog.schema_name(schema)))
            + &quote_identifier(name)
    }

    fn is_same(&self, other: &dyn Names) -> bool {
        (other as &dyn Any).downcast_ref::<Self>().is_some_and(|other| self == other)
    }
}

/// The cause of 22P02 for a text that is no label of this enum.
pub struct UnknownLabel(pub Oid);
