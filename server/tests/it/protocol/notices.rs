//! Notices reach the client while their statement runs.

use super::server::{Server, done};
use crate::raw::{message, tags, text};

#[test]
fn a_notice_comes_with_its_context_before_the_statement_waits() {
    let server = Server::start();
    let (mut holder, mut raw) = (server.session(), server.session());
    let key = std::process::id();
    done(&holder.query(&format!("select pg_advisory_lock({key})")));
    let inner = format!("do $$ begin raise notice ''waiting''; perform pg_advisory_xact_lock({key}); end $$");
    raw.send(&message(b'Q', &text(&format!("do $outer$ begin execute '{inner}'; end $outer$"))));
    let notice = raw.answer().expect("a notice");
    assert_eq!(notice.field(b'M').as_deref(), Some("waiting"));
    let context = notice.field(b'W').expect("a context");
    let ends: Vec<&str> = context.lines().filter_map(|line| line.rsplit(' ').next()).collect();
    assert_eq!(ends, ["RAISE", "$$\"", "EXECUTE"], "{context}");
    drop(holder);
    assert_eq!(tags(&raw.until_ready()), "CZ");
}

#[test]
fn an_endless_stream_of_notices_comes_in_order_and_ends_with_its_client() {
    let server = Server::start();
    let mut raw = server.with_table(1);
    let (table, endless) = (&server.table, "loop n := n + 1; raise notice '% %', n, repeat('x', 50000); end loop");
    raw.send(&message(b'Q', &text(&format!("do $$ declare n int := 0; begin delete from {table}; {endless}; end $$"))));
    for number in 1..=200 {
        let said = raw.answer().and_then(|notice| notice.field(b'M')).expect("a notice");
        assert!(said.starts_with(&format!("{number} x")));
    }
    drop(raw);
    done(&server.session().query(&format!("update {table} set name = 'free'")));
    assert_eq!(server.count(), "1");
}

#[test]
fn an_index_that_no_query_can_use_is_created_with_a_warning() {
    let server = Server::start();
    if server.is_oracle() {
        return;
    }
    let mut raw = server.session();
    let exclusion =
        "create table t (n int, spot point, span int4range, words tsvector, exclude using gist (span with &&))";
    assert_eq!(tags(&raw.query(exclusion)), "CZ");
    for usable in ["btree (n)", "hash (n)", "gin (words)", "gist (words)", "gist (span)"] {
        assert_eq!(tags(&raw.query(&format!("create index on t using {usable}"))), "CZ", "{usable}");
    }
    for (method, key, how) in [("gist", "spot", ""), ("spgist", "span", ""), ("brin", "n", "concurrently")] {
        let answers = raw.query(&format!("create index {how} by_{method} on t using {method} ({key})"));
        assert_eq!(tags(&answers), "NCZ", "{method}");
        assert_eq!(answers[0].field(b'S').as_deref(), Some("WARNING"));
        assert_eq!(answers[0].field(b'M'), Some(format!("index \"by_{method}\" will not speed up queries")));
        assert!(answers[0].field(b'H').is_some());
    }
}
