//! json_to_record, json_populate_record and their kin: functions whose rows have the fields that the call says, by a column
//! definition list (`AS t(a int, b text)`) or by the type of their first argument.

use parser::fold;
use plan::{Expr, Field, Query, Relation};
use resolver::Resolver;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast;
use types::{Datum, Oid, SqlType};

use crate::bind::{Binder, composite_source::one_level_deeper, expr::Shape};

/// What a function of this kind takes and makes.
#[derive(Clone, Copy)]
struct Kind {
    json: Oid,
    /// Whether the first argument is a row whose type counts and whose values stand for what is missing.
    has_base: bool,
    /// Whether there is a row for every element of an array.
    many: bool,
}

fn kind(name: &str) -> Option<Kind> {
    let (json, rest) = match name.strip_prefix("jsonb_") {
        Some(rest) => (Oid::JSONB, rest),
        None => (Oid::JSON, name.strip_prefix("json_")?),
    };
    let (has_base, many) = match rest {
        "to_record" => (false, false),
        "to_recordset" => (false, true),
        "populate_record" => (true, false),
        "populate_recordset" => (true, true),
        _ => return None,
    };
    Some(Kind { json, has_base, many })
}

fn constant(value: Datum, oid: Oid) -> Expr {
    Expr::Constant { value, sql_type: SqlType::new(oid) }
}

impl Binder<'_> {
    /// The call of such a function as a value, if its first argument says the type; `None` for other functions.
    pub(super) fn json_row(&mut self, name: &str, args: &[Expr]) -> SqlResult<Option<Expr>> {
        if let ("jsonb_populate_record_valid", [base, value]) = (name, args) {
            let found = self.base_shape(name, base)?;
            let (sql_type, shape) =
                found.ok_or_else(|| SqlError::unsupported(format!("{name} of a row without a type")))?;
            let value = self.coerce(value.clone(), SqlType::new(Oid::JSONB), types::CastContext::Implicit)?;
            let valid = functions::resolve_function(name, &[sql_type, value.sql_type()])?.function;
            let mut call = record(value, base.clone(), SqlType::new(Oid::BOOL), &shape);
            if let Expr::Call { function, .. } = &mut call {
                *function = valid;
            }
            return Ok(Some(call));
        }
        let (Some(Kind { json, has_base: true, many: false }), [base, value]) = (kind(name), args) else {
            return Ok(None);
        };
        let Some((sql_type, shape)) = self.base_shape(name, base)? else { return Ok(None) };
        let value = self.coerce(value.clone(), SqlType::new(json), types::CastContext::Implicit)?;
        let row = record(value, base.clone(), sql_type, &shape);
        Ok(Some(checked_row(&self.resolver, row, sql_type)))
    }

    /// What such a function among the output columns makes of each object; other functions' values stay as they are.
    pub(super) fn json_elements(&mut self, name: &str, args: &[Expr], value: Expr) -> SqlResult<Expr> {
        let Some(kind) = kind(name).filter(|kind| kind.many) else { return Ok(value) };
        let found = match args.first().filter(|_| kind.has_base) {
            Some(base) => self.base_shape(name, base)?.map(|(sql_type, shape)| (base, sql_type, shape)),
            None => None,
        };
        let Some((base, sql_type, shape)) = found else {
            let message = format!("could not determine row type for result of {name}");
            return Err(SqlError::new(SqlState::FeatureNotSupported, message).with_hint(
                "Provide a non-null record argument, or call the function in the FROM clause using a column definition \
                 list.",
            ));
        };
        Ok(checked_row(&self.resolver, record(value, base.clone(), sql_type, &shape), sql_type))
    }

    /// The type of the first argument and its fields, if anything tells them: a row that is spelled out does.
    fn base_shape(&mut self, name: &str, base: &Expr) -> SqlResult<Option<(SqlType, Shape)>> {
        let sql_type = base_type(name, base)?;
        if let Some(shape) = self.shape_of_type(sql_type) {
            return Ok(Some((sql_type, shape)));
        }
        Ok(self.shape_of(base).map(|shape| (self.row_type(shape.clone()), shape)))
    }

    /// Such a function in FROM, with the type of its rows if it has a name; `None` for other functions.
    pub(super) fn json_rows(
        &mut self,
        name: &str,
        args: &[Expr],
        ordinality: bool,
        alias: Option<&ast::TableAlias>,
    ) -> SqlResult<Option<(Relation, Vec<Field>, Oid)>> {
        let defined = definitions(&self.resolver, alias)?;
        if let ("unnest", [array], Some(shape)) = (name, args, &defined)
            && let Some(element) = array.sql_type().element().filter(|element| element.oid == Oid::RECORD)
        {
            let (input, value) = objects(name, args, (array.clone(), element), ordinality);
            let row = self.defined_row(value, shape.clone());
            return self
                .spread(input, row, ordinality)
                .map(|(relation, fields)| Some((relation, fields, Oid::INVALID)));
        }
        let Some(kind) = kind(name).filter(|kind| args.len() == 1 + usize::from(kind.has_base)) else {
            return match defined {
                Some(_) if functions::is_scalar(name) || functions::is_set_returning(name) => Err(not_allowed(name)),
                _ => Ok(None),
            };
        };
        // In ROWS FROM the list belongs to the function, and has no name.
        if ordinality && defined.is_some() && alias.is_some_and(|alias| !alias.name.value.is_empty()) {
            let message = "WITH ORDINALITY cannot be used with a column definition list";
            return Err(SqlError::new(SqlState::SyntaxError, message));
        }
        let (base, value) = match args {
            [base, value] => (base.clone(), value),
            _ => (constant(Datum::Null, Oid::RECORD), &args[0]),
        };
        let base_type = if kind.has_base { base_type(name, &base)? } else { SqlType::new(Oid::RECORD) };
        let (sql_type, shape) = match (defined, self.shape_of_type(base_type)) {
            (Some(shape), _) if base_type.oid == Oid::RECORD => {
                check_base(&shape, self.shape_of(&base).as_ref())?;
                (self.row_type(shape.clone()), shape)
            }
            (Some(_), _) => return Err(not_allowed(name)),
            (None, Some(shape)) => (base_type, shape),
            (None, None) => {
                let message = "a column definition list is required for functions returning \"record\"";
                return Err(SqlError::new(SqlState::SyntaxError, message));
            }
        };
        let value = self.coerce(value.clone(), SqlType::new(kind.json), types::CastContext::Implicit)?;
        let numbered = kind.many && ordinality;
        let json = value.sql_type();
        let (input, value) =
            if kind.many { objects(name, args, (value, json), numbered) } else { (Relation::Unit, value) };
        let row = record(value, base, sql_type, &shape);
        let row = checked_row(&self.resolver, row, sql_type);
        let (relation, fields) = self.spread(input, row, numbered)?;
        let row_type = if sql_type.oid == Oid::RECORD { Oid::INVALID } else { sql_type.oid };
        Ok(Some((relation, fields, row_type)))
    }

    /// A query of the fields of a row over each row of the input, and of the number behind that.
    pub(super) fn spread(&mut self, input: Relation, row: Expr, numbered: bool) -> SqlResult<(Relation, Vec<Field>)> {
        let column = |index, sql_type| Expr::Column { index, sql_type };
        let sql_type = row.sql_type();
        let number = SqlType::new(Oid::INT8);
        let field = |name: &str, sql_type| Field { name: name.to_owned(), sql_type, origin: (0, 0) };
        let (mut exprs, mut between) = (vec![row], vec![field("row", sql_type)]);
        let (mut fields, mut columns): (Vec<Field>, Vec<Expr>) =
            self.row_fields(&column(0, sql_type))?.into_iter().unzip();
        if numbered {
            exprs.push(column(1, number));
            between.push(field("ordinality", number));
            fields.push(field("ordinality", number));
            columns.push(column(1, number));
        }
        let rows = Relation::Project { input: Box::new(input), exprs, fields: between };
        let body = Relation::Project { input: Box::new(rows), exprs: columns, fields: fields.clone() };
        let query = Query { ctes: Vec::new(), body, fields: fields.clone(), locks: Vec::new(), shown: None };
        Ok((Relation::Derived { query: Box::new(query), lateral: true }, fields))
    }
}

/// The columns of a definition list; `None` if there is none.
pub(super) fn definitions(resolver: &Resolver<'_>, alias: Option<&ast::TableAlias>) -> SqlResult<Option<Shape>> {
    let columns = alias.map_or(&[][..], |alias| &alias.columns);
    let typed = columns.iter().filter_map(|column| Some((column, column.data_type.as_ref()?)));
    let shape = typed.map(|(column, data_type)| Ok((fold(&column.name), resolver.sql_type(data_type)?)));
    let shape: Shape = shape.collect::<SqlResult<_>>()?;
    if let Some(at) = (1..shape.len()).find(|at| shape[..*at].iter().any(|(name, _)| *name == shape[*at].0)) {
        let message = format!("column name \"{}\" specified more than once", shape[at].0);
        return Err(SqlError::new(SqlState::DuplicateColumn, message));
    }
    Ok(Some(shape).filter(|shape| !shape.is_empty()))
}

/// The row, checked if its type is a domain.
fn checked_row(resolver: &Resolver<'_>, row: Expr, sql_type: SqlType) -> Expr {
    if sql_type.domain == Oid::INVALID {
        return row;
    }
    resolver.checked(row, sql_type, types::CastContext::Implicit)
}

fn base_type(name: &str, base: &Expr) -> SqlResult<SqlType> {
    let sql_type = base.sql_type();
    if sql_type.oid == Oid::UNKNOWN {
        let message = "could not determine polymorphic type because input has type unknown";
        return Err(SqlError::new(SqlState::DatatypeMismatch, message));
    }
    if !sql_type.oid.is_row() {
        let message = format!("first argument of {name} must be a row type");
        return Err(SqlError::new(SqlState::DatatypeMismatch, message));
    }
    Ok(sql_type)
}

/// 42804 if a row that is spelled out has other types than the column definition list.
fn check_base(defined: &Shape, given: Option<&Shape>) -> SqlResult<()> {
    let types = |shape: &Shape| shape.iter().map(|(_, sql_type)| sql_type.oid).collect::<Vec<_>>();
    match given {
        Some(given) if types(given) != types(defined) => {
            let message = "function return row and query-specified return row do not match";
            Err(SqlError::new(SqlState::DatatypeMismatch, message))
        }
        _ => Ok(()),
    }
}

/// The function's objects as rows, and the column that they are in.
fn objects(name: &str, args: &[Expr], (value, element): (Expr, SqlType), ordinality: bool) -> (Relation, Expr) {
    let mut args = args.to_vec();
    if let Some(last) = args.last_mut() {
        *last = value;
    }
    args.iter_mut().for_each(one_level_deeper);
    let field = |name: &str, sql_type| Field { name: name.to_owned(), sql_type, origin: (0, 0) };
    let mut fields = vec![field(name, element)];
    if ordinality {
        fields.push(field("ordinality", SqlType::new(Oid::INT8)));
    }
    let function = Relation::Function { name: name.to_owned(), args, fields, ordinality };
    (function, Expr::Column { index: 0, sql_type: element })
}

/// The row that an object makes.
fn record(value: Expr, base: Expr, sql_type: SqlType, shape: &Shape) -> Expr {
    let mut args = vec![value, base];
    for (name, field) in shape {
        args.extend([
            constant(Datum::text(name.as_str()), Oid::TEXT),
            constant(Datum::Oid(field.oid.0), Oid::OID),
            constant(Datum::Int4(field.modifier), Oid::INT4),
            constant(Datum::Oid(field.domain.0), Oid::OID),
        ]);
    }
    Expr::Call { function: functions::json_record(), args, sql_type }
}

fn not_allowed(name: &str) -> SqlError {
    let has_columns = functions::all_set_functions().any(|found| found.name == name && found.result == Oid::RECORD);
    SqlError::new(
        SqlState::SyntaxError,
        if has_columns {
            "a column definition list is redundant for a function with OUT parameters"
        } else {
            "a column definition list is only allowed for functions returning \"record\""
        },
    )
}
