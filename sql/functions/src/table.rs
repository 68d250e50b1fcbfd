//! All built-in functions and aggregates, and how they are found by name, operator and key.
//!
//! The tables are static, one slice a topic; the indexes over them are built at first use.

use std::{borrow::Cow, collections::HashMap, sync::LazyLock};

use catalog::Volatility;
use types::Oid;

use crate::{
    Aggregate, Extensions, Function, ScalarFn, SetFunction, aggregate, array, bits, boolean, builtin, casts, compare,
    datetime, enums, extension, geometry, hashes, image, json, money, network, number, order, range, search, send, set,
    system, template, text, transaction, uuids, xml,
};

/// Comparisons come six at a time.
static COMPARISONS: &[&[[Function; 6]]] = &[compare::INTEGERS, compare::TEXT, compare::ORDERED, datetime::COMPARE];

static TABLES: &[&[Function]] = &[
    hashes::HASHES,
    aggregate::COUNTERS,
    aggregate::RELATIONS,
    aggregate::SPREADS,
    aggregate::STATISTICS,
    compare::SINGLE,
    image::IMAGES,
    boolean::FUNCTIONS,
    number::INTEGER_ARITHMETIC,
    number::INTEGER,
    number::FLOAT_ARITHMETIC,
    number::FLOAT,
    number::DIVISORS,
    number::MATH,
    number::TRIGONOMETRY,
    number::NUMERIC_OPERATORS,
    number::NUMERIC,
    datetime::ARITHMETIC,
    datetime::INTERVAL,
    datetime::EXTRACT,
    datetime::MAKE,
    datetime::SPANS,
    datetime::NOW,
    datetime::OVERLAPS,
    datetime::OVERLAPS_TIMETZ,
    datetime::TRUNCATE,
    datetime::ZONES,
    array::BUILD,
    array::INSPECT,
    array::SEARCH,
    array::STRINGS,
    array::THRESHOLDS,
    enums::ENUMS,
    extension::DIGESTS,
    extension::UUIDS,
    bits::OPERATORS,
    bits::FUNCTIONS,
    network::OPERATORS,
    network::FUNCTIONS,
    network::HARDWARE,
    network::CONNECTION,
    money::SCALED,
    money::FUNCTIONS,
    range::RELATE,
    range::INSPECT,
    range::COMBINE,
    range::CONSTRUCTORS,
    range::MULTIRANGES,
    range::DISTANCES,
    geometry::PLACES,
    geometry::SIZES,
    geometry::CONTAIN,
    geometry::MEET,
    geometry::DIRECTIONS,
    geometry::DISTANCES,
    geometry::NEAREST,
    geometry::TRANSFORM,
    geometry::BUILD,
    geometry::INSPECT,
    transaction::LOG,
    transaction::TRANSACTIONS,
    transaction::CURRENT,
    json::ACCESS_OPERATORS,
    json::ACCESS,
    json::BUILD,
    json::CONTAIN,
    json::PATHS,
    json::PATH_OPERATORS,
    json::MODIFY,
    json::STRIP,
    json::RECORDS,
    search::VECTORS,
    search::QUERIES,
    search::TEXT_QUERIES,
    search::TEXTS,
    search::JSON,
    search::RANKS,
    system::SESSION,
    system::CONTROL,
    uuids::FUNCTIONS,
    crate::newer::FUNCTIONS,
    crate::newer::OVERLOADS,
    crate::type_sizes::FUNCTIONS,
    system::SIGNALS,
    system::LOCK_WAITS,
    system::INDEX_PROPERTIES,
    system::TYPE_OF,
    system::FORMAT,
    system::NAMES,
    system::VISIBLE,
    system::PRIVILEGES,
    system::COLUMN_PRIVILEGES,
    system::ROLES,
    system::SEQUENCE,
    system::DESCRIBE,
    system::FILES,
    system::SHARDS,
    system::DESCRIPTIONS,
    system::PARTITION,
    system::SATISFIES,
    system::VISIBLE_MEMBERS,
    system::TRIGGER,
    system::ROUTINE,
    system::SIZES,
    system::ACL,
    system::ADVISORY,
    system::NOTIFY,
    system::EXTREME,
    system::COUNT,
    template::WRITE,
    template::READ,
    xml::BUILD,
    xml::QUERY,
    template::NUMBERS,
    casts::CASTS,
    casts::FROM_TEXT,
    casts::TO_TEXT,
    text::CONCAT,
    text::LIKE,
    text::LIKE_OTHER,
    text::LENGTHS,
    text::PARTS,
    text::TRIMS,
    text::CHANGES,
    text::QUOTES,
    text::BYTES,
    text::ENCODINGS,
    text::CONVERT,
    text::NORMAL,
    order::ORDERS,
    order::CHOICES,
    order::PADDED,
    send::SEND,
    send::SEND_TEXT,
    text::REGEX_OPERATORS,
    text::INSPECT,
    text::REPLACE,
    text::SPLIT,
    text::SIMILAR,
];

static AGGREGATES: &[&[Aggregate]] = &[
    aggregate::COUNT,
    aggregate::SUM,
    aggregate::AVERAGE,
    aggregate::EXTREMES,
    aggregate::ANY_VALUE,
    aggregate::LOGIC,
    aggregate::COLLECT,
    aggregate::JSON,
    aggregate::NEWER_JSON,
    aggregate::VARIANCE,
    aggregate::REGRESSION,
    bits::AGGREGATES,
    money::AGGREGATES,
    range::AGGREGATES,
];

static SET_FUNCTIONS: &[&[SetFunction]] = &[
    set::SERIES,
    set::LISTS,
    set::JSON,
    set::PATHS,
    set::OBJECTS,
    set::PARTITIONS,
    set::ROUTINE,
    search::ROWS,
    system::KEYWORDS,
    system::OPTION_ROWS,
    system::ACL_ROWS,
    system::CHANNELS,
    transaction::RUNNING,
    xml::ROWS,
    crate::sql_json::ROWS,
    crate::newer::ROWS,
];

/// A strict, immutable function.
pub(crate) const fn function(name: &'static str, args: &'static [Oid], result: Oid, eval: ScalarFn) -> Function {
    Function {
        name,
        operator: None,
        args,
        variadic: None,
        result,
        strict: true,
        volatility: Volatility::Immutable,
        eval,
    }
}

/// A strict, immutable operator.
pub(crate) const fn operator(
    name: &'static str,
    symbol: &'static str,
    args: &'static [Oid],
    result: Oid,
    eval: ScalarFn,
) -> Function {
    Function { operator: Some(symbol), ..function(name, args, result, eval) }
}

/// Functions whose effect ends, or begins, with the transaction.
const OF_TRANSACTION: [&str; 2] = ["pg_notify", "set_config"];

impl Function {
    /// Whether a call belongs to the transaction that makes it: none may come after its commit.
    pub fn is_of_transaction(&self) -> bool {
        OF_TRANSACTION.contains(&self.name) || self.name.contains("advisory")
    }

    /// Also called with NULLs.
    pub(crate) const fn lenient(mut self) -> Self {
        self.strict = false;
        self
    }

    /// Depends only on its arguments, which is what functions are made as.
    pub(crate) const fn immutable(self) -> Self {
        self
    }

    /// Depends on the session.
    pub(crate) const fn stable(mut self) -> Self {
        self.volatility = Volatility::Stable;
        self
    }

    /// Depends on anything.
    pub(crate) const fn volatile(mut self) -> Self {
        self.volatility = Volatility::Volatile;
        self
    }

    /// Takes any number of further arguments.
    pub(crate) const fn variadic(mut self, of: Oid) -> Self {
        self.variadic = Some(of);
        self
    }
}

/// Every built-in function, operators among them, for `pg_proc` and `pg_operator`.
pub fn all_functions() -> impl Iterator<Item = &'static Function> {
    let comparisons = COMPARISONS.iter().flat_map(|table| table.as_flattened());
    comparisons.chain(TABLES.iter().flat_map(|table| table.iter()))
}

/// Every built-in aggregate, for `pg_proc` and `pg_aggregate`.
pub fn all_aggregates() -> impl Iterator<Item = &'static Aggregate> {
    AGGREGATES.iter().flat_map(|table| table.iter())
}

/// Every built-in ordered-set aggregate.
pub fn all_ordered_sets() -> impl Iterator<Item = &'static Aggregate> {
    aggregate::ORDERED.iter()
}

/// Every built-in set-returning function.
pub fn all_set_functions() -> impl Iterator<Item = &'static SetFunction> {
    SET_FUNCTIONS.iter().flat_map(|table| table.iter())
}

type Index<F> = HashMap<&'static str, Vec<&'static F>>;

fn index<F: 'static>(
    all: impl Iterator<Item = &'static F>,
    name: impl Fn(&'static F) -> Option<&'static str>,
) -> Index<F> {
    let mut index: Index<F> = HashMap::new();
    for function in all {
        if let Some(name) = name(function) {
            index.entry(name).or_default().push(function);
        }
    }
    index
}

static BY_NAME: LazyLock<Index<Function>> = LazyLock::new(|| index(all_functions(), |function| Some(function.name)));
static BY_SYMBOL: LazyLock<Index<Function>> = LazyLock::new(|| index(all_functions(), |function| function.operator));
static AGGREGATES_BY_NAME: LazyLock<Index<Aggregate>> =
    LazyLock::new(|| index(all_aggregates(), |aggregate| Some(aggregate.name)));
static SETS_BY_NAME: LazyLock<Index<SetFunction>> =
    LazyLock::new(|| index(all_set_functions(), |function| Some(function.name)));
static BY_KEY: LazyLock<HashMap<String, &'static Function>> = LazyLock::new(|| {
    // No call can name these, but the values of an UPDATE inside of WITH are computed by a query.
    let unnamed = [
        crate::array_assign(),
        crate::json_assign(),
        crate::hstore_assign(),
        crate::shape_assign(),
        crate::record_assign(),
    ];
    let all = all_functions()
        .chain(extension::extension_functions())
        .chain(unnamed)
        .chain(crate::collation::UNNAMED)
        .chain(crate::sql_json::FUNCTIONS);
    all.map(|function| (function.key(), function)).collect()
});
static AGGREGATES_BY_KEY: LazyLock<HashMap<String, &'static Aggregate>> = LazyLock::new(|| {
    let all = all_aggregates().chain(aggregate::ORDERED).chain(aggregate::COLLATED).chain(extension::aggregates());
    all.map(|aggregate| (aggregate.key(), aggregate)).collect()
});

/// Whether PostgreSQL has built-in functions of this name only after version 15. Applications made their own before, and these
/// hide the built-in ones.
pub fn is_newer(name: &str) -> bool {
    matches!(name, "any_value" | "uuid_extract_timestamp" | "uuid_extract_version" | "uuidv4" | "uuidv7")
        || aggregate::NEWER_JSON.iter().any(|newer| newer.name == name)
        || crate::newer::ROWS.iter().any(|newer| newer.name == name)
        || crate::newer::FUNCTIONS.iter().any(|newer| newer.name == name)
}

/// Functions of a name.
pub(crate) fn functions_named(name: &str) -> &'static [&'static Function] {
    BY_NAME.get(name).map_or(&[], Vec::as_slice)
}

/// Functions of a name, those of some extensions among them.
pub(crate) fn functions_with(name: &str, extensions: Extensions) -> Cow<'static, [&'static Function]> {
    extension::extended(functions_named(name), &extension::BY_NAME, name, extensions)
}

/// Functions of an operator symbol.
pub(crate) fn operators_named(symbol: &str, extensions: Extensions) -> Cow<'static, [&'static Function]> {
    // Other spellings.
    let symbol = match symbol {
        "!=" => "<>",
        "@@@" => "@@",
        symbol => symbol,
    };
    let built_in = BY_SYMBOL.get(symbol).map_or(&[][..], Vec::as_slice);
    extension::extended(built_in, &extension::BY_SYMBOL, symbol, extensions)
}

/// Aggregates of a name.
fn aggregates_named(name: &str) -> &'static [&'static Aggregate] {
    AGGREGATES_BY_NAME.get(name).map_or(&[], Vec::as_slice)
}

/// The same with those of some extensions.
pub(crate) fn aggregates_with(name: &str, extensions: Extensions) -> Cow<'static, [&'static Aggregate]> {
    extension::extended(aggregates_named(name), &extension::AGGREGATES_BY_NAME, name, extensions)
}

/// Ordered-set aggregates of a name.
pub(crate) fn ordered_sets_named(name: &str) -> Vec<&'static Aggregate> {
    aggregate::ORDERED.iter().filter(|aggregate| aggregate.name == name).collect()
}

/// Set-returning functions of a name.
fn set_functions_named(name: &str) -> &'static [&'static SetFunction] {
    SETS_BY_NAME.get(name).map_or(&[], Vec::as_slice)
}

/// The same with those of some extensions.
pub(crate) fn set_functions_with(name: &str, extensions: Extensions) -> Cow<'static, [&'static SetFunction]> {
    extension::extended(set_functions_named(name), &extension::SETS_BY_NAME, name, extensions)
}

/// The function with this key.
pub fn function_by_key(key: &str) -> Option<&'static Function> {
    BY_KEY.get(key).copied()
}

/// The aggregate with this key.
pub fn aggregate_by_key(key: &str) -> Option<&'static Aggregate> {
    AGGREGATES_BY_KEY.get(key).copied()
}

/// The set-returning function of a name with exactly these declared argument types. Whoever was allowed to call one of an extension
/// finds it.
pub fn set_function(name: &str, args: &[Oid]) -> Option<&'static SetFunction> {
    let added = extension::SETS_BY_NAME.get(name).into_iter().flatten().map(|(_, function)| *function);
    set_functions_named(name).iter().copied().chain(added).find(|function| function.args == args)
}

/// Whether there is a scalar function of this name.
pub fn is_scalar(name: &str) -> bool {
    !functions_named(name).is_empty()
}

/// Whether others notice the call of a function, or it waits for them, also if its transaction is rolled back. The gap that `nextval`
/// leaves does not count.
pub fn has_outside_effects(name: &str) -> bool {
    const OTHERS: [&str; 5] =
        ["setval", "pg_cancel_backend", "pg_terminate_backend", "pg_reload_conf", "pg_logical_emit_message"];
    name.starts_with("pg_sleep") || name.contains("advisory") || name.contains("_slot") || OTHERS.contains(&name)
}

/// Whether there is an aggregate of this name.
pub fn is_aggregate(name: &str) -> bool {
    !aggregates_named(name).is_empty()
}

/// Whether there is an ordered-set aggregate of this name, which is called with WITHIN GROUP.
pub fn is_ordered_set(name: &str) -> bool {
    aggregate::ORDERED.iter().any(|aggregate| aggregate.name == name)
}

/// Whether there is a set-returning function of this name.
pub fn is_set_returning(name: &str) -> bool {
    !set_functions_named(name).is_empty() || extension::SETS_BY_NAME.contains_key(name)
}

/// Whether this is one of the window functions that are no aggregates.
pub fn is_window(name: &str) -> bool {
    const NAMES: [&str; 11] = [
        "row_number",
        "rank",
        "dense_rank",
        "percent_rank",
        "cume_dist",
        "ntile",
        "lag",
        "lead",
        "first_value",
        "last_value",
        "nth_value",
    ];
    NAMES.contains(&name)
}

/// Functions that PostgreSQL has under this name, too: `numeric_sqrt` is `sqrt` over numeric.
pub(crate) fn namesakes(name: &str) -> Vec<&'static Function> {
    let others = |known: &&builtin::BuiltinFunction| {
        let is_same = |other: &&builtin::BuiltinFunction| other.source == known.source && other.args == known.args;
        let named = builtin::functions().iter().filter(is_same).flat_map(|other| functions_named(other.name));
        named.copied().find(|function| function.args == known.args)
    };
    builtin::functions_named(name).iter().filter_map(others).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn keys_are_unique() {
        let mut seen = HashSet::new();
        for key in all_functions().map(Function::key).chain(all_aggregates().map(Aggregate::key)) {
            assert!(seen.insert(key.clone()), "{key} twice");
        }
    }

    #[test]
    fn operators_have_one_or_two_operands() {
        for function in all_functions().filter(|function| function.operator.is_some()) {
            assert!(matches!(function.args.len(), 1 | 2), "{}", function.key());
        }
    }
}
