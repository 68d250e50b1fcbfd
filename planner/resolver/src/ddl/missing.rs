//! Objects that cannot be made: whoever drops one hears that it is not there.

use catalog::IndexMethod;
use functions::builtin;
use parser::RawMissing;
use plan::{Ddl, OperatorChange, OperatorKind};
use sql_error::{SqlError, SqlResult, SqlState};

use crate::Resolver;

impl Resolver<'_> {
    pub fn drop_missing(&self, drop: &RawMissing) -> SqlResult<Ddl> {
        let RawMissing { kind, names, of, if_exists, cascade } = drop;
        let mut missing = Vec::with_capacity(names.len());
        let mut found = Vec::new();
        let classes = match kind.word {
            "operator class" => Some(OperatorKind::Class),
            "operator family" => Some(OperatorKind::Family),
            _ => None,
        };
        let method = of.as_ref().and_then(|method| IndexMethod::of_name(&method.concat()));
        for name in names {
            if let (Some(kind), Some(method)) = (classes, method)
                && let Some(own) = self.own_class_or_family(kind, method, name)
            {
                found.push(own);
                continue;
            }
            if let Some(own) = self.own_collation(name).filter(|_| kind.word == "collation") {
                found.push(own);
                continue;
            }
            missing.push(self.missing(drop, name, of.as_deref())?);
        }
        let (if_exists, cascade) = (*if_exists, *cascade);
        if found.is_empty() {
            return Ok(Ddl::DropMissing { tag: kind.tag, missing, if_exists });
        }
        Ok(Ddl::Operator(Box::new(match classes {
            Some(kind) => {
                let families = kind == OperatorKind::Family;
                OperatorChange::DropClasses { found, missing, if_exists, cascade, families }
            }
            None => OperatorChange::DropCollations { found, missing, if_exists, cascade },
        })))
    }

    /// What to say of an object that is not there; an error for one that the system has.
    fn missing(&self, drop: &RawMissing, parts: &[String], of: Option<&[String]>) -> SqlResult<(SqlState, String)> {
        let word = drop.kind.word;
        let name = parts.last().map_or("", String::as_str);
        let schema = parts.first().filter(|_| drop.kind.in_schemas && parts.len() == 2);
        if let Some(schema) = schema.filter(|schema| self.catalog().schema(schema).is_none()) {
            return Ok((SqlState::InvalidSchemaName, format!("schema \"{schema}\" does not exist")));
        }
        let shown = parts.join(".");
        let mut message = format!("{word} \"{shown}\" does not exist");
        match (word, of) {
            ("operator class" | "operator family", Some(method)) => {
                let method = method.concat();
                let Some(known) = IndexMethod::of_name(&method) else {
                    let message = format!("access method \"{method}\" does not exist");
                    return Err(SqlError::new(SqlState::UndefinedObject, message));
                };
                if let Some(extension) = self.extension_of_class(known, parts) {
                    let message = format!(
                        "cannot drop {word} {name} for access method {method} because extension {extension} requires it"
                    );
                    return Err(SqlError::new(SqlState::DependentObjectsStillExist, message));
                }
                message.push_str(&format!(" for access method \"{method}\""));
            }
            ("collation", _) if !drop.if_exists => {
                message = format!("collation \"{shown}\" for encoding \"UTF8\" does not exist");
            }
            _ => {}
        }
        if is_builtin(word, name) {
            let shown = types::quote::quote_identifier(name);
            let message = format!("cannot drop {word} {shown} because it is required by the database system");
            return Err(SqlError::new(SqlState::DependentObjectsStillExist, message));
        }
        Ok((SqlState::UndefinedObject, message))
    }
}

pub(crate) fn is_builtin(word: &str, name: &str) -> bool {
    match word {
        "access method" => name == "heap" || IndexMethod::of_name(name).is_some(),
        "collation" => types::collation::builtin_named(name).is_some(),
        "language" => ["internal", "c", "sql", "plpgsql"].contains(&name),
        "operator class" => builtin::operator_classes().any(|class| class.name == name),
        "operator family" => builtin::operator_families().any(|family| family.name == name),
        "tablespace" => ["pg_default", "pg_global"].contains(&name),
        _ => false,
    }
}
