//! Random queries with one right answer: wherever LIMIT cuts, the rows are in order by all their columns.

use std::cell::{Cell, RefCell};

use super::{
    dice::Dice,
    tables::{COLUMNS, TABLES, Type, literal},
};

/// Rows of a join beyond which it gets an equality of keys, so that queries stay quick.
const JOINED_ROWS_MAX: usize = 500;

#[derive(Clone)]
pub(super) struct Column {
    pub(super) text: String,
    pub(super) of: Type,
    /// A condition has left out the rows in which it is 0.
    pub(super) is_divisor: bool,
}

impl Column {
    fn new(text: String, of: Type) -> Self {
        Self { text, of, is_divisor: false }
    }
}

/// The same columns, of which one is known not to be 0.
pub(super) fn with_divisor(columns: &[Column], divisor: &str) -> Vec<Column> {
    let marked = |column: &Column| Column { is_divisor: column.is_divisor || column.text == divisor, ..column.clone() };
    columns.iter().map(marked).collect()
}

/// An item of FROM.
struct Source {
    text: String,
    columns: Vec<Column>,
    /// Roughly at most.
    rows: usize,
}

pub(super) struct Generator {
    pub(super) dice: Dice,
    aliases: Cell<usize>,
    /// Subqueries that may still be made.
    subqueries: Cell<usize>,
    /// Types of the columns of the WITH query `w`, if there is one.
    with: RefCell<Vec<Type>>,
}

/// The query of a seed, and whether its rows come in a certain order.
pub(super) fn generate(seed: u64) -> (String, bool) {
    let dice = Dice::new(seed);
    let subqueries = Cell::new(*dice.pick(&[0, 1, 1, 1, 2, 2, 3]));
    let generator = Generator { dice, aliases: Cell::new(0), subqueries, with: RefCell::default() };
    let mut with = String::new();
    if generator.dice.percent(10) {
        let types = generator.types();
        let kept = generator.dice.pick(&["", "MATERIALIZED ", "NOT MATERIALIZED "]);
        with = format!("WITH w AS {kept}({}) ", generator.flat(|| generator.query(&[], &types, 2).0));
        generator.with.replace(types);
    }
    let types = generator.types();
    let (query, is_ordered) = generator.query(&[], &types, 3);
    match generator.dice.percent(6) {
        true => (counting_calls(&generator.dice, &(with + &query), types.len()), false),
        false => (with + &query, is_ordered),
    }
}

/// Statements that call a volatile routine for rows of a query, where SQL says for which, and show how often it ran.
fn counting_calls(dice: &Dice, query: &str, columns: usize) -> String {
    let order = (0..columns).map(|at| format!("c{at}")).collect::<Vec<_>>().join(", ");
    let calling = match dice.below(5) {
        0 => format!("SELECT *, counted() FROM ({query}) z"),
        1 => format!("SELECT *, counted() FROM ({query}) z ORDER BY {order} LIMIT 3"),
        2 => format!("SELECT count(*) FROM (SELECT counted() FROM ({query}) z) unread"),
        3 => format!("SELECT CASE WHEN c0 IS NULL THEN counted() END FROM ({query}) z"),
        _ => format!("SELECT sum(counted()) FILTER (WHERE c0 IS NOT NULL) FROM ({query}) z"),
    };
    format!("SET routine.calls = 0; {calling}; SHOW routine.calls")
}

impl Generator {
    /// Whether there may be one more subquery.
    pub(super) fn may_nest(&self) -> bool {
        self.subqueries.replace(self.subqueries.get().saturating_sub(1)) > 0
    }

    /// Makes something without subqueries.
    pub(super) fn flat(&self, make: impl FnOnce() -> String) -> String {
        let left = self.subqueries.replace(0);
        let made = make();
        self.subqueries.set(left);
        made
    }

    fn types(&self) -> Vec<Type> {
        self.dice.some(3, || self.any_type())
    }

    fn alias(&self) -> String {
        format!("t{}", self.aliases.replace(self.aliases.get() + 1))
    }

    pub(super) fn subquery(&self, outer: &[Column], types: &[Type]) -> String {
        self.query(if self.dice.percent(70) { outer } else { &[] }, types, 2).0
    }

    pub(super) fn scalar_subquery(&self, outer: &[Column], of: Type) -> String {
        let (from, alias) = (self.from(&[], 1 + usize::from(self.dice.percent(20))), self.alias());
        match self.dice.below(4) {
            0 => format!("({} ORDER BY 1{} LIMIT 1)", self.select(outer, &[of], 1), self.direction()),
            1 => {
                let value = self.column(&table_columns(&alias), of);
                format!("(SELECT {value} FROM q {alias} WHERE {alias}.id = {})", self.column(outer, Type::Int))
            }
            _ => {
                let (filter, columns) = self.filter(&from, outer);
                format!("(SELECT {} FROM {}{filter})", self.aggregate(&columns, of), from.text)
            }
        }
    }

    /// A query of at most so many joined tables, and whether it ends in ORDER BY.
    fn query(&self, outer: &[Column], types: &[Type], tables: usize) -> (String, bool) {
        let dice = &self.dice;
        let mut text = self.select(outer, types, tables);
        if dice.percent(10) {
            let operator =
                dice.pick(&["UNION", "UNION ALL", "UNION ALL", "INTERSECT", "EXCEPT", "INTERSECT ALL", "EXCEPT ALL"]);
            text = format!("{text} {operator} {}", self.select(outer, types, 1));
        }
        if !dice.percent(if tables > 2 { 45 } else { 15 }) {
            return (text, false);
        }
        let first = dice.below(types.len());
        let keys = (0..types.len()).map(|at| format!("{}{}", (first + at) % types.len() + 1, self.direction()));
        text = format!("{text} ORDER BY {}", keys.collect::<Vec<_>>().join(", "));
        if dice.percent(75) {
            text = format!("{text} LIMIT {}", dice.pick(&[0, 1, 1, 2, 3, 3, 5, 5, 10, 10]));
        }
        (if dice.percent(20) { format!("{text} OFFSET {}", dice.below(4)) } else { text }, true)
    }

    fn select(&self, outer: &[Column], types: &[Type], tables: usize) -> String {
        let dice = &self.dice;
        let from = self.from(outer, 1 + dice.below(tables) + usize::from(tables > 2 && dice.percent(10)));
        let (filter, columns) = self.filter(&from, outer);
        let (items, grouping): (Vec<String>, String) = if dice.percent(28) {
            self.grouped(&columns, types)
        } else {
            let scope = if dice.percent(15) { [&columns[..], outer].concat() } else { columns.clone() };
            let item = |of: &Type| match *of == Type::Int && dice.percent(10) {
                true => self.window(&columns),
                false => self.value(&scope, *of, 2),
            };
            (types.iter().map(item).collect(), String::new())
        };
        let items: Vec<_> = items.iter().enumerate().map(|(at, item)| format!("{item} AS c{at}")).collect();
        let distinct = if dice.percent(12) { "DISTINCT " } else { "" };
        format!("SELECT {distinct}{} FROM {}{filter}{grouping}", items.join(", "), from.text)
    }

    /// A select list over groups, with GROUP BY and HAVING.
    fn grouped(&self, scope: &[Column], types: &[Type]) -> (Vec<String>, String) {
        let dice = &self.dice;
        let keys = if dice.percent(70) { dice.some(2, || dice.pick(scope).clone()) } else { Vec::new() };
        let aggregates = types.iter().map(|of| Column::new(self.aggregate(scope, *of), *of));
        let columns: Vec<Column> = keys.iter().cloned().chain(aggregates).collect();
        let list = keys.iter().map(|key| key.text.as_str()).collect::<Vec<_>>().join(", ");
        let mut clauses = match dice.below(10) {
            _ if keys.is_empty() => " GROUP BY ()".to_owned(),
            0 => format!(" GROUP BY {}({list})", dice.pick(&["ROLLUP", "CUBE"])),
            _ => format!(" GROUP BY {list}"),
        };
        if dice.percent(25) {
            clauses = format!("{clauses} HAVING {}", self.flat(|| self.condition(&columns, 1)));
        }
        (types.iter().map(|of| self.flat(|| self.value(&columns, *of, 1))).collect(), clauses)
    }

    /// WHERE, which compares with the outer row if there is one, and the columns of the rows that pass.
    fn filter(&self, from: &Source, outer: &[Column]) -> (String, Vec<Column>) {
        let (dice, mut conditions) = (&self.dice, Vec::new());
        let mut passed = from.columns.clone();
        let (own, other) = (self.column(&from.columns, Type::Int), self.column(&from.columns, Type::Int));
        // Zeros are left out by a correlation, by a condition of the column itself, or by one of a column that it is joined with.
        let guard = match self.divisor(outer) {
            Some(divisor) if dice.percent(70) => Some(format!("{own} = {divisor}")),
            _ => {
                conditions.extend((!outer.is_empty()).then(|| self.link(&from.columns, outer)));
                match dice.below(100) {
                    0..16 => Some(format!("{own} <> 0")),
                    16..20 => Some(format!("{own} = {other} AND {other} > 0")),
                    _ => None,
                }
            }
        };
        if let Some(guard) = guard {
            conditions.push(guard);
            passed = with_divisor(&passed, &own);
        }
        if dice.percent(if conditions.is_empty() { 70 } else { 35 }) {
            let scope = if dice.percent(30) { [&from.columns[..], outer].concat() } else { from.columns.clone() };
            conditions.push(self.condition(&scope, 2));
        }
        (if conditions.is_empty() { String::new() } else { format!(" WHERE {}", conditions.join(" AND ")) }, passed)
    }

    /// A comparison between two sides, mostly an equality.
    fn link(&self, left: &[Column], right: &[Column]) -> String {
        let of = self.any_type();
        let operator =
            if self.dice.percent(85) { "=" } else { self.dice.pick(&["<", ">=", "<>", "IS NOT DISTINCT FROM"]) };
        format!("{} {operator} {}", self.column(left, of), self.column(right, of))
    }

    /// So many joined sources, in any shape.
    fn from(&self, outer: &[Column], count: usize) -> Source {
        if count == 1 {
            return self.source(outer);
        }
        let (dice, on_left) = (&self.dice, if self.dice.percent(75) { count - 1 } else { 1 });
        let left = self.from(&[], on_left);
        let kind =
            *dice.pick(&["JOIN", "JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"]);
        let is_lateral =
            count - on_left == 1 && matches!(kind, "JOIN" | "LEFT JOIN") && left.rows <= 20 && dice.percent(12);
        let right = if is_lateral { self.derived(&left.columns, "LATERAL ") } else { self.from(&[], count - on_left) };
        let columns = [left.columns.clone(), right.columns.clone()].concat();
        let by_key = left.rows * right.rows > JOINED_ROWS_MAX || dice.percent(35);
        let mut on = match dice.below(10) {
            // PostgreSQL needs an equality for a full join.
            _ if by_key || kind == "FULL JOIN" => self.key_equality(&left, &right),
            0 if kind == "JOIN" => {
                return Source {
                    text: format!("({} CROSS JOIN {})", left.text, right.text),
                    columns,
                    rows: left.rows * right.rows,
                };
            }
            1 => self.condition(&columns, 1),
            _ => self.link(&left.columns, &right.columns),
        };
        match dice.below(10) {
            0..2 => on = format!("{on} AND {}", self.flat(|| self.condition(&columns, 1))),
            2 => {
                let column = dice.pick(&columns);
                on = format!("{on} AND {} = {}", column.text, literal(dice, column.of));
            }
            _ => {}
        }
        let rows = if by_key { left.rows.max(right.rows) } else { left.rows * right.rows / 4 };
        Source { text: format!("({} {kind} {} ON {on})", left.text, right.text), columns, rows }
    }

    /// An equality with a table's key on one side, and often on both.
    fn key_equality(&self, left: &Source, right: &Source) -> String {
        let key = |side: &Source| {
            let keys: Vec<_> = side.columns.iter().filter(|column| column.text.ends_with(".id")).cloned().collect();
            self.column(if keys.is_empty() { &side.columns } else { &keys }, Type::Int)
        };
        match self.dice.below(4) {
            0 => format!("{} = {}", key(left), self.column(&right.columns, Type::Int)),
            1 => format!("{} = {}", self.column(&left.columns, Type::Int), key(right)),
            _ => format!("{} = {}", key(left), key(right)),
        }
    }

    fn source(&self, outer: &[Column]) -> Source {
        let (dice, with) = (&self.dice, self.with.borrow().clone());
        if !with.is_empty() && dice.percent(50) {
            let alias = self.alias();
            return Source { text: format!("w {alias}"), columns: numbered_columns(&alias, &with), rows: 30 };
        }
        if dice.percent(15) && self.may_nest() {
            return self.derived(if dice.percent(20) { outer } else { &[] }, "");
        }
        let (table, alias) = (&TABLES[*dice.pick(&[0, 0, 0, 1, 1, 1, 2, 2, 3, 4])], self.alias());
        Source { text: format!("{} {alias}", table.name), columns: table_columns(&alias), rows: table.rows }
    }

    fn derived(&self, outer: &[Column], lateral: &str) -> Source {
        let (types, alias) = ([vec![Type::Int], self.types()].concat(), self.alias());
        let text = format!("{lateral}({}) {alias}", self.query(outer, &types, 2).0);
        Source { text, columns: numbered_columns(&alias, &types), rows: 25 }
    }
}

fn table_columns(alias: &str) -> Vec<Column> {
    COLUMNS.iter().map(|(name, of)| Column::new(format!("{alias}.{name}"), *of)).collect()
}

fn numbered_columns(alias: &str, types: &[Type]) -> Vec<Column> {
    types.iter().enumerate().map(|(at, of)| Column::new(format!("{alias}.c{at}"), *of)).collect()
}
