//! Paths in PostgreSQL's normal form: keys in quotes, operations in parentheses.

use std::fmt::{self, Display, Formatter, Write};

use super::tree::{Arithmetic, Comparison, Head, JsonPath, Path, Predicate, RegexFlags, Step};
use crate::json_scan::write_string as write_json_string;

/// How strongly an item binds, for the parentheses around operands.
const OR: u8 = 0;
const AND: u8 = 1;
const COMPARISON: u8 = 2;
const SUM: u8 = 3;
const PRODUCT: u8 = 4;
const SIGN: u8 = 5;
const ATOM: u8 = 6;

impl Display for JsonPath {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(if self.lax { "" } else { "strict " })?;
        path(f, &self.root, true)
    }
}

fn quoted(f: &mut Formatter<'_>, text: &str) -> fmt::Result {
    let mut out = String::new();
    write_json_string(text, &mut out);
    f.write_str(&out)
}

fn strength(path: &Path) -> u8 {
    match &path.head {
        Head::Predicate(inner) => predicate_strength(inner),
        Head::Binary(Arithmetic::Add | Arithmetic::Subtract, _) => SUM,
        Head::Binary(..) => PRODUCT,
        Head::Sign(..) => SIGN,
        _ => ATOM,
    }
}

fn predicate_strength(predicate: &Predicate) -> u8 {
    match predicate {
        Predicate::Or(_) => OR,
        Predicate::And(_) => AND,
        Predicate::Compare(..) | Predicate::StartsWith(..) => COMPARISON,
        _ => ATOM,
    }
}

/// An operand is in parentheses unless it binds more strongly than the operator.
fn operand(f: &mut Formatter<'_>, operand: &Path, operator: u8) -> fmt::Result {
    path(f, operand, strength(operand) <= operator)
}

fn open(f: &mut Formatter<'_>, parentheses: bool) -> fmt::Result {
    f.write_str(if parentheses { "(" } else { "" })
}

fn close(f: &mut Formatter<'_>, parentheses: bool) -> fmt::Result {
    f.write_str(if parentheses { ")" } else { "" })
}

fn path(f: &mut Formatter<'_>, path: &Path, parentheses: bool) -> fmt::Result {
    let stepped = !path.steps.is_empty();
    match &path.head {
        Head::Null => f.write_str("null")?,
        Head::Bool(value) => write!(f, "{value}")?,
        Head::Number(value) => {
            open(f, stepped)?;
            write!(f, "{value}")?;
            close(f, stepped)?;
        }
        Head::Text(text) => quoted(f, text)?,
        Head::Variable(name) => {
            f.write_char('$')?;
            quoted(f, name)?;
        }
        Head::Root => f.write_char('$')?,
        Head::Current => f.write_char('@')?,
        Head::Last => f.write_str("last")?,
        Head::Predicate(inner) => predicate(f, inner, parentheses || stepped)?,
        Head::Binary(operator, operands) => {
            let symbol = match operator {
                Arithmetic::Add => "+",
                Arithmetic::Subtract => "-",
                Arithmetic::Multiply => "*",
                Arithmetic::Divide => "/",
                Arithmetic::Remainder => "%",
            };
            let binds = strength(path);
            open(f, parentheses || stepped)?;
            operand(f, &operands.0, binds)?;
            write!(f, " {symbol} ")?;
            operand(f, &operands.1, binds)?;
            close(f, parentheses || stepped)?;
        }
        Head::Sign(minus, inner) => {
            open(f, parentheses || stepped)?;
            f.write_char(if *minus { '-' } else { '+' })?;
            operand(f, inner, SIGN)?;
            close(f, parentheses || stepped)?;
        }
    }
    path.steps.iter().try_for_each(|step| show_step(f, step))
}

fn show_step(f: &mut Formatter<'_>, step: &Step) -> fmt::Result {
    match step {
        Step::Key(key) => {
            f.write_char('.')?;
            quoted(f, key)
        }
        Step::AnyKey => f.write_str(".*"),
        Step::AnyElement => f.write_str("[*]"),
        Step::Elements(places) => {
            f.write_char('[')?;
            for (at, (from, to)) in places.iter().enumerate() {
                f.write_str(if at > 0 { "," } else { "" })?;
                path(f, from, false)?;
                if let Some(to) = to {
                    f.write_str(" to ")?;
                    path(f, to, false)?;
                }
            }
            f.write_char(']')
        }
        Step::Descendants(first, last) => descendants(f, *first, *last),
        Step::Filter(condition) => {
            f.write_str("?(")?;
            predicate(f, condition, false)?;
            f.write_char(')')
        }
        Step::Method(method) => write!(f, ".{}()", method.name()),
        Step::Convert(conversion, arguments) => {
            write!(f, ".{}({})", conversion.name, Vec::from_iter(arguments.iter().map(i32::to_string)).join(","))
        }
        Step::Datetime(None) => f.write_str(".datetime()"),
        Step::Datetime(Some(template)) => {
            f.write_str(".datetime(")?;
            quoted(f, template)?;
            f.write_char(')')
        }
    }
}

fn descendants(f: &mut Formatter<'_>, first: Option<u32>, last: Option<u32>) -> fmt::Result {
    match (first, last) {
        (Some(0), None) => f.write_str(".**"),
        (None, None) => f.write_str(".**{last}"),
        (Some(first), Some(last)) if first == last => write!(f, ".**{{{first}}}"),
        (None, Some(last)) => write!(f, ".**{{last to {last}}}"),
        (Some(first), None) => write!(f, ".**{{{first} to last}}"),
        (Some(first), Some(last)) => write!(f, ".**{{{first} to {last}}}"),
    }
}

fn predicate(f: &mut Formatter<'_>, shown: &Predicate, parentheses: bool) -> fmt::Result {
    let binds = predicate_strength(shown);
    let inner = |f: &mut Formatter<'_>, inner: &Predicate| predicate(f, inner, predicate_strength(inner) <= binds);
    match shown {
        Predicate::And(operands) | Predicate::Or(operands) => {
            open(f, parentheses)?;
            inner(f, &operands.0)?;
            f.write_str(if binds == AND { " && " } else { " || " })?;
            inner(f, &operands.1)?;
            close(f, parentheses)
        }
        Predicate::Not(negated) => {
            f.write_str("!(")?;
            predicate(f, negated, false)?;
            f.write_char(')')
        }
        Predicate::IsUnknown(tested) => {
            f.write_char('(')?;
            predicate(f, tested, false)?;
            f.write_str(") is unknown")
        }
        Predicate::Exists(tested) => {
            f.write_str("exists (")?;
            path(f, tested, false)?;
            f.write_char(')')
        }
        Predicate::Compare(comparison, a, b) => {
            let symbol = match comparison {
                Comparison::Equal => "==",
                Comparison::NotEqual => "!=",
                Comparison::Less => "<",
                Comparison::LessOrEqual => "<=",
                Comparison::Greater => ">",
                Comparison::GreaterOrEqual => ">=",
            };
            infix(f, a, symbol, b, parentheses)
        }
        Predicate::StartsWith(whole, start) => infix(f, whole, "starts with", start, parentheses),
        Predicate::LikeRegex { input, pattern, flags } => {
            open(f, parentheses)?;
            operand(f, input, ATOM)?;
            f.write_str(" like_regex ")?;
            quoted(f, pattern)?;
            show_flags(f, *flags)?;
            close(f, parentheses)
        }
    }
}

fn infix(f: &mut Formatter<'_>, a: &Path, symbol: &str, b: &Path, parentheses: bool) -> fmt::Result {
    open(f, parentheses)?;
    operand(f, a, COMPARISON)?;
    write!(f, " {symbol} ")?;
    operand(f, b, COMPARISON)?;
    close(f, parentheses)
}

fn show_flags(f: &mut Formatter<'_>, flags: RegexFlags) -> fmt::Result {
    if flags == RegexFlags::default() {
        return Ok(());
    }
    f.write_str(" flag \"")?;
    for (set, letter) in [(flags.ignore_case, 'i'), (flags.dot_all, 's'), (flags.lines, 'm'), (flags.quote, 'q')] {
        if set {
            f.write_char(letter)?;
        }
    }
    f.write_char('"')
}
