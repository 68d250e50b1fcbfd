//! Functions on boolean.

use types::Oid;

use crate::{Function, table::function, value::two};

/// The transition functions of bool_and and bool_or, which are callable as any other.
pub(crate) static FUNCTIONS: &[Function] = &[
    function("booland_statefunc", &[Oid::BOOL; 2], Oid::BOOL, |_, args| two(args, |a: bool, b: bool| a && b)),
    function("boolor_statefunc", &[Oid::BOOL; 2], Oid::BOOL, |_, args| two(args, |a: bool, b: bool| a || b)),
];
