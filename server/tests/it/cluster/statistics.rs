//! How tables and indexes are used, summed up over the nodes.

use super::Cluster;
use crate::{
    protocol::server::{done, state, value},
    raw::Raw,
};

const TABLE: &str = "select concat_ws(' ', seq_scan, seq_tup_read, idx_scan, idx_tup_fetch, n_tup_ins, n_tup_upd, n_tup_del) \
                     from pg_stat_user_tables where relname = 't'";
const INDEXES: &str = "select string_agg(concat_ws(' ', indexrelname, idx_scan, idx_tup_fetch), ', ' order by indexrelname) \
                       from pg_stat_user_indexes";

#[test]
fn every_node_shows_what_all_have_read_and_written() {
    let cluster = Cluster::start(2);
    let [mut first, mut second] = [0, 1].map(|at| Raw::session(cluster.nodes[at].sql));
    done(&first.query("create table t (id int primary key, a int unique, b int); create index idle on t (b, a)"));
    done(&first.query("insert into t select n, n, n from generate_series(1, 10) n"));
    done(&second.query("insert into t values (11, 11, 11) on conflict do nothing"));
    done(&second.query("select sum(a) from t"));
    done(&second.query("explain select sum(a) from t"));
    done(&first.query("select * from t where id = 3"));
    done(&second.query("update t set b = 0 where id between 1 and 4"));
    done(&first.query("delete from t where a = 5"));
    for session in [&mut first, &mut second] {
        assert_eq!(value(&session.query(TABLE)).as_deref(), Some("1 11 3 6 11 4 1"));
        assert_eq!(value(&session.query(INDEXES)).as_deref(), Some("idle 0 0, t_a_key 1 1, t_pkey 2 5"));
    }

    done(&first.query("create role guest; set role guest"));
    assert_eq!(state(&first.query("select pg_stat_reset()")), "42501");
    done(&second.query("select pg_stat_reset()"));
    assert_eq!(value(&first.query(TABLE)).as_deref(), Some("0 0 0 0 0 0 0"));
}
