//! `pg_collation`.

use catalog::CollationDescriptor;
use types::{
    Datum, Oid,
    collation::{Collator, Provider, VERSION, builtin},
};

use crate::{Source, code, name, oid, rows::Rows};

/// Collations of libc from this OID on are for UTF-8 alone, whose number as an encoding this is.
const FIRST_OF_UTF8: Oid = Oid(12_340);
const UTF8: i32 = 6;

/// The version of a collation's sort keys; NULL for the order by bytes.
pub(crate) fn version(collator: Option<Collator<'_>>) -> Datum {
    collator.map_or(Datum::Null, |_| Datum::text(VERSION))
}

pub(crate) fn fill(source: &Source<'_>, rows: &mut Rows) {
    for known in builtin() {
        add(
            (known.oid, &known.name),
            (catalog_store::PG_CATALOG, catalog_store::BOOTSTRAP_ROLE),
            known.provider,
            [&known.locale; 2],
            rows,
        );
    }
    for schema in source.catalog.extended_schemas() {
        for CollationDescriptor { oid, name, owner, collate, ctype, icu, nondeterministic } in &schema.collations {
            let provider = if *icu { Provider::Icu } else { Provider::Libc };
            add((*oid, name), (schema.oid, *owner), provider, [collate, ctype], rows);
            rows.set([("collisdeterministic", Datum::Bool(!nondeterministic))]);
        }
    }
}

fn add(
    (number, own_name): (Oid, &str),
    (schema, owner): (Oid, Oid),
    provider: Provider,
    [collate, ctype]: [&str; 2],
    rows: &mut Rows,
) {
    rows.add([
        ("oid", oid(number)),
        ("collname", name(own_name)),
        ("collnamespace", oid(schema)),
        ("collowner", oid(owner)),
        ("collisdeterministic", Datum::Bool(true)),
        ("collencoding", Datum::Int4(if provider == Provider::Libc && number >= FIRST_OF_UTF8 { UTF8 } else { -1 })),
        ("collversion", version(Collator::new(collate, true).filter(|_| provider != Provider::Default))),
    ]);
    match provider {
        Provider::Default => rows.set([("collprovider", code('d'))]),
        Provider::Libc => rows.set([
            ("collprovider", code('c')),
            ("collcollate", Datum::text(collate)),
            ("collctype", Datum::text(ctype)),
        ]),
        Provider::Icu => rows.set([
            ("collprovider", code('i')),
            ("colliculocale", Datum::text(collate)),
            ("colllocale", Datum::text(collate)),
        ]),
    }
}
