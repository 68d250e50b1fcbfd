//! CREATE and DROP of operators and casts.

use catalog::{CastDescriptor, CastMethod, OperatorDescriptor};
use functions::builtin;
use parser::{OperatorCommand, RawCastMethod, RawOperator, RelationName};
use plan::{Ddl, OperatorChange, RoutineWord};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{ast, tokenizer::Span};
use types::{Oid, SqlType};

use crate::{Resolver, data_types::type_name};

impl Resolver<'_> {
    pub fn operator_ddl(&mut self, command: &OperatorCommand) -> SqlResult<Ddl> {
        Ok(Ddl::Operator(Box::new(match command {
            OperatorCommand::Create { operator, function, commutator, negator, can_merge, can_hash } => {
                let related = [commutator.as_ref(), negator.as_ref()];
                self.create_operator(operator, function.as_ref(), related, (*can_merge, *can_hash))?
            }
            OperatorCommand::Drop { operators, if_exists, cascade } => {
                let (mut found, mut missing) = (Vec::new(), Vec::new());
                for operator in operators {
                    match self.existing_operator(operator, *if_exists)? {
                        Ok(known) => found.push(known),
                        Err(why) => missing.push(why),
                    }
                }
                OperatorChange::Drop { found, missing, if_exists: *if_exists, cascade: *cascade, casts: false }
            }
            OperatorCommand::CreateCast { source, target, method, context } => {
                self.create_cast((source, target), method, *context)?
            }
            OperatorCommand::CreateCollation(raw) => self.create_collation(raw)?,
            OperatorCommand::OfClasses(command) => self.operator_class_ddl(command)?,
            OperatorCommand::DropCast { source, target, if_exists, cascade } => {
                let (mut found, mut missing) = (Vec::new(), Vec::new());
                match self.existing_cast((source, target), *if_exists)? {
                    Ok(known) => found.push(known),
                    Err(why) => missing.push(why),
                }
                OperatorChange::Drop { found, missing, if_exists: *if_exists, cascade: *cascade, casts: true }
            }
        })))
    }

    fn create_operator(
        &mut self,
        raw: &RawOperator,
        function: Option<&RelationName>,
        [commutator, negator]: [Option<&RelationName>; 2],
        (can_merge, can_hash): (bool, bool),
    ) -> SqlResult<OperatorChange> {
        let refused = |message: &str| Err(SqlError::new(SqlState::InvalidFunctionDefinition, message));
        let Some(function) = function else { return refused("operator function must be specified") };
        let left = raw.left.as_ref().map(|tree| self.sql_type(tree)).transpose()?;
        let right = match (&raw.right, left) {
            (Some(tree), _) => self.sql_type(tree)?,
            (None, None) => return refused("operator argument types must be specified"),
            (None, Some(_)) => {
                let error = SqlError::new(
                    SqlState::InvalidFunctionDefinition,
                    "operator right argument type must be specified",
                );
                return Err(error.with_detail("Postfix operators are not supported."));
            }
        };
        if left.is_none() && (can_merge || can_hash) {
            let what = if can_merge { "merge join" } else { "hash" };
            return refused(&format!("only binary operators can {what}"));
        }
        let types: Vec<SqlType> = left.into_iter().chain([right]).collect();
        let operands: Vec<Oid> = types.iter().map(|operand| operand.oid).collect();
        let (function, result) = self.function_of(function, &operands)?;
        let name = self.new_name(&self.name_of_parts(raw.name.clone(), Span::empty())?)?;
        let (left, right) = (left.map_or(Oid::INVALID, |left| left.oid), right.oid);
        let related = |name: &RelationName, (left, right): (Oid, Oid)| {
            let symbol = name.last().map_or("", String::as_str);
            let own = self.own_operators(symbol).find(|(_, known)| (known.left, known.right) == (left, right));
            let found = builtin::operators_named(symbol).find(|known| (known.left, known.right) == (left, right));
            own.map(|(_, known)| known.oid).or(found.map(|known| known.oid))
        };
        let operator = OperatorDescriptor {
            oid: Oid::INVALID,
            name: name.name.clone(),
            owner: Oid::INVALID,
            left,
            right,
            result,
            function,
            commutator: commutator.and_then(|name| related(name, (right, left))),
            negator: negator.and_then(|name| related(name, (left, right))),
            can_merge,
            can_hash,
        };
        let types = types.into_iter().map(SqlType::declared).collect();
        Ok(OperatorChange::Create { name, operator, types })
    }

    /// The function that takes exactly these types, and what it returns.
    pub(crate) fn function_of(&self, name: &[String], types: &[Oid]) -> SqlResult<(Oid, Oid)> {
        let (schema, last) = match name {
            [schema, name] => (Some(schema.as_str()), name.as_str()),
            names => (None, names.last().map_or("", String::as_str)),
        };
        if schema.is_none_or(|schema| schema == "pg_catalog")
            && let Some(found) = builtin::functions_named(last).iter().find(|known| known.args == types)
        {
            return Ok((found.oid, found.result));
        }
        let takes = |routine: &catalog::RoutineDescriptor| {
            let inputs = routine.arguments.iter().filter(|argument| argument.mode.is_input());
            inputs.map(|argument| argument.of.oid).eq(types.iter().copied())
                && schema.is_none_or(|schema| self.catalog().schema_name(routine.schema) == Some(schema))
        };
        if let Some(found) = self.catalog().routines_named(last).find(|routine| takes(routine)) {
            return Ok((found.oid, found.result.oid));
        }
        let shown: Vec<String> = types.iter().map(|oid| type_name(SqlType::new(*oid))).collect();
        let message = format!("function {}({}) does not exist", name.join("."), shown.join(", "));
        Err(SqlError::new(SqlState::UndefinedFunction, message))
    }

    /// A type that DROP names; with IF EXISTS, one that is not there is no error.
    fn dropped_type(&self, tree: &ast::DataType, if_exists: bool) -> SqlResult<Result<SqlType, (SqlState, String)>> {
        match self.sql_type(tree) {
            Ok(found) => Ok(Ok(found)),
            Err(error) if if_exists => Ok(Err((error.state(), error.message().to_owned()))),
            Err(error) => Err(error),
        }
    }

    pub(crate) fn existing_operator(
        &self,
        raw: &RawOperator,
        if_exists: bool,
    ) -> SqlResult<Result<(Oid, Oid), (SqlState, String)>> {
        let name = self.name_of_parts(raw.name.clone(), Span::empty())?;
        if let Some(schema) = name.schema.as_ref().filter(|schema| self.catalog().schema(schema).is_none()) {
            return Ok(Err((SqlState::InvalidSchemaName, format!("schema \"{schema}\" does not exist"))));
        }
        let mut operands = [Oid::INVALID; 2];
        for (operand, tree) in operands.iter_mut().zip([&raw.left, &raw.right]) {
            let Some(tree) = tree else { continue };
            match self.dropped_type(tree, if_exists)? {
                Ok(found) => *operand = found.oid,
                Err(why) => return Ok(Err(why)),
            }
        }
        let [left, right] = operands;
        let own = self.own_operators(&name.name).find(|(schema, known)| {
            let in_schema =
                name.schema.as_deref().is_none_or(|wanted| self.catalog().schema_name(*schema) == Some(wanted));
            in_schema && (known.left, known.right) == (left, right)
        });
        if let Some((schema, known)) = own {
            return Ok(Ok((schema, known.oid)));
        }
        let shown = |oid: Oid| if oid == Oid::INVALID { String::new() } else { type_name(SqlType::new(oid)) };
        let in_catalog = name.schema.as_deref().is_none_or(|schema| schema == "pg_catalog");
        if in_catalog && builtin::operators_named(&name.name).any(|known| (known.left, known.right) == (left, right)) {
            let signature = format!("{}({},{})", name.name, shown(left), shown(right));
            let message = format!("cannot drop operator {signature} because it is required by the database system");
            return Err(SqlError::new(SqlState::DependentObjectsStillExist, message));
        }
        let is_wanted =
            |home: Oid| name.schema.as_deref().is_none_or(|wanted| self.catalog().schema_name(home) == Some(wanted));
        let functions = functions::extension_functions()
            .filter(|known| known.operator == Some(&name.name) && known.args == operands);
        let mut members = functions.filter_map(|known| {
            functions::members::get(functions::members::with_signature(known.name, known.args, None)?)
        });
        if let Some(member) = members.find(|member| member.schema(self.catalog()).is_some_and(is_wanted)) {
            let signature = format!("{}({},{})", name.name, shown(left), shown(right));
            let message =
                format!("cannot drop operator {signature} because extension {} requires it", member.extension);
            return Err(SqlError::new(SqlState::DependentObjectsStillExist, message));
        }
        let spaced = format!("{} {} {}", shown(left), raw.name.join("."), shown(right));
        let message = match if_exists {
            true => format!("operator {} does not exist", raw.name.join(".")),
            false => format!("operator does not exist: {}", spaced.trim()),
        };
        Ok(Err((SqlState::UndefinedFunction, message)))
    }

    fn create_cast(
        &mut self,
        (source, target): (&ast::DataType, &ast::DataType),
        method: &RawCastMethod,
        context: char,
    ) -> SqlResult<OperatorChange> {
        let (source, target) = (self.sql_type(source)?, self.sql_type(target)?);
        let invalid = |message: String| Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
        let (from, to) = (type_name(source), type_name(target));
        for (side, sql_type, name) in [("source", source, &from), ("target", target, &to)] {
            if crate::data_types::is_pseudo(sql_type) {
                return Err(SqlError::new(
                    SqlState::WrongObjectType,
                    format!("{side} data type {name} is a pseudo-type"),
                ));
            }
        }
        let between = (source.declared(), target.declared());
        if self.own_cast_between(between.0, between.1).is_some() || builtin_cast(between.0, between.1) {
            let message = format!("cast from type {from} to type {to} already exists");
            return Err(SqlError::new(SqlState::DuplicateObject, message));
        }
        if between.0 == between.1 {
            return invalid("source data type and target data type are the same".to_owned());
        }
        let method = match method {
            RawCastMethod::Inout => CastMethod::Inout,
            RawCastMethod::Function(signature) => {
                let named = self.routine_name(RoutineWord::Function, signature)?;
                let arguments = named.arguments.unwrap_or_else(|| vec![source]);
                let types: Vec<Oid> = arguments.iter().map(|argument| argument.oid).collect();
                let (function, result) = self.function_of(&signature.name, &types)?;
                if types.first() != Some(&source.oid) {
                    let message = "argument of cast function must match or be binary-coercible from source data type";
                    return invalid(message.to_owned());
                }
                if types.len() != 1 {
                    return Err(SqlError::unsupported("cast functions with more than one argument"));
                }
                let declared = self.catalog().routine(function).map_or(result, |routine| routine.result.declared());
                if declared != target.declared() {
                    let message =
                        "return data type of cast function must match or be binary-coercible to target data type";
                    return invalid(message.to_owned());
                }
                CastMethod::Function(function)
            }
        };
        let function = match method {
            CastMethod::Function(function) => self.catalog().routine(function).map(|routine| routine.schema),
            CastMethod::Inout => None,
        };
        let types = [between.0, between.1];
        let home = function.or_else(|| types.iter().find_map(|oid| Some(self.catalog().type_name(*oid)?.0)));
        let home = home.and_then(|schema| self.catalog().schema_name(schema)).unwrap_or("public").to_owned();
        let [source, target] = types;
        Ok(OperatorChange::CreateCast(home, CastDescriptor { oid: Oid::INVALID, source, target, method, context }))
    }

    pub(crate) fn existing_cast(
        &self,
        (source, target): (&ast::DataType, &ast::DataType),
        if_exists: bool,
    ) -> SqlResult<Result<(Oid, Oid), (SqlState, String)>> {
        let mut types = [Oid::INVALID; 2];
        for (oid, tree) in types.iter_mut().zip([source, target]) {
            match self.dropped_type(tree, if_exists)? {
                Ok(found) => *oid = found.declared(),
                Err(why) => return Ok(Err(why)),
            }
        }
        let [source, target] = types;
        if let Some((schema, known)) = self.own_cast_between(source, target) {
            return Ok(Ok((schema, known.oid)));
        }
        let shown = |oid| type_name(SqlType::new(oid));
        if builtin_cast(source, target) {
            let message = format!(
                "cannot drop cast from {} to {} because it is required by the database system",
                shown(source),
                shown(target)
            );
            return Err(SqlError::new(SqlState::DependentObjectsStillExist, message));
        }
        let message = format!("cast from type {} to type {} does not exist", shown(source), shown(target));
        Ok(Err((SqlState::UndefinedObject, message)))
    }
}

fn builtin_cast(source: Oid, target: Oid) -> bool {
    builtin::casts().any(|cast| (cast.source, cast.target) == (source, target))
}
