//! Operators and casts that the catalog defines, in expressions.
//!
//! A built-in operator for exactly the given types comes first, then one of these for them, then whatever built-in one the
//! operands can be converted for, and last one of these that they can be.

use catalog::CastMethod;
use functions::{builtin, cast::cast_context};
use plan::Expr;
use resolver::data_types::type_name;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::Span;
use types::{CastContext, Oid, SqlType};

use crate::bind::{
    Binder,
    routines::Given,
    scope::{Clause, Scope},
};

impl Binder<'_> {
    /// The call of an operator that the catalog defines. `exact`: for operands of these types only.
    pub(super) fn own_operator(&mut self, symbol: &str, operands: &[Expr], exact: bool) -> SqlResult<Option<Expr>> {
        let path = self.resolver.routine_path();
        self.own_operator_in(&path, symbol, operands, exact)
    }

    /// `OPERATOR(schema.+)`: the operator of that schema; `None` for one that an extension may have there.
    pub(super) fn operator_of_schema(
        &mut self,
        schema: &str,
        symbol: &str,
        operands: &[Expr; 2],
    ) -> SqlResult<Option<Expr>> {
        let Some(found) = self.resolver.catalog().schema(schema) else {
            let message = format!("schema \"{schema}\" does not exist");
            return Err(SqlError::new(SqlState::InvalidSchemaName, message));
        };
        let has_extensions = !found.extensions.is_empty();
        self.using_schema(Some(schema));
        let path = [schema.to_owned()];
        for exact in [true, false] {
            if let Some(call) = self.own_operator_in(&path, symbol, operands, exact)? {
                return Ok(Some(call));
            }
        }
        if has_extensions {
            return Ok(None);
        }
        let [left, right] = operands.each_ref().map(|operand| type_name(operand.sql_type()));
        let message = format!("operator does not exist: {left} {schema}.{symbol} {right}");
        let hint = "No operator matches the given name and argument types. You might need to add explicit type casts.";
        Err(SqlError::new(SqlState::UndefinedFunction, message).with_hint(hint))
    }

    fn own_operator_in(
        &mut self,
        path: &[String],
        symbol: &str,
        operands: &[Expr],
        exact: bool,
    ) -> SqlResult<Option<Expr>> {
        let types: Vec<Oid> = operands.iter().map(|operand| operand.sql_type().oid).collect();
        let (left, right) = match types.as_slice() {
            [left, right] => (Some(*left), *right),
            [right] => (None, *right),
            _ => return Ok(None),
        };
        let fits = |given: Oid, wanted: Oid| match exact {
            true => given == wanted,
            false => cast_context(given, wanted) == Some(CastContext::Implicit),
        };
        // A literal is taken for what stands on the other side.
        let given = |own: Oid, other: Oid| if exact && own == Oid::UNKNOWN { other } else { own };
        let found = self.resolver.own_operators(symbol).find(|(schema, operator)| {
            let visible =
                self.resolver.catalog().schema_name(*schema).is_some_and(|name| path.iter().any(|known| known == name));
            let right_fits = fits(given(right, left.unwrap_or(right)), operator.right);
            let left_fits = match left {
                Some(left) => fits(given(left, right), operator.left),
                None => operator.left == Oid::INVALID,
            };
            visible && left_fits && right_fits
        });
        let Some((_, operator)) = found else { return Ok(None) };
        let (function, wanted) = (operator.function, [operator.left, operator.right]);
        let wanted = &wanted[2 - operands.len()..];
        let mut args = Vec::with_capacity(operands.len());
        for (operand, oid) in operands.iter().zip(wanted) {
            args.push(self.argument(operand.clone(), SqlType::new(*oid))?);
        }
        self.call_of(function, args).map(Some)
    }

    /// A call of the function with this OID.
    fn call_of(&mut self, function: Oid, args: Vec<Expr>) -> SqlResult<Expr> {
        let parts = match self.resolver.catalog().routine(function) {
            Some(routine) => {
                let schema = self.resolver.catalog().schema_name(routine.schema).unwrap_or_default();
                vec![schema.to_owned(), routine.name.clone()]
            }
            None => vec![builtin::function(function).map_or("", |found| found.name).to_owned()],
        };
        let [schema, name] = parts.as_slice() else { return self.call(&parts[0], args) };
        let name = self.resolver.name_of_parts(vec![schema.clone(), name.clone()], Span::empty())?;
        let given = Given { args, names: Vec::new(), variadic: false };
        match self.routine_call(&name, given, &Scope::empty(Clause::Values))? {
            Ok(call) => Ok(call),
            Err(Given { args, .. }) => self.call(&name.name, args),
        }
    }

    /// A call for whose arguments nothing built in is found, once implicit casts of the catalog have converted one or all of them.
    pub(super) fn with_own_casts(
        &mut self,
        args: &[Expr],
        resolve: impl Fn(&[SqlType]) -> SqlResult<functions::Resolved<functions::Function>>,
    ) -> SqlResult<Option<Expr>> {
        let target = |arg: &Expr| {
            let mut casts = self.resolver.catalog().extended_schemas().flat_map(|schema| &schema.casts);
            casts.find(|cast| cast.source == arg.sql_type().oid && cast.context == 'i').map(|cast| cast.target)
        };
        let targets: Vec<Option<SqlType>> = args.iter().map(|arg| target(arg).map(SqlType::new)).collect();
        let places: Vec<usize> = (0..args.len()).filter(|at| targets[*at].is_some()).collect();
        for converted in places.chunks(1).chain((places.len() > 1).then_some(&places[..])) {
            let of = |at: usize| targets[at].filter(|_| converted.contains(&at));
            let types: Vec<SqlType> = (0..args.len()).map(|at| of(at).unwrap_or_else(|| args[at].sql_type())).collect();
            let Ok(found) = resolve(&types) else { continue };
            let mut values = Vec::with_capacity(args.len());
            for (at, arg) in args.iter().enumerate() {
                let value = match of(at) {
                    Some(target) => self.own_cast(arg, target, CastContext::Implicit)?.unwrap_or_else(|| arg.clone()),
                    None => arg.clone(),
                };
                values.push(self.argument(value, found.args[at])?);
            }
            return Ok(Some(Expr::Call { function: found.function, args: values, sql_type: found.result }));
        }
        Ok(None)
    }

    /// A value converted by a cast that the catalog defines; `None` if none serves here.
    pub(in crate::bind) fn own_cast(
        &mut self,
        value: &Expr,
        target: SqlType,
        context: CastContext,
    ) -> SqlResult<Option<Expr>> {
        let source = value.sql_type().oid;
        let Some((_, cast)) = self.resolver.own_cast_between(source, target.oid) else { return Ok(None) };
        let needed = match cast.context {
            'i' => CastContext::Implicit,
            'a' => CastContext::Assignment,
            _ => CastContext::Explicit,
        };
        if needed > context {
            return Ok(None);
        }
        match cast.method {
            CastMethod::Function(function) => self.call_of(function, vec![value.clone()]).map(Some),
            CastMethod::Inout => {
                let text = SqlType::new(Oid::TEXT);
                let shown =
                    Expr::Cast { input: Box::new(value.clone()), sql_type: text, context: CastContext::Explicit };
                Ok(Some(Expr::Cast { input: Box::new(shown), sql_type: target, context: CastContext::Explicit }))
            }
        }
    }
}
