//! Built-in functions that need the session or its transaction. They are called as routines of the catalog are.

use std::{
    collections::HashMap,
    sync::{Arc, LazyLock},
};

use types::{Oid, SqlType};

use crate::{
    ArgumentMode, Language, Parallel, RoutineArgument, RoutineDescriptor, RoutineKind, Volatility, check_functions,
    large_object,
};

const TEXTS: Oid = Oid(1009);

/// Name, OID, arguments and result of those that answer one value, beside the functions on large objects.
const OF_VALUES: [(&str, u32, &[Oid], Oid); 8] = [
    ("query_to_xml", 2924, &[Oid::TEXT, Oid::BOOL, Oid::BOOL, Oid::TEXT], Oid::XML),
    ("pg_current_wal_lsn", 2849, &[], Oid::PG_LSN),
    ("pg_current_wal_insert_lsn", 2852, &[], Oid::PG_LSN),
    ("pg_current_wal_flush_lsn", 3330, &[], Oid::PG_LSN),
    ("pg_export_snapshot", 3809, &[], Oid::TEXT),
    ("pg_logical_emit_message", 3577, &[Oid::BOOL, Oid::TEXT, Oid::TEXT], Oid::PG_LSN),
    ("pg_logical_emit_message", 3578, &[Oid::BOOL, Oid::TEXT, Oid::BYTEA], Oid::PG_LSN),
    ("pg_drop_replication_slot", 3780, &[Oid::NAME], Oid::VOID),
];

const OBJECT_ADDRESS: [(&str, Oid); 3] = [("classid", Oid::OID), ("objid", Oid::OID), ("objsubid", Oid::INT4)];

const DDL_COMMANDS: [(&str, Oid); 6] = [
    ("command_tag", Oid::TEXT),
    ("object_type", Oid::TEXT),
    ("schema_name", Oid::TEXT),
    ("object_identity", Oid::TEXT),
    ("in_extension", Oid::BOOL),
    ("command", Oid::TEXT),
];

const DROPPED_OBJECTS: [(&str, Oid); 9] = [
    ("original", Oid::BOOL),
    ("normal", Oid::BOOL),
    ("is_temporary", Oid::BOOL),
    ("object_type", Oid::TEXT),
    ("schema_name", Oid::TEXT),
    ("object_name", Oid::TEXT),
    ("object_identity", Oid::TEXT),
    ("address_names", TEXTS),
    ("address_args", TEXTS),
];

/// The functions behind the statistics views of relations: the name after `pg_stat_get_`, the OID, and the column that has the value
/// for a table and for an index.
const OF_STATISTICS: [(&str, u32, &str, Option<&str>); 13] = [
    ("numscans", 1928, "seq_scan", Some("idx_scan")),
    ("tuples_returned", 1929, "seq_tup_read", Some("idx_tup_read")),
    // PostgreSQL counts with the table only what bitmap scans fetch, and there are none.
    ("tuples_fetched", 1930, "0", Some("idx_tup_fetch")),
    ("tuples_inserted", 1931, "n_tup_ins", None),
    ("tuples_updated", 1932, "n_tup_upd", None),
    ("tuples_deleted", 1933, "n_tup_del", None),
    ("last_analyze_time", 2783, "last_analyze", None),
    ("last_autoanalyze_time", 2784, "last_autoanalyze", None),
    ("live_tuples", 2878, "n_live_tup", None),
    ("dead_tuples", 2879, "n_dead_tup", None),
    ("analyze_count", 3056, "analyze_count", None),
    ("autoanalyze_count", 3057, "autoanalyze_count", None),
    ("mod_since_analyze", 3177, "n_mod_since_analyze", None),
];

static BY_NAME: LazyLock<HashMap<String, Vec<Arc<RoutineDescriptor>>>> = LazyLock::new(|| {
    let of_objects = [
        set_of_objects("pg_event_trigger_ddl_commands", 4568, &DDL_COMMANDS),
        set_of_objects("pg_event_trigger_dropped_objects", 3566, &DROPPED_OBJECTS),
    ];
    let mut by_name = HashMap::<_, Vec<_>>::new();
    let of_values =
        large_object::FUNCTIONS.into_iter().chain(OF_VALUES).map(routine).chain(OF_STATISTICS.map(of_statistics));
    for function in of_values
        .chain(of_objects)
        .chain(of_replication())
        .chain(SLOT_READERS.map(slot_reader))
        .chain(of_text_search())
        .chain(of_the_server())
        .chain([check_functions::sharddb_check(), get_acl(), sequence_data()])
    {
        by_name.entry(function.name.clone()).or_default().push(Arc::new(function));
    }
    by_name
});

/// The functions of this name.
pub fn functions_named(name: &str) -> impl Iterator<Item = &Arc<RoutineDescriptor>> {
    BY_NAME.get(name).into_iter().flatten()
}

/// A function without arguments whose rows begin with the address of an object.
fn set_of_objects(name: &str, oid: u32, columns: &[(&str, Oid)]) -> RoutineDescriptor {
    let function = of_records((name, oid), &[], &[&OBJECT_ADDRESS, columns].concat());
    RoutineDescriptor { returns_set: true, rows: 100.0, ..function }
}

fn of_statistics((name, oid, of_table, of_index): (&str, u32, &str, Option<&str>)) -> RoutineDescriptor {
    let read = |column: &str, view: &str, key: &str| {
        format!("(SELECT {column} FROM pg_catalog.pg_stat_all_{view} WHERE {key} OPERATOR(pg_catalog.=) $1), ")
    };
    let (result, otherwise) = if name.ends_with("_time") { (Oid::TIMESTAMPTZ, "NULL") } else { (Oid::INT8, "0") };
    let of_index = of_index.map(|column| read(column, "indexes", "indexrelid")).unwrap_or_default();
    RoutineDescriptor {
        language: Language::Sql,
        body: format!("SELECT coalesce({of_index}{}{otherwise})", read(of_table, "tables", "relid")),
        volatility: Volatility::Stable,
        ..routine((&format!("pg_stat_get_{name}"), oid, &[Oid::OID], result))
    }
}

fn get_acl() -> RoutineDescriptor {
    const LISTS: [(&str, &str); 9] = [
        ("class", "rel"),
        ("database", "dat"),
        ("default_acl", "defacl"),
        ("language", "lan"),
        ("largeobject_metadata", "lom"),
        ("namespace", "nsp"),
        ("proc", "pro"),
        ("tablespace", "spc"),
        ("type", "typ"),
    ];
    let arms = LISTS.map(|(table, prefix)| {
        let class = table.trim_end_matches("_metadata");
        format!("WHEN $1 = 'pg_{class}'::regclass THEN (SELECT {prefix}acl FROM pg_{table} WHERE oid = $2) ")
    });
    let of_column = "SELECT attacl FROM pg_attribute WHERE attrelid = $2 AND attnum = $3";
    RoutineDescriptor {
        language: Language::Sql,
        body: format!("SELECT CASE WHEN $3 <> 0 THEN ({of_column}) {}END", arms.concat()),
        volatility: Volatility::Stable,
        settings: vec![("search_path".to_owned(), "pg_catalog, pg_temp".to_owned())],
        ..routine(("pg_get_acl", 6385, &[Oid::OID, Oid::OID, Oid::INT4], Oid(1034)))
    }
}

fn sequence_data() -> RoutineDescriptor {
    of_records(
        ("pg_get_sequence_data", 6427),
        &[("sequence_oid", Oid::REGCLASS)],
        &[("last_value", Oid::INT8), ("is_called", Oid::BOOL)],
    )
}

/// Those that run a query of the caller's, which may end in a semicolon or a comment.
fn of_text_search() -> [RoutineDescriptor; 3] {
    let statistics = |oid, inputs: &[(&str, Oid)], entries: &str, weights: &str| RoutineDescriptor {
        language: Language::PlPgSql,
        body: format!(
            "BEGIN RETURN QUERY EXECUTE pg_catalog.format($query$
                SELECT lexeme, pg_catalog.count(*)::int, pg_catalog.sum(entries)::int
                FROM (SELECT w.lexeme, {entries} AS entries FROM (%s\n) q (v), pg_catalog.unnest(q.v) w) s
                WHERE entries > 0 GROUP BY 1 ORDER BY 1 DESC
            $query$, pg_catalog.rtrim($1, '; \t\n')) USING {weights}; END"
        ),
        returns_set: true,
        rows: 10_000.0,
        ..of_records(("ts_stat", oid), inputs, &[("word", Oid::TEXT), ("ndoc", Oid::INT4), ("nentry", Oid::INT4)])
    };
    let inputs = [("query", Oid::TEXT), ("weights", Oid::TEXT)];
    let all = "coalesce(pg_catalog.cardinality(w.positions), 1)";
    let weighted = format!(
        "CASE WHEN $1 !~* '[abcd]' THEN {all}
        ELSE (SELECT pg_catalog.count(*) FROM pg_catalog.unnest(w.weights) u WHERE pg_catalog.strpos($1, u) > 0) END"
    );
    let rewrite = RoutineDescriptor {
        language: Language::PlPgSql,
        body: "DECLARE result tsquery := $1; target tsquery; substitute tsquery; BEGIN
            FOR target, substitute IN EXECUTE $2 LOOP
                result := coalesce(pg_catalog.ts_rewrite(result, target, substitute), result);
            END LOOP;
            RETURN result; END"
            .to_owned(),
        ..routine(("ts_rewrite", 3685, &[Oid::TSQUERY, Oid::TEXT], Oid::TSQUERY))
    };
    [statistics(3689, &inputs[..1], all, "''"), statistics(3690, &inputs, &weighted, "pg_catalog.upper($2)"), rewrite]
}

fn of_the_server() -> [RoutineDescriptor; 3] {
    let columns = [("name", Oid::TEXT), ("size", Oid::INT8), ("modification", Oid::TIMESTAMPTZ)];
    let files = |oid, inputs: &[(&str, Oid)]| RoutineDescriptor {
        returns_set: true,
        rows: 20.0,
        ..of_records(("pg_ls_tmpdir", oid), inputs, &columns)
    };
    let control = [
        ("pg_control_version", Oid::INT4),
        ("catalog_version_no", Oid::INT4),
        ("system_identifier", Oid::INT8),
        ("pg_control_last_modified", Oid::TIMESTAMPTZ),
    ];
    [files(5029, &[]), files(5030, &[("tablespace", Oid::OID)]), of_records(("pg_control_system", 3441), &[], &control)]
}

fn of_replication() -> [RoutineDescriptor; 3] {
    let (name, lsn) = (("slot_name", Oid::NAME), Oid::PG_LSN);
    let inputs = [name, ("plugin", Oid::NAME), ("temporary", Oid::BOOL), ("twophase", Oid::BOOL)];
    let mut create = of_records(("pg_create_logical_replication_slot", 3786), &inputs, &[name, ("lsn", lsn)]);
    create.arguments[2..4].iter_mut().for_each(|flag| flag.default = Some("false".to_owned()));
    let advance =
        of_records(("pg_replication_slot_advance", 3878), &[name, ("upto_lsn", lsn)], &[name, ("end_lsn", lsn)]);
    let columns = [("relid", Oid::OID), ("attrs", Oid(22)), ("qual", Oid::TEXT)];
    let tables = of_records(("pg_get_publication_tables", 6119), &[("pubname", Oid::TEXT)], &columns);
    [create, advance, RoutineDescriptor { returns_set: true, rows: 1000.0, volatility: Volatility::Stable, ..tables }]
}

const SLOT_READERS: [(&str, u32, Oid); 4] = [
    ("pg_logical_slot_get_changes", 3782, Oid::TEXT),
    ("pg_logical_slot_get_binary_changes", 3783, Oid::BYTEA),
    ("pg_logical_slot_peek_changes", 3784, Oid::TEXT),
    ("pg_logical_slot_peek_binary_changes", 3785, Oid::BYTEA),
];

fn slot_reader((name, oid, data): (&str, u32, Oid)) -> RoutineDescriptor {
    let inputs =
        [("slot_name", Oid::NAME), ("upto_lsn", Oid::PG_LSN), ("upto_nchanges", Oid::INT4), ("options", TEXTS)];
    let mut reader = of_records((name, oid), &inputs, &[("lsn", Oid::PG_LSN), ("xid", Oid::XID), ("data", data)]);
    (reader.arguments[3].mode, reader.arguments[3].default) = (ArgumentMode::Variadic, Some("'{}'::text[]".to_owned()));
    RoutineDescriptor { returns_set: true, strict: false, cost: 1000.0, rows: 1000.0, ..reader }
}

pub(crate) fn of_records(
    (name, oid): (&str, u32),
    inputs: &[(&str, Oid)],
    outputs: &[(&str, Oid)],
) -> RoutineDescriptor {
    let argument = |mode| {
        move |(name, oid): &(&str, Oid)| RoutineArgument {
            name: (*name).to_owned(),
            mode,
            of: SqlType::new(*oid),
            default: None,
        }
    };
    let arguments =
        inputs.iter().map(argument(ArgumentMode::In)).chain(outputs.iter().map(argument(ArgumentMode::Out)));
    RoutineDescriptor { arguments: arguments.collect(), ..routine((name, oid, &[], Oid::RECORD)) }
}

fn routine((name, oid, arguments, result): (&str, u32, &[Oid], Oid)) -> RoutineDescriptor {
    let argument = |oid: &Oid| RoutineArgument {
        name: String::new(),
        mode: ArgumentMode::In,
        of: SqlType::new(*oid),
        default: None,
    };
    RoutineDescriptor {
        oid: Oid(oid),
        schema: Oid(11),
        name: name.to_owned(),
        owner: Oid(10),
        kind: RoutineKind::Function,
        arguments: arguments.iter().map(argument).collect(),
        result: SqlType::new(result),
        returns_set: false,
        language: Language::Internal,
        body: String::new(),
        volatility: Volatility::Volatile,
        strict: true,
        security_definer: false,
        leakproof: false,
        parallel: Parallel::Unsafe,
        cost: 1.0,
        rows: 0.0,
        settings: Vec::new(),
        comment: None,
        depends_on: Vec::new(),
        acl: None,
        aggregate: None,
        event_triggers: Vec::new(),
        knows_refcursor: true,
        names: None,
    }
}
