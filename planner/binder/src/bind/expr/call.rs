//! Function calls: scalar functions, aggregates, window functions and set-returning functions.

use parser::{VARIADIC, fold, pg_syntax::PgFunction};
use plan::{
    AggregateCall, Expr, Field, same,
    worded::{in_words, keyword},
};
use resolver::{data_types::check_equality, names::Name};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, FunctionArg, FunctionArgExpr, FunctionArguments, Spanned};
use types::{Oid, SqlType};

use crate::bind::{
    Binder,
    expr::{
        arguments::{in_order, inputs, spread, spread_for},
        levels::{collect_aggregate, collect_grouping},
        operator::is_row,
        ordered_set::{is_hypothetical, is_ordered_set},
        predicate::refuse_sets,
    },
    query::sort_key,
    routines::{Given, call::may_be_routine},
    scope::{CallKind, Clause, Scope},
    sets,
};

/// Functions that write whatever they are given as text.
const WRITERS: [&str; 17] = [
    "array_to_json",
    "array_to_string",
    "concat",
    "concat_ws",
    "format",
    "json_agg",
    "json_build_array",
    "json_build_object",
    "json_object_agg",
    "jsonb_agg",
    "jsonb_build_array",
    "jsonb_build_object",
    "jsonb_object_agg",
    "quote_literal",
    "quote_nullable",
    "to_json",
    "to_jsonb",
];

/// What a call says besides its name.
#[derive(Default)]
struct Arguments<'t> {
    exprs: Vec<&'t ast::Expr>,
    /// `count(*)`
    star: bool,
    distinct: bool,
    order_by: &'t [ast::OrderByExpr],
    /// Arguments that are given by name come behind the others.
    names: Vec<String>,
    /// The last argument is an array of further ones.
    variadic: bool,
}

impl Binder<'_> {
    pub(super) fn function(&mut self, call: &ast::Function, scope: &Scope<'_>) -> SqlResult<Expr> {
        let span = call.name.span();
        let found = self.function_call(call, scope).map_err(|error| self.resolver.at(span, error))?;
        Ok(if self.keeps_conversions && call.has_words() { in_words(found) } else { found })
    }

    fn function_call(&mut self, call: &ast::Function, scope: &Scope<'_>) -> SqlResult<Expr> {
        if let Some(call) = with_rows(call) {
            return self.function_call(&call, scope);
        }
        let written = self.resolver.object_name(&call.name)?;
        if written.schema.is_some() {
            // What is wrong with the arguments is said before the schema is looked for.
            arguments(call)?;
        }
        if may_be_routine(&self.resolver, &written) {
            if let Some(found) = self.own_aggregate(&written, call, scope)? {
                return Ok(found);
            }
            if let Some(found) = self.own_function(&written, call, scope)? {
                return Ok(found);
            }
        }
        let name = match self.resolver.extension_function(&written) {
            Some(name) => {
                // Only its schema tells pgcrypto's `gen_random_uuid` from the built-in one.
                self.calling_listed(functions::members::with_signature(&name, &[], None));
                name
            }
            None => {
                function_name(&call.name).map_err(|error| self.resolver.missing_schema(&written).unwrap_or(error))?
            }
        };
        if call.null_treatment.is_some() {
            return Err(SqlError::unsupported("RESPECT NULLS and IGNORE NULLS"));
        }
        if is_row(call) {
            return Ok(Expr::Row(self.expanded(arguments(call)?.exprs, scope)?));
        }
        let args = match &call.args {
            FunctionArguments::Subquery(query) if name == "array" => return self.array_subquery(query, scope),
            FunctionArguments::Subquery(query) => return self.call_of_subquery(&name, query, scope),
            FunctionArguments::None => match self.keyword_value(&name)? {
                Some(value) => return Ok(value),
                None => Arguments::default(),
            },
            FunctionArguments::List(_) => arguments(call)?,
        };
        // To what takes all rows, the array is an argument like others.
        let takes_rows = call.over.is_some()
            || functions::is_aggregate(&name)
            || functions::is_window(&name)
            || is_ordered_set(&name);
        if !args.names.is_empty() || (args.variadic && !takes_rows) {
            return self.call_by_name(&name, call, &args, scope);
        }
        if let Some(over) = &call.over {
            if !call.within_group.is_empty() {
                let message = format!("OVER is not supported for ordered-set aggregate {name}");
                return Err(SqlError::new(SqlState::FeatureNotSupported, message));
            }
            return self.window_call(&name, call, over, scope);
        }
        if !call.within_group.is_empty() {
            check_alone_in_group(&args)?;
            return self.ordered_set(&name, &args.exprs, &call.within_group, call.filter.as_deref(), scope);
        }
        if is_ordered_set(&name) || functions::is_window(&name) {
            return self.without_rows(&name, args.exprs, scope);
        }
        if functions::is_aggregate(&name) {
            return self.aggregate(&name, &args, call.filter.as_deref(), scope);
        }
        if let Some(made) = self.made_range(&written, &args.exprs, scope)? {
            return Ok(made);
        }
        if args.star || args.distinct || !args.order_by.is_empty() || call.filter.is_some() {
            return Err(self.refused_as_aggregate(&name, args, call.filter.is_some(), scope));
        }
        self.plain_call(&name, args.exprs, scope)
    }

    /// The error for a call that lacks OVER or WITHIN GROUP, unless no function takes its arguments.
    fn without_rows(&mut self, name: &str, args: Vec<&ast::Expr>, scope: &Scope<'_>) -> SqlResult<Expr> {
        let args = self.exprs(args, scope)?;
        let args = args.into_iter().map(|arg| if name == "mode" { self.known_type(arg) } else { Ok(arg) });
        let args = args.collect::<SqlResult<Vec<_>>>()?;
        let given: Vec<SqlType> = args.iter().map(Expr::sql_type).collect();
        let message = if self.builtin_window(name, &args)?.is_some() {
            format!("window function {name} requires an OVER clause")
        } else {
            if !is_hypothetical(name) {
                functions::resolve_ordered_set(name, &given, &[])?;
            }
            format!("WITHIN GROUP is required for ordered-set aggregate {name}")
        };
        Err(SqlError::new(SqlState::WrongObjectType, message))
    }

    /// The error for a plain function that is called with what only aggregates take.
    fn refused_as_aggregate(&mut self, name: &str, args: Arguments<'_>, filter: bool, scope: &Scope<'_>) -> SqlError {
        let refused = not_an_aggregate(name, &args, filter);
        // A function that there is not is none of another kind either.
        let given = match self.exprs(args.exprs, scope) {
            Ok(given) => given,
            Err(error) => return error,
        };
        let given: Vec<SqlType> = given.iter().map(Expr::sql_type).collect();
        match functions::is_set_returning(name) {
            true => functions::resolve_set_function(name, &given).err().unwrap_or(refused),
            false => functions::resolve_function(name, &given).err().unwrap_or(refused),
        }
    }

    /// The call of a function that the catalog defines; `None` if a built-in aggregate, window or set-returning function
    /// takes as many arguments, or the call has what only these take.
    fn own_function(&mut self, name: &Name, call: &ast::Function, scope: &Scope<'_>) -> SqlResult<Option<Expr>> {
        let plain = call.over.is_none() && call.within_group.is_empty() && call.filter.is_none();
        if !plain || !matches!(call.args, FunctionArguments::List(_)) {
            return Ok(None);
        }
        let args = arguments(call)?;
        let special = matches!(name.name.as_str(), "coalesce" | "nullif" | "greatest" | "least" | "grouping" | "row");
        if args.star || args.distinct || !args.order_by.is_empty() || special || is_taken(name, args.exprs.len()) {
            return Ok(None);
        }
        let bound = inputs(self.exprs(args.exprs.iter().copied(), scope)?);
        let given = Given { args: bound, names: args.names, variadic: args.variadic };
        match self.routine_call(name, given, scope)? {
            Ok(found) => Ok(Some(found)),
            Err(Given { args, names, variadic }) => {
                if variadic && let Some(call) = self.call_with_array(&name.name, &args)? {
                    return Ok(Some(call));
                }
                let args = match variadic {
                    true => spread(args)?,
                    false if names.is_empty() => args,
                    false => in_order(&name.name, args, &names)?,
                };
                self.call(&name.name, args).map(Some)
            }
        }
    }

    /// Arguments of a call outside of an expression: in FROM, or behind CALL.
    pub(in crate::bind) fn given(&mut self, args: &[FunctionArg], scope: &Scope<'_>) -> SqlResult<Given> {
        let mut found = Arguments::default();
        for arg in args {
            found.add(arg)?;
        }
        if found.star {
            return Err(SqlError::new(SqlState::SyntaxError, "syntax error at or near \"*\""));
        }
        let bound = inputs(self.exprs(found.exprs, scope)?);
        Ok(Given { args: bound, names: found.names, variadic: found.variadic })
    }

    /// A call without anything but arguments, of what is no aggregate.
    fn plain_call(&mut self, name: &str, args: Vec<&ast::Expr>, scope: &Scope<'_>) -> SqlResult<Expr> {
        match name {
            "coalesce" => self.coalesce(args, scope),
            "nullif" => self.null_if(&args, scope),
            "greatest" | "least" => self.extreme(name, args, scope),
            "grouping" => self.grouping(args, scope),
            "merge_action" if args.is_empty() => crate::bind::dml::merge_action(scope),
            "pg_collation_for" if args.len() == 1 => self.collation_for(args[0], scope),
            _ if functions::is_set_returning(name) => self.set_function(name, args, scope),

            _ => {
                let args = inputs(self.exprs(args, scope)?);
                self.call(name, args)
            }
        }
    }

    /// A call with named arguments or VARIADIC.
    fn call_by_name(
        &mut self,
        name: &str,
        call: &ast::Function,
        args: &Arguments<'_>,
        scope: &Scope<'_>,
    ) -> SqlResult<Expr> {
        if !call.within_group.is_empty() {
            return Err(SqlError::unsupported("VARIADIC with an ordered-set aggregate"));
        }
        let bound = self.exprs(args.exprs.iter().copied(), scope)?;
        if args.variadic
            && let Some(call) = self.call_with_array(name, &bound)?
        {
            return Ok(call);
        }
        let bound = match args.variadic {
            true => spread_for(name, bound)?,
            false => in_order(name, bound, &args.names)?,
        };
        if functions::is_set_returning(name) {
            return self.set_function_of(name, bound, scope);
        }
        self.call(name, bound)
    }

    /// Some calls take a subquery without brackets of its own: `f(SELECT …)` is an error in PostgreSQL.
    fn call_of_subquery(&mut self, name: &str, query: &ast::Query, scope: &Scope<'_>) -> SqlResult<Expr> {
        let arg = self.scalar_subquery(query, scope)?;
        self.call(name, vec![arg])
    }

    /// Calls a scalar function. A type's name called with one argument is a cast.
    pub(in crate::bind) fn call(&mut self, name: &str, args: Vec<Expr>) -> SqlResult<Expr> {
        if let Some(form) = crate::bind::expr::sql_json::form_of(name, args.len()) {
            return self.sql_json(name, form, args);
        }
        let args = self.shown_arguments(name, args)?;
        let mut args = self.named_json(name, args)?;
        if let ("row_to_json", [object]) = (name, args.as_slice())
            && object.sql_type().oid == Oid::JSON
        {
            return Ok(args.remove(0));
        }
        if let ("pg_typeof", [arg]) = (name, args.as_slice())
            && (arg.sql_type().oid.is_user_defined() || !arg.sql_type().domain.is_invalid())
        {
            let value = types::Datum::Oid(arg.sql_type().declared().0);
            return Ok(Expr::Constant { value, sql_type: SqlType::new(Oid::REGTYPE) });
        }
        if let Some(record) = self.json_row(name, &args)? {
            return Ok(record);
        }
        if let Some(value) = self.true_type_call(name, &args)? {
            return Ok(value);
        }
        if let Some(made) = self.hstore_call(name, &args)? {
            return Ok(made);
        }
        let given: Vec<SqlType> = args.iter().map(Expr::sql_type).collect();
        if let [from] = given[..]
            && reads_text(name, from.oid)
            && let Some(read) = self.call_as_cast(name, args.clone())
        {
            return read;
        }
        if let [from] = given[..]
            && from.oid == Oid::UNKNOWN
            && let Some(target) = self.resolver.type_called(name)
        {
            return self.coerce(args.remove(0), target, types::CastContext::Explicit);
        }
        let extensions = self.resolver.extensions();
        let found = match functions::resolve_function_with(name, &given, extensions) {
            Ok(found) => found,
            // `name(row)` is `row.name`.
            Err(_) if self.has_field(&args, name) => return self.field(args.remove(0), name),
            Err(error) => {
                let resolve = |types: &[SqlType]| functions::resolve_function_with(name, types, extensions);
                if let Some(call) = self.with_own_casts(&args, resolve)? {
                    return Ok(call);
                }
                return self.call_as_cast(name, args).unwrap_or(Err(error));
            }
        };
        self.calling(found.function.name, found.function.args, found.function.variadic);
        let args = args
            .into_iter()
            .zip(&found.args)
            .map(|(arg, target)| self.argument(arg, *target))
            .collect::<SqlResult<Vec<_>>>()?;
        self.of_transaction |= found.function.is_of_transaction();
        let mut args = args;
        if functions::is_enum_support(found.function) {
            let oid = found.args.first().map_or(Oid::INVALID, |arg| arg.oid);
            args.push(Expr::Constant { value: types::Datum::Oid(oid.0), sql_type: SqlType::new(Oid::OID) });
        }
        Ok(Expr::Call { function: found.function, args, sql_type: found.result })
    }

    /// Functions that write any value as text get values of regclass and its kin as text, since such a value does not say
    /// by itself what it names, and labels of enums, whose names aggregates do not know.
    fn shown_arguments(&mut self, name: &str, args: Vec<Expr>) -> SqlResult<Vec<Expr>> {
        if !WRITERS.contains(&name) {
            return Ok(args);
        }
        args.into_iter().map(|arg| self.shown(arg)).collect()
    }

    /// A value of regclass and its kin or of an enum as text; any other as it is.
    pub(super) fn shown(&mut self, expr: Expr) -> SqlResult<Expr> {
        let oid = expr.sql_type().oid;
        if oid.element_type().is_some_and(Oid::is_object_name) {
            return self.coerce(
                expr,
                SqlType::new(Oid::TEXT.array_type().unwrap_or_default()),
                types::CastContext::Explicit,
            );
        }
        if !oid.is_object_name() && !oid.is_enum() {
            return Ok(expr);
        }
        self.coerce(expr, SqlType::new(Oid::TEXT), types::CastContext::Explicit)
    }

    fn call_as_cast(&mut self, name: &str, mut args: Vec<Expr>) -> Option<SqlResult<Expr>> {
        let [_] = args.as_slice() else { return None };
        let built_in = types::all_types().find(|info| info.name == name).map(|info| SqlType::built_in(info.oid));
        let target = built_in.or_else(|| self.resolver.type_called(name))?;
        let arg = args.pop()?;
        Some(self.coerce(arg, target, types::CastContext::Explicit))
    }

    /// CURRENT_DATE and its like, which are called without brackets.
    fn keyword_value(&mut self, name: &str) -> SqlResult<Option<Expr>> {
        if self.keeps_conversions {
            let oid = match name {
                "current_timestamp" => Oid::TIMESTAMPTZ,
                "localtimestamp" => Oid::TIMESTAMP,
                "current_date" => Oid::DATE,
                "current_time" => Oid::TIMETZ,
                "localtime" => Oid::TIME,
                _ => Oid::NAME,
            };
            return Ok(keyword(name, oid));
        }
        let target = match name {
            "current_timestamp" => Oid::TIMESTAMPTZ,
            "localtimestamp" => Oid::TIMESTAMP,
            "current_date" => Oid::DATE,
            "current_time" => Oid::TIMETZ,
            "localtime" => Oid::TIME,
            "current_role" | "user" => return self.call("current_user", Vec::new()).map(Some),
            "current_catalog" => return self.call("current_database", Vec::new()).map(Some),
            _ => return Ok(None),
        };
        let now = self.call("now", Vec::new())?;
        self.coerce(now, SqlType::new(target), types::CastContext::Explicit).map(Some)
    }

    fn coalesce(&mut self, args: Vec<&ast::Expr>, scope: &Scope<'_>) -> SqlResult<Expr> {
        let args = self.exprs(args, scope)?;
        if args.is_empty() {
            return Err(SqlError::new(SqlState::SyntaxError, "syntax error at or near \")\""));
        }
        refuse_sets(&args, "COALESCE")?;
        let (args, sql_type) = self.unify(args, "COALESCE")?;
        Ok(Expr::Coalesce { args, sql_type })
    }

    fn null_if(&mut self, args: &[&ast::Expr], scope: &Scope<'_>) -> SqlResult<Expr> {
        let [left, right] = args else {
            return Err(SqlError::new(SqlState::SyntaxError, "NULLIF needs two arguments"));
        };
        let mut left = self.expr(left, scope)?;
        let right = self.expr(right, scope)?;
        // The first argument has the type that the comparison gives it.
        let found = functions::resolve_operator("=", Some(left.sql_type()), right.sql_type())?;
        if left.sql_type().oid != found.args[0].oid {
            left = self.argument(left, found.args[0])?;
        }
        let equal = self.operator("=", left.clone(), right)?;
        let sql_type = left.sql_type();
        Ok(Expr::Case { branches: vec![(equal, Expr::null(sql_type))], otherwise: Box::new(left), sql_type })
    }

    fn extreme(&mut self, name: &str, args: Vec<&ast::Expr>, scope: &Scope<'_>) -> SqlResult<Expr> {
        let args = self.exprs(args, scope)?;
        let (args, sql_type) = self.unify(args, if name == "greatest" { "GREATEST" } else { "LEAST" })?;
        let plain = SqlType::new(sql_type.oid);
        // There must be an order.
        functions::resolve_operator("<", Some(plain), plain)?;
        let found = functions::resolve_function(name, &vec![plain; args.len()])?;
        Ok(Expr::Call { function: functions::extreme_of(name, plain.oid).unwrap_or(found.function), args, sql_type })
    }

    fn grouping(&mut self, args: Vec<&ast::Expr>, scope: &Scope<'_>) -> SqlResult<Expr> {
        let args = self.exprs(args, scope)?;
        collect_grouping(args, scope)
    }

    fn aggregate(
        &mut self,
        name: &str,
        args: &Arguments<'_>,
        filter: Option<&ast::Expr>,
        scope: &Scope<'_>,
    ) -> SqlResult<Expr> {
        let call = self.in_aggregate(scope, |binder| binder.aggregate_call(name, args, filter, scope))?;
        collect_aggregate(call, scope)
    }

    /// Binds the inside of an aggregate call.
    pub(in crate::bind) fn in_aggregate<T>(
        &mut self,
        scope: &Scope<'_>,
        bind: impl FnOnce(&mut Self) -> SqlResult<T>,
    ) -> SqlResult<T> {
        let before = scope.clause.replace(Clause::AggregateArgument);
        let bound = bind(self);
        scope.clause.set(before);
        bound
    }

    fn aggregate_call(
        &mut self,
        name: &str,
        args: &Arguments<'_>,
        filter: Option<&ast::Expr>,
        scope: &Scope<'_>,
    ) -> SqlResult<AggregateCall> {
        let exprs = self.exprs(args.exprs.iter().copied(), scope)?;
        let exprs = self.shown_arguments(name, exprs)?;
        let (name, exprs) = self.json_aggregate(name, exprs)?;
        let exprs: Vec<Expr> = match name {
            "array_agg" => exprs.into_iter().map(|row| self.keep_names(row)).collect(),
            _ => exprs,
        };
        if exprs.is_empty() && !args.star && name == "count" {
            let message = "count(*) must be used to call a parameterless aggregate function";
            return Err(SqlError::new(SqlState::WrongObjectType, message));
        }
        let given: Vec<SqlType> = exprs.iter().map(Expr::sql_type).collect();
        let found = functions::resolve_aggregate(name, &given)?;
        self.calling(found.function.name, found.function.args, found.function.variadic);
        let written = if args.distinct { exprs.clone() } else { Vec::new() };
        let exprs: Vec<Expr> = exprs
            .into_iter()
            .zip(&found.args)
            .map(|(arg, target)| {
                let arg = self.argument(arg, *target)?;
                self.known_type(arg)
            })
            .collect::<SqlResult<Vec<_>>>()?;
        // Subqueries of the argument read columns of this query as outer ones of theirs.
        let filter = filter.map(|filter| self.boolean(filter, "FILTER", scope)).transpose()?;
        let mut order_by = Vec::with_capacity(args.order_by.len());
        for item in args.order_by {
            let expr = self.expr(&item.expr, scope)?;
            // What DISTINCT compares is the argument as the function gets it, and named as it was written.
            let expr = match written.iter().position(|arg| same::same(arg, &expr)) {
                Some(at) => exprs[at].clone(),
                None if args.distinct => {
                    let message = "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list";
                    return Err(SqlError::new(SqlState::InvalidColumnReference, message));
                }
                None => self.known_type(expr)?,
            };
            order_by.push(sort_key(expr, &item.options)?);
        }
        if args.distinct {
            exprs.iter().try_for_each(|arg| check_equality(arg.sql_type()))?;
        }
        Ok(AggregateCall {
            function: found.function,
            args: exprs,
            distinct: args.distinct,
            filter,
            order_by,
            sql_type: found.result,
        })
    }

    fn set_function(&mut self, name: &str, args: Vec<&ast::Expr>, scope: &Scope<'_>) -> SqlResult<Expr> {
        let args = self.exprs(args, scope)?;
        self.set_function_of(name, args, scope)
    }

    fn set_function_of(&mut self, name: &str, args: Vec<Expr>, scope: &Scope<'_>) -> SqlResult<Expr> {
        if name == "unnest" && args.len() > 1 {
            // Only FROM takes several arrays side by side.
            let given: Vec<SqlType> = args.iter().map(Expr::sql_type).collect();
            functions::resolve_function(name, &given)?;
        }
        let bases = args.clone();
        let (args, mut fields) = self.set_call(name, args)?;
        let field = match fields.len() {
            1 => fields.remove(0),
            // Several columns are one row value.
            _ => Field {
                name: name.to_owned(),
                sql_type: self.row_type(fields.into_iter().map(|field| (field.name, field.sql_type)).collect()),
                origin: (0, 0),
            },
        };
        let value = sets::collect((name.to_owned(), args, field), scope)?;
        self.json_elements(name, &bases, value)
    }

    /// Arguments and columns of a set-returning function.
    pub fn set_call(&mut self, name: &str, args: Vec<Expr>) -> SqlResult<(Vec<Expr>, Vec<Field>)> {
        let given: Vec<SqlType> = args.iter().map(Expr::sql_type).collect();
        let found = functions::resolve_set_function_with(name, &given, self.resolver.extensions())?;
        self.calling(found.function.name, found.function.args, found.function.variadic);
        let args = args
            .into_iter()
            .zip(&found.args)
            .map(|(arg, target)| self.argument(arg, *target))
            .collect::<SqlResult<Vec<_>>>()?;
        let types: Vec<SqlType> = args.iter().map(Expr::sql_type).collect();
        let columns = (found.function.columns)(&types);
        let fields = columns.into_iter().map(|(name, sql_type)| Field { name, sql_type, origin: (0, 0) });
        Ok((args, fields.collect()))
    }

    pub(super) fn window_call(
        &mut self,
        name: &str,
        call: &ast::Function,
        over: &ast::WindowType,
        scope: &Scope<'_>,
    ) -> SqlResult<Expr> {
        if !matches!(scope.clause.get(), Clause::SelectList | Clause::OrderBy | Clause::DistinctOn) {
            let message = match scope.clause.get() {
                Clause::WindowDefinition => "window function calls cannot be nested".to_owned(),
                Clause::AggregateArgument => {
                    let message = "aggregate function calls cannot contain window function calls";
                    return Err(SqlError::new(SqlState::GroupingError, message));
                }
                clause => format!("window functions are not allowed in {}", clause.name()),
            };
            return Err(SqlError::new(SqlState::WindowingError, message));
        }
        let args = arguments(call)?;
        if args.distinct {
            return Err(SqlError::unsupported("DISTINCT for window functions"));
        }
        if !args.order_by.is_empty() {
            return Err(SqlError::unsupported("aggregate ORDER BY for window functions"));
        }
        let before = scope.clause.replace(Clause::WindowDefinition);
        let bound = self.bind_window(name, &args.exprs, args.star, call.filter.as_deref(), over, scope);
        scope.clause.set(before);
        let (bound, shown) = bound?;
        let sql_type = bound.sql_type;
        let mut calls = scope.calls.borrow_mut();
        calls.windows.push(bound);
        calls.shown_windows.push(shown);
        Ok(CallKind::Window.column(calls.windows.len() - 1, sql_type))
    }
}

/// Whether a built-in function that is no scalar one takes so many arguments.
fn is_taken(name: &Name, count: usize) -> bool {
    let fits = |args: &[Oid], variadic: Option<Oid>| args.len() == count || (variadic.is_some() && count >= args.len());
    let mut aggregates = functions::all_aggregates().chain(functions::all_ordered_sets());
    let mut sets = functions::all_set_functions();
    name.schema.as_deref().is_none_or(|schema| schema == "pg_catalog")
        && !functions::is_newer(&name.name)
        && (functions::is_window(&name.name)
            || aggregates.any(|known| known.name == name.name && fits(known.args, known.variadic))
            || sets.any(|known| known.name == name.name && fits(known.args, known.variadic)))
}

/// 42601 for what cannot stand beside WITHIN GROUP.
fn check_alone_in_group(args: &Arguments<'_>) -> SqlResult<()> {
    let refused = |message| Err(SqlError::new(SqlState::SyntaxError, message));
    match args {
        Arguments { distinct: true, .. } => refused("cannot use DISTINCT with WITHIN GROUP"),
        Arguments { order_by, .. } if !order_by.is_empty() => {
            refused("cannot use multiple ORDER BY clauses with WITHIN GROUP")
        }
        _ => Ok(()),
    }
}

/// The function's name, without `pg_catalog`.
pub fn function_name(name: &ast::ObjectName) -> SqlResult<String> {
    let parts: Vec<String> = name.0.iter().filter_map(|part| part.as_ident()).map(fold).collect();
    match parts.as_slice() {
        [name] => Ok(name.clone()),
        [schema, name] if schema == "pg_catalog" || schema == "information_schema" => Ok(name.clone()),
        _ => {
            let message = format!("function {}() does not exist", parts.join("."));
            Err(SqlError::new(SqlState::UndefinedFunction, message))
        }
    }
}

/// The call with `t.*` among its arguments as an expression; `None` when there is no such argument.
fn with_rows(call: &ast::Function) -> Option<ast::Function> {
    let is_row = |arg: &FunctionArg| matches!(arg, FunctionArg::Unnamed(FunctionArgExpr::QualifiedWildcard(_)));
    match &call.args {
        FunctionArguments::List(list) if list.args.iter().any(is_row) => {}
        _ => return None,
    }
    let mut call = call.clone();
    if let FunctionArguments::List(list) = &mut call.args {
        for arg in &mut list.args {
            if let FunctionArg::Unnamed(FunctionArgExpr::QualifiedWildcard(name)) = arg {
                let row =
                    ast::Expr::QualifiedWildcard(name.clone(), ast::helpers::attached_token::AttachedToken::empty());
                *arg = FunctionArg::Unnamed(FunctionArgExpr::Expr(row));
            }
        }
    }
    Some(call)
}

fn arguments(call: &ast::Function) -> SqlResult<Arguments<'_>> {
    let mut found = Arguments::default();
    let FunctionArguments::List(list) = &call.args else { return Ok(found) };
    found.distinct = matches!(list.duplicate_treatment, Some(ast::DuplicateTreatment::Distinct));
    for clause in &list.clauses {
        match clause {
            ast::FunctionArgumentClause::OrderBy(keys) => found.order_by = keys,
            _ => return Err(SqlError::unsupported("this clause inside a function call")),
        }
    }
    for arg in &list.args {
        found.add(arg)?;
    }
    Ok(found)
}

impl<'t> Arguments<'t> {
    fn add(&mut self, arg: &'t FunctionArg) -> SqlResult<()> {
        match arg {
            FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) => self.exprs.push(expr),
            FunctionArg::Unnamed(FunctionArgExpr::Wildcard) => self.star = true,
            FunctionArg::Unnamed(_) => return Err(SqlError::unsupported("whole-row references")),
            FunctionArg::Named { name, arg: FunctionArgExpr::Expr(expr), .. } => {
                match name.quote_style.is_some() && name.value == VARIADIC {
                    true => self.variadic = true,
                    false if self.names.contains(&fold(name)) => {
                        let message = format!("argument name \"{}\" used more than once", fold(name));
                        return Err(SqlError::new(SqlState::SyntaxError, message));
                    }
                    false => self.names.push(fold(name)),
                }
                self.exprs.push(expr);
            }
            FunctionArg::Named { .. } | FunctionArg::ExprNamed { .. } => {
                return Err(SqlError::unsupported("this kind of named argument"));
            }
        }
        if !matches!(arg, FunctionArg::Named { .. }) && !self.names.is_empty() {
            let message = "positional argument cannot follow named argument";
            return Err(SqlError::new(SqlState::SyntaxError, message));
        }
        Ok(())
    }
}

/// Whether `type(string)` reads the string as the type, though there may be functions of the name for other arguments.
fn reads_text(name: &str, from: Oid) -> bool {
    let category = |oid: Oid| oid.type_info().map(|info| info.category);
    let string = |oid: Oid| category(oid) == Some(types::Category::String);
    let target = types::all_types().find(|info| info.name == name).map(|info| info.oid);
    let exact = || functions::all_functions().any(|function| function.name == name && function.args == [from]);
    match target {
        Some(target) if from == Oid::UNKNOWN => !matches!(category(target), Some(types::Category::Pseudo)),
        Some(target) => string(from) && !string(target) && !exact(),
        None => false,
    }
}

/// For what only aggregates take.
fn not_an_aggregate(name: &str, args: &Arguments<'_>, filter: bool) -> SqlError {
    let what = match (args.star, args.distinct, filter) {
        (true, ..) => "(*)",
        (_, true, _) => "DISTINCT",
        (.., true) => "FILTER",
        _ => "ORDER BY",
    };
    let message = format!("{what} specified, but {name} is not an aggregate function");
    SqlError::new(SqlState::WrongObjectType, message)
}
