//! Row values with named fields: tables as values, `(row).field`, and what JSON functions show of them.
//!
//! The rows of a table, view or composite type have a type that says what their fields are. Others are of type `record` with a
//! modifier that numbers the names and types of the fields, the shape. Shapes live as long as the binding of one statement, and
//! no modifier of a record leaves the binder.

use std::sync::Arc;

use parser::fold;
use plan::{Expr, Field};
use resolver::data_types;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast;
use types::{ArrayValue, Datum, Oid, SqlType};

use crate::bind::{
    Binder,
    routines::{Given, call::may_be_routine},
    scope::{Scope, outer},
};

/// Names and types of a row's fields.
pub type Shape = Vec<(String, SqlType)>;

impl Binder<'_> {
    /// The type of rows with these fields.
    pub(in crate::bind) fn row_type(&mut self, shape: Shape) -> SqlType {
        let number = self.shapes.iter().position(|known| *known == shape).unwrap_or_else(|| {
            self.shapes.push(shape);
            self.shapes.len() - 1
        });
        SqlType::with_modifier(Oid::RECORD, i32::try_from(number).unwrap_or(-1))
    }

    /// The fields of a row, as far as their names are known.
    pub fn shape_of(&self, expr: &Expr) -> Option<Shape> {
        if let Expr::Row(items) = expr {
            let fields = items.iter().enumerate();
            return Some(fields.map(|(at, item)| (format!("f{}", at + 1), item.sql_type())).collect());
        }
        self.shape_of_type(expr.sql_type())
    }

    /// The fields of rows of a type, as far as their names are known.
    pub(in crate::bind) fn shape_of_type(&self, sql_type: SqlType) -> Option<Shape> {
        if sql_type.oid != Oid::RECORD {
            return self.resolver.catalog().row_fields(sql_type.oid);
        }
        self.shapes.get(usize::try_from(sql_type.modifier).ok()?).cloned()
    }

    /// The row of the relation of this name as a value; `None` when there is no such relation.
    pub(in crate::bind) fn whole_row(
        &mut self,
        schema: &Option<String>,
        name: &str,
        scope: &Scope<'_>,
    ) -> Option<Expr> {
        let (depth, table, found) = scope.find_table(schema, name)?;
        // Who reads rows of a type needs none of its columns.
        let is_relation = found.tables[table].uses.is_some();
        found
            .columns
            .iter()
            .filter(|column| is_relation && column.table == Some(table))
            .for_each(|column| self.note_column(column.origin));
        let columns = found.table_columns(table, depth);
        if let (true, [(_, only)]) = (found.tables[table].scalar, columns.as_slice()) {
            return Some(only.clone());
        }
        let sql_type = match found.tables[table].row_type {
            Oid::INVALID => {
                self.row_type(columns.iter().map(|(name, column)| (name.clone(), column.sql_type())).collect())
            }
            row_type => SqlType::new(row_type),
        };
        let items: Vec<Expr> = match found.tables[table].row.as_slice() {
            [] => columns.into_iter().map(|(_, column)| column).collect(),
            all if depth == 0 => all.to_vec(),
            all => all.iter().map(|column| outer(column.clone(), depth)).collect(),
        };
        let row = Expr::Coalesce { args: vec![Expr::Row(items.clone())], sql_type };
        if !found.tables[table].nullable {
            return Some(row);
        }
        // The row of an outer join without a match is NULL itself.
        let missing = match found.tables[table].not_null.and_then(|column| items.get(column)) {
            Some(column) => vec![is_null(column.clone())],
            None => items.into_iter().map(is_null).collect(),
        };
        let branches = vec![(Expr::And(missing), Expr::null(sql_type))];
        Some(Expr::Case { branches, otherwise: Box::new(row), sql_type })
    }

    /// Whether what is given is one row with a field of this name.
    pub(super) fn has_field(&self, args: &[Expr], name: &str) -> bool {
        let [row] = args else { return false };
        row.sql_type().oid.is_row()
            && self.shape_of(row).is_some_and(|shape| shape.iter().any(|(field, _)| field == name))
    }

    /// `(row).field`
    pub(in crate::bind) fn field(&mut self, record: Expr, name: &str) -> SqlResult<Expr> {
        if !record.sql_type().oid.is_row() {
            let message = format!(
                "column notation .{name} applied to type {}, which is not a composite type",
                data_types::type_name(record.sql_type())
            );
            return Err(SqlError::new(SqlState::WrongObjectType, message));
        }
        let shape = self.shape_of(&record).unwrap_or_default();
        match shape.iter().position(|(field, _)| field == name) {
            Some(at) => field_at(record, at, shape[at].1),
            None => {
                let message = match record.sql_type().oid {
                    Oid::RECORD => format!("could not identify column \"{name}\" in record data type"),
                    _ => {
                        format!("column \"{name}\" not found in data type {}", data_types::type_name(record.sql_type()))
                    }
                };
                Err(SqlError::new(SqlState::UndefinedColumn, message))
            }
        }
    }

    /// `row.name`: a field, or else what a function of this name makes of the row.
    pub(super) fn attribute(&mut self, record: Expr, name: &ast::Ident, scope: &Scope<'_>) -> SqlResult<Expr> {
        let found = self.field(record.clone(), &fold(name));
        if !found.as_ref().is_err_and(|error| error.state() == SqlState::UndefinedColumn) {
            return found;
        }
        self.function_of_row(record, name, scope).map_or(found, Ok)
    }

    /// The call of a function that the catalog defines for rows of this type.
    pub(super) fn function_of_row(&mut self, record: Expr, name: &ast::Ident, scope: &Scope<'_>) -> Option<Expr> {
        let name = self.resolver.name_of_parts(vec![fold(name)], name.span).ok()?;
        if !may_be_routine(&self.resolver, &name) {
            return None;
        }
        let given = Given { args: vec![record], names: Vec::new(), variadic: false };
        self.routine_call(&name, given, scope).ok()?.ok()
    }

    /// Every field of a row with its name: `(row).*`.
    pub(in crate::bind) fn row_fields(&mut self, record: &Expr) -> SqlResult<Vec<(Field, Expr)>> {
        let Some(shape) = self.shape_of(record) else {
            let message = "record type has not been registered";
            return Err(SqlError::new(SqlState::WrongObjectType, message));
        };
        shape
            .into_iter()
            .enumerate()
            .map(|(at, (name, sql_type))| {
                Ok((Field { name, sql_type, origin: (0, 0) }, field_at(self.budget.copy(record)?, at, sql_type)?))
            })
            .collect()
    }

    /// Arguments of a JSON function: rows with named fields become JSON objects here, where the names are known.
    pub(in crate::bind) fn named_json(&mut self, function: &str, args: Vec<Expr>) -> SqlResult<Vec<Expr>> {
        let shows_rows = functions::is_json_aggregate(function)
            || matches!(
                function,
                "row_to_json"
                    | "to_json"
                    | "to_jsonb"
                    | "json_build_array"
                    | "jsonb_build_array"
                    | "json_build_object"
                    | "jsonb_build_object"
            );
        if !shows_rows || !args.iter().any(|arg| self.has_names(arg)) {
            return Ok(args);
        }
        if function == "row_to_json" && args.len() > 1 {
            let named = |arg: Expr| match self.has_names(&arg) {
                true if arg.sql_type().oid == Oid::RECORD => Ok(self.keep_names(arg)),
                true => self.spelled_out(arg),
                false => Ok(arg),
            };
            return args.into_iter().map(named).collect();
        }
        args.into_iter().map(|arg| if self.has_names(&arg) { self.json_object(arg) } else { Ok(arg) }).collect()
    }

    /// What a JSON aggregate is called with: it has no session to ask for names, time zone and styles, so what needs them is JSON before.
    pub(super) fn json_aggregate<'n>(&mut self, name: &'n str, args: Vec<Expr>) -> SqlResult<(&'n str, Vec<Expr>)> {
        if !functions::is_json_aggregate(name) {
            return Ok((name, args));
        }
        let needs_session = |arg: &Expr| {
            let oid = arg.sql_type().oid;
            let by_settings =
                matches!(oid.element_type().unwrap_or(oid), Oid::TIMESTAMPTZ | Oid::INTERVAL | Oid::BYTEA);
            !matches!(arg, Expr::Row(_)) && (by_settings || types::names::needs_names(arg.sql_type()))
        };
        let structured = |arg: &Expr| arg.sql_type().oid.is_row() || arg.sql_type().oid.element_type().is_some();
        let of_rows =
            name == "json_agg" && args.iter().any(|arg| self.has_names(arg) || (needs_session(arg) && structured(arg)));
        let mut args = self.named_json(name, args)?;
        if let Some(value) = args.pop() {
            args.push(if needs_session(&value) { self.call("to_json", vec![value])? } else { value });
        }
        Ok((if of_rows { functions::ROWS_JSON_AGG } else { name }, args))
    }

    pub(super) fn has_names(&self, expr: &Expr) -> bool {
        !matches!(expr, Expr::Row(_)) && self.shape_of(expr).is_some()
    }

    /// A row that is put into an array: what its fields are called goes along, as its type does not tell it there.
    pub(in crate::bind) fn keep_names(&self, row: Expr) -> Expr {
        let sql_type = row.sql_type();
        let shape = match sql_type.oid {
            Oid::RECORD if self.has_names(&row) => self.shape_of(&row).unwrap_or_default(),
            _ => return row,
        };
        let row = match row {
            Expr::Coalesce { args, sql_type } => {
                let inner = |arg| match arg {
                    Expr::Row(items) => Expr::Row(items.into_iter().map(|item| self.keep_names(item)).collect()),
                    arg => arg,
                };
                Expr::Coalesce { args: args.into_iter().map(inner).collect(), sql_type }
            }
            row => row,
        };
        named(row, shape.into_iter().map(|(name, _)| name), sql_type)
    }

    /// A row of a relation as a record that knows what its fields are called.
    fn spelled_out(&mut self, row: Expr) -> SqlResult<Expr> {
        let (fields, values): (Vec<Field>, Vec<Expr>) = self.row_fields(&row)?.into_iter().unzip();
        let sql_type = SqlType::new(Oid::RECORD);
        let record = named(Expr::Row(values), fields.into_iter().map(|field| field.name), sql_type);
        let missing = is_null(row);
        Ok(Expr::Case { branches: vec![(missing, Expr::null(sql_type))], otherwise: Box::new(record), sql_type })
    }

    fn json_object(&mut self, record: Expr) -> SqlResult<Expr> {
        let mut args = Vec::new();
        for (field, value) in self.row_fields(&record)? {
            args.push(Expr::Constant { value: Datum::text(field.name), sql_type: SqlType::new(Oid::TEXT) });
            args.push(if self.has_names(&value) { self.json_object(value)? } else { self.shown(value)? });
        }
        let object = self.call("named_row_to_json", args)?;
        if row_items(&record).is_some() {
            return Ok(object);
        }
        let sql_type = object.sql_type();
        let branches = vec![(is_null(record), Expr::null(sql_type))];
        Ok(Expr::Case { branches, otherwise: Box::new(object), sql_type })
    }
}

pub(in crate::bind) fn field_at(record: Expr, at: usize, sql_type: SqlType) -> SqlResult<Expr> {
    if let Some(items) = row_items(&record) {
        return Ok(items[at].clone());
    }
    let position = Expr::Constant { value: Datum::Int4(at as i32), sql_type: SqlType::new(Oid::INT4) };
    Ok(Expr::Call { function: functions::record_field(), args: vec![record, position], sql_type })
}

/// IS NULL and IS NOT NULL of a row that is not spelled out.
pub(super) fn record_null_test(record: Expr, negated: bool) -> SqlResult<Expr> {
    let negated = Expr::Constant { value: Datum::Bool(negated), sql_type: SqlType::new(Oid::BOOL) };
    Ok(Expr::Call {
        function: functions::record_is_null(),
        args: vec![record, negated],
        sql_type: SqlType::new(Oid::BOOL),
    })
}

fn is_null(expr: Expr) -> Expr {
    Expr::IsNull { input: Box::new(expr), negated: false }
}

/// The fields of a row that is spelled out and never NULL itself.
pub(in crate::bind) fn row_items(expr: &Expr) -> Option<&[Expr]> {
    match expr {
        Expr::Row(items) => Some(items),
        Expr::Coalesce { args, .. } => match args.as_slice() {
            [Expr::Row(items)] => Some(items),
            _ => None,
        },
        _ => None,
    }
}

/// A row with the names of its fields.
fn named(row: Expr, names: impl Iterator<Item = String>, sql_type: SqlType) -> Expr {
    let values: Vec<Datum> = names.map(Datum::text).collect();
    let dims = vec![(i32::try_from(values.len()).unwrap_or(i32::MAX), 1)];
    let names = Expr::Constant {
        value: Datum::Array(Arc::new(ArrayValue { element: Oid::TEXT, dims, values })),
        sql_type: SqlType::new(Oid::TEXT.array_type().unwrap_or(Oid::UNKNOWN)),
    };
    Expr::Call { function: functions::name_fields(), args: vec![row, names], sql_type }
}
