//! Random expressions and conditions. A division is made only where WHERE, CASE, FILTER, a join or a correlation has left out the
//! zeros, so a query fails if it is computed for a row that does not reach it.

use super::{
    query::{Column, Generator, with_divisor},
    tables::{Type, literal},
};

const COMPARISONS: [&str; 8] = ["=", "=", "=", "<>", "<", "<=", ">", ">="];

/// Keys of a window's order, made of a small integer, each with the offsets of a RANGE frame. Times lie around midnight.
const RANGES: [(&str, [&str; 2]); 9] = [
    ("?", ["1", "2"]),
    ("?::smallint", ["0", "32767"]),
    ("? * 0.5", ["0.5", "1.25"]),
    ("?::float8", ["1.5", "'Infinity'"]),
    ("date '2024-01-30' + ?::int * 15", ["'15 days'", "'1 month'"]),
    ("timestamp '2024-01-01' + ? * interval '1 hour'", ["'1 hour'", "'150 min'"]),
    ("time '21:30' + ? * interval '1 hour'", ["'1 hour'", "'1 day 2 hours'"]),
    ("timetz '21:30+02' + ? * interval '1 hour'", ["'1 hour'", "'25 hours'"]),
    ("? * interval '10 days'", ["'10 days'", "'1 month'"]),
];

impl Generator {
    pub(super) fn any_type(&self) -> Type {
        *self.dice.pick(&[
            Type::Int,
            Type::Int,
            Type::Int,
            Type::Int,
            Type::Text,
            Type::Text,
            Type::Numeric,
            Type::Bool,
        ])
    }

    /// A column of a type, or else a literal.
    pub(super) fn column(&self, scope: &[Column], of: Type) -> String {
        let fitting: Vec<_> = scope.iter().filter(|column| column.of == of).collect();
        if fitting.is_empty() { literal(&self.dice, of) } else { self.dice.pick(&fitting).text.clone() }
    }

    pub(super) fn divisor(&self, scope: &[Column]) -> Option<String> {
        let divisors: Vec<_> = scope.iter().filter(|column| column.is_divisor).collect();
        (!divisors.is_empty()).then(|| self.dice.pick(&divisors).text.clone())
    }

    /// What fails if an integer is 0.
    fn division(&self, by: &str) -> String {
        if self.dice.percent(15) { format!("quotient({by})") } else { format!("(12 / {by})") }
    }

    fn null(of: Type) -> String {
        let name = match of {
            Type::Int => "int",
            Type::Text => "text",
            Type::Numeric => "numeric",
            Type::Bool => "bool",
        };
        format!("NULL::{name}")
    }

    pub(super) fn value(&self, scope: &[Column], of: Type, depth: usize) -> String {
        let (dice, inner) = (&self.dice, || self.value(scope, of, depth - 1));
        if let Some(divisor) = self.divisor(scope).filter(|_| of == Type::Int && dice.percent(45)) {
            return if depth > 0 && dice.percent(40) && self.may_nest() {
                self.scalar_subquery(scope, of)
            } else {
                self.division(&divisor)
            };
        }
        match if depth == 0 { dice.below(70) } else { dice.below(100) } {
            0..2 if of == Type::Int && depth > 0 => format!("same({})", inner()),
            2..6 if of == Type::Int && depth > 0 => {
                let column = self.column(scope, of);
                format!("CASE WHEN {column} <> 0 THEN {} END", self.value(&with_divisor(scope, &column), of, 1))
            }
            0..60 => self.column(scope, of),
            60..68 => literal(dice, of),
            68..70 => Self::null(of),
            70..77 => format!("coalesce({}, {})", inner(), inner()),
            77..80 => format!("nullif({}, {})", inner(), inner()),
            80..85 => format!("CASE WHEN {} THEN {} ELSE {} END", self.condition(scope, depth - 1), inner(), inner()),
            85..92 if self.may_nest() => self.scalar_subquery(scope, of),
            _ => match of {
                Type::Int | Type::Numeric => {
                    format!("({} {} {})", inner(), dice.pick(&["+", "-"]), self.value(scope, Type::Int, 0))
                }
                Type::Text => format!("({} || {})", inner(), inner()),
                Type::Bool => format!("({})", self.condition(scope, depth - 1)),
            },
        }
    }

    pub(super) fn condition(&self, scope: &[Column], depth: usize) -> String {
        let (dice, of) = (&self.dice, self.any_type());
        let (column, inner) = (self.column(scope, of), || self.condition(scope, depth - 1));
        let value = || self.value(scope, of, depth.min(1));
        let (compare, not) = (dice.pick(&COMPARISONS), dice.pick(&["", "NOT "]));
        match if depth == 0 { dice.below(60) } else { dice.below(100) } {
            0..17 => format!("{column} {compare} {}", literal(dice, of)),
            17..30 => format!("{} {compare} {}", value(), value()),
            30..33 => format!("{column} {compare} {column}"),
            33..35 => format!("{column} = coalesce({}, {column})", Self::null(of)),
            35..43 => format!("{} IS {not}NULL", value()),
            43..47 => format!("{column} IS {not}DISTINCT FROM {}", value()),
            47..50 => format!("{column} {not}IN ({})", dice.some(3, || literal(dice, of)).join(", ")),
            50..52 => format!("{column} {not}IN ({})", dice.some(3, || self.value(scope, of, 0)).join(", ")),
            52..55 => format!("{column} {not}BETWEEN {} AND {}", literal(dice, of), self.value(scope, of, 0)),
            55..57 => format!("{} {not}LIKE '{}'", self.column(scope, Type::Text), dice.pick(&["a%", "%a", "_"])),
            57..59 => {
                let row = || format!("({}, {})", self.value(scope, of, 0), self.value(scope, Type::Int, 0));
                format!("{} {compare} {}", row(), row())
            }
            59 => self.value(scope, Type::Bool, 0),
            60..70 => format!("({} AND {})", inner(), inner()),
            70..78 => format!("({} OR {})", inner(), inner()),
            78..81 => format!("NOT ({})", inner()),
            81..83 => format!("({}) IS {not}{}", inner(), dice.pick(&["TRUE", "FALSE", "UNKNOWN"])),
            _ if !self.may_nest() => inner(),
            83..90 => format!("{not}EXISTS ({})", self.subquery(scope, &[of])),
            90..96 => format!("{column} {not}IN ({})", self.subquery(scope, &[of])),
            96..97 => format!(
                "({column}, {}) {not}IN ({})",
                self.column(scope, Type::Int),
                self.subquery(scope, &[of, Type::Int])
            ),
            _ => format!("{column} {compare} {} ({})", dice.pick(&["ANY", "ALL"]), self.subquery(scope, &[of])),
        }
    }

    /// An aggregate whose value does not depend on the order of rows.
    pub(super) fn aggregate(&self, scope: &[Column], of: Type) -> String {
        let dice = &self.dice;
        let argument = |of| self.flat(|| self.value(scope, of, 1));
        let distinct = if dice.percent(20) { "DISTINCT " } else { "" };
        if of == Type::Int && dice.percent(10) {
            return self.guarded_aggregate(scope);
        }
        let call = match (of, dice.below(4)) {
            (Type::Bool, _) => format!("{}({})", dice.pick(&["bool_and", "bool_or"]), argument(of)),
            (_, 0) => format!("{}({})", dice.pick(&["min", "max"]), argument(of)),
            (Type::Int, 1) => "count(*)".to_owned(),
            (Type::Int, 2) => format!("count({distinct}{})", argument(self.any_type())),
            (Type::Int, _) => format!("sum({distinct}({})::int)", argument(of)),
            (Type::Numeric, _) => format!("sum({distinct}{})", argument(of)),
            (Type::Text, 1) => format!("string_agg({distinct}{0}, ',' ORDER BY {0})", self.column(scope, of)),
            (Type::Text, _) => format!("max({})", argument(of)),
        };
        if dice.percent(12) {
            format!("{call} FILTER (WHERE {})", self.flat(|| self.condition(scope, 0)))
        } else {
            call
        }
    }

    fn guarded_aggregate(&self, scope: &[Column]) -> String {
        let (name, column) = (self.dice.pick(&["min", "max", "count"]), self.column(scope, Type::Int));
        format!("{name}({}) FILTER (WHERE {column} <> 0)", self.division(&column))
    }

    /// A window function over whole groups of peers, which have no order among each other.
    pub(super) fn window(&self, scope: &[Column]) -> String {
        let dice = &self.dice;
        let function = match dice.below(6) {
            0 => "rank()".to_owned(),
            1 => "dense_rank()".to_owned(),
            2 => format!("count({})", self.column(scope, self.any_type())),
            3 => self.guarded_aggregate(scope),
            4 => format!("sum({}::int)", self.column(scope, Type::Int)),
            _ => format!("max({})", self.column(scope, Type::Int)),
        };
        let partition =
            if dice.percent(50) { format!("PARTITION BY {} ", dice.pick(scope).text) } else { String::new() };
        let (key, frame) = match (dice.below(5), dice.pick(&RANGES)) {
            (0..2, _) => (dice.pick(scope).text.clone(), String::new()),
            (2, _) => (dice.pick(scope).text.clone(), self.frame("GROUPS", &["0", "2"])),
            (_, (key, offsets)) => (key.replace('?', &self.column(scope, Type::Int)), self.frame("RANGE", offsets)),
        };
        format!("{function} OVER ({partition}ORDER BY {key}{}{frame})", self.direction())
    }

    fn frame(&self, unit: &str, offsets: &[&str]) -> String {
        let dice = &self.dice;
        // In their order: a frame's end is of no earlier kind than its start.
        let bound = |kind: usize| match kind {
            0 => "UNBOUNDED PRECEDING".to_owned(),
            1 => format!("{} PRECEDING", dice.pick(offsets)),
            2 => "CURRENT ROW".to_owned(),
            3 => format!("{} FOLLOWING", dice.pick(offsets)),
            _ => "UNBOUNDED FOLLOWING".to_owned(),
        };
        let start = dice.below(4);
        let end = start.max(1) + dice.below(5 - start.max(1));
        let excluded = dice.pick(&["", "", "", " EXCLUDE CURRENT ROW", " EXCLUDE GROUP", " EXCLUDE TIES"]);
        format!(" {unit} BETWEEN {} AND {}{excluded}", bound(start), bound(end))
    }

    pub(super) fn direction(&self) -> &'static str {
        self.dice.pick::<&str>(&["", "", " DESC", " NULLS FIRST", " DESC NULLS LAST"])
    }
}
