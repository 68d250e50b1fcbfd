//! Trigger functions that PostgreSQL brings along. A database gets one with the first trigger that calls it.

use catalog::{ArgumentMode, Language, Parallel, RoutineArgument, RoutineDescriptor, RoutineKind, Volatility};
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
    Some(trigger_function((Oid(oid), PG_CATALOG, name), BOOTSTRAP_ROLE, body))
}

/// The function of the extension moddatetime: sets the column that its argument names to the transaction's time.
pub(crate) fn moddatetime(oid: Oid, schema: Oid, owner: Oid) -> RoutineDescriptor {
    let body = "BEGIN
  IF (TG_WHEN, TG_OP, TG_LEVEL, TG_NARGS) <> ('BEFORE', 'UPDATE', 'ROW', 1) THEN
    RAISE 'moddatetime must be fired before UPDATE of a row, with one argument' USING ERRCODE = 'XX000';
  END IF;
  IF NOT EXISTS (SELECT FROM pg_catalog.pg_attribute
                 WHERE attrelid = TG_RELID AND attname = TG_ARGV[0] AND atttypid IN (1114, 1184)) THEN
    RAISE '\"%\" has no timestamp column \"%\"', TG_TABLE_NAME, TG_ARGV[0] USING ERRCODE = '09000';
  END IF;
  RETURN pg_catalog.jsonb_populate_record(NEW, pg_catalog.jsonb_build_object(TG_ARGV[0], pg_catalog.now()));
END";
    trigger_function((oid, schema, functions::MODDATETIME), owner, body.to_owned())
}

/// The functions of the extension lo, without OIDs. `lo_manage` unlinks the large object that a row no longer refers to.
pub(crate) fn lo_functions(schema: Oid, owner: Oid, lo: SqlType) -> [RoutineDescriptor; 2] {
    let body = "DECLARE was pg_catalog.jsonb := pg_catalog.to_jsonb(OLD); object pg_catalog.text := was ->> TG_ARGV[0];
BEGIN
  IF TG_LEVEL <> 'ROW' OR TG_NARGS < 1 OR NOT was ? TG_ARGV[0] THEN
    RAISE '%: must be fired for each row, with the name of a column', TG_NAME USING ERRCODE = 'XX000';
  END IF;
  IF object IS DISTINCT FROM pg_catalog.to_jsonb(NEW) ->> TG_ARGV[0] THEN
    PERFORM pg_catalog.lo_unlink(object::pg_catalog.oid);
  END IF;
  IF TG_OP = 'DELETE' THEN RETURN OLD; END IF;
  RETURN NEW;
END";
    let as_oid = RoutineDescriptor {
        arguments: vec![RoutineArgument { name: String::new(), mode: ArgumentMode::In, of: lo, default: None }],
        result: lo.base(),
        language: Language::Sql,
        volatility: Volatility::Immutable,
        strict: true,
        ..trigger_function((Oid::INVALID, schema, "lo_oid"), owner, "SELECT $1::pg_catalog.oid".to_owned())
    };
    [trigger_function((Oid::INVALID, schema, "lo_manage"), owner, body.to_owned()), as_oid]
}

pub(crate) fn trigger_function((oid, schema, name): (Oid, Oid, &str), owner: Oid, body: String) -> RoutineDescriptor {
    RoutineDescriptor {
        oid,
        schema,
        name: name.to_owned(),
        owner,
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
        event_triggers: Vec::new(),
        knows_refcursor: true,
        names: None,
        acl: None,
    }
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
