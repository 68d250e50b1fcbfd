//! CREATE COLLATION, and COLLATE in definitions.

use catalog::CollationDescriptor;
use parser::{RawCollation, fold};
use plan::OperatorChange;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{ast, tokenizer::Span};
use types::{
    SqlType,
    collation::{Provider, builtin_named, check_locale},
};

use crate::{Resolver, data_types::check_collatable};

impl Resolver<'_> {
    pub(crate) fn create_collation(&self, raw: &RawCollation) -> SqlResult<OperatorChange> {
        let name = self.new_name(&self.name_of_parts(raw.name.clone(), Span::empty())?)?;
        let defined = match &raw.from {
            Some(from) => self.copied_collation(from.last().map_or("", String::as_str))?,
            None => defined(&raw.attributes)?,
        };
        let collation = CollationDescriptor { name: name.name.clone(), ..defined };
        Ok(OperatorChange::CreateCollation { name, collation, if_not_exists: raw.if_not_exists })
    }

    fn copied_collation(&self, name: &str) -> SqlResult<CollationDescriptor> {
        self.catalog().check_collation(name)?;
        if let Some((_, own)) = self.catalog().collation(name) {
            return Ok(own.clone());
        }
        let known = builtin_named(name).filter(|known| known.provider != Provider::Default);
        let known = known.ok_or_else(|| invalid("collation \"default\" cannot be copied".to_owned()))?;
        let (collate, ctype, icu) = (known.locale.clone(), known.locale.clone(), known.provider == Provider::Icu);
        Ok(CollationDescriptor { collate, ctype, icu, ..CollationDescriptor::default() })
    }

    /// The name of a collation for values of a type, 42804 if these have none.
    pub fn column_collation(&self, name: &ast::ObjectName, sql_type: SqlType) -> SqlResult<String> {
        let name = name.0.last().and_then(|part| part.as_ident()).map(fold).unwrap_or_default();
        self.catalog().check_collation(&name)?;
        check_collatable(sql_type)?;
        Ok(name)
    }
}

fn invalid(message: String) -> SqlError {
    SqlError::new(SqlState::InvalidObjectDefinition, message)
}

/// What the attributes say.
fn defined(attributes: &[(String, String)]) -> SqlResult<CollationDescriptor> {
    let given = |wanted: &str| attributes.iter().find(|(name, _)| name == wanted).map(|(_, value)| value.clone());
    let icu = match given("provider").map(|provider| provider.to_ascii_lowercase()).as_deref() {
        None | Some("libc" | "builtin") => false,
        Some("icu") => true,
        Some(other) => return Err(invalid(format!("unrecognized collation provider: {other}"))),
    };
    if given("rules").is_some() {
        return Err(SqlError::unsupported("RULES of a collation"));
    }
    let locale = |name: &str| {
        let name = if icu { "locale" } else { name };
        let locale = given(name).or_else(|| given("locale"));
        let locale = locale.ok_or_else(|| invalid(format!("parameter \"{name}\" must be specified")))?;
        check_locale(&locale).map(|()| locale)
    };
    let nondeterministic = match given("deterministic").map(|value| value.to_ascii_lowercase()).as_deref() {
        None | Some("true" | "on" | "yes" | "1") => false,
        Some("false" | "off" | "no" | "0") => true,
        Some(_) => return Err(SqlError::new(SqlState::SyntaxError, "deterministic requires a Boolean value")),
    };
    if nondeterministic && !icu {
        let message = "nondeterministic collations not supported with this provider";
        return Err(SqlError::new(SqlState::FeatureNotSupported, message));
    }
    let (collate, ctype) = (locale("lc_collate")?, locale("lc_ctype")?);
    Ok(CollationDescriptor { collate, ctype, icu, nondeterministic, ..CollationDescriptor::default() })
}
