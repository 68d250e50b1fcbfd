//! The server: transactions over real shards without SQL, and the `sharddb` process as its users meet it.

mod admission;
mod catalog;
mod causality;
mod cluster;
mod ddl;
mod dump;
mod fragments;
mod full_disk;
mod generated;
mod http;
mod loads;
mod lock_spans;
mod manual;
mod memory;
mod money;
mod one_phase;
mod online_ddl;
mod parallel_commit;
mod pipelined_inserts;
mod privileges;
mod process;
mod protocol;
mod psql;
mod reclaim;
mod records;
mod released;
mod signals;
mod startup;
mod stretch;
mod table_statistics;
mod terminal;
mod through;
mod time_zones;
mod transactions;

use slt::raw;
