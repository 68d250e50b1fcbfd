//! Values of domains.

use types::{Datum, Oid, names::known_names};

use crate::{Function, table::function, value::mismatch};

/// The name is one that no call can have; stable, so that no shard is asked for it. NULL is checked, too.
static CHECK: Function =
    function("domain.check", &[Oid::ANYELEMENT, Oid::OID], Oid::ANYELEMENT, |env, args| match args {
        [value, Datum::Oid(domain), ..] => {
            known_names(&env.format)?.check_domain(Oid(*domain), value)?;
            Ok(value.clone())
        }
        _ => Err(mismatch(args)),
    })
    .lenient()
    .stable();

/// The function that makes a value one of a domain, whose OID is its second argument: it fails if the value breaks a constraint.
/// A third argument says whether a cast was written.
pub fn domain_check() -> &'static Function {
    &CHECK
}
