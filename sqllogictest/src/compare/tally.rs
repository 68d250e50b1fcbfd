//! What a file's comparison comes to.

use std::collections::BTreeMap;

use super::{
    corpus::Difference,
    meant::{Meant, meant_in},
    outcome::{Outcome, Verdict},
    steps::{Act, Step},
};

/// How many statements of a file answer how.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    pub(crate) name: String,
    pub(crate) verdicts: BTreeMap<Verdict, usize>,
    /// Statements that PostgreSQL itself answers differently twice.
    pub(crate) unstable: usize,
    /// Messages of 0A000, with how many statements they end.
    pub(crate) refusals: BTreeMap<String, usize>,
    /// Every difference that is not meant, for whoever mends it.
    pub(crate) differences: Vec<String>,
    /// Those that are meant. They count as any other.
    pub(crate) meant: Vec<Difference>,
    /// Statements with other rows that are not among these.
    pub(crate) unexplained_rows: usize,
}

impl Tally {
    /// Judges the answers to every step that both servers took.
    pub(crate) fn of(
        name: String,
        steps: &[Step],
        postgresql: &[Vec<Option<Outcome>>; 2],
        sharddb: &[Option<Outcome>],
    ) -> Self {
        let meant = meant_in(&name);
        let mut tally = Self { name, ..Self::default() };
        let [first, second] = postgresql;
        for (((step, first), second), ours) in steps.iter().zip(first).zip(second).zip(sharddb) {
            if let (Act::Ask { sql, .. }, Some(first), Some(second), Some(ours)) = (&step.act, first, second, ours) {
                if first.is_stable(second, sql) {
                    tally.judge((step.line, sql), first, ours, &meant)
                } else {
                    tally.unstable += 1
                }
            }
        }
        tally
    }

    fn judge(&mut self, (line, sql): (u32, &str), postgresql: &Outcome, sharddb: &Outcome, meant: &[Meant]) {
        let verdict = postgresql.verdict(sharddb, sql);
        *self.verdicts.entry(verdict).or_default() += 1;
        if verdict == Verdict::Equal {
            return;
        }
        if let Some(known) = meant.iter().find(|known| known.covers(line)) {
            return self.note_meant(known.reason);
        }
        self.unexplained_rows += usize::from(verdict == Verdict::OtherRows);
        if let Outcome::Failed { code, message } = sharddb
            && code == "0A000"
        {
            *self.refusals.entry(message.clone()).or_default() += 1;
        }
        let sql = sql.split_whitespace().collect::<Vec<&str>>().join(" ");
        let (theirs, ours) = (postgresql.show(), sharddb.show());
        self.differences
            .push(format!("{}:{line} {verdict:?}: {sql}\n    PostgreSQL {theirs}\n    ShardDB    {ours}", self.name));
    }

    fn note_meant(&mut self, reason: &str) {
        match self.meant.iter_mut().find(|known| known.reason == reason) {
            Some(known) => known.records += 1,
            None => self.meant.push(Difference { file: self.name.clone(), reason: reason.to_owned(), records: 1 }),
        }
    }

    pub(crate) fn count(&self, verdict: Verdict) -> usize {
        self.verdicts.get(&verdict).copied().unwrap_or(0)
    }

    pub(crate) fn statements(&self) -> usize {
        self.verdicts.values().sum()
    }

    pub(crate) fn is_equal(&self) -> bool {
        self.count(Verdict::Equal) == self.statements()
    }

    /// Adds another file's counts.
    pub(crate) fn add(&mut self, other: &Self) {
        for (verdict, count) in &other.verdicts {
            *self.verdicts.entry(*verdict).or_default() += count;
        }
        for (message, count) in &other.refusals {
            *self.refusals.entry(message.clone()).or_default() += count;
        }
        self.unstable += other.unstable;
        self.unexplained_rows += other.unexplained_rows;
    }

    /// The file's line in the table.
    pub(crate) fn row(&self) -> String {
        let (statements, equal) = (self.statements(), self.count(Verdict::Equal));
        // Rounded down, so that 100 means all.
        let share = (equal * 1000).checked_div(statements).unwrap_or(1000);
        let others = [
            Verdict::OtherMetadata,
            Verdict::OtherError,
            Verdict::OnlyShardDbFails,
            Verdict::OnlyPostgreSqlFails,
            Verdict::OtherRows,
        ];
        let others: String = others.iter().map(|verdict| format!(" {} |", self.count(*verdict))).collect();
        let Self { name, unexplained_rows, unstable, .. } = self;
        format!("| {name} | {statements} | {}.{} % |{others} {unexplained_rows} | {unstable} |", share / 10, share % 10)
    }
}
