//! Privileges on large objects as the catalog shows them.

use catalog::large_object::shown_acl;
use types::Oid;

use super::host;
use crate::{Function, table::function, value::mismatch};

/// A stored list as aclitem[]. The name is one that no call can have.
static SHOWN: Function = function("large_object.acl", &[Oid::BYTEA], Oid(1034), |env, args| match args {
    [stored] => shown_acl(stored, &host(env)?.catalog()),
    _ => Err(mismatch(args)),
})
.stable();

/// The function behind `pg_largeobject_metadata.lomacl`.
pub fn large_object_acl() -> &'static Function {
    &SHOWN
}
