//! The workloads of `sharddb bench`: a key-value mix, TPC-B, TPC-C and a multi-tenant shop.
//!
//! They use only the protocol and SQL of PostgreSQL, so the same code measures other servers. Each lives in a schema of its own.

mod report;
mod runner;
mod session;
mod shop;
mod simple;
mod tpcc;

use std::time::Duration;

use clap::{Args, ValueEnum, value_parser};
use client::{ClientError, Target};
use futures::future::try_join_all;
use rand::rngs::SmallRng;

pub use report::{Check, Figures, Report};
use session::Session;

/// What `--small` divides the large tables by.
const SMALL_DIVISOR: u32 = 100;

/// The built-in workloads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Kind {
    /// Reads and upserts of single rows
    Kv,
    /// Transfers as in TPC-B and pgbench
    Tpcb,
    /// The five transactions of TPC-C, without think times
    Tpcc,
    /// Web shops of many tenants: pages with joins, orders with foreign keys, a queue
    Shop,
}

/// Isolation levels.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Isolation {
    ReadCommitted,
    RepeatableRead,
    Serializable,
}

/// A workload and its size.
#[derive(Args, Clone, Copy, Debug)]
pub struct Workload {
    #[arg(value_name = "WORKLOAD")]
    pub kind: Kind,
    /// Connections, each with one transaction at a time
    #[arg(long, default_value_t = 8, value_name = "N", value_parser = value_parser!(u32).range(1..=10_000))]
    pub concurrency: u32,
    /// Warehouses for tpcc, tens of tenants for shop, otherwise units of 100,000 rows
    #[arg(long, default_value_t = 1, value_name = "N", value_parser = value_parser!(u32).range(1..=10_000))]
    pub scale: u32,
    /// A hundredth of the rows for each unit of scale, for a quick try
    #[arg(long)]
    pub small: bool,
    /// Hash shards of each table; only for ShardDB
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=1024))]
    pub shards: Option<u32>,
    /// Shard by warehouse or tenant, so that the tables share their shards
    #[arg(long, requires = "shards")]
    pub colocate: bool,
    /// Transactions a second at most, over all connections
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..))]
    pub rate: Option<u32>,
    /// Share of reads in kv [default: 95]
    #[arg(long, value_name = "PERCENT", value_parser = value_parser!(u32).range(0..=100))]
    pub read_percent: Option<u32>,
    /// Isolation level [default: the server's]
    #[arg(long, value_name = "LEVEL")]
    pub isolation: Option<Isolation>,
}

/// Why a workload has stopped.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error("{0}")]
    Options(&'static str),
    #[error("a row of the workload is missing: {0}")]
    MissingRow(&'static str),
}

/// The SQL of a workload. In it, `:unit` is the number of a unit of scale, and `:divisor` is what `--small` divides by.
struct Script {
    schema: &'static str,
    transactions: &'static [&'static str],
    /// Makes the tables.
    create: &'static str,
    /// Puts the empty tables into `:shards` common shards, if their keys allow it.
    colocate: Option<&'static str>,
    /// Fills them for one unit.
    fill: &'static str,
    /// Pairs of a comment with a condition and a query that counts its violations.
    checks: &'static str,
}

impl Workload {
    /// The schema that [`load`](Self::load) replaces.
    pub fn schema(&self) -> &'static str {
        self.script().schema
    }

    /// Refuses options that would have no effect.
    pub fn validate(&self) -> Result<(), Error> {
        if self.read_percent.is_some() && self.kind != Kind::Kv {
            return Err(Error::Options("--read-percent is only for the workload kv"));
        }
        if self.colocate && self.script().colocate.is_none() {
            return Err(Error::Options("--colocate is only for the workloads tpcc and shop"));
        }
        Ok(())
    }

    /// Makes the tables anew and fills them.
    #[boxed::future]
    pub async fn load(&self, targets: &[Target]) -> Result<(), Error> {
        let (script, schema) = (self.script(), self.schema());
        let loader = Self { isolation: Some(Isolation::ReadCommitted), ..*self };
        let mut session = Session::open(&loader, targets, 0).await?;
        if let Some(shards) = self.shards {
            // PostgreSQL would take the setting for a custom one.
            if session.value("SELECT current_setting('sharddb.default_shards', true)").await?.is_empty() {
                return Err(Error::Options("--shards is only for ShardDB"));
            }
            session.script(&format!("SET sharddb.default_shards = {}", if self.colocate { 1 } else { shards })).await?;
        }
        session.script(&format!("DROP SCHEMA IF EXISTS {schema} CASCADE; CREATE SCHEMA {schema}")).await?;
        session.script(&self.expand(script.create)).await?;
        if let (true, Some(shards), Some(colocate)) = (self.colocate, self.shards, script.colocate) {
            session.script(&colocate.replace(":shards", &shards.to_string())).await?;
        }
        let fills = (1..=self.concurrency.min(self.scale)).map(|first| async move {
            let mut session = Session::open(&loader, targets, first).await?;
            for unit in (first..=self.scale).step_by(self.concurrency as usize) {
                session.script(&self.expand(script.fill).replace(":unit", &unit.to_string())).await?;
            }
            Ok::<_, Error>(())
        });
        try_join_all(fills).await?;
        let analyze = "SELECT string_agg('ANALYZE ' || quote_ident(tablename), ';') FROM pg_tables WHERE schemaname = current_schema()";
        let analyze = session.value(analyze).await?;
        session.script(&format!("{analyze}; COMMENT ON SCHEMA {schema} IS '{}'", self.size())).await
    }

    /// Runs transactions for a time, or without end, and then checks the tables.
    #[boxed::future]
    pub async fn run(&self, targets: &[Target], duration: Option<Duration>) -> Result<Report, Error> {
        let loaded = "SELECT obj_description(oid, 'pg_namespace') FROM pg_namespace WHERE nspname = current_schema()";
        if Session::open(self, targets, 0).await?.value(loaded).await? != self.size() {
            return Err(Error::Options("no earlier run has loaded this workload with the same --scale and --small"));
        }
        let mut report = runner::run(*self, targets, duration).await?;
        let mut session = Session::open(self, targets, 0).await?;
        for (condition, query) in self.script().checks.split("-- ").filter_map(|check| check.split_once('\n')) {
            let violations = session.value(&self.expand(query)).await?.parse().map_err(|_| Error::MissingRow(query))?;
            report.checks.push(Check { condition, violations });
        }
        Ok(report)
    }

    fn script(&self) -> &'static Script {
        match self.kind {
            Kind::Kv => &simple::KV,
            Kind::Tpcb => &simple::TPCB,
            Kind::Tpcc => &tpcc::SCRIPT,
            Kind::Shop => &shop::SCRIPT,
        }
    }

    /// Runs one transaction, and answers its position in the script's list. The same dice repeat the same transaction.
    async fn transact(&self, session: &mut Session, worker: u32, dice: &mut SmallRng) -> Result<usize, Error> {
        match self.kind {
            Kind::Kv => simple::read_or_write(self, session, dice).await,
            Kind::Tpcb => simple::transfer(self, session, dice).await.map(|()| 0),
            Kind::Tpcc => tpcc::transact(self, session, worker, dice).await,
            Kind::Shop => shop::transact(self, session, dice).await,
        }
    }

    fn divisor(&self) -> u32 {
        if self.small { SMALL_DIVISOR } else { 1 }
    }

    fn expand(&self, sql: &str) -> String {
        sql.replace(":divisor", &self.divisor().to_string()).replace(":scale", &self.scale.to_string())
    }

    /// Marks a schema that is completely loaded.
    fn size(&self) -> String {
        format!("sharddb bench --scale {}{}", self.scale, if self.small { " --small" } else { "" })
    }
}
