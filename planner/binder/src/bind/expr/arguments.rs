//! Arguments given by name, and arrays of arguments (VARIADIC).

use plan::Expr;
use resolver::data_types::array_of;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, SqlType};

use crate::bind::Binder;

/// Names of a function's parameters, with the defaults of those that have one.
type Parameters = &'static [(&'static str, Option<Default>)];

/// A parameter's default.
#[derive(Clone, Copy)]
enum Default {
    Integer,
    Float,
    Bool(bool),
    /// jsonb without members.
    Object,
    /// There is a form of the function without it and those behind it.
    Absent,
}

const fn plain(name: &'static str) -> (&'static str, Option<Default>) {
    (name, None)
}

const fn number(name: &'static str) -> (&'static str, Option<Default>) {
    (name, Some(Default::Integer))
}

/// Parameters of the built-in functions that have names for them.
fn parameters(function: &str) -> Option<Parameters> {
    Some(match function {
        "make_interval" => {
            const {
                &[
                    number("years"),
                    number("months"),
                    number("weeks"),
                    number("days"),
                    number("hours"),
                    number("mins"),
                    ("secs", Some(Default::Float)),
                ]
            }
        }
        "make_date" => const { &[plain("year"), plain("month"), plain("day")] },
        "make_time" => const { &[plain("hour"), plain("min"), plain("sec")] },
        "make_timestamp" => {
            const { &[plain("year"), plain("month"), plain("mday"), plain("hour"), plain("min"), plain("sec")] }
        }
        "make_timestamptz" => {
            const {
                &[
                    plain("year"),
                    plain("month"),
                    plain("mday"),
                    plain("hour"),
                    plain("min"),
                    plain("sec"),
                    ("timezone", Some(Default::Absent)),
                ]
            }
        }
        "jsonb_set" => {
            const {
                &[
                    plain("jsonb_in"),
                    plain("path"),
                    plain("replacement"),
                    ("create_if_missing", Some(Default::Bool(true))),
                ]
            }
        }
        "jsonb_insert" => {
            const { &[plain("jsonb_in"), plain("path"), plain("replacement"), ("insert_after", Some(Default::Bool(false)))] }
        }
        "jsonb_set_lax" => {
            const {
                &[
                    plain("jsonb_in"),
                    plain("path"),
                    plain("replacement"),
                    ("create_if_missing", Some(Default::Bool(true))),
                    ("null_value_treatment", Some(Default::Absent)),
                ]
            }
        }
        _ if function.starts_with("jsonb_path_") => {
            const {
                &[
                    plain("target"),
                    plain("path"),
                    ("vars", Some(Default::Object)),
                    ("silent", Some(Default::Bool(false))),
                ]
            }
        }

        "random_normal" => const { &[("mean", Some(Default::Float)), ("stddev", Some(Default::Absent))] },
        "parse_ident" => const { &[plain("str"), ("strict", Some(Default::Bool(true)))] },
        _ => return None,
    })
}

/// The same for functions with an overload for each number of arguments.
fn of_overload(function: &str, count: usize, names: &[String]) -> Option<Vec<(&'static str, Option<Default>)>> {
    let all = match function {
        "array_sort" => "array descending nulls_first",
        "random" => "min max",
        "json_strip_nulls" | "jsonb_strip_nulls" => "target strip_in_arrays",
        "regexp_count" => "string pattern start flags",
        "regexp_instr" => "string pattern start N endoption flags subexpr",
        "regexp_like" | "regexp_match" | "regexp_matches" | "regexp_split_to_array" | "regexp_split_to_table" => {
            "string pattern flags"
        }
        "regexp_replace" if count == 4 && names.iter().any(|name| name == "flags") => {
            "string pattern replacement flags"
        }
        "regexp_replace" => "string pattern replacement start N flags",
        "regexp_substr" => "string pattern start N flags subexpr",
        _ => return None,
    };
    Some(all.split(' ').take(count).map(plain).collect())
}

impl Default {
    fn expr(self) -> Option<Expr> {
        let (value, oid) = match self {
            Self::Integer => (Datum::Int4(0), Oid::INT4),
            Self::Float => (Datum::Float8(0.0), Oid::FLOAT8),
            Self::Bool(value) => (Datum::Bool(value), Oid::BOOL),
            Self::Object => (Datum::Jsonb("{}".into()), Oid::JSONB),
            Self::Absent => return None,
        };
        Some(Expr::Constant { value, sql_type: SqlType::new(oid) })
    }
}

/// Arguments in the order of the parameters; the last ones have names.
pub(super) fn in_order(function: &str, args: Vec<Expr>, names: &[String]) -> SqlResult<Vec<Expr>> {
    let unknown = || {
        let message = format!("function {function} with these named arguments does not exist");
        SqlError::new(SqlState::UndefinedFunction, message)
    };
    let parameters = parameters(function)
        .map(<[_]>::to_vec)
        .or_else(|| of_overload(function, args.len(), names))
        .ok_or_else(unknown)?;
    let mut places: Vec<Option<Expr>> = vec![None; parameters.len()];
    let positional = args.len() - names.len();
    for (at, arg) in args.into_iter().enumerate() {
        let place = match at.checked_sub(positional) {
            None => at,
            Some(at) => parameters.iter().position(|(name, _)| *name == names[at]).ok_or_else(unknown)?,
        };
        match places.get_mut(place) {
            Some(free @ None) => *free = Some(arg),
            Some(Some(_)) => {
                let message = format!("argument name \"{}\" used more than once", parameters[place].0);
                return Err(SqlError::new(SqlState::SyntaxError, message));
            }
            None => return Err(unknown()),
        }
    }
    let mut ordered = Vec::with_capacity(places.len());
    for (place, (_, default)) in places.into_iter().zip(parameters) {
        match place.or_else(|| default.and_then(Default::expr)) {
            Some(arg) => ordered.push(arg),
            None if matches!(default, Some(Default::Absent)) => break,
            None => return Err(unknown()),
        }
    }
    Ok(ordered)
}

/// `VARIADIC array` as the elements of the array, where these can be told before the statement runs.
pub(super) fn spread(mut args: Vec<Expr>) -> SqlResult<Vec<Expr>> {
    let array = args.pop();
    match array {
        Some(Expr::Array { elements, .. })
            if elements.iter().all(|item| item.sql_type().oid.element_type().is_none()) =>
        {
            args.extend(elements);
        }
        Some(Expr::Constant { value: Datum::Array(array), .. }) => {
            let sql_type = SqlType::new(array.element);
            args.extend(array.values.iter().map(|value| Expr::Constant { value: value.clone(), sql_type }));
        }
        Some(other) if other.sql_type().oid.element_type().is_none() && other.sql_type().oid != Oid::UNKNOWN => {
            return Err(SqlError::new(SqlState::DatatypeMismatch, "VARIADIC argument must be an array"));
        }
        _ => return Err(SqlError::unsupported("VARIADIC with an array that is not spelled out")),
    }
    Ok(args)
}

/// The same for a built-in function. To one that takes no further arguments the array is an argument like others.
pub(super) fn spread_for(function: &str, args: Vec<Expr>) -> SqlResult<Vec<Expr>> {
    let elements = spread(args.clone())?;
    let given: Vec<SqlType> = elements.iter().map(Expr::sql_type).collect();
    let is_variadic = || {
        functions::signatures_of(function, std::default::Default::default())
            .iter()
            .any(|known| known.variadic.is_some())
    };
    Ok(if functions::resolve_function(function, &given).is_ok() && !is_variadic() { args } else { elements })
}

impl Binder<'_> {
    /// A call with `VARIADIC array` whose elements are not known before the statement runs; `None` where they are.
    pub(super) fn call_with_array(&mut self, name: &str, args: &[Expr]) -> SqlResult<Option<Expr>> {
        let Some((array, fixed)) = args.split_last() else { return Ok(None) };
        let element = array.sql_type().oid.element_type();
        let known = match array {
            Expr::Array { elements, .. } => !elements.is_empty(),
            Expr::Constant { value: Datum::Array(array), .. } => !array.values.is_empty(),
            _ => false,
        };
        let (Some(element), false) = (element, known) else { return Ok(None) };
        let given: Vec<SqlType> = fixed.iter().map(Expr::sql_type).chain([SqlType::new(element)]).collect();
        let found = functions::resolve_function(name, &given)?;
        if found.function.variadic.is_none() {
            return Ok(None);
        }
        let key = Expr::Constant { value: Datum::text(found.function.key()), sql_type: SqlType::new(Oid::TEXT) };
        let mut all = vec![key];
        for (arg, target) in fixed.iter().zip(&found.args) {
            all.push(self.argument(arg.clone(), *target)?);
        }
        all.push(match found.args.last() {
            Some(target) if target.oid != element && target.oid != Oid::ANY => {
                self.coerce(array.clone(), array_of(*target)?, types::CastContext::Implicit)?
            }
            _ => array.clone(),
        });
        Ok(Some(Expr::Call { function: functions::variadic_spread(), args: all, sql_type: found.result }))
    }
}

/// Arguments without parameters of type void: by those drivers say where a function's result goes.
pub(super) fn inputs(mut args: Vec<Expr>) -> Vec<Expr> {
    args.retain(|arg| !matches!(arg, Expr::Parameter { sql_type, .. } if sql_type.oid == Oid::VOID));
    args
}
