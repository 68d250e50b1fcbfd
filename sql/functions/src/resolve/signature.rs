//! Resolution among signatures that are no built-in functions' alone.

use sql_error::SqlResult;
use types::{Oid, SqlType};

use super::{ActualTypes, Candidate, chosen, polymorphic::actual_types};
use crate::{Extensions, Function, table};

/// Declared types of something that can be called.
#[derive(Clone, Debug)]
pub struct Signature {
    /// Types of the arguments; may be polymorphic.
    pub args: Vec<Oid>,
    /// With `Some`, any number of further arguments of this type.
    pub variadic: Option<Oid>,
    /// Declared result.
    pub result: Oid,
    /// Position in the caller's own list; `None` for a built-in function.
    pub at: Option<usize>,
}

impl Candidate for Signature {
    fn args(&self) -> &[Oid] {
        &self.args
    }

    fn variadic(&self) -> Option<Oid> {
        self.variadic
    }

    fn result(&self) -> Oid {
        self.result
    }
}

/// Signatures of the built-in scalar functions of a name, and of those that some extensions have.
pub fn signatures_of(name: &str, extensions: Extensions) -> Vec<Signature> {
    let signature = |function: &&'static Function| Signature {
        args: function.args.to_vec(),
        variadic: function.variadic,
        result: function.result,
        at: None,
    };
    // An application's own functions of the name hide the newer ones.
    let is_older = |function: &&&Function| {
        !crate::newer::OVERLOADS.iter().any(|newer| newer.name == name && newer.args == function.args)
    };
    table::functions_with(name, extensions).iter().filter(is_older).map(signature).collect()
}

/// The signature that a call means, the types its arguments are converted to, and what polymorphic types stand for.
///
/// # Errors
/// 42883 if none fits, 42725 if several fit equally.
pub fn resolve_signature<'s>(
    name: &str,
    signatures: &'s [Signature],
    args: &[SqlType],
) -> SqlResult<(&'s Signature, Vec<SqlType>, ActualTypes)> {
    let named: Vec<&Signature> = signatures.iter().collect();
    let signature = chosen(name, &named, args)?;
    let (types, actual) = actual_types(signature, args)?;
    Ok((signature, types, actual))
}
