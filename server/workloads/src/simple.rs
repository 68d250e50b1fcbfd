//! The key-value mix and TPC-B. Keys are chosen uniformly.

use rand::{RngExt, rngs::SmallRng};

use crate::{Error, Script, Workload, session::Session};

/// Keys or accounts of one unit of scale.
const ROWS: u32 = 100_000;
const TELLERS: u32 = 10;

pub(crate) const KV: Script = Script {
    schema: "sharddb_bench_kv",
    transactions: &["read", "write"],
    create: "CREATE TABLE kv (k bigint PRIMARY KEY, v text NOT NULL)",
    colocate: None,
    fill: "INSERT INTO kv SELECT k, md5(k::text)
           FROM generate_series((:unit - 1) * 100000 / :divisor + 1, :unit * 100000 / :divisor) k",
    checks: "-- every key is there once
             SELECT abs(count(*) - :scale * 100000 / :divisor) FROM kv",
};

pub(crate) const TPCB: Script = Script {
    schema: "sharddb_bench_tpcb",
    transactions: &["transfer"],
    create: "CREATE TABLE branches (id int PRIMARY KEY, balance bigint NOT NULL);
             CREATE TABLE tellers (id int PRIMARY KEY, branch int NOT NULL, balance bigint NOT NULL);
             CREATE TABLE accounts (id int PRIMARY KEY, branch int NOT NULL, balance bigint NOT NULL, filler char(84));
             CREATE TABLE history (teller int, branch int, account int, delta int, at timestamptz)",
    colocate: None,
    fill: "INSERT INTO branches VALUES (:unit, 0);
           INSERT INTO tellers SELECT id, :unit, 0 FROM generate_series(:unit * 10 - 9, :unit * 10) id;
           INSERT INTO accounts SELECT id, :unit, 0, ''
           FROM generate_series((:unit - 1) * 100000 / :divisor + 1, :unit * 100000 / :divisor) id",
    checks:
        "-- a branch's balance is that of its tellers
             SELECT count(*) FROM branches b WHERE balance <> (SELECT sum(balance) FROM tellers WHERE branch = b.id)
             -- accounts and branches hold the same money
             SELECT count(*) WHERE (SELECT sum(balance) FROM accounts) <> (SELECT sum(balance) FROM branches)
             -- the history accounts for all of it
             SELECT count(*) WHERE (SELECT coalesce(sum(delta), 0) FROM history) <> (SELECT sum(balance) FROM branches)",
};

fn key(workload: &Workload, dice: &mut SmallRng) -> u32 {
    dice.random_range(1..=ROWS / workload.divisor() * workload.scale)
}

pub(crate) async fn read_or_write(
    workload: &Workload,
    session: &mut Session,
    dice: &mut SmallRng,
) -> Result<usize, Error> {
    let key = key(workload, dice);
    if dice.random_ratio(workload.read_percent.unwrap_or(95), 100) {
        return session.one("SELECT v FROM kv WHERE k = $1", &[&key]).await.map(|_| 0);
    }
    let upsert = "INSERT INTO kv VALUES ($1, $2) ON CONFLICT (k) DO UPDATE SET v = excluded.v";
    session.rows(upsert, &[&key, &format!("{:032x}", dice.random::<u128>())]).await.map(|_| 1)
}

pub(crate) async fn transfer(workload: &Workload, session: &mut Session, dice: &mut SmallRng) -> Result<(), Error> {
    let (account, teller) = (key(workload, dice), dice.random_range(1..=TELLERS * workload.scale));
    let (branch, delta) = (teller.div_ceil(TELLERS), dice.random_range(-5000..=5000));
    session.rows("BEGIN", &[]).await?;
    session.rows("UPDATE accounts SET balance = balance + $2 WHERE id = $1", &[&account, &delta]).await?;
    session.one("SELECT balance FROM accounts WHERE id = $1", &[&account]).await?;
    session.rows("UPDATE tellers SET balance = balance + $2 WHERE id = $1", &[&teller, &delta]).await?;
    session.rows("UPDATE branches SET balance = balance + $2 WHERE id = $1", &[&branch, &delta]).await?;
    session.rows("INSERT INTO history VALUES ($1, $2, $3, $4, now())", &[&teller, &branch, &account, &delta]).await?;
    session.rows("COMMIT", &[]).await.map(drop)
}
