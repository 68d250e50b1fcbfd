//! The server: transactions over real shards without SQL, and the `sharddb` process as its users meet it.

mod admission;
mod catalog;
mod causality;
mod claims;
mod cluster;
mod ddl;
mod dump;
mod fragments;
mod holdings;
mod http;
mod loads;
mod money;
mod one_phase;
mod online_ddl;
mod process;
mod protocol;
mod psql;
mod raw;
mod reclaim;
mod records;
mod signals;
mod staged;
mod startup;
mod terminal;
mod through;
mod transactions;
