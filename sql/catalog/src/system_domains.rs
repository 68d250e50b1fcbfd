//! The domains of `information_schema`. Every database has them, and none stores them.

use std::sync::{Arc, LazyLock};

use types::{Oid, SqlType, UserType};

use crate::{Domain, DomainCheck, TypeDescriptor, TypeKind, rights::SYSTEM_OWNER};

/// The OID of their schema.
pub const INFORMATION_SCHEMA: Oid = Oid(13_000);

/// They have the last numbers of domains, from this one on. Part of the disk format, as their order is.
pub const FIRST_NUMBER: u32 = UserType::NUMBERS - 16;

static DOMAINS: LazyLock<Vec<Arc<TypeDescriptor>>> = LazyLock::new(|| {
    let domains = [
        ("cardinal_number", SqlType::new(Oid::INT4), Some(("cardinal_number_domain_check", "VALUE >= 0"))),
        ("character_data", SqlType::new(Oid::VARCHAR), None),
        ("sql_identifier", SqlType::new(Oid::NAME), None),
        ("time_stamp", SqlType::with_modifier(Oid::TIMESTAMPTZ, 2), None),
        ("yes_or_no", SqlType::with_modifier(Oid::VARCHAR, 3 + 4), Some(("yes_or_no_check", "VALUE IN ('YES', 'NO')"))),
    ];
    let described = domains.into_iter().zip(FIRST_NUMBER..).map(|((name, base, check), number)| {
        let check = check.map(|(name, expression)| DomainCheck {
            oid: Oid::INVALID,
            name: name.to_owned(),
            expression: expression.to_owned(),
            validated: true,
        });
        let default = (base.oid == Oid::TIMESTAMPTZ).then(|| "CURRENT_TIMESTAMP(2)".to_owned());
        let kind =
            TypeKind::Domain(Domain { base, not_null: false, default, collation: None, checks: Vec::from_iter(check) });
        let (oid, name) = (UserType::Domain.oid(number), name.to_owned());
        Arc::new(TypeDescriptor { oid, schema: INFORMATION_SCHEMA, name, owner: SYSTEM_OWNER, kind, acl: None })
    });
    described.collect()
});

pub fn all() -> &'static [Arc<TypeDescriptor>] {
    &DOMAINS
}

pub fn get(oid: Oid) -> Option<&'static Arc<TypeDescriptor>> {
    all().iter().find(|domain| domain.oid == oid)
}
