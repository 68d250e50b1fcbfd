//! Random expressions and conditions. None of them can fail, so the order of evaluation does not show.

use super::{
    query::{Column, Generator},
    tables::{Type, literal},
};

const COMPARISONS: [&str; 8] = ["=", "=", "=", "<>", "<", "<=", ">", ">="];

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
        match if depth == 0 { dice.below(70) } else { dice.below(100) } {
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

    /// A window function over whole groups of peers, which have no order among each other.
    pub(super) fn window(&self, scope: &[Column]) -> String {
        let function = match self.dice.below(4) {
            0 => "rank()".to_owned(),
            1 => "dense_rank()".to_owned(),
            2 => format!("count({})", self.column(scope, self.any_type())),
            _ => format!("max({})", self.column(scope, Type::Int)),
        };
        let partition =
            if self.dice.percent(60) { format!("PARTITION BY {} ", self.dice.pick(scope).text) } else { String::new() };
        format!("{function} OVER ({partition}ORDER BY {}{})", self.dice.pick(scope).text, self.direction())
    }

    pub(super) fn direction(&self) -> &'static str {
        self.dice.pick::<&str>(&["", "", " DESC", " NULLS FIRST", " DESC NULLS LAST"])
    }
}
