//! A row on its way through the pipeline.

use std::borrow::Cow;

use access::rows::{NewRow, RowChange};
use bytes::Bytes;
use catalog::TriggerEvent;
use sql_error::SqlResult;
use types::Datum;

use crate::{
    ChangePlan,
    locking::StoredRow,
    planning::{Holder, Table, Target},
};

/// What happens to a row in its table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Step {
    #[default]
    Insert,
    Update,
    Delete,
    /// An update takes it out of its partition. To the triggers there it is deleted.
    Leave,
    /// The second half of such an update, which to the triggers here is an insertion. The old values are as `from` has them.
    Arrive {
        from: Holder,
    },
}

#[derive(Default)]
pub(crate) struct Row {
    /// Position among the plan's actions.
    pub(crate) action: usize,
    /// Decided when its new values are computed.
    pub(crate) step: Step,
    pub(crate) holder: Holder,
    /// Key, values and writer of the stored row. An insertion has none, and a row of a view only values.
    pub(crate) key: Bytes,
    pub(crate) old: Vec<Datum>,
    pub(crate) writer: u32,
    /// The new values. They get a key and index entries only if they are inserted.
    pub(crate) new: NewRow,
    /// What the source has behind the named table's columns: system columns, columns of other tables, new values.
    pub(crate) extra: Vec<Datum>,
    /// Its position in VALUES.
    pub(crate) number: usize,
    /// Its line in the data of COPY, or 0.
    pub(crate) line: u64,
}

impl Step {
    /// What it is to the triggers of its table.
    pub(crate) fn event(self) -> TriggerEvent {
        match self {
            Self::Insert | Self::Arrive { .. } => TriggerEvent::Insert,
            Self::Update => TriggerEvent::Update,
            Self::Delete | Self::Leave => TriggerEvent::Delete,
        }
    }

    pub(crate) fn inserts(self) -> bool {
        matches!(self, Self::Insert | Self::Arrive { .. })
    }

    pub(crate) fn deletes(self) -> bool {
        matches!(self, Self::Delete | Self::Leave)
    }
}

impl Row {
    pub(crate) fn of_values(number: usize) -> Self {
        Self { number, ..Self::default() }
    }

    pub(crate) fn stored(holder: Holder, StoredRow { key, values, writer }: StoredRow) -> Self {
        Self { holder, key, old: values, writer, ..Self::default() }
    }

    /// What the statement's expressions are computed over: the old values as the named table has them, and what the source has added.
    pub(crate) fn input<'r>(&'r self, target: &Target) -> Cow<'r, [Datum]> {
        if self.extra.is_empty() {
            return target.named_row(self.holder, &self.old);
        }
        let mut input = target.named_row(self.holder, &self.old).into_owned();
        input.resize(target.named.width(), Datum::Null);
        input.extend_from_slice(&self.extra);
        input.into()
    }

    /// The old values as the named table has them.
    pub(crate) fn named_old<'r>(&'r self, target: &Target) -> Cow<'r, [Datum]> {
        target.named_row(if let Step::Arrive { from } = self.step { from } else { self.holder }, &self.old)
    }

    /// The new values as the named table has them.
    pub(crate) fn named_new<'r>(&'r self, target: &Target) -> Cow<'r, [Datum]> {
        target.named_row(self.holder, &self.new.row)
    }

    /// The key under which it is stored once it is written.
    pub(crate) fn new_key(&self, table: &Table) -> SqlResult<Bytes> {
        match self.step {
            Step::Update => table.writer.key_after(&self.key, &self.new.row),
            Step::Insert | Step::Arrive { .. } => Ok(self.new.key.clone()),
            Step::Delete | Step::Leave => Ok(self.key.clone()),
        }
    }

    pub(super) fn change(&self) -> RowChange<'_> {
        RowChange { key: &self.key, old: &self.old, new: &self.new.row }
    }

    pub(super) fn may_have_events(&self, plan: &ChangePlan) -> bool {
        plan.traits.has_triggers
            || !plan.target.table(self.holder).handlers.is_empty()
            || matches!(self.step, Step::Arrive { .. })
    }

    /// Whether one call of the writer takes both.
    pub(super) fn is_written_with(&self, other: &Self) -> bool {
        (self.holder, self.step.event()) == (other.holder, other.step.event())
    }
}

impl AsRef<NewRow> for Row {
    fn as_ref(&self) -> &NewRow {
        &self.new
    }
}
