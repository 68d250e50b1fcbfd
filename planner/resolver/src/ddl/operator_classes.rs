//! CREATE OPERATOR CLASS and FAMILY, and ALTER of these and of operators.
//!
//! Indexes and partitions find values in the order of their type. A class may give the operators of that order other functions, and
//! a hash of its own to partitions; see `partition_class` in `ddl`.

use catalog::{IndexMethod, OperatorClassDescriptor};
use functions::builtin;
use parser::{OperatorClassCommand, RawMember, RawMembers, RawOperatorClass, RawOperatorObject, RawOperatorPlace};
use plan::{OperatorChange, OperatorKind, OperatorPlace};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::Span;
use types::{Oid, SqlType};

use crate::{Resolver, data_types::type_name};

/// Numbers and OIDs.
type Members = Vec<(i16, Oid)>;

impl Resolver<'_> {
    pub(crate) fn operator_class_ddl(&self, command: &OperatorClassCommand) -> SqlResult<OperatorChange> {
        match command {
            OperatorClassCommand::Create(raw) => self.create_operator_class(raw),
            OperatorClassCommand::CreateFamily { name, method } => {
                let method = method_named(method)?;
                let name = self.new_name(&self.name_of_parts(name.clone(), Span::empty())?)?;
                Ok(OperatorChange::CreateFamily { name, method })
            }
            OperatorClassCommand::AddToFamily { name, method, members } => {
                let method = method_named(method)?;
                let family = self.own_class_or_family(OperatorKind::Family, method, name);
                let family = family.ok_or_else(|| undefined("family", name, method))?;
                let (operators, functions) = self.class_members(members, method, Oid::INVALID)?;
                Ok(OperatorChange::AddToFamily { family, operators, functions })
            }
            OperatorClassCommand::Alter { object, place } => {
                let (kind, (schema, oid)) = self.operator_object(object)?;
                let place = match place {
                    RawOperatorPlace::Options { commutator, negator, can_merge, can_hash } => OperatorPlace::Options {
                        commutator: commutator
                            .as_ref()
                            .map(|name| self.related_operator(oid, name, true))
                            .transpose()?,
                        negator: negator.as_ref().map(|name| self.related_operator(oid, name, false)).transpose()?,
                        can_merge: *can_merge,
                        can_hash: *can_hash,
                    },
                    RawOperatorPlace::Schema(name) => OperatorPlace::Schema(name.clone()),
                    RawOperatorPlace::Rename(name) => OperatorPlace::Rename(name.clone()),
                    RawOperatorPlace::Owner(role) => OperatorPlace::Owner(role.clone()),
                };
                Ok(OperatorChange::Place { kind, schema, oid, place })
            }
        }
    }

    fn create_operator_class(&self, raw: &RawOperatorClass) -> SqlResult<OperatorChange> {
        let method = method_named(&raw.method)?;
        let input = self.sql_type(&raw.input)?.oid;
        let (operators, functions) = self.class_members(&raw.members, method, input)?;
        let name = self.new_name(&self.name_of_parts(raw.name.clone(), Span::empty())?)?;
        let family = match &raw.family {
            Some(family) => self.operator_family(method, family)?,
            None => Oid::INVALID,
        };
        let class = OperatorClassDescriptor {
            oid: Oid::INVALID,
            name: name.name.clone(),
            owner: Oid::INVALID,
            method,
            family,
            input,
            default: raw.default,
            operators,
            functions,
        };
        Ok(OperatorChange::CreateClass { name, class })
    }

    /// Numbers and OIDs of operators and functions; the operands of operators are of type `input` unless they say otherwise.
    fn class_members(&self, members: &RawMembers, method: IndexMethod, input: Oid) -> SqlResult<(Members, Members)> {
        let (operators_max, functions_max) = match method {
            IndexMethod::Btree => (5, 5),
            IndexMethod::Hash => (1, 3),
            _ => {
                return Err(SqlError::unsupported(format!("operator classes for access method \"{}\"", method.name())));
            }
        };
        let in_range = |what: &str, number: i16, max: i16| {
            let message = format!("invalid {what} number {number}, must be between 1 and {max}");
            let found = (1..=max).contains(&number).then_some(number);
            found.ok_or_else(|| SqlError::new(SqlState::InvalidObjectDefinition, message))
        };
        let mut operators = Vec::with_capacity(members.operators.len());
        for (number, member) in &members.operators {
            operators.push((in_range("operator", *number, operators_max)?, self.class_operator(member, input)?));
        }
        let mut functions = Vec::with_capacity(members.functions.len());
        for (number, member) in &members.functions {
            let types = self.types_of(member, &[])?;
            functions.push((in_range("function", *number, functions_max)?, self.function_of(&member.name, &types)?.0));
        }
        Ok((operators, functions))
    }

    fn types_of(&self, member: &RawMember, otherwise: &[Oid]) -> SqlResult<Vec<Oid>> {
        match &member.types {
            Some(types) => types.iter().map(|tree| self.sql_type(tree).map(|found| found.oid)).collect(),
            None => Ok(otherwise.to_vec()),
        }
    }

    /// OID of an operator with two operands, which are the class's own type unless it says otherwise.
    fn class_operator(&self, member: &RawMember, input: Oid) -> SqlResult<Oid> {
        let types = self.types_of(member, &[input, input])?;
        let [left, right] = types[..] else {
            return Err(SqlError::new(SqlState::InvalidObjectDefinition, "index operators must be binary"));
        };
        let symbol = member.name.last().map_or("", String::as_str);
        let home = member.name.first().filter(|_| member.name.len() > 1);
        let is_there = |schema: Oid| home.is_none_or(|home| self.catalog().schema_name(schema) == Some(home));
        let mut own = self.own_operators(symbol);
        let own = own.find(|(schema, known)| is_there(*schema) && (known.left, known.right) == (left, right));
        let mut known = builtin::operators_named(symbol);
        let found = own.map(|(_, own)| (own.oid, own.result));
        let found = found.or_else(|| {
            let found = known.find(|known| (known.left, known.right) == (left, right));
            found.map(|known| (known.oid, known.result))
        });
        let Some((oid, result)) = found else {
            let name = |oid| type_name(SqlType::new(oid));
            let message = format!("operator does not exist: {} {} {}", name(left), member.name.join("."), name(right));
            return Err(SqlError::new(SqlState::UndefinedFunction, message));
        };
        match result {
            Oid::BOOL => Ok(oid),
            _ => Err(SqlError::new(SqlState::InvalidObjectDefinition, "index search operators must return boolean")),
        }
    }

    fn operator_family(&self, method: IndexMethod, name: &[String]) -> SqlResult<Oid> {
        let last = name.last().map_or("", String::as_str);
        let families = self.catalog().extended_schemas().flat_map(|schema| &schema.operator_families);
        let own = families.filter(|family| family.method == method && family.name == last).map(|family| family.oid);
        let known = builtin::operator_families().filter(|family| family.method == method.oid() && family.name == last);
        own.chain(known.map(|family| family.oid)).next().ok_or_else(|| undefined("family", name, method))
    }

    /// The operator of a name that has the operands of another, swapped if it `commutes`.
    fn related_operator(&self, of: Oid, name: &[String], commutes: bool) -> SqlResult<Oid> {
        let symbol = name.last().map_or("", String::as_str);
        let altered =
            self.catalog().extended_schemas().flat_map(|schema| &schema.operators).find(|known| known.oid == of);
        let operands =
            altered.map(|known| if commutes { (known.right, known.left) } else { (known.left, known.right) });
        let own = self.own_operators(symbol).map(|(_, known)| (known.oid, (known.left, known.right)));
        let mut all = own.chain(builtin::operators_named(symbol).map(|known| (known.oid, (known.left, known.right))));
        let missing = || SqlError::new(SqlState::UndefinedFunction, format!("operator does not exist: {symbol}"));
        all.find(|(_, known)| Some(*known) == operands).map(|(oid, _)| oid).ok_or_else(missing)
    }

    /// The schema and OID of what ALTER names.
    pub(crate) fn operator_object(&self, object: &RawOperatorObject) -> SqlResult<(OperatorKind, (Oid, Oid))> {
        let (kind, word, name, method) = match object {
            RawOperatorObject::Operator(raw) => {
                let found = self.existing_operator(raw, false).map_err(|error| match error.state() {
                    SqlState::DependentObjectsStillExist => {
                        SqlError::unsupported("altering or commenting on a compiled-in operator")
                    }
                    _ => error,
                })?;
                let found = found.map_err(|(state, message)| SqlError::new(state, message))?;
                return Ok((OperatorKind::Operator, found));
            }
            RawOperatorObject::Cast(source, target) => {
                let found = self.existing_cast((source, target), false)?;
                return Ok((OperatorKind::Cast, found.map_err(|(state, message)| SqlError::new(state, message))?));
            }
            RawOperatorObject::Collation(name) => {
                if let Some(own) = self.own_collation(name) {
                    return Ok((OperatorKind::Collation, own));
                }
                if name.last().is_some_and(|name| types::collation::builtin_named(name).is_some()) {
                    return Err(SqlError::unsupported("altering a built-in collation"));
                }
                let message = format!("collation \"{}\" for encoding \"UTF8\" does not exist", name.join("."));
                return Err(SqlError::new(SqlState::UndefinedObject, message));
            }
            RawOperatorObject::Class { name, method } => (OperatorKind::Class, "class", name, method),
            RawOperatorObject::Family { name, method } => (OperatorKind::Family, "family", name, method),
        };
        let method = method_named(method)?;
        let found = self.own_class_or_family(kind, method, name);
        found.map(|found| (kind, found)).ok_or_else(|| match self.extension_of_class(method, name) {
            Some(extension) => SqlError::unsupported(format!(
                "altering or commenting on an operator {word} of the extension {extension}"
            )),
            None => undefined(word, name, method),
        })
    }

    /// The extension of the database that has an operator class, and a family, of this name.
    pub(crate) fn extension_of_class(&self, method: IndexMethod, name: &[String]) -> Option<&'static str> {
        let extension =
            functions::builtin::extension_of_class(functions::builtin::operator_class_named(method, name.last()?)?)?;
        let (home, _) = self.catalog().extension(extension)?;
        self.schemas_of(name).any(|schema| schema.oid == home).then_some(extension)
    }

    /// Where a name is looked for, in order.
    fn schemas_of(&self, name: &[String]) -> impl Iterator<Item = &catalog::SchemaDescriptor> {
        let names = match name {
            [.., schema, _] => vec![schema.clone()],
            _ => self.eval_context().relation_path(),
        };
        names.into_iter().filter_map(|name| self.catalog().schema(&name).map(AsRef::as_ref))
    }

    /// The schema and OID of a collation that somebody has made.
    pub(crate) fn own_collation(&self, name: &[String]) -> Option<(Oid, Oid)> {
        let last = name.last()?;
        self.schemas_of(name)
            .find_map(|schema| Some((schema.oid, schema.collations.iter().find(|known| known.name == *last)?.oid)))
    }

    /// The schema and OID of an operator class or family that somebody has made.
    pub(crate) fn own_class_or_family(
        &self,
        kind: OperatorKind,
        method: IndexMethod,
        name: &[String],
    ) -> Option<(Oid, Oid)> {
        let last = name.last()?;
        self.schemas_of(name).find_map(|schema| {
            let mut classes = schema.operator_classes.iter().map(|class| (class.method, &class.name, class.oid));
            let mut families = schema.operator_families.iter().map(|family| (family.method, &family.name, family.oid));
            let is_meant = |known: &(IndexMethod, &String, Oid)| known.0 == method && known.1 == last;
            let found = if kind == OperatorKind::Family { families.find(is_meant) } else { classes.find(is_meant) };
            found.map(|(.., oid)| (schema.oid, oid))
        })
    }
}

fn method_named(name: &str) -> SqlResult<IndexMethod> {
    let message = || format!("access method \"{name}\" does not exist");
    IndexMethod::of_name(name).ok_or_else(|| SqlError::new(SqlState::UndefinedObject, message()))
}

fn undefined(word: &str, name: &[String], method: IndexMethod) -> SqlError {
    let message =
        format!("operator {word} \"{}\" does not exist for access method \"{}\"", name.join("."), method.name());
    SqlError::new(SqlState::UndefinedObject, message)
}
