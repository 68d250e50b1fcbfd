//! The `pg_stat_progress_*` views of index builds, rewrites and ANALYZE. A block is 8 kB of rows.

use access::statistics::BLOCK_BYTES;
use proto::kv::{CommandProgress, command_progress::Command};
use types::{Datum, Oid};

use crate::{
    Rows, Source, oid,
    statistics::{database_name, may_see},
};

pub(crate) fn rows(view: &str, source: &Source<'_>, rows: &mut Rows) {
    let rights = source.rights();
    for session in &source.sessions {
        let Some(progress) = session.progress.filter(|progress| view_of(progress.command()) == view) else { continue };
        let database = Oid(session.database);
        rows.add([
            ("pid", Datum::Int4(session.pid)),
            ("datid", oid(database)),
            ("datname", database_name(source, database)),
        ]);
        if may_see(&rights, session) {
            add_details(&progress, rows);
        }
    }
}

fn view_of(command: Command) -> &'static str {
    match command {
        Command::CreateIndex | Command::CreateIndexConcurrently | Command::Reindex => "pg_stat_progress_create_index",
        Command::Rewrite => "pg_stat_progress_cluster",
        Command::Analyze => "pg_stat_progress_analyze",
    }
}

fn add_details(progress: &CommandProgress, rows: &mut Rows) {
    let number = |count: u64| Datum::Int8(count.cast_signed());
    // Statistics may be old, or missing.
    let total = |expected: u64, done: u64| if expected == 0 { 0 } else { expected.max(done) };
    let blocks = number(progress.bytes.div_ceil(BLOCK_BYTES));
    let all_blocks = number(total(progress.expected_bytes, progress.bytes).div_ceil(BLOCK_BYTES));
    rows.set([("relid", oid(Oid(progress.table)))]);
    let command = match progress.command() {
        Command::Analyze => {
            let phase = Datum::text("acquiring sample rows");
            return rows.set([("phase", phase), ("sample_blks_total", all_blocks), ("sample_blks_scanned", blocks)]);
        }
        Command::Rewrite => {
            return rows.set([
                ("command", Datum::text("ALTER TABLE")),
                ("phase", Datum::text("seq scanning heap")),
                ("heap_tuples_scanned", number(progress.rows)),
                ("heap_blks_total", all_blocks),
                ("heap_blks_scanned", blocks),
            ]);
        }
        Command::CreateIndex => "CREATE INDEX",
        Command::CreateIndexConcurrently => "CREATE INDEX CONCURRENTLY",
        Command::Reindex => "REINDEX",
    };
    rows.set([
        ("index_relid", oid(Oid(progress.index))),
        ("command", Datum::text(command)),
        ("phase", Datum::text("building index: scanning table")),
        ("blocks_total", all_blocks),
        ("blocks_done", blocks),
        ("tuples_total", number(total(progress.expected_rows, progress.rows))),
        ("tuples_done", number(progress.rows)),
    ]);
}
