//! `crosstab` of the extension tablefunc: values below each other become columns.
//!
//! A call stands for a query around the one that its argument holds, which therefore has to be there when the call is bound. As in
//! PostgreSQL, values change their columns as texts. Rows that follow each other with the same name make one row.

use std::fmt::Write;

use catalog::SystemColumns;
use parser::parse_query;
use plan::{Expr, Field, Query, Relation};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast;
use types::{CastContext, Datum, Oid, SqlType};

use crate::bind::{Binder, expr::Shape, json_records::definitions};

/// Columns of `crosstab2` and its like: a name and so many texts.
fn texts(count: usize) -> Shape {
    let values = (1..=count).map(|number| format!("category_{number}"));
    std::iter::once("row_name".to_owned()).chain(values).map(|name| (name, SqlType::new(Oid::TEXT))).collect()
}

impl Binder<'_> {
    /// A call in FROM; `None` for other functions, and where there is no such extension.
    pub(super) fn crosstab(
        &mut self,
        name: &str,
        args: &[Expr],
        alias: Option<&ast::TableAlias>,
    ) -> SqlResult<Option<(Relation, Vec<Field>)>> {
        let usual = match name {
            "crosstab" => None,
            "crosstab2" => Some(texts(2)),
            "crosstab3" => Some(texts(3)),
            "crosstab4" => Some(texts(4)),
            _ => return Ok(None),
        };
        let (rows, categories) = match args {
            [rows] => (rows, None),
            // A number of columns, which nobody looks at any more.
            [rows, count] if usual.is_none() && count.sql_type().oid == Oid::INT4 => (rows, None),
            [rows, categories] if usual.is_none() => (rows, Some(categories)),
            _ => return Ok(None),
        };
        if self.resolver.catalog().extension("tablefunc").is_none() {
            return Ok(None);
        }
        let shape = match usual {
            Some(shape) => shape,
            None => definitions(&self.resolver, alias)?.ok_or_else(|| {
                let message = "a column definition list is required for functions returning \"record\"";
                SqlError::new(SqlState::SyntaxError, message)
            })?,
        };
        let rows = text_of(rows)?;
        let given: Vec<SqlType> = self.query_of_text(rows)?.fields.iter().map(|field| field.sql_type).collect();
        let text = match categories {
            None => {
                check_columns(&given, &shape)?;
                in_order(rows, shape.len() - 1)
            }
            Some(categories) => {
                let categories = text_of(categories)?;
                let columns = self.query_of_text(categories)?.fields.len();
                let count = count_of_categories(&given, columns, &shape)?;
                by_category(rows, given.len(), categories, count)
            }
        };
        let mut query = self.query_of_text(&text)?;
        let targets: Vec<SqlType> = shape.iter().map(|(_, sql_type)| *sql_type).collect();
        self.convert_query(&mut query, &targets, CastContext::Explicit)?;
        for (field, (name, _)) in query.fields.iter_mut().zip(shape) {
            field.name = name;
        }
        let fields = query.fields.clone();
        Ok(Some((Relation::Derived { query: Box::new(query), lateral: false }, fields)))
    }

    /// Binds a query that sees nothing of the statement around it.
    fn query_of_text(&mut self, text: &str) -> SqlResult<Query> {
        let tree = parse_query(text).map_err(|error| error.of_inner_query(text))?;
        let (variables, ctes) = (self.variables.take(), std::mem::take(&mut self.ctes));
        let system = self.system_columns.replace(Some(SystemColumns::named_in(text)));
        let bound = self.query(&tree, None);
        self.system_columns.set(system);
        (self.variables, self.ctes) = (variables, ctes);
        bound.map_err(|error| error.of_inner_query(text))
    }
}

/// The text of an argument: 0A000 if it is known only when the statement runs.
fn text_of(argument: &Expr) -> SqlResult<&str> {
    match argument {
        Expr::Constant { value: Datum::Text(text), .. } => Ok(text.trim_end().trim_end_matches(';')),
        _ => Err(SqlError::unsupported("crosstab of a query that is not written in the statement")),
    }
}

fn incompatible() -> SqlError {
    SqlError::new(SqlState::SyntaxError, "return and sql tuple descriptions are incompatible")
}

/// Whether names and values have the types that the call's columns have.
fn check_columns(given: &[SqlType], shape: &[(String, SqlType)]) -> SqlResult<()> {
    let [name, _, value] = given else {
        let message = "invalid source data SQL statement";
        return Err(SqlError::new(SqlState::InvalidParameterValue, message)
            .with_detail("The provided SQL must return 3 columns: rowid, category, and values."));
    };
    let [first, values @ ..] = shape else { return Err(incompatible()) };
    if first.1.oid != name.oid {
        return Err(SqlError::new(SqlState::DatatypeMismatch, "invalid return type")
            .with_detail("SQL rowid datatype does not match return rowid datatype."));
    }
    if values.is_empty() || values.iter().any(|(_, sql_type)| sql_type.oid != value.oid) {
        return Err(incompatible());
    }
    Ok(())
}

/// How many of the call's columns are categories: what stands between names and categories comes before them.
fn count_of_categories(given: &[SqlType], columns: usize, shape: &[(String, SqlType)]) -> SqlResult<usize> {
    if columns != 1 {
        let message = "provided \"categories\" SQL must return 1 column of at least one row";
        return Err(SqlError::new(SqlState::SyntaxError, message));
    }
    let Some(others) = given.len().checked_sub(2) else {
        let message = "invalid source data SQL statement";
        return Err(SqlError::new(SqlState::InvalidParameterValue, message)
            .with_detail("The provided SQL must return 3  columns; rowid, category, and values."));
    };
    match shape.len().checked_sub(others) {
        Some(count) if others > 0 && shape[0].1.oid == given[0].oid => Ok(count),
        _ => Err(incompatible()),
    }
}

/// The rows with numbers, and with a number that those have in common which make one row.
fn parts(rows: &str, columns: usize) -> String {
    let names: Vec<String> = (1..=columns).map(|number| format!("c{number}")).collect();
    let texts: Vec<String> = names.iter().map(|name| format!("{name}::text AS {name}")).collect();
    format!(
        "SELECT *, sum(fresh) OVER (ORDER BY n) AS part FROM (SELECT *, CASE WHEN n > 1 AND c1 IS NOT DISTINCT FROM \
         lag(c1) OVER (ORDER BY n) THEN 0 ELSE 1 END AS fresh FROM (SELECT {}, row_number() OVER () AS n FROM \
         ({rows}\n) AS given({})) AS numbered) AS marked",
        texts.join(", "),
        names.join(", ")
    )
}

/// The first values of each part, one after the other.
fn in_order(rows: &str, count: usize) -> String {
    let mut text = "SELECT c1".to_owned();
    for number in 1..=count {
        // Writing to a string does not fail.
        let _ = write!(text, ", (array_agg(c3 ORDER BY n))[{number}]");
    }
    text + &format!(" FROM ({}) AS parted GROUP BY part, c1 ORDER BY part", parts(rows, 3))
}

/// The last value of each category. Whether there are as many as columns shows when the categories are read.
fn by_category(rows: &str, columns: usize, categories: &str, count: usize) -> String {
    let mut text = "SELECT c1".to_owned();
    for number in 2..columns - 1 {
        let _ = write!(text, ", (array_agg(c{number} ORDER BY n))[1]");
    }
    for number in 1..=count {
        let _ = write!(text, ", (array_agg(c{columns} ORDER BY n DESC) FILTER (WHERE place + surplus = {number}))[1]");
    }
    let (category, parts) = (columns - 1, parts(rows, columns));
    let categories = format!("({categories}\n) AS known(category)");
    text + &format!(
        " FROM ({parts}) AS parted CROSS JOIN (SELECT \"tablefunc.surplus\"(count(*), count(DISTINCT category::text), \
         {count}) AS surplus FROM {categories}) AS checked LEFT JOIN (SELECT category::text AS category, \
         row_number() OVER () AS place FROM {categories}) AS placed ON category = c{category} \
         GROUP BY part, c1 ORDER BY part"
    )
}
