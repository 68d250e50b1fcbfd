//! Trigger functions that PostgreSQL brings along. A database gets one with the first trigger that calls it.

use catalog::{Language, Parallel, RoutineDescriptor, RoutineKind, Volatility};
use catalog_store::{BOOTSTRAP_ROLE, PG_CATALOG};
use types::{Oid, SqlType};

/// OID, name and what it does, in PL/pgSQL.
const FUNCTIONS: [(u32, &str, &str); 3] = [
    (
        1291,
        "suppress_redundant_updates_trigger",
        "BEGIN IF NEW IS NOT DISTINCT FROM OLD THEN RETURN NULL; END IF; RETURN NEW; END",
    ),
    (3752, "tsvector_update_trigger", "TG_ARGV[1]"),
    (3753, "tsvector_update_trigger_column", "to_jsonb(NEW) ->> TG_ARGV[1]"),
];

/// The function of this name. For those of text search the table has the configuration only.
pub(crate) fn system_trigger_function(name: &str) -> Option<RoutineDescriptor> {
    let (oid, name, text) = FUNCTIONS.into_iter().find(|(_, known, _)| *known == name)?;
    let body = if text.starts_with("BEGIN") { text.to_owned() } else { search_body(text) };
    Some(RoutineDescriptor {
        oid: Oid(oid),
        schema: PG_CATALOG,
        name: name.to_owned(),
        owner: BOOTSTRAP_ROLE,
        kind: RoutineKind::Function,
        arguments: Vec::new(),
        result: SqlType::new(Oid::TRIGGER),
        returns_set: false,
        language: Language::PlPgSql,
        body,
        volatility: Volatility::Volatile,
        strict: false,
        security_definer: false,
        leakproof: false,
        parallel: Parallel::Safe,
        cost: 1.0,
        rows: 0.0,
        settings: Vec::new(),
        comment: None,
        depends_on: Vec::new(),
        aggregate: None,
        acl: None,
    })
}

/// Puts what the columns behind the first two arguments say into the column of the first one.
fn search_body(configuration: &str) -> String {
    format!(
        "DECLARE document text := '';
BEGIN
  FOR at IN 2 .. TG_NARGS - 1 LOOP
    document := document || ' ' || coalesce(to_jsonb(NEW) ->> TG_ARGV[at], '');
  END LOOP;
  RETURN jsonb_populate_record(NEW, jsonb_build_object(TG_ARGV[0], \
         to_tsvector(({configuration})::regconfig, document)::text));
END"
    )
}
