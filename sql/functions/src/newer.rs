//! Small functions of PostgreSQL 16 to 18. An application's own functions [hide them](crate::is_newer).

use std::cmp::Ordering;

use num_bigint::BigInt;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    ArrayValue, CastContext, Datum, Numeric, Oid, SqlType, TimeZone,
    compare::compare,
    datetime::{Now, ZoneName, add_to_timestamptz},
};

use crate::{
    EvalContext, Function, SetFunction, SetRows,
    json::{json_without_nulls, jsonb_without_nulls},
    number::{overflow, random},
    set::set,
    table::function,
    value::{ObjectId, mismatch, one, two},
};

const A: Oid = Oid::ANYARRAY;
const L: Oid = Oid::BOOL;
const F: Oid = Oid::FLOAT8;
const T: Oid = Oid::TEXT;
const Z: Oid = Oid::TIMESTAMPTZ;

/// An array with the slices of its first dimension in another order, or with fewer of them.
fn rearranged(array: &ArrayValue, change: impl FnOnce(&mut Vec<&[Datum]>)) -> ArrayValue {
    let Some(&(length @ 1.., lower)) = array.dims.first() else { return array.clone() };
    let mut slices: Vec<&[Datum]> = array.values.chunks(array.values.len() / length as usize).collect();
    change(&mut slices);
    let dims = [(slices.len() as i32, lower)].into_iter().chain(array.dims[1..].iter().copied());
    ArrayValue { element: array.element, dims: dims.filter(|_| !slices.is_empty()).collect(), values: slices.concat() }
}

fn shuffle(slices: &mut [&[Datum]]) {
    slices.sort_by_cached_key(|_| rand::random::<u64>());
}

fn sample(array: &ArrayValue, count: i32) -> SqlResult<ArrayValue> {
    let length = array.dims.first().map_or(0, |(length, _)| *length);
    if !(0..=length).contains(&count) {
        return Err(SqlError::new(
            SqlState::InvalidParameterValue,
            format!("sample size must be between 0 and {length}"),
        ));
    }
    let mut sample = rearranged(array, |slices| {
        shuffle(slices);
        slices.truncate(count as usize);
    });
    sample.dims.iter_mut().take(1).for_each(|(_, lower)| *lower = 1);
    Ok(sample)
}

/// Takes the array, whether it is to descend, and whether NULLs come first.
fn sort(_: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Array(array), flags @ ..] = args else { return Err(mismatch(args)) };
    if !array.element.has_order() {
        let message = format!(
            "could not identify a comparison function for type {}",
            types::type_names::type_name(array.element)
        );
        return Err(SqlError::new(SqlState::UndefinedFunction, message));
    }
    let [descends, nulls_first] = [flags.first(), flags.last()].map(|flag| matches!(flag, Some(Datum::Bool(true))));
    // Within a slice of several values, NULL is the greatest.
    let nulls_first = if array.dims.len() > 1 { descends } else { nulls_first };
    let order = |(a, b): (&Datum, &Datum)| match (a.is_null(), b.is_null()) {
        (false, false) if descends => compare(b, a),
        (false, false) => compare(a, b),
        (a, b) => (a != nulls_first).cmp(&(b != nulls_first)),
    };
    let order =
        |a: &&[Datum], b: &&[Datum]| a.iter().zip(*b).map(order).find(|order| order.is_ne()).unwrap_or(Ordering::Equal);
    Ok(Datum::Array(rearranged(array, |slices| slices.sort_by(order)).into()))
}

/// The zone of a name. An abbreviation stands for its offset at the instant.
pub(crate) fn calendar_zone(name: &str, instant: i64) -> SqlResult<TimeZone> {
    Ok(match crate::datetime::named_zone(name)? {
        ZoneName::Zone(zone) => zone,
        fixed => TimeZone::Fixed(fixed.offset_at(instant), String::new()),
    })
}

/// Takes an instant, an interval, and the zone in which days and months are added if not the session's.
fn date_add(env: &EvalContext, args: &[Datum], subtracts: bool) -> SqlResult<Datum> {
    let [Datum::TimestampTz(instant), Datum::Interval(interval), zone @ ..] = args else { return Err(mismatch(args)) };
    let zone = match zone {
        [Datum::Text(name)] => calendar_zone(name, *instant)?,
        _ => env.time_zone.clone(),
    };
    let interval = if subtracts { interval.neg()? } else { *interval };
    add_to_timestamptz(*instant, &interval, &zone).map(Datum::TimestampTz)
}

/// Takes the mean and the standard deviation, or fewer. By the transform of Box and Muller.
fn random_normal(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let number = |value: Option<&Datum>, default| if let Some(Datum::Float8(value)) = value { *value } else { default };
    let (radius, angle) = (random(env), random(env));
    let normal = (-2.0 * (1.0 - radius).ln()).sqrt() * (std::f64::consts::TAU * angle).sin();
    Ok(Datum::Float8(number(args.first(), 0.0) + number(args.get(1), 1.0) * normal))
}

/// A number between two bounds, which are included, with the larger of their scales.
fn random_between(env: &EvalContext, low: &Numeric, high: &Numeric) -> SqlResult<Numeric> {
    let invalid = |message| Err(SqlError::new(SqlState::InvalidParameterValue, message));
    let Some((width, scale)) = high.sub(low)?.to_big() else { return invalid("a bound cannot be NaN or infinity") };
    if width < BigInt::ZERO {
        return invalid("lower bound must be less than or equal to upper bound");
    }
    // With 64 bits to spare, the bias of the remainder cannot be measured.
    let words = (0..width.bits() / 32 + 3).map(|_| (random(env) * 32_f64.exp2()) as u32);
    low.add(&Numeric::from_big(BigInt::new(num_bigint::Sign::Plus, words.collect()) % (width + 1), scale))
}

fn random_integer<N: Into<i64> + TryFrom<i64>>(env: &EvalContext, low: N, high: N) -> SqlResult<N> {
    let drawn = random_between(env, &Numeric::from(low.into()), &Numeric::from(high.into()))?;
    drawn.to_i64().and_then(|drawn| N::try_from(drawn).ok()).ok_or_else(overflow)
}

fn is_assigned(c: char) -> bool {
    let is_private = matches!(c, '\u{e000}'..='\u{f8ff}' | '\u{f0000}'..='\u{ffffd}' | '\u{100000}'..='\u{10fffd}');
    is_private || unicode_normalization::char::is_public_assigned(c)
}

fn crc32(bytes: &[u8]) -> i64 {
    let mut crc = flate2::Crc::new();
    crc.update(bytes);
    crc.sum().into()
}

fn gamma(x: f64) -> SqlResult<f64> {
    match libm::tgamma(x) {
        0.0 => Err(SqlError::new(SqlState::NumericValueOutOfRange, "value out of range: underflow")),
        result if result.is_finite() || x.is_nan() || x == f64::INFINITY => Ok(result),
        _ => Err(overflow()),
    }
}

fn log_gamma(x: f64) -> SqlResult<f64> {
    Some(libm::lgamma(x)).filter(|result| result.is_finite() || !x.is_finite()).ok_or_else(overflow)
}

fn type_named(env: &EvalContext, name: &str) -> SqlResult<SqlType> {
    crate::system::host(env)?.type_named(env, name)
}

/// The classes of bad data, broken constraints, and bad syntax or names.
fn is_bad_input(error: &SqlError) -> bool {
    ["22", "23", "3F", "42"].iter().any(|class| error.code().starts_with(class))
}

/// Why a text is no value of a type, if it is none.
fn input_error(env: &EvalContext, text: &str, name: &str) -> SqlResult<Option<SqlError>> {
    let now = Now(env.transaction_time);
    match types::text::parse_datum(type_named(env, name)?, text, &env.format, now, CastContext::Assignment) {
        Err(error) if is_bad_input(&error) => Ok(Some(error)),
        other => other.map(|_| None),
    }
}

fn input_error_info(env: &EvalContext, args: &[Datum]) -> SqlResult<SetRows> {
    let [Datum::Text(text), Datum::Text(name)] = args else { return Err(mismatch(args)) };
    let error = input_error(env, text, name)?;
    let parts = error.as_ref().map(|error| {
        [Some(error.message()), error.fields().detail.as_deref(), error.fields().hint.as_deref(), Some(error.code())]
    });
    let names = types::names::known_names(&env.format)?;
    let row =
        parts.unwrap_or_default().map(|part| part.map_or(Datum::Null, |part| Datum::text(names.spell(part).as_ref())));
    Ok(Box::new(std::iter::once(Ok(row.to_vec()))))
}

fn type_modifier(env: &EvalContext, name: &str) -> SqlResult<Option<i32>> {
    match type_named(env, name) {
        Err(error) if error.state() == SqlState::UndefinedObject => Ok(None),
        found => found.map(|found| Some(if found.domain.is_invalid() { found.modifier } else { -1 })),
    }
}

fn base_type(env: &EvalContext, oid: Oid) -> SqlResult<Option<ObjectId>> {
    let catalog = crate::system::host(env)?.catalog();
    let exists = oid.type_info().is_some() || catalog.type_name(oid.element_type().unwrap_or(oid)).is_some();
    let domain = catalog.user_type(oid).and_then(|found| found.domain());
    Ok(exists.then(|| ObjectId(domain.map_or(oid, |domain| domain.base.oid).0)))
}

pub(crate) static ROWS: &[SetFunction] = &[SetFunction {
    volatility: catalog::Volatility::Stable,
    ..set(
        "pg_input_error_info",
        &[T, T],
        Oid::RECORD,
        |_| ["message", "detail", "hint", "sql_error_code"].map(|name| (name.to_owned(), SqlType::new(T))).into(),
        input_error_info,
    )
}];

/// Those whose names PostgreSQL 15 has with other arguments.
pub(crate) static OVERLOADS: &[Function] = &[
    function("json_strip_nulls", &[Oid::JSON, L], Oid::JSON, |_, args| two(args, json_without_nulls)),
    function("jsonb_strip_nulls", &[Oid::JSONB, L], Oid::JSONB, |_, args| two(args, jsonb_without_nulls)),
    function("random", &[Oid::INT4; 2], Oid::INT4, |env, args| {
        two(args, |low: i32, high: i32| random_integer(env, low, high))
    })
    .volatile(),
    function("random", &[Oid::INT8; 2], Oid::INT8, |env, args| {
        two(args, |low: i64, high: i64| random_integer(env, low, high))
    })
    .volatile(),
    function("random", &[Oid::NUMERIC; 2], Oid::NUMERIC, |env, args| {
        two(args, |low: &Numeric, high: &Numeric| random_between(env, low, high))
    })
    .volatile(),
    function("reverse", &[Oid::BYTEA], Oid::BYTEA, |_, args| {
        one(args, |bytes: &[u8]| Vec::from_iter(bytes.iter().rev().copied()))
    }),
];

pub(crate) static FUNCTIONS: &[Function] = &[
    function("array_reverse", &[A], A, |_, args| {
        one(args, |array: &ArrayValue| rearranged(array, |slices| slices.reverse()))
    }),
    function("array_sample", &[A, Oid::INT4], A, |_, args| two(args, sample)).volatile(),
    function("array_shuffle", &[A], A, |_, args| {
        one(args, |array: &ArrayValue| rearranged(array, |slices| shuffle(slices)))
    })
    .volatile(),
    function("array_sort", &[A], A, sort),
    function("array_sort", &[A, L], A, sort),
    function("array_sort", &[A, L, L], A, sort),
    function("casefold", &[T], T, |_, args| one(args, types::case::fold)),
    function("crc32", &[Oid::BYTEA], Oid::INT8, |_, args| one(args, crc32)),
    function("crc32c", &[Oid::BYTEA], Oid::INT8, |_, args| one(args, |bytes: &[u8]| i64::from(crc32c::crc32c(bytes)))),
    function("date_add", &[Z, Oid::INTERVAL], Z, |env, args| date_add(env, args, false)).stable(),
    function("date_add", &[Z, Oid::INTERVAL, T], Z, |env, args| date_add(env, args, false)),
    function("date_subtract", &[Z, Oid::INTERVAL], Z, |env, args| date_add(env, args, true)).stable(),
    function("date_subtract", &[Z, Oid::INTERVAL, T], Z, |env, args| date_add(env, args, true)),
    function("erf", &[F], F, |_, args| one(args, libm::erf)),
    function("erfc", &[F], F, |_, args| one(args, libm::erfc)),
    function("gamma", &[F], F, |_, args| one(args, gamma)),
    // The binder gives it the arguments of `json_record`.
    function("jsonb_populate_record_valid", &[Oid::ANYELEMENT, Oid::JSONB], L, |env, args| match (crate::json_record()
        .eval)(
        env, args
    ) {
        Err(error) if is_bad_input(&error) => Ok(Datum::Bool(false)),
        other => other.map(|_| Datum::Bool(true)),
    })
    .stable()
    .lenient(),
    function("lgamma", &[F], F, |_, args| one(args, log_gamma)),
    function("pg_basetype", &[Oid::REGTYPE], Oid::REGTYPE, |env, args| {
        one(args, |oid: ObjectId| base_type(env, Oid(oid.0)))
    })
    .stable(),
    function("pg_input_is_valid", &[T, T], L, |env, args| {
        two(args, |text: &str, name: &str| input_error(env, text, name).map(|error| error.is_none()))
    })
    .stable(),
    function("random_normal", &[], F, random_normal).volatile(),
    function("random_normal", &[F], F, random_normal).volatile(),
    function("random_normal", &[F, F], F, random_normal).volatile(),
    // No value is stored outside of its row.
    function("pg_column_toast_chunk_id", &[Oid::ANY], Oid::OID, |_, _| Ok(Datum::Null)).stable(),
    function("system_user", &[], T, |env, _| {
        let proven = crate::system::host(env)?.setting("sharddb.system_user");
        Ok(proven.filter(|proven| !proven.is_empty()).map_or(Datum::Null, Datum::text))
    })
    .stable(),
    function("unicode_assigned", &[T], L, |_, args| one(args, |text: &str| text.chars().all(is_assigned))),
    function("unicode_version", &[], T, |_, _| {
        let (major, minor, _) = unicode_normalization::UNICODE_VERSION;
        Ok(Datum::text(format!("{major}.{minor}")))
    }),
    function("xmltext", &[T], Oid::XML, |_, args| {
        one(args, |text: &str| {
            types::extended::Xml(types::xml::escape(text).replace("&#x0d;", "&#13;").replace('"', "&quot;").into())
        })
    }),
    function("to_regtypemod", &[T], Oid::INT4, |env, args| one(args, |name: &str| type_modifier(env, name))).stable(),
    function("to_bin", &[Oid::INT4], Oid::TEXT, |_, args| one(args, |number: i32| format!("{number:b}"))),
    function("to_bin", &[Oid::INT8], Oid::TEXT, |_, args| one(args, |number: i64| format!("{number:b}"))),
    function("to_oct", &[Oid::INT4], Oid::TEXT, |_, args| one(args, |number: i32| format!("{number:o}"))),
    function("to_oct", &[Oid::INT8], Oid::TEXT, |_, args| one(args, |number: i64| format!("{number:o}"))),
];

/// Those about parts of PostgreSQL that ShardDB does not have: its form of statistics, its WAL, its processes.
pub(crate) const UNSUPPORTED: [&str; 17] = [
    "icu_unicode_version",
    "pg_available_wal_summaries",
    "pg_clear_attribute_stats",
    "pg_clear_relation_stats",
    "pg_get_loaded_modules",
    "pg_get_wal_summarizer_state",
    "pg_log_standby_snapshot",
    "pg_ls_summariesdir",
    "pg_numa_available",
    "pg_restore_attribute_stats",
    "pg_restore_relation_stats",
    "pg_split_walfile_name",
    "pg_stat_get_backend_io",
    "pg_stat_get_backend_subxact",
    "pg_stat_get_backend_wal",
    "pg_stat_reset_backend_stats",
    "pg_sync_replication_slots",
];
