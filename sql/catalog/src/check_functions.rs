//! The functions that check tables and indexes: `sharddb_check`, and those of the extension amcheck. The session carries them out.

use std::sync::Arc;

use types::{Oid, SqlType};

use crate::{
    Catalog, Descriptor, Language, Parallel, RoutineDescriptor,
    rights::{Acl, AclItem, Privileges},
    session_functions::of_records,
};

pub const SHARDDB_CHECK: &str = "sharddb_check";
/// No object of PostgreSQL has it, and it lies below those of extensions' access methods.
const SHARDDB_CHECK_OID: u32 = 14_900;

/// The extension's name.
pub const AMCHECK: &str = "amcheck";

/// Its functions with their options. Each has a form for every prefix of those.
const AMCHECK_FUNCTIONS: [(&str, &[&str]); 2] = [
    ("bt_index_check", &["heapallindexed", "checkunique"]),
    ("bt_index_parent_check", &["heapallindexed", "rootdescend", "checkunique"]),
];

pub(crate) fn sharddb_check() -> RoutineDescriptor {
    let text = |name| (name, Oid::TEXT);
    let inputs = [("relation", Oid::REGCLASS), ("keys_per_second", Oid::INT4)];
    let outputs = [
        text("table_name"),
        text("object_name"),
        text("problem"),
        ("count", Oid::INT8),
        text("detail"),
        text("repair"),
    ];
    let mut function = of_records((SHARDDB_CHECK, SHARDDB_CHECK_OID), &inputs, &outputs);
    function.arguments[1].default = Some("0".to_owned());
    RoutineDescriptor { returns_set: true, rows: 10.0, ..function }
}

/// The privileges that amcheck's functions begin with: only their owner may call them.
pub fn amcheck_acl(owner: Oid) -> Acl {
    let grant = AclItem { grantee: owner, grantor: owner, granted: Privileges::EXECUTE, grantable: Privileges::NONE };
    [grant].into_iter().collect()
}

/// The routines that CREATE EXTENSION amcheck puts into a schema, still without OIDs.
pub fn amcheck_functions(schema: Oid, owner: Oid) -> Vec<RoutineDescriptor> {
    let form = |name: &str, options: &[&str]| {
        let options = options.iter().map(|option| (*option, Oid::BOOL));
        let inputs: Vec<_> = [("index", Oid::REGCLASS)].into_iter().chain(options).collect();
        RoutineDescriptor {
            schema,
            owner,
            result: SqlType::new(Oid::VOID),
            body: name.to_owned(),
            parallel: Parallel::Restricted,
            acl: Some(amcheck_acl(owner)),
            ..of_records((name, 0), &inputs, &[])
        }
    };
    let mut functions = Vec::new();
    for (name, options) in AMCHECK_FUNCTIONS {
        functions.extend((0..=options.len()).map(|count| form(name, &options[..count])));
    }
    functions
}

impl Catalog {
    /// The functions that have come with an extension, if that is amcheck.
    pub fn amcheck_members(&self, extension: &str) -> Vec<Arc<RoutineDescriptor>> {
        if extension != AMCHECK {
            return Vec::new();
        }
        let member = |object: &Descriptor| match object {
            Descriptor::Routine(routine) if routine.is_of_amcheck() => Some(Arc::clone(routine)),
            _ => None,
        };
        self.objects().filter_map(member).collect()
    }
}

impl RoutineDescriptor {
    /// Whether it is a function of amcheck, under whatever name. CREATE FUNCTION refuses such a body.
    pub fn is_of_amcheck(&self) -> bool {
        self.language == Language::Internal && AMCHECK_FUNCTIONS.iter().any(|(name, _)| *name == self.body)
    }
}
