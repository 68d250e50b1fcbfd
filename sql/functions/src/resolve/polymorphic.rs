//! Polymorphic signatures: anyelement, anyarray, anyenum, anyrange and their like, "any", and the anycompatible family.
//!
//! The any* family wants one actual type everywhere: the element of the arrays, the bounds of the ranges, the ranges of
//! the multiranges. The anycompatible family converts its arguments to a common type, but for ranges, which stay as they
//! are.

use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, SqlType, type_names::type_name};

use super::{
    Candidate, Resolved,
    candidates::spread,
    common::{implicit, select_common},
};

/// Types that a signature may declare and no value has.
pub(super) fn is_pseudo(oid: Oid) -> bool {
    oid == Oid::ANY || family(oid).is_some()
}

/// The element type of an array type, or of int2vector and oidvector, which pass for arrays.
pub fn element_of(oid: Oid) -> Option<Oid> {
    match oid {
        Oid::INT2VECTOR => Some(Oid::INT2),
        Oid::OIDVECTOR => Some(Oid::OID),
        other => other.element_type(),
    }
}

/// How a polymorphic type is made from the type that its family is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Shape {
    Element,
    NonArray,
    Enum,
    Array,
    Range,
    Multirange,
}

/// The shape of a polymorphic type, and whether it is of the anycompatible family.
fn family(oid: Oid) -> Option<(Shape, bool)> {
    Some(match oid {
        Oid::ANYELEMENT => (Shape::Element, false),
        Oid::ANYNONARRAY => (Shape::NonArray, false),
        Oid::ANYENUM => (Shape::Enum, false),
        Oid::ANYARRAY => (Shape::Array, false),
        Oid::ANYRANGE => (Shape::Range, false),
        Oid::ANYMULTIRANGE => (Shape::Multirange, false),
        Oid::ANYCOMPATIBLE => (Shape::Element, true),
        Oid::ANYCOMPATIBLENONARRAY => (Shape::NonArray, true),
        Oid::ANYCOMPATIBLEARRAY => (Shape::Array, true),
        Oid::ANYCOMPATIBLERANGE => (Shape::Range, true),
        Oid::ANYCOMPATIBLEMULTIRANGE => (Shape::Multirange, true),
        _ => return None,
    })
}

/// A polymorphic type as declarations see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Polymorphic {
    /// Of the anycompatible family.
    pub compatible: bool,
    /// A range or multirange, which only another one of these tells.
    pub range: bool,
}

/// What kind of polymorphic type this is; `None` for every other type, also for "any".
pub fn polymorphic(oid: Oid) -> Option<Polymorphic> {
    let (shape, compatible) = family(oid)?;
    Some(Polymorphic { compatible, range: matches!(shape, Shape::Range | Shape::Multirange) })
}

/// Whether a polymorphic type may stand for another type.
pub fn stands_for(polymorphic: Oid, given: Oid) -> bool {
    family(polymorphic).is_some() && is_consistent(&[polymorphic], &[given])
}

/// What the types of one family stand for in a call.
#[derive(Debug, Default)]
struct Family {
    element: Option<Oid>,
    array: Option<Oid>,
    range: Option<Oid>,
    multirange: Option<Oid>,
    not_array: bool,
}

/// What the pseudo types of a call stand for.
#[derive(Debug, Default)]
struct Binding {
    exact: Family,
    compatible: Family,
}

/// Whether the given types agree with the polymorphic ones declared.
pub(super) fn is_consistent(declared: &[Oid], given: &[Oid]) -> bool {
    bind(declared, given).is_ok()
}

fn conflict(message: String, detail: Option<String>) -> SqlError {
    let error = SqlError::new(SqlState::DatatypeMismatch, message);
    match detail {
        Some(detail) => error.with_detail(detail),
        None => error,
    }
}

/// Sets a type once; a second, different one is an error.
fn unify(slot: &mut Option<Oid>, oid: Oid, declared: Oid) -> SqlResult<()> {
    match slot {
        Some(known) if *known != oid => {
            let detail = format!("{} versus {}", type_name(*known), type_name(oid));
            let message = format!("arguments declared \"{}\" are not all alike", type_name(declared));
            Err(conflict(message, Some(detail)))
        }
        _ => {
            *slot = Some(oid);
            Ok(())
        }
    }
}

fn wrong_shape(declared: Oid, shape: &str, given: Oid) -> SqlError {
    conflict(format!("argument declared {} is not {shape} but type {}", type_name(declared), type_name(given)), None)
}

fn bind(declared: &[Oid], given: &[Oid]) -> SqlResult<Binding> {
    let mut binding = Binding::default();
    let mut common: Vec<SqlType> = Vec::new();
    let mut any_compatible = false;
    for (declared, given) in declared.iter().zip(given) {
        let Some((shape, compatible)) = family(*declared) else { continue };
        any_compatible |= compatible;
        let family = if compatible { &mut binding.compatible } else { &mut binding.exact };
        family.not_array |= shape == Shape::NonArray;
        if *given == Oid::UNKNOWN {
            continue;
        }
        match shape {
            Shape::Element | Shape::NonArray if compatible => common.push(SqlType::new(*given)),
            Shape::Enum if !given.is_enum() => {
                let message = format!("type matched to anyenum is not an enum type: {}", type_name(*given));
                return Err(conflict(message, None));
            }
            Shape::Element | Shape::NonArray | Shape::Enum => unify(&mut family.element, *given, Oid::ANYELEMENT)?,
            // Only columns of the catalog have arrays of which nobody can tell what they are of.
            Shape::Array if *given == Oid::ANYARRAY && !compatible => family.array = Some(*given),
            Shape::Array => {
                let element = element_of(*given).ok_or_else(|| wrong_shape(*declared, "an array", *given))?;
                if compatible {
                    common.push(SqlType::new(element));
                } else {
                    unify(&mut family.array, *given, *declared)?;
                }
            }
            Shape::Range => {
                given.range_subtype().ok_or_else(|| wrong_shape(*declared, "a range type", *given))?;
                unify(&mut family.range, *given, *declared)?;
            }
            Shape::Multirange => {
                given.range_of_multirange().ok_or_else(|| wrong_shape(*declared, "a multirange type", *given))?;
                unify(&mut family.multirange, *given, *declared)?;
            }
        }
    }
    binding.exact.settle()?;
    if binding.exact.element.is_none() && declared.contains(&Oid::ANYENUM) {
        return Err(conflict("type matched to anyenum is not an enum type: unknown".to_owned(), None));
    }
    if any_compatible {
        binding.compatible.settle()?;
        binding.compatible.element = Some(bind_compatible(binding.compatible.element, &common)?);
    }
    binding.exact.check_element()?;
    binding.compatible.check_element()?;
    Ok(binding)
}

/// The common type of the anycompatible family: that of the ranges' bounds if there are any.
fn bind_compatible(bounds: Option<Oid>, types: &[SqlType]) -> SqlResult<Oid> {
    let no_common = |detail: Option<String>| {
        conflict("arguments of anycompatible family cannot be cast to a common type".to_owned(), detail)
    };
    let all: Vec<SqlType> = bounds.map(SqlType::new).into_iter().chain(types.iter().copied()).collect();
    let chosen =
        select_common(&all).map_err(|(a, b)| no_common(Some(format!("{} versus {}", type_name(a), type_name(b)))))?;
    let fits = all.iter().all(|other| implicit(other.oid, chosen)) && bounds.is_none_or(|bounds| bounds == chosen);
    if fits { Ok(chosen) } else { Err(no_common(None)) }
}

impl Family {
    /// Draws what one type says of the others, which must agree.
    fn settle(&mut self) -> SqlResult<()> {
        let derive = |slot: &mut Option<Oid>, from: (&str, Option<Oid>), to: &str| match (*slot, from.1) {
            (Some(known), Some(derived)) if known != derived => {
                let message = format!("argument declared {} is not consistent with argument declared {to}", from.0);
                let detail = format!("{} versus {}", type_name(derived), type_name(known));
                Err(conflict(message, Some(detail)))
            }
            (known, derived) => {
                *slot = known.or(derived);
                Ok(())
            }
        };
        derive(&mut self.range, ("anymultirange", self.multirange.and_then(Oid::range_of_multirange)), "anyrange")?;
        derive(&mut self.element, ("anyarray", self.array.and_then(element_of)), "anyelement")?;
        derive(&mut self.element, ("anyrange", self.range.and_then(Oid::range_subtype)), "anyelement")
    }

    fn check_element(&self) -> SqlResult<()> {
        match self.element {
            Some(element) if self.not_array && element.element_type().is_some() => {
                let message = format!("type matched to anynonarray is an array type: {}", type_name(element));
                Err(conflict(message, None))
            }
            _ => Ok(()),
        }
    }

    /// The concrete type of a shape; `None` if the call does not tell. What a range is made of does not tell the range.
    fn concrete(&self, shape: Shape) -> Option<Oid> {
        match shape {
            Shape::Element | Shape::NonArray | Shape::Enum => self.element,
            Shape::Array => self.array.or_else(|| self.element?.array_type()),
            Shape::Range => self.range,
            Shape::Multirange => self.multirange.or_else(|| self.range?.multirange_type()),
        }
    }
}

impl Binding {
    fn concrete(&self, declared: Oid) -> Option<Oid> {
        match family(declared) {
            Some((shape, true)) => self.compatible.concrete(shape),
            Some((shape, false)) => self.exact.concrete(shape),
            None => Some(declared),
        }
    }
}

/// What the polymorphic types of a signature stand for in one call.
#[derive(Debug, Default)]
pub struct ActualTypes(Binding);

impl ActualTypes {
    /// What they stand for where values of some types are given for declared ones.
    ///
    /// # Errors
    /// 42804 if the values do not agree.
    pub fn of_call(declared: &[Oid], given: &[Oid]) -> SqlResult<Self> {
        bind(declared, given).map(Self)
    }

    /// The type that a declared one has in this call.
    ///
    /// # Errors
    /// 42804 if the arguments do not tell.
    pub fn of(&self, declared: SqlType) -> SqlResult<SqlType> {
        if !is_pseudo(declared.oid) {
            return Ok(declared);
        }
        let open = || match self.0.exact.array {
            Some(Oid::ANYARRAY) => conflict("cannot determine element type of \"anyarray\" argument".to_owned(), None),
            _ => undetermined(),
        };
        self.0.concrete(declared.oid).map(SqlType::new).ok_or_else(open)
    }
}

fn undetermined() -> SqlError {
    conflict("could not determine polymorphic type because input has type unknown".to_owned(), None)
}

/// The types that arguments are converted to for a function, and what its polymorphic types stand for.
pub(super) fn actual_types(function: &impl Candidate, args: &[SqlType]) -> SqlResult<(Vec<SqlType>, ActualTypes)> {
    let declared = spread(function, args.len()).ok_or_else(|| SqlError::internal("call with a wrong arity"))?;
    let given: Vec<Oid> = args.iter().map(|arg| arg.oid).collect();
    let binding = bind(&declared, &given)?;
    let target = |(declared, given): (&Oid, &SqlType)| {
        let oid = match *declared {
            Oid::ANY if given.oid == Oid::UNKNOWN => Oid::TEXT,
            Oid::ANY => given.oid,
            declared => binding.concrete(declared).ok_or_else(undetermined)?,
        };
        Ok(if oid == given.oid { *given } else { SqlType::new(oid) })
    };
    let types = declared.iter().zip(args).map(target).collect::<SqlResult<Vec<_>>>()?;
    Ok((types, ActualTypes(binding)))
}

/// The call's types for the chosen function.
pub(super) fn instantiate<F: Candidate>(function: &'static F, args: &[SqlType]) -> SqlResult<Resolved<F>> {
    let (args, actual) = actual_types(function, args)?;
    let result = actual.of(SqlType::new(function.result()))?;
    Ok(Resolved { function, args, result })
}
