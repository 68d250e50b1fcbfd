//! Foreign keys in `pg_trigger`: PostgreSQL keeps each by internal triggers on both tables, and there are those who look for them.

use catalog::{ConstraintKind, Deferrable, ReferentialAction};
use types::{Datum, Oid};

use crate::{Rows, Source, classes::tables, code, constraints::referenced_index, name, oid};

/// Bits of `tgtype`: for each row, and the event.
const ROW: i16 = 1;
const INSERT: i16 = 4;
const DELETE: i16 = 8;
const UPDATE: i16 = 16;

/// `RI_FKey_check_ins`; the one for UPDATE comes after it.
const CHECK: u32 = 1644;

/// The function that does what is said for DELETE; the one for UPDATE comes after it.
fn function_of(action: ReferentialAction) -> u32 {
    match action {
        ReferentialAction::Cascade => 1646,
        ReferentialAction::Restrict => 1648,
        ReferentialAction::SetNull => 1650,
        ReferentialAction::SetDefault => 1652,
        ReferentialAction::NoAction => 1654,
    }
}

pub(crate) fn fill(source: &Source<'_>, rows: &mut Rows) {
    for table in tables(source) {
        for constraint in table.constraints.iter().filter(|constraint| !constraint.not_enforced) {
            let ConstraintKind::ForeignKey { table: parent, referenced, on_delete, on_update, .. } = &constraint.kind
            else {
                continue;
            };
            let index = source.catalog.table(*parent).and_then(|parent| referenced_index(parent, referenced));
            let when = table.deferrable(constraint);
            let mut add = |number: u16, relation: Oid, other: Oid, function: u32, event: i16, when: Deferrable| {
                let trigger = functions::default_oid(constraint.oid, number);
                let on = source.catalog.table(relation);
                let is_disabled = on.is_some_and(|on| on.disabled_foreign_keys.contains(&constraint.oid));
                let kind = if number <= 2 { 'c' } else { 'a' };
                rows.add([
                    ("oid", oid(trigger)),
                    ("tgrelid", oid(relation)),
                    ("tgname", name(&format!("RI_ConstraintTrigger_{kind}_{trigger}"))),
                    ("tgfoid", Datum::Oid(function)),
                    ("tgtype", Datum::Int2(ROW | event)),
                    ("tgenabled", code(if is_disabled { 'D' } else { 'O' })),
                    ("tgisinternal", Datum::Bool(true)),
                    ("tgattr", crate::array(Oid::INT2, 0, Vec::new())),
                    ("tgargs", Datum::Bytes(Vec::new().into())),
                    ("tgconstrrelid", oid(other)),
                    ("tgconstrindid", oid(index.unwrap_or(Oid::INVALID))),
                    ("tgconstraint", oid(constraint.oid)),
                    ("tgdeferrable", Datum::Bool(when != Deferrable::No)),
                    ("tginitdeferred", Datum::Bool(when == Deferrable::Deferred)),
                ]);
            };
            if !constraint.reference_part {
                add(1, table.oid, *parent, CHECK, INSERT, when);
                add(2, table.oid, *parent, CHECK + 1, UPDATE, when);
            }
            // Partitions of the referencing table leave the referenced one to the whole.
            if constraint.parent.is_none() || constraint.reference_part {
                let waits = |action| if action == ReferentialAction::NoAction { when } else { Deferrable::No };
                add(3, *parent, table.oid, function_of(*on_delete), DELETE, waits(*on_delete));
                add(4, *parent, table.oid, function_of(*on_update) + 1, UPDATE, waits(*on_update));
            }
        }
    }
}
