//! `sharddb bench`.

use std::{
    io::{self, Write},
    time::Duration,
};

use clap::Args;
use workloads::{Report, Workload};

use super::{
    CommandError,
    table::{write_json, write_table},
    target_of,
};

/// The longest run.
const DURATION_MAX: Duration = Duration::from_secs(30 * 24 * 3600);

/// Which workload, where and for how long.
#[derive(Args, Clone, Debug)]
pub struct Bench {
    #[command(flatten)]
    workload: Workload,
    /// Where a server serves SQL, or a connection URL (postgresql://…); repeat it to spread connections over nodes
    #[arg(long, default_value = "127.0.0.1:5433", value_name = "ADDR|URL")]
    sql_addr: Vec<String>,
    /// How long to run: seconds, or a number with s, m or h
    #[arg(long, default_value = "30s", value_name = "TIME", value_parser = duration)]
    duration: Duration,
    /// Use the tables that an earlier run has loaded, instead of replacing them
    #[arg(long, conflicts_with = "shards")]
    reuse: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

impl Bench {
    /// Loads, runs, checks and reports.
    #[boxed::future]
    pub async fn run(&self) -> Result<(), CommandError> {
        let targets = self.sql_addr.iter().map(|address| target_of(address, None)).collect::<Result<Vec<_>, _>>()?;
        self.workload.validate()?;
        if !self.reuse {
            writeln!(io::stderr(), "Loading the schema {} …", self.workload.schema())?;
            self.workload.load(&targets).await?;
        }
        writeln!(io::stderr(), "Running for {} s …", self.duration.as_secs())?;
        let report = self.workload.run(&targets, Some(self.duration)).await?;
        let mut out = io::stdout().lock();
        if self.json {
            write_json(&mut out, &report)?;
        } else {
            write_report(&mut out, &report)?;
        }
        let failed: Vec<&str> = report.checks.iter().filter(|it| it.violations > 0).map(|it| it.condition).collect();
        match failed.is_empty() {
            true => Ok(()),
            false => Err(CommandError::Given(format!("these conditions do not hold: {}", failed.join("; ")))),
        }
    }
}

impl From<workloads::Error> for CommandError {
    fn from(error: workloads::Error) -> Self {
        Self::Given(error.to_string())
    }
}

fn write_report(out: &mut impl Write, report: &Report) -> io::Result<()> {
    let row = |of: &workloads::Figures| {
        let counts = [of.name.to_owned(), of.count.to_string(), format!("{:.1}", of.per_second)];
        counts.into_iter().chain([of.p50_ms, of.p95_ms, of.p99_ms, of.max_ms].map(|ms| format!("{ms:.2}"))).collect()
    };
    let rows: Vec<Vec<String>> = report.transactions.iter().chain([&report.total]).map(row).collect();
    write_table(out, &["TRANSACTION", "COUNT", "PER SECOND", "P50 MS", "P95 MS", "P99 MS", "MAX MS"], &rows)?;
    let held = report.checks.iter().filter(|check| check.violations == 0).count();
    let Report { retries, failures, checks, .. } = report;
    writeln!(out, "\n{retries} retries, {failures} failures; {held} of {} consistency conditions hold", checks.len())
}

fn duration(text: &str) -> Result<Duration, &'static str> {
    let mut units = [("s", 1), ("m", 60), ("h", 3600), ("", 1)].into_iter();
    let seconds = units.find_map(|(unit, size)| text.strip_suffix(unit)?.parse::<u64>().ok()?.checked_mul(size));
    let duration = seconds.map(Duration::from_secs).filter(|time| !time.is_zero() && *time <= DURATION_MAX);
    duration.ok_or("expected a time from 1s to 720h, such as 30s or 5m")
}
