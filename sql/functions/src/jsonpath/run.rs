//! Evaluating a path.
//!
//! Every step takes one item and passes what it finds to the next. Who only asks whether there is anything gives no list
//! to collect in, and the search ends with the first find. Mistakes that a silent query passes over are told from those
//! that it reports all the same.

use std::sync::Arc;

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Numeric, interrupt,
    jsonpath::tree::{Arithmetic, Head, JsonPath, Path, Step},
};

use super::item::{Item, Piece};
use crate::EvalContext;

/// Why evaluation ended early.
pub(super) enum Fault {
    /// Passed over by silent queries; makes conditions unknown.
    Soft(SqlError),
    /// Always reported.
    Hard(SqlError),
}

/// Whether anything was found.
pub(super) type Found = Result<bool, Fault>;

/// Where finds go; `None` if only their existence counts.
pub(super) type List<'l> = Option<&'l mut Vec<Item>>;

/// A path with what it is evaluated over.
pub(crate) struct Query<'a> {
    pub(crate) path: &'a JsonPath,
    pub(crate) source: &'a Arc<str>,
    /// An object with the values of variables.
    pub(crate) variables: Option<&'a Arc<str>>,
    /// Mistakes in the structure of the data are no errors.
    pub(crate) silent: bool,
    /// The session's time zone may be used.
    pub(crate) uses_zone: bool,
    pub(crate) env: &'a EvalContext,
}

/// What a query that only asks for existence answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Found,
    Nothing,
    /// A mistake was passed over.
    Unknown,
}

/// An object whose parts know their place in it.
#[derive(Clone)]
pub(super) struct Base {
    pub(super) source: Option<Arc<str>>,
    pub(super) id: i64,
}

/// An evaluation under way.
pub(super) struct Run<'a> {
    pub(super) lax: bool,
    /// Members and elements that are missing are no mistakes.
    pub(super) forgiving: bool,
    root: Item,
    pub(super) current: Item,
    pub(super) base: Base,
    /// Number of the next object that is made.
    pub(super) next_id: i64,
    /// Length of the array around `last`.
    array_length: usize,
    variables: Option<&'a Arc<str>>,
    pub(super) uses_zone: bool,
    pub(super) env: &'a EvalContext,
}

impl Query<'_> {
    fn begin(&self) -> SqlResult<Run<'_>> {
        let root = Item::of(Piece::whole(self.source))?;
        if self.variables.is_some_and(|variables| !variables.starts_with('{')) {
            let detail = "Jsonpath parameters should be encoded as key-value pairs of \"vars\" object.";
            let error = SqlError::new(SqlState::InvalidParameterValue, "\"vars\" argument is not an object");
            return Err(error.with_detail(detail));
        }
        Ok(Run {
            lax: self.path.lax,
            forgiving: self.path.lax,
            current: root.clone(),
            root,
            base: Base { source: None, id: 0 },
            next_id: 1 + i64::from(self.variables.is_some()),
            array_length: 0,
            variables: self.variables,
            uses_zone: self.uses_zone,
            env: self.env,
        })
    }

    /// All items, or those before a mistake that was passed over.
    fn items(&self) -> SqlResult<(Vec<Item>, Outcome)> {
        let mut run = self.begin()?;
        let mut found = Vec::new();
        let root = run.root.clone();
        let outcome = match run.value(&self.path.root, &root, Some(&mut found)) {
            Ok(true) => Outcome::Found,
            Ok(false) => Outcome::Nothing,
            Err(Fault::Soft(_)) if self.silent => Outcome::Unknown,
            Err(Fault::Soft(error) | Fault::Hard(error)) => return Err(error),
        };
        Ok((found, outcome))
    }

    /// All items as jsonb.
    pub(crate) fn all(&self) -> SqlResult<Vec<String>> {
        let (items, _) = self.items()?;
        let show = |item: &Item| {
            let mut out = String::new();
            item.write(&mut out);
            out
        };
        Ok(items.iter().map(show).collect())
    }

    /// Whether there is any item.
    pub(crate) fn exists(&self) -> SqlResult<Outcome> {
        if !self.path.lax {
            // Without forgiveness a mistake behind the first item counts, too.
            let (items, outcome) = self.items()?;
            return Ok(match outcome {
                Outcome::Unknown => Outcome::Unknown,
                _ if items.is_empty() => Outcome::Nothing,
                _ => Outcome::Found,
            });
        }
        let mut run = self.begin()?;
        let root = run.root.clone();
        match run.value(&self.path.root, &root, None) {
            Ok(true) => Ok(Outcome::Found),
            Ok(false) => Ok(Outcome::Nothing),
            Err(Fault::Soft(_)) if self.silent => Ok(Outcome::Unknown),
            Err(Fault::Soft(error) | Fault::Hard(error)) => Err(error),
        }
    }

    /// The truth of a path that is a condition.
    pub(crate) fn truth(&self) -> SqlResult<Option<bool>> {
        let (items, _) = self.items()?;
        match &items[..] {
            [Item::Bool(truth)] => Ok(Some(*truth)),
            [Item::Null] => Ok(None),
            _ if self.silent => Ok(None),
            _ => Err(SqlError::new(SqlState::SingletonSqlJsonItemRequired, "single boolean result is expected")),
        }
    }
}

pub(super) fn soft(state: SqlState, message: impl Into<String>) -> Fault {
    Fault::Soft(SqlError::new(state, message))
}

impl Run<'_> {
    /// Evaluates a path from an item on.
    pub(super) fn value(&mut self, path: &Path, item: &Item, found: List<'_>) -> Found {
        let steps = &path.steps[..];
        match &path.head {
            Head::Null => self.literal(Item::Null, steps, found),
            Head::Bool(value) => self.literal(Item::Bool(*value), steps, found),
            Head::Number(value) => self.literal(Item::Number(value.clone()), steps, found),
            Head::Text(text) => self.literal(Item::Text(text.as_str().into()), steps, found),
            Head::Last => {
                let last = i64::try_from(self.array_length).unwrap_or(i64::MAX) - 1;
                self.literal(Item::Number(last.into()), steps, found)
            }
            Head::Variable(name) => {
                let (base, value) = (self.base.clone(), self.variable(name)?);
                let result = self.steps(steps, &value, found);
                self.base = base;
                result
            }
            Head::Root => {
                let (base, root) = (self.base.clone(), self.root.clone());
                self.base = Base { source: self.source_of(&root), id: 0 };
                let result = self.steps(steps, &root, found);
                self.base = base;
                result
            }
            Head::Current => {
                let current = self.current.clone();
                self.steps(steps, &current, found)
            }
            Head::Predicate(predicate) => {
                let truth = self.truth(predicate, item)?;
                self.literal(truth.map_or(Item::Null, Item::Bool), steps, found)
            }
            Head::Binary(operator, operands) => self.binary(*operator, operands, steps, item, found),
            Head::Sign(minus, operand) => self.sign(*minus, operand, steps, item, found),
        }
    }

    fn source_of(&self, item: &Item) -> Option<Arc<str>> {
        match item {
            Item::Array(piece) | Item::Object(piece) => Some(piece.source.clone()),
            _ => None,
        }
    }

    /// A value that is there whatever the data.
    fn literal(&mut self, value: Item, steps: &[Step], found: List<'_>) -> Found {
        self.steps(steps, &value, found)
    }

    fn variable(&mut self, name: &str) -> Result<Item, Fault> {
        let unknown = || {
            let message = format!("could not find jsonpath variable \"{name}\"");
            Fault::Hard(SqlError::new(SqlState::UndefinedObject, message))
        };
        // Operators know no variables: to them each is null.
        let Some(variables) = self.variables else { return Ok(Item::Null) };
        let object = Item::of(Piece::whole(variables)).map_err(Fault::Hard)?;
        let value = object.member(name).map_err(Fault::Hard)?.ok_or_else(unknown)?;
        self.base = Base { source: Some(variables.clone()), id: 1 };
        Ok(value)
    }

    /// Passes an item on to the next step, or to the list after the last one.
    pub(super) fn steps(&mut self, steps: &[Step], item: &Item, found: List<'_>) -> Found {
        interrupt::check().map_err(Fault::Hard)?;
        if steps.is_empty() {
            if let Some(found) = found {
                found.push(item.clone());
            }
            return Ok(true);
        }
        self.step(steps, item, found, self.lax)
    }

    /// Takes the first step. With `unwrap` it goes over the elements of an array where it is made for none.
    pub(super) fn step(&mut self, steps: &[Step], item: &Item, found: List<'_>, unwrap: bool) -> Found {
        interrupt::check().map_err(Fault::Hard)?;
        let (step, rest) = (&steps[0], &steps[1..]);
        let takes_arrays = matches!(
            step,
            Step::AnyElement
                | Step::Elements(_)
                | Step::Descendants(..)
                | Step::Method(types::jsonpath::tree::Method::Type | types::jsonpath::tree::Method::Size)
        );
        if unwrap && !takes_arrays && matches!(item, Item::Array(_)) {
            return self.each(steps, item, found, false);
        }
        match step {
            Step::Key(key) => self.key(key, rest, item, found),
            Step::AnyKey => match item {
                Item::Object(_) => self.each(rest, item, found, self.lax),
                _ => self.missing(
                    SqlState::SqlJsonObjectNotFound,
                    "jsonpath wildcard member accessor can only be applied to an object",
                ),
            },
            Step::AnyElement => match item {
                Item::Array(_) => self.each(rest, item, found, self.lax),
                _ if self.lax => self.steps(rest, item, found),
                _ => self.missing(
                    SqlState::SqlJsonArrayNotFound,
                    "jsonpath wildcard array accessor can only be applied to an array",
                ),
            },
            Step::Elements(places) => self.elements(places, rest, item, found),
            Step::Descendants(first, last) => {
                let (first, last) = (first.unwrap_or(u32::MAX), last.unwrap_or(u32::MAX));
                self.descendants(rest, item, found, (first, last))
            }
            Step::Filter(condition) => {
                let before = std::mem::replace(&mut self.current, item.clone());
                let truth = self.truth(condition, item);
                self.current = before;
                if truth? == Some(true) { self.steps(rest, item, found) } else { Ok(false) }
            }
            Step::Convert(conversion, arguments) => {
                let converted = super::convert::convert(self, conversion, arguments, item)?;
                self.steps(rest, &converted, found)
            }
            Step::Method(method) => self.method(*method, rest, item, found),
            Step::Datetime(template) => self.datetime(template.as_deref(), rest, item, found),
        }
    }

    /// A mistake in the data, unless such are forgiven.
    fn missing(&self, state: SqlState, message: impl Into<String>) -> Found {
        if self.forgiving { Ok(false) } else { Err(soft(state, message)) }
    }

    fn key(&mut self, key: &str, rest: &[Step], item: &Item, found: List<'_>) -> Found {
        if !matches!(item, Item::Object(_)) {
            let message = "jsonpath member accessor can only be applied to an object";
            return self.missing(SqlState::SqlJsonMemberNotFound, message);
        }
        match item.member(key).map_err(Fault::Hard)? {
            Some(value) => self.steps(rest, &value, found),
            None => {
                let message = format!("JSON object does not contain key \"{key}\"");
                self.missing(SqlState::SqlJsonMemberNotFound, message)
            }
        }
    }

    /// Goes on with every element or member of an item.
    pub(super) fn each(&mut self, steps: &[Step], item: &Item, mut found: List<'_>, unwrap: bool) -> Found {
        let mut any = false;
        for child in item.children().map_err(Fault::Hard)? {
            any = match (steps.is_empty(), found.as_deref_mut()) {
                (false, list) => self.step(steps, &child, list, unwrap)?,
                (true, Some(list)) => {
                    list.push(child);
                    true
                }
                (true, None) => true,
            };
            if any && found.is_none() {
                break;
            }
        }
        Ok(any)
    }

    fn elements(&mut self, places: &[(Path, Option<Path>)], rest: &[Step], item: &Item, mut found: List<'_>) -> Found {
        let array = match item {
            Item::Array(_) => item.children().map_err(Fault::Hard)?,
            _ if self.lax => vec![item.clone()],
            _ => {
                let message = "jsonpath array accessor can only be applied to an array";
                return self.missing(SqlState::SqlJsonArrayNotFound, message);
            }
        };
        let before = std::mem::replace(&mut self.array_length, array.len());
        let mut any = Ok(false);
        for place in places {
            any = self.range(place, &array, rest, item, found.as_deref_mut());
            if any.is_err() || (matches!(any, Ok(true)) && found.is_none()) {
                break;
            }
        }
        self.array_length = before;
        any
    }

    fn range(
        &mut self,
        (from, to): &(Path, Option<Path>),
        array: &[Item],
        rest: &[Step],
        item: &Item,
        mut found: List<'_>,
    ) -> Found {
        let from = self.index(from, item)?;
        let to = to.as_ref().map_or(Ok(from), |to| self.index(to, item))?;
        let length = i64::try_from(array.len()).unwrap_or(i64::MAX);
        if !self.forgiving && (from < 0 || from > to || to >= length) {
            return Err(soft(SqlState::InvalidSqlJsonSubscript, "jsonpath array subscript is out of bounds"));
        }
        let mut any = false;
        for at in from.max(0)..=to.min(length - 1) {
            let Some(element) = usize::try_from(at).ok().and_then(|at| array.get(at)) else { continue };
            any = self.steps(rest, element, found.as_deref_mut())?;
            if any && found.is_none() {
                break;
            }
        }
        Ok(any)
    }

    /// A subscript: a single number, cut to an integer.
    fn index(&mut self, path: &Path, item: &Item) -> Result<i64, Fault> {
        let mut found = Vec::new();
        self.value(path, item, Some(&mut found))?;
        let [Item::Number(number)] = &found[..] else {
            let message = "jsonpath array subscript is not a single numeric value";
            return Err(soft(SqlState::InvalidSqlJsonSubscript, message));
        };
        let index = number.trunc(0).to_i64().filter(|index| i32::try_from(*index).is_ok());
        let message = "jsonpath array subscript is out of integer range";
        index.ok_or_else(|| soft(SqlState::InvalidSqlJsonSubscript, message))
    }

    /// `.**`: the item itself, if level 0 is wanted, and what lies in it.
    fn descendants(&mut self, rest: &[Step], item: &Item, mut found: List<'_>, levels: (u32, u32)) -> Found {
        let mut any = false;
        if levels.0 == 0 {
            let before = std::mem::replace(&mut self.forgiving, true);
            let first = self.steps(rest, item, found.as_deref_mut());
            self.forgiving = before;
            any = first?;
            if any && found.is_none() {
                return Ok(true);
            }
        }
        match item {
            Item::Array(_) | Item::Object(_) => self.below(rest, item, found, levels, 1),
            _ => Ok(any),
        }
    }

    fn below(&mut self, steps: &[Step], item: &Item, mut found: List<'_>, levels: (u32, u32), level: u32) -> Found {
        let (first, last) = levels;
        let mut any = false;
        if level > last {
            return Ok(false);
        }
        for child in item.children().map_err(Fault::Hard)? {
            let inner = matches!(child, Item::Array(_) | Item::Object(_));
            let leaves_only = first == u32::MAX && last == u32::MAX;
            if level >= first || (leaves_only && !inner) {
                let before = std::mem::replace(&mut self.forgiving, true);
                let result = self.steps(steps, &child, found.as_deref_mut());
                self.forgiving = before;
                any = result?;
                if any && found.is_none() {
                    return Ok(true);
                }
            }
            if level < last && inner {
                any = self.below(steps, &child, found.as_deref_mut(), levels, level + 1)?;
                if any && found.is_none() {
                    return Ok(true);
                }
            }
        }
        Ok(any)
    }

    /// The items of an operand; in lax mode the elements of arrays among them.
    pub(super) fn operand(&mut self, path: &Path, item: &Item, unwrap: bool) -> Result<Vec<Item>, Fault> {
        let mut found = Vec::new();
        self.value(path, item, Some(&mut found))?;
        if !unwrap || !self.lax || !found.iter().any(|item| matches!(item, Item::Array(_))) {
            return Ok(found);
        }
        let mut all = Vec::with_capacity(found.len());
        for item in found {
            match item {
                Item::Array(_) => all.extend(item.children().map_err(Fault::Hard)?),
                item => all.push(item),
            }
        }
        Ok(all)
    }

    fn binary(
        &mut self,
        operator: Arithmetic,
        operands: &(Path, Path),
        steps: &[Step],
        item: &Item,
        found: List<'_>,
    ) -> Found {
        let left = self.operand(&operands.0, item, true)?;
        let right = self.operand(&operands.1, item, true)?;
        let (symbol, compute): (_, fn(&Numeric, &Numeric) -> SqlResult<Numeric>) = match operator {
            Arithmetic::Add => ("+", Numeric::add),
            Arithmetic::Subtract => ("-", Numeric::sub),
            Arithmetic::Multiply => ("*", Numeric::mul),
            Arithmetic::Divide => ("/", Numeric::div),
            Arithmetic::Remainder => ("%", Numeric::rem),
        };
        let not_single = |side: &str| {
            let message = format!("{side} operand of jsonpath operator {symbol} is not a single numeric value");
            soft(SqlState::SingletonSqlJsonItemRequired, message)
        };
        let [Item::Number(a)] = &left[..] else { return Err(not_single("left")) };
        let [Item::Number(b)] = &right[..] else { return Err(not_single("right")) };
        let value = compute(a, b).map_err(Fault::Soft)?;
        self.steps(steps, &Item::Number(value), found)
    }

    fn sign(&mut self, minus: bool, operand: &Path, steps: &[Step], item: &Item, mut found: List<'_>) -> Found {
        let mut any = false;
        for value in self.operand(operand, item, true)? {
            let Item::Number(number) = value else {
                if found.is_none() && steps.is_empty() {
                    continue;
                }
                let symbol = if minus { '-' } else { '+' };
                let message = format!("operand of unary jsonpath operator {symbol} is not a numeric value");
                return Err(soft(SqlState::SqlJsonNumberNotFound, message));
            };
            let value = Item::Number(if minus { number.neg() } else { number });
            if self.steps(steps, &value, found.as_deref_mut())? {
                any = true;
                if found.is_none() {
                    break;
                }
            }
        }
        Ok(any)
    }
}
