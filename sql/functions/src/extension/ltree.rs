//! Functions and operators of ltree: parts of paths, and which paths are above, below or as a pattern wants them.

use std::cmp::Ordering;

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    ArrayValue, Datum, Oid,
    extended::{Lquery, Ltree, Ltxtquery, Variant},
    interrupt::Polled,
};

use crate::{
    EvalContext, Function,
    compare::{answer, order, six},
    table::{function, operator},
    value::{mismatch, one, three, two},
};

const L: Oid = Oid::LTREE;
const Q: Oid = Oid::LQUERY;
const X: Oid = Oid::LTXTQUERY;
const LS: Oid = Oid::LTREE_ARRAY;
const QS: Oid = Oid::LQUERY_ARRAY;
const B: Oid = Oid::BOOL;
const I: Oid = Oid::INT4;
const T: Oid = Oid::TEXT;

/// Comparisons.
pub(super) static COMPARISONS: &[[Function; 6]] =
    &[six!([L, L], order; "ltree_eq", "ltree_ne", "ltree_lt", "ltree_le", "ltree_gt", "ltree_ge")];

/// Labels `from` to, but without, `to`.
fn between(tree: &Ltree, from: i32, to: i32) -> SqlResult<Ltree> {
    let labels: Vec<&str> = tree.labels().collect();
    match (usize::try_from(from), usize::try_from(to)) {
        (Ok(from), Ok(to)) if from < labels.len() && from <= to => Ok(Ltree::of(&labels[from..to.min(labels.len())])),
        _ => Err(SqlError::new(SqlState::InvalidParameterValue, "invalid positions")),
    }
}

fn level(tree: &Ltree) -> i32 {
    tree.labels().count() as i32
}

/// `length` labels from one on. Numbers below zero count from the end, and from there once more if that is not enough.
fn part(tree: &Ltree, from: i32, length: Option<i32>) -> SqlResult<Ltree> {
    let from_end = |number: i32| if number < 0 { number.saturating_add(level(tree)) } else { number };
    let from = from_end(from_end(from));
    let to = match length {
        None => i32::MAX,
        Some(length) if length < 0 => level(tree).saturating_add(length),
        Some(length) => from.saturating_add(length),
    };
    between(tree, from, to)
}

/// Where a path has another one as a part, from a label on; -1 for nowhere.
fn index(tree: &Ltree, wanted: &Ltree, from: i32) -> i32 {
    let (labels, wanted): (Vec<&str>, Vec<&str>) = (tree.labels().collect(), wanted.labels().collect());
    let from = if from < 0 { level(tree).saturating_add(from).max(0) } else { from };
    if wanted.is_empty() {
        return -1;
    }
    let found = labels.windows(wanted.len()).zip(0..).skip(from as usize).polled().find(|(part, _)| *part == wanted);
    found.map_or(-1, |(_, at)| at)
}

/// The longest path above all of some; `None` if one of them is empty, or there are none.
fn ancestor(trees: &[&Ltree]) -> Option<Ltree> {
    let (first, others) = trees.split_first()?;
    let mut common: Vec<&str> = first.labels().collect();
    common.pop()?;
    for other in others {
        let mut labels: Vec<&str> = other.labels().collect();
        labels.pop()?;
        let same = common.iter().zip(&labels).take_while(|(a, b)| a == b).count();
        common.truncate(same);
    }
    Some(Ltree::of(&common))
}

fn ancestor_of_arguments(_: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let trees: Option<Vec<&Ltree>> = args.iter().map(value).collect();
    let found = ancestor(&trees.ok_or_else(|| mismatch(args))?);
    Ok(found.map_or(Datum::Null, |tree| Datum::Extended(tree.into())))
}

fn value<V: Variant>(datum: &Datum) -> Option<&V> {
    match datum {
        Datum::Extended(value) => V::of(value),
        _ => None,
    }
}

fn join(first: &Ltree, second: &Ltree) -> Ltree {
    Ltree::of(&first.labels().chain(second.labels()).collect::<Vec<_>>())
}

/// Paths and their parts.
pub(super) static PATHS: &[Function] = &[
    function("subltree", &[L, I, I], L, |_, args| three(args, between)),
    function("subpath", &[L, I, I], L, |_, args| {
        three(args, |tree: &Ltree, from, length| part(tree, from, Some(length)))
    }),
    function("subpath", &[L, I], L, |_, args| two(args, |tree: &Ltree, from| part(tree, from, None))),
    function("index", &[L, L], I, |_, args| two(args, |tree: &Ltree, wanted: &Ltree| index(tree, wanted, 0))),
    function("index", &[L, L, I], I, |_, args| three(args, index)),
    function("nlevel", &[L], I, |_, args| one(args, level)),
    function("ltree2text", &[L], T, |_, args| one(args, |tree: &Ltree| tree.labels().collect::<Vec<_>>().join("."))),
    function("text2ltree", &[T], L, |_, args| one(args, Ltree::parse)),
    function("lca", &[LS], L, |_, args| one(args, |trees: &ArrayValue| Ok::<_, SqlError>(ancestor(&values(trees)?)))),
    function("lca", &[L; 2], L, ancestor_of_arguments),
    function("lca", &[L; 3], L, ancestor_of_arguments),
    function("lca", &[L; 4], L, ancestor_of_arguments),
    function("lca", &[L; 5], L, ancestor_of_arguments),
    function("lca", &[L; 6], L, ancestor_of_arguments),
    function("lca", &[L; 7], L, ancestor_of_arguments),
    function("lca", &[L; 8], L, ancestor_of_arguments),
    operator("ltree_addltree", "||", &[L, L], L, |_, args| two(args, join)),
    operator("ltree_addtext", "||", &[L, T], L, |_, args| {
        two(args, |first: &Ltree, second: &str| Ltree::parse(second).map(|second| join(first, &second)))
    }),
    operator("ltree_textadd", "||", &[T, L], L, |_, args| {
        two(args, |first: &str, second: &Ltree| Ltree::parse(first).map(|first| join(&first, second)))
    }),
];

/// Whether a path leads to another one, or is it.
fn is_above(tree: &Ltree, other: &Ltree) -> bool {
    let mut below = other.labels();
    tree.labels().all(|label| below.next() == Some(label))
}

fn is_below(tree: &Ltree, other: &Ltree) -> bool {
    is_above(other, tree)
}

fn fits(tree: &Ltree, pattern: &Lquery) -> bool {
    pattern.fits(tree)
}

fn has(tree: &Ltree, wanted: &Ltxtquery) -> bool {
    wanted.fits(tree)
}

fn fits_any(tree: &Ltree, patterns: &ArrayValue) -> SqlResult<bool> {
    Ok(values(patterns)?.into_iter().any(|pattern| fits(tree, pattern)))
}

/// Values of an array: 2202E for one with more dimensions than one, 22004 for NULLs.
fn values<V: Variant>(array: &ArrayValue) -> SqlResult<Vec<&V>> {
    if array.dims.len() > 1 {
        return Err(SqlError::new(SqlState::ArraySubscriptError, "array must be one-dimensional"));
    }
    let null = || SqlError::new(SqlState::NullValueNotAllowed, "array must not contain nulls");
    array.values.iter().map(|element| value(element).ok_or_else(null)).collect()
}

/// The first path of an array that passes a test.
fn first<W: ?Sized>(trees: &ArrayValue, wanted: &W, test: impl Fn(&Ltree, &W) -> bool) -> SqlResult<Option<Ltree>> {
    Ok(values(trees)?.into_iter().find(|tree| test(tree, wanted)).cloned())
}

fn some<W: ?Sized>(trees: &ArrayValue, wanted: &W, test: impl Fn(&Ltree, &W) -> bool) -> SqlResult<bool> {
    first(trees, wanted, test).map(|found| found.is_some())
}

fn some_fits_any(trees: &ArrayValue, patterns: &ArrayValue) -> SqlResult<bool> {
    let patterns: Vec<&Lquery> = values(patterns)?;
    some(trees, &patterns[..], |tree, patterns| patterns.iter().any(|pattern| fits(tree, pattern)))
}

/// Operators that look for paths.
pub(super) static SEARCH: &[Function] = &[
    operator("ltree_isparent", "@>", &[L, L], B, |_, args| two(args, is_above)),
    operator("ltree_risparent", "<@", &[L, L], B, |_, args| two(args, is_below)),
    operator("ltq_regex", "~", &[L, Q], B, |_, args| two(args, fits)),
    operator("ltq_rregex", "~", &[Q, L], B, |_, args| two(args, |wanted: &Lquery, tree: &Ltree| fits(tree, wanted))),
    operator("lt_q_regex", "?", &[L, QS], B, |_, args| two(args, fits_any)),
    operator("lt_q_rregex", "?", &[QS, L], B, |_, args| {
        two(args, |wanted: &ArrayValue, tree: &Ltree| fits_any(tree, wanted))
    }),
    operator("ltxtq_exec", "@", &[L, X], B, |_, args| two(args, has)),
    operator("ltxtq_rexec", "@", &[X, L], B, |_, args| two(args, |wanted: &Ltxtquery, tree: &Ltree| has(tree, wanted))),
];

/// The same over arrays of paths: whether there is one, or which is the first.
pub(super) static ARRAYS: &[Function] = &[
    operator("_ltree_isparent", "@>", &[LS, L], B, |_, args| {
        two(args, |trees: &ArrayValue, tree: &Ltree| some(trees, tree, is_above))
    }),
    operator("_ltree_r_isparent", "<@", &[L, LS], B, |_, args| {
        two(args, |tree: &Ltree, trees: &ArrayValue| some(trees, tree, is_above))
    }),
    operator("_ltree_risparent", "<@", &[LS, L], B, |_, args| {
        two(args, |trees: &ArrayValue, tree: &Ltree| some(trees, tree, is_below))
    }),
    operator("_ltree_r_risparent", "@>", &[L, LS], B, |_, args| {
        two(args, |tree: &Ltree, trees: &ArrayValue| some(trees, tree, is_below))
    }),
    operator("_ltq_regex", "~", &[LS, Q], B, |_, args| {
        two(args, |trees: &ArrayValue, wanted: &Lquery| some(trees, wanted, fits))
    }),
    operator("_ltq_rregex", "~", &[Q, LS], B, |_, args| {
        two(args, |wanted: &Lquery, trees: &ArrayValue| some(trees, wanted, fits))
    }),
    operator("_lt_q_regex", "?", &[LS, QS], B, |_, args| two(args, some_fits_any)),
    operator("_lt_q_rregex", "?", &[QS, LS], B, |_, args| {
        two(args, |wanted: &ArrayValue, trees: &ArrayValue| some_fits_any(trees, wanted))
    }),
    operator("_ltxtq_exec", "@", &[LS, X], B, |_, args| {
        two(args, |trees: &ArrayValue, wanted: &Ltxtquery| some(trees, wanted, has))
    }),
    operator("_ltxtq_rexec", "@", &[X, LS], B, |_, args| {
        two(args, |wanted: &Ltxtquery, trees: &ArrayValue| some(trees, wanted, has))
    }),
    operator("_ltree_extract_isparent", "?@>", &[LS, L], L, |_, args| {
        two(args, |trees: &ArrayValue, tree: &Ltree| first(trees, tree, is_above))
    }),
    operator("_ltree_extract_risparent", "?<@", &[LS, L], L, |_, args| {
        two(args, |trees: &ArrayValue, tree: &Ltree| first(trees, tree, is_below))
    }),
    operator("_ltq_extract_regex", "?~", &[LS, Q], L, |_, args| {
        two(args, |trees: &ArrayValue, wanted: &Lquery| first(trees, wanted, fits))
    }),
    operator("_ltxtq_extract_exec", "?@", &[LS, X], L, |_, args| {
        two(args, |trees: &ArrayValue, wanted: &Ltxtquery| first(trees, wanted, has))
    }),
];
