//! Which joins only compare rows within slots of a colocation group (see `catalog::key`): each shard can compute its part.

use catalog::{ColocationGroup, Sharding};
use optimizer::{
    expr::relabelled_column,
    ir::{Join, Node, Rel, Scan},
    optimize::equality::Equality,
};
use types::{Oid, ordered::hashes_alike};

/// By what rows are spread, where that is still in them.
struct SlotKey {
    group: ColocationGroup,
    /// Place and type of each hash column.
    columns: Vec<(usize, Oid)>,
}

/// Whether rows that satisfy the equalities are always in one slot.
pub(super) fn is_colocated(left: &Rel, right: &Rel, equalities: &[Equality]) -> bool {
    let rights = slot_keys(right);
    slot_keys(left).iter().any(|left| rights.iter().any(|right| equates(left, right, equalities)))
}

fn equates(left: &SlotKey, right: &SlotKey, equalities: &[Equality]) -> bool {
    let equal = |((a, a_type), (b, b_type)): (&(usize, Oid), &(usize, Oid))| {
        let says = |known: &Equality| {
            relabelled_column(&known.left) == Some(*a) && relabelled_column(&known.right) == Some(*b)
        };
        hashes_alike(*a_type, *b_type) && equalities.iter().any(says)
    };
    left.group == right.group
        && left.columns.len() == right.columns.len()
        && left.columns.iter().zip(&right.columns).all(equal)
}

fn slot_keys(rel: &Rel) -> Vec<SlotKey> {
    let moved = |keys: Vec<SlotKey>, place: &dyn Fn(usize) -> Option<usize>| {
        let moved = |key: SlotKey| {
            let columns = key.columns.into_iter().map(|(at, oid)| Some((place(at)?, oid))).collect::<Option<_>>()?;
            Some(SlotKey { group: key.group, columns })
        };
        keys.into_iter().filter_map(moved).collect::<Vec<_>>()
    };
    match &rel.node {
        Node::Scan(scan) => of_scan(scan).into_iter().collect(),
        Node::Filter { input, .. } => slot_keys(input),
        Node::Project { input, exprs } => {
            moved(slot_keys(input), &|at| exprs.iter().position(|expr| relabelled_column(expr) == Some(at)))
        }
        Node::Join { kind: Join::Left | Join::Semi | Join::Anti, left, .. } => slot_keys(left),
        Node::Join { kind: Join::Inner, left, right, .. } => {
            let mut keys = slot_keys(left);
            keys.extend(moved(slot_keys(right), &|at| Some(at + left.arity())));
            keys
        }
        _ => Vec::new(),
    }
}

fn of_scan(scan: &Scan) -> Option<SlotKey> {
    if scan.members.is_some() {
        return None;
    }
    let Sharding::Hash { columns, group, .. } = &scan.table.sharding else { return None };
    let column = |id| {
        // Identical texts of another table may be hashed by their bytes.
        let at = scan.table.position(id).filter(|_| catalog::key::hashed_collator(&scan.table, id).is_none())?;
        let place = scan.positions.iter().position(|position| *position == at)?;
        Some((place, scan.table.columns[at].sql_type.oid))
    };
    // Rows spread by their hidden id match none by any column.
    let columns = columns.iter().map(|id| column(*id)).collect::<Option<Vec<_>>>().filter(|found| !found.is_empty())?;
    Some(SlotKey { group: *group, columns })
}
