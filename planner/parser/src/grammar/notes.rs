//! Where the parts of statements lie that `sqlparser`'s tree has no place for: in fields that only other dialects use.
//!
//! Each kind has a function here that the grammar writes it with, and a method of [`crate::pg_syntax`] that reads it back.

use plan::FrameExclusion;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast::{
        CastKind, ColumnDef, ConflictTarget, DataType, Expr, Function, FunctionArg, FunctionArgExpr, GroupByExpr,
        GroupByWithModifier, Ident, Insert, InsertOverriding, ObjectName, ObjectNamePart, ObjectNamePartFunction,
        Query, Setting, Subscript, TableAlias, TableAliasColumnDef, TableFactor, TableFunctionArgs, TableInheritance,
        UnaryOperator, Value, ValueWithSpan, WindowSpec,
    },
    tokenizer::Span,
};

use crate::pg_syntax::{
    Cycle, PgExpr, PgFunction, PgGroupBy, PgInsert, PgNamePart, PgQuery, PgTableFactor, PgWindow, Search,
};

fn note(key: &str, value: Expr) -> Setting {
    Setting { key: Ident::new(key), value }
}

fn find<'t>(notes: Option<&'t Vec<Setting>>, key: &str) -> Option<&'t Expr> {
    notes?.iter().find(|note| note.key.value == key).map(|note| &note.value)
}

fn null() -> Expr {
    Expr::Value(ValueWithSpan { value: Value::Null, span: Span::empty() })
}

fn ident(expr: &Expr) -> Option<&Ident> {
    if let Expr::Identifier(ident) = expr { Some(ident) } else { None }
}

fn idents(exprs: &[Expr]) -> Vec<&Ident> {
    exprs.iter().filter_map(ident).collect()
}

/// Notes that a call was written with a syntax of its own.
pub(super) fn with_words(call: Function) -> Function {
    Function { uses_odbc_syntax: true, ..call }
}

/// An operator in front of its operand: as the tree names it, if it does.
pub(super) fn prefixed(symbol: &str, expr: Expr) -> Expr {
    use UnaryOperator as U;
    let known = [
        U::Minus,
        U::Plus,
        U::BitwiseNot,
        U::PGAbs,
        U::PGSquareRoot,
        U::PGCubeRoot,
        U::PGPrefixFactorial,
        U::BangNot,
        U::AtDashAt,
        U::DoubleAt,
        U::Hash,
        U::QuestionDash,
        U::QuestionPipe,
    ];
    match known.into_iter().find(|operator| operator.to_string() == symbol) {
        Some(op) => Expr::UnaryOp { op, expr: Box::new(expr) },
        None => Expr::Prefixed { prefix: Ident::new(symbol), value: Box::new(expr) },
    }
}

const BREADTH: &str = "search breadth first";
const DEPTH: &str = "search depth first";

pub(super) fn note_search(query: &mut Query, breadth_first: bool, mut columns: Vec<Ident>, order: Ident) {
    columns.push(order);
    let value = Expr::Tuple(columns.into_iter().map(Expr::Identifier).collect());
    query.settings.get_or_insert_default().push(note(if breadth_first { BREADTH } else { DEPTH }, value));
}

const CYCLE: &str = "cycle";

pub(super) fn note_cycle(query: &mut Query, columns: Vec<Ident>, mark: Ident, values: [Expr; 2], path: Ident) {
    let columns = Expr::Tuple(columns.into_iter().map(Expr::Identifier).collect());
    let [marked, unmarked] = values;
    let value = Expr::Tuple(vec![columns, Expr::Identifier(mark), marked, unmarked, Expr::Identifier(path)]);
    query.settings.get_or_insert_default().push(note(CYCLE, value));
}

const CONFLICT_KEYS: &str = "conflict keys";
const CONFLICT_CONDITION: &str = "conflict condition";

/// The target of ON CONFLICT. Where it holds more than names of columns, it becomes a note.
pub(super) fn conflict_target(notes: &mut Vec<Setting>, keys: Vec<Expr>) -> ConflictTarget {
    let name = |key: &Expr| if let Expr::Identifier(name) = key { Some(name.clone()) } else { None };
    if let Some(names) = keys.iter().map(name).collect() {
        return ConflictTarget::Columns { columns: names, predicate: None };
    }
    notes.push(note(CONFLICT_KEYS, Expr::Tuple(keys)));
    ConflictTarget::Columns { columns: Vec::new(), predicate: None }
}

pub(super) fn note_conflict_condition(notes: &mut Vec<Setting>, condition: Expr) {
    notes.push(note(CONFLICT_CONDITION, condition));
}

const EXCLUSIONS: [(FrameExclusion, &str); 3] = [
    (FrameExclusion::CurrentRow, "exclude current row"),
    (FrameExclusion::Group, "exclude group"),
    (FrameExclusion::Ties, "exclude ties"),
];

pub(super) fn note_exclusion(spec: &mut WindowSpec, exclusion: FrameExclusion) {
    if let Some((_, name)) = EXCLUSIONS.iter().find(|(known, _)| *known == exclusion) {
        spec.partition_by.push(Expr::Named { expr: Box::new(null()), name: Ident::new(*name) });
    }
}

/// GROUP BY DISTINCT
pub(super) fn distinct_grouping() -> Vec<GroupByWithModifier> {
    vec![GroupByWithModifier::Totals]
}

const ROWS_FROM: &str = "rows from";

/// Name and arguments of ROWS FROM (…) as of one function.
pub(super) fn rows_from(functions: Vec<Expr>) -> (ObjectName, TableFunctionArgs) {
    let args = functions.into_iter().map(|function| FunctionArg::Unnamed(FunctionArgExpr::Expr(function)));
    let name = Ident::with_quote('"', ROWS_FROM);
    (ObjectName::from(vec![name]), TableFunctionArgs { args: args.collect(), settings: None })
}

/// A function of ROWS FROM with the columns of its records.
pub(super) fn with_columns(function: Expr, alias: Option<TableAlias>) -> SqlResult<Expr> {
    let Some(alias) = alias else { return Ok(function) };
    let column = |column: TableAliasColumnDef| {
        let missing = || SqlError::new(SqlState::SyntaxError, "a column definition needs a type");
        let data_type = column.data_type.ok_or_else(missing)?;
        Ok(ColumnDef { name: column.name, data_type, options: Vec::new() })
    };
    let columns = alias.columns.into_iter().map(column).collect::<SqlResult<Vec<_>>>()?;
    let (kind, data_type) = (CastKind::Cast, DataType::Table(Some(columns)));
    Ok(Expr::Cast { kind, expr: Box::new(function), data_type, format: None })
}

fn argument(arg: &FunctionArg) -> Option<&Expr> {
    if let FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) = arg { Some(expr) } else { None }
}

/// WHERE CURRENT OF
pub(super) fn note_current_of(cursor: Ident) -> Expr {
    Expr::Prior(Box::new(Expr::Identifier(cursor)))
}

const SUBSCRIPT: &str = "index";
const SLICE: &str = "slice";

/// A subscript of a column that is assigned to, as a part of its name.
pub(super) fn note_subscript(subscript: Subscript) -> ObjectNamePart {
    let bound =
        |bound: Option<Expr>| FunctionArg::Unnamed(bound.map_or(FunctionArgExpr::Wildcard, FunctionArgExpr::Expr));
    let (name, args) = match subscript {
        Subscript::Index { index } => (SUBSCRIPT, vec![bound(Some(index))]),
        Subscript::Slice { lower_bound, upper_bound, .. } => (SLICE, vec![bound(lower_bound), bound(upper_bound)]),
    };
    ObjectNamePart::Function(ObjectNamePartFunction { name: Ident::new(name), args })
}

impl PgQuery for Query {
    fn search(&self) -> Option<Search<'_>> {
        let notes = self.settings.as_ref();
        let breadth = find(notes, BREADTH);
        let Expr::Tuple(names) = breadth.or_else(|| find(notes, DEPTH))? else { return None };
        let mut columns = idents(names);
        let order = columns.pop()?;
        Some(Search { breadth_first: breadth.is_some(), columns, order })
    }

    fn cycle(&self) -> Option<Cycle<'_>> {
        let Expr::Tuple(parts) = find(self.settings.as_ref(), CYCLE)? else { return None };
        match parts.as_slice() {
            [Expr::Tuple(columns), Expr::Identifier(mark), marked, unmarked, Expr::Identifier(path)] => {
                Some(Cycle { columns: idents(columns), mark, marked, unmarked, path })
            }
            _ => None,
        }
    }
}

impl PgInsert for Insert {
    fn overriding(&self) -> Option<bool> {
        self.overriding.as_ref().map(|whose| *whose == InsertOverriding::System)
    }

    fn conflict_keys(&self) -> Option<&[Expr]> {
        let Expr::Tuple(keys) = find(self.settings.as_ref(), CONFLICT_KEYS)? else { return None };
        Some(keys)
    }

    fn conflict_condition(&self) -> Option<&Expr> {
        find(self.settings.as_ref(), CONFLICT_CONDITION)
    }
}

impl PgWindow for WindowSpec {
    fn exclusion(&self) -> FrameExclusion {
        let Some(Expr::Named { name, .. }) = self.partition_by.last() else { return FrameExclusion::NoOthers };
        EXCLUSIONS
            .iter()
            .find(|(_, known)| *known == name.value)
            .map_or(FrameExclusion::NoOthers, |(exclusion, _)| *exclusion)
    }

    fn partition(&self) -> &[Expr] {
        match self.partition_by.as_slice() {
            [columns @ .., Expr::Named { .. }] => columns,
            columns => columns,
        }
    }
}

impl PgGroupBy for GroupByExpr {
    fn groups_distinctly(&self) -> bool {
        matches!(self, GroupByExpr::Expressions(_, modifiers) if *modifiers == distinct_grouping())
    }
}

impl PgTableFactor for TableFactor {
    fn is_only(&self) -> bool {
        matches!(self, TableFactor::Table { inheritance: Some(TableInheritance::Only { .. }), .. })
    }

    fn row_functions(&self) -> Option<Vec<&Expr>> {
        let TableFactor::Table { name, args: Some(args), .. } = self else { return None };
        let [ObjectNamePart::Identifier(name)] = name.0.as_slice() else { return None };
        if name.quote_style.is_none() || name.value != ROWS_FROM {
            return None;
        }
        args.args.iter().map(argument).collect()
    }
}

impl PgFunction for Function {
    fn has_words(&self) -> bool {
        self.uses_odbc_syntax
    }
}

impl PgExpr for Expr {
    fn columns_apart(&self) -> (&Expr, Option<TableAlias>) {
        let Expr::Cast { expr, data_type: DataType::Table(Some(columns)), .. } = self else { return (self, None) };
        let column = |column: &ColumnDef| TableAliasColumnDef {
            name: column.name.clone(),
            data_type: Some(column.data_type.clone()),
        };
        let columns = columns.iter().map(column).collect();
        (expr, Some(TableAlias { explicit: true, name: Ident::new(""), columns, at: None }))
    }

    fn current_of(&self) -> Option<&Ident> {
        if let Expr::Prior(cursor) = self { ident(cursor) } else { None }
    }
}

impl PgNamePart for ObjectNamePart {
    fn subscript(&self) -> Option<Subscript> {
        let ObjectNamePart::Function(function) = self else { return None };
        let mut bounds = function.args.iter().map(|arg| match arg {
            FunctionArg::Unnamed(FunctionArgExpr::Expr(bound)) => Some(bound.clone()),
            _ => None,
        });
        let first = bounds.next()?;
        Some(match function.name.value == SLICE {
            true => Subscript::Slice { lower_bound: first, upper_bound: bounds.next()?, stride: None },
            false => Subscript::Index { index: first? },
        })
    }
}
