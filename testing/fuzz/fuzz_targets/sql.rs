//! SQL text: whatever comes, the parser answers statements or an error with a place in the text, and the binder comes back.

#![no_main]

use std::sync::{Arc, LazyLock};

use binder::bind;
use catalog::{
    Catalog, ColumnDescriptor, ColumnId, Descriptor, IndexColumn, IndexDescriptor, IndexId, SchemaDescriptor,
    TableDescriptor,
};
use functions::EvalContext;
use libfuzzer_sys::fuzz_target;
use parser::{conforming_text, parse, shape};
use resolver::BindContext;
use sql_error::SqlState;
use types::{FormatSettings, Oid, SqlType};

/// The table `t (a int PRIMARY KEY, b text, c numeric, d jsonb)`.
static CATALOG: LazyLock<Catalog> = LazyLock::new(|| {
    let (schema, owner) = (Oid(2200), Oid(10));
    let columns = [("a", Oid::INT4), ("b", Oid::TEXT), ("c", Oid::NUMERIC), ("d", Oid::JSONB)].into_iter().zip(1..);
    let columns = columns.map(|((name, oid), id)| ColumnDescriptor::new(ColumnId(id), name, SqlType::new(oid)));
    let key = vec![IndexColumn::new(ColumnId(1), false, false)];
    let primary = IndexDescriptor::new(IndexId(1), Oid(16401), "t_pkey".to_owned(), key);
    let primary = IndexDescriptor { unique: true, ..primary };
    let table = TableDescriptor::new(Oid(16400), schema, "t", owner, columns.collect());
    let mut catalog = Catalog::default();
    catalog.put(Descriptor::Schema(Arc::new(SchemaDescriptor::new(schema, "public", owner))));
    catalog.put(Descriptor::Table(Arc::new(TableDescriptor { indexes: vec![primary], ..table })));
    catalog
});

fn context() -> EvalContext {
    let format = FormatSettings::default();
    EvalContext {
        transaction_time: 0,
        statement_time: 0,
        client_statement_time: 0,
        time_zone: format.time_zone.clone(),
        format,
        user: Arc::from("postgres"),
        session_user: Arc::from("postgres"),
        database: Arc::from("postgres"),
        search_path: Arc::from(["public".to_owned()]),
        backend_pid: 1,
        host: None,
    }
}

fuzz_target!(|sql: &str| {
    let _ = (shape(sql), conforming_text(sql));
    let statements = parse(sql).unwrap_or_else(|error| {
        assert_ne!(error.state(), SqlState::InternalError, "{error}");
        let characters = sql.chars().count();
        assert!(error.fields().position.is_none_or(|position| position as usize <= characters + 1), "{error:?}");
        Vec::new()
    });
    for statement in statements {
        assert!(sql.contains(statement.text()));
        let _ = bind(&statement, &BindContext { catalog: &CATALOG, eval: &context() }, &[]);
    }
});
