//! CREATE COLLATION: other names for the order by bytes, which is the one that text has.

use catalog::CollationDescriptor;
use parser::{RawCollation, fold};
use plan::OperatorChange;
use proto::{SqlError, SqlResult, SqlState};
use sqlparser::{ast, tokenizer::Span};
use types::{Oid, SqlType};

use super::super::expr::check_collatable;
use crate::bind::Resolver;

/// Locales whose order is that by bytes.
const BY_BYTES: [&str; 6] = ["C", "POSIX", "C.UTF-8", "C.UTF8", "C.utf8", "ucs_basic"];

impl Resolver<'_> {
    pub(super) fn create_collation(&self, raw: &RawCollation) -> SqlResult<OperatorChange> {
        let name = self.new_name(&self.name_of_parts(raw.name.clone(), Span::empty())?)?;
        let (collate, ctype) = match &raw.from {
            Some(from) => self.locale_of(from.last().map_or("", String::as_str))?,
            None => locale(&raw.attributes)?,
        };
        for locale in [&collate, &ctype] {
            if !BY_BYTES.contains(&locale.as_str()) {
                return Err(SqlError::unsupported(format!("the locale \"{locale}\" of a collation")));
            }
        }
        let collation =
            CollationDescriptor { oid: Oid::INVALID, name: name.name.clone(), owner: Oid::INVALID, collate, ctype };
        Ok(OperatorChange::CreateCollation { name, collation, if_not_exists: raw.if_not_exists })
    }

    /// LC_COLLATE and LC_CTYPE of a collation that is there.
    fn locale_of(&self, name: &str) -> SqlResult<(String, String)> {
        if name == "default" {
            let message = "collation \"default\" cannot be copied";
            return Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
        }
        if let Some((_, own)) = self.catalog().collation(name) {
            return Ok((own.collate.clone(), own.ctype.clone()));
        }
        parser::check_collation_name(name)?;
        let locale = if name == "ucs_basic" { "C" } else { name };
        Ok((locale.to_owned(), locale.to_owned()))
    }

    /// The name of a collation for values of a type, 42804 if these have none.
    pub(super) fn column_collation(&self, name: &ast::ObjectName, sql_type: SqlType) -> SqlResult<String> {
        let name = name.0.last().and_then(|part| part.as_ident()).map(fold).unwrap_or_default();
        self.check_collation(&name)?;
        check_collatable(sql_type)?;
        Ok(name)
    }

    /// Whether a collation can be named.
    pub(in crate::bind) fn check_collation(&self, name: &str) -> SqlResult<()> {
        if self.catalog().collation(name).is_some() { Ok(()) } else { parser::check_collation_name(name) }
    }
}

/// What the attributes say.
fn locale(attributes: &[(String, String)]) -> SqlResult<(String, String)> {
    let given = |wanted: &str| attributes.iter().find(|(name, _)| name == wanted).map(|(_, value)| value.clone());
    match given("provider").as_deref() {
        None | Some("libc") => {}
        Some("icu") => return Err(SqlError::unsupported("the collation provider icu")),
        Some(other) => {
            let message = format!("unrecognized collation provider: {other}");
            return Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
        }
    }
    if given("deterministic").is_some_and(|value| !is_on(&value)) {
        let message = "nondeterministic collations not supported with this provider";
        return Err(SqlError::new(SqlState::FeatureNotSupported, message));
    }
    let both = given("locale");
    let missing = |name: &str| {
        let message = format!("parameter \"{name}\" must be specified");
        SqlError::new(SqlState::InvalidObjectDefinition, message)
    };
    let collate = given("lc_collate").or_else(|| both.clone()).ok_or_else(|| missing("lc_collate"))?;
    Ok((collate, given("lc_ctype").or(both).ok_or_else(|| missing("lc_ctype"))?))
}

fn is_on(value: &str) -> bool {
    ["true", "on", "yes", "1"].iter().any(|on| value.eq_ignore_ascii_case(on))
}
