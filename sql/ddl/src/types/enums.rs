//! Labels of enum types.
//!
//! Values are stored as positions, numbers in the order of the labels that stay as they are. A label that comes between two others
//! gets a position between theirs, chosen so that labels added one after the other at the same place take little of the room.
//! Where there is none left, all positions are given out anew and the columns with such values are rewritten.

use catalog::{EnumLabel, TypeDescriptor, TypeKind};
use plan::Neighbour;
use sql_error::{SqlError, SqlResult, SqlState};

use super::{Changes, values::ValueChange};
use crate::names::NAME_BYTES_MAX;

/// Room between two labels: enough for hundreds between them, and for 8 million at the end.
const STEP: i64 = 1 << 40;

/// The part of the room on the side where no further labels are expected.
const ASIDE: i64 = 16;

fn labels_of(found: &mut TypeDescriptor) -> SqlResult<&mut Vec<EnumLabel>> {
    match &mut found.kind {
        TypeKind::Enum(labels) => Ok(labels),
        TypeKind::Domain(_) | TypeKind::Range(_) | TypeKind::Base | TypeKind::Composite { .. } => {
            Err(SqlError::new(SqlState::WrongObjectType, format!("{} is not an enum", found.name)))
        }
    }
}

fn check_label(label: &str) -> SqlResult<()> {
    if label.len() <= NAME_BYTES_MAX {
        return Ok(());
    }
    Err(SqlError::new(SqlState::InvalidName, format!("invalid enum label \"{label}\""))
        .with_detail(format!("Labels must be {NAME_BYTES_MAX} bytes or less.")))
}

fn exists(label: &str) -> SqlError {
    SqlError::new(SqlState::DuplicateObject, format!("enum label \"{label}\" already exists"))
}

fn unknown(label: &str) -> SqlError {
    SqlError::new(SqlState::InvalidParameterValue, format!("\"{label}\" is not an existing enum label"))
}

impl Changes<'_> {
    pub(super) async fn new_enum(&self, names: &[String]) -> SqlResult<TypeKind> {
        let mut labels: Vec<EnumLabel> = Vec::with_capacity(names.len());
        for (at, name) in names.iter().enumerate() {
            check_label(name)?;
            if labels.iter().any(|label| label.name == *name) {
                let message = "duplicate key value violates unique constraint \"pg_enum_typid_label_index\"";
                return Err(SqlError::new(SqlState::UniqueViolation, message));
            }
            let (position, order) = (at as i64 * STEP, at as f32 + 1.0);
            labels.push(EnumLabel { oid: self.new_oid().await?, name: name.clone(), position, order, is_new: false });
        }
        Ok(TypeKind::Enum(labels))
    }

    pub(super) async fn add_value(
        &mut self,
        found: &mut TypeDescriptor,
        name: &str,
        place: Option<&Neighbour>,
        if_not_exists: bool,
    ) -> SqlResult<()> {
        let type_oid = found.oid;
        let labels = labels_of(found)?;
        check_label(name)?;
        if labels.iter().any(|label| label.name == name) {
            if !if_not_exists {
                return Err(exists(name));
            }
            self.notice(format!("{}, skipping", exists(name).message()));
            return Ok(());
        }
        let position_of =
            |neighbour: &str| labels.iter().position(|label| label.name == neighbour).ok_or_else(|| unknown(neighbour));
        let at = match place {
            None => labels.len(),
            Some(Neighbour::Before(neighbour)) => position_of(neighbour)?,
            Some(Neighbour::After(neighbour)) => position_of(neighbour)? + 1,
        };
        let ascending = matches!(place, Some(Neighbour::Before(_)));
        let position = match position_at(labels, at, ascending) {
            Some(position) => position,
            None => {
                let moved: Vec<(i64, i64)> =
                    labels.iter().zip(0..).map(|(label, at)| (label.position, at * STEP)).collect();
                self.rewrite_values(&ValueChange::Enum(type_oid, moved)).await?;
                labels.iter_mut().zip(0..).for_each(|(label, at)| label.position = at * STEP);
                position_at(labels, at, ascending)
                    .ok_or_else(|| SqlError::internal("no room between the labels of an enum"))?
            }
        };
        let order = order_at(labels, at);
        let (oid, name) = (self.new_oid().await?, name.to_owned());
        // Nothing that outlasts a rollback can hold a value of a type that this transaction has created.
        let is_new = !self.draft.eval.presents_18() || self.base.committed().catalog.user_type(type_oid).is_some();
        labels.insert(at, EnumLabel { oid, name, position, order, is_new });
        Ok(())
    }

    pub(super) fn rename_value(&mut self, found: &mut TypeDescriptor, name: &str, new_name: &str) -> SqlResult<()> {
        let oid = found.oid;
        let labels = labels_of(found)?;
        check_label(new_name)?;
        let at = labels.iter().position(|label| label.name == name).ok_or_else(|| unknown(name))?;
        if labels.iter().any(|label| label.name == new_name) {
            return Err(exists(new_name));
        }
        self.rename_label_in_texts(oid, name, new_name)?;
        new_name.clone_into(&mut labels[at].name);
        Ok(())
    }
}

/// A position for a new label before the one at `at`; `None` if there is no room. Whoever has added a label adds the next one
/// beside it, on the side away from where he began: that side gets most of the room. `ascending` says what to expect of the first.
fn position_at(labels: &[EnumLabel], at: usize, ascending: bool) -> Option<i64> {
    let below = at.checked_sub(1).map(|before| &labels[before]);
    match (below, labels.get(at)) {
        (None, None) => Some(0),
        (None, Some(above)) => above.position.checked_sub(STEP),
        (Some(below), None) => below.position.checked_add(STEP),
        (Some(below), Some(above)) => {
            let newest = labels.iter().map(|label| label.oid).max();
            let ascending = match () {
                () if newest == Some(below.oid) => true,
                () if newest == Some(above.oid) => false,
                () => ascending,
            };
            // Positions strictly between.
            let room = above.position.checked_sub(below.position)? - 1;
            let aside = room / ASIDE;
            match room {
                ..=0 => None,
                _ if ascending => Some(below.position + 1 + aside),
                _ => Some(above.position - 1 - aside),
            }
        }
    }
}

/// `enumsortorder` as PostgreSQL gives it: between those of the neighbours, all anew where that is not exact any more.
fn order_at(labels: &mut [EnumLabel], at: usize) -> f32 {
    let below = at.checked_sub(1).map(|before| labels[before].order);
    let above = labels.get(at).map(|label| label.order);
    match (below, above) {
        (None, None) => 1.0,
        (None, Some(above)) => above - 1.0,
        (Some(below), None) => below + 1.0,
        (Some(below), Some(above)) => {
            let middle = (below + above) / 2.0;
            if middle != below && middle != above {
                return middle;
            }
            for (place, label) in labels.iter_mut().enumerate() {
                label.order = place as f32 + if place < at { 1.0 } else { 2.0 };
            }
            at as f32 + 1.0
        }
    }
}

#[cfg(test)]
mod tests {
    use types::Oid;

    use super::*;

    fn add(labels: &mut Vec<EnumLabel>, at: usize, ascending: bool) -> bool {
        let Some(position) = position_at(labels, at, ascending) else { return false };
        let order = order_at(labels, at);
        let oid = Oid(labels.iter().map(|label| label.oid.0).max().unwrap_or(0) + 1);
        labels.insert(at, EnumLabel { oid, name: oid.to_string(), position, order, is_new: false });
        true
    }

    fn two() -> Vec<EnumLabel> {
        let mut labels = Vec::new();
        assert!(add(&mut labels, 0, false) && add(&mut labels, 1, false));
        labels
    }

    #[test]
    fn hundreds_of_labels_fit_at_one_place() {
        // Before the last one, after the first one, and each before the one added last.
        type Next = fn(usize) -> usize;
        let ways: [(Next, bool); 3] = [(|length| length - 1, true), (|_| 1, false), (|_| 1, true)];
        for (next, ascending) in ways {
            let mut labels = two();
            for _ in 0..300 {
                let at = next(labels.len());
                assert!(add(&mut labels, at, ascending));
            }
            assert!(labels.is_sorted_by(|a, b| a.position < b.position && a.order < b.order));
        }
    }

    #[test]
    fn room_ends() {
        let mut labels = two();
        labels[1].position = labels[0].position + 1;
        assert!(!add(&mut labels, 1, true));
        assert!(add(&mut labels, 0, true) && add(&mut labels, 3, true));
        assert!(labels.is_sorted_by_key(|label| label.position));
    }
}
