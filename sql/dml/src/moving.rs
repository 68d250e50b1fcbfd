//! Changed rows of tables behind a parent, of which some leave their partition.
//!
//! A row that moves is removed from one table and inserted into another. For foreign keys that refer to the whole it is a
//! changed row.

use std::{collections::BTreeMap, sync::Arc};

use access::{
    partitions,
    rows::{ForeignKey, forward},
};
use bytes::Bytes;
use catalog::{TableDescriptor, key::forwarding::Fate};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Datum;

use crate::{Dml, Place, Replaced, TablePlan, tree::Tree};

/// A row with its table, before and after.
#[derive(Debug)]
pub(crate) struct Changed {
    /// Places in the tree.
    pub from: usize,
    pub to: usize,
    pub key: Bytes,
    /// In the layout of either table.
    pub old: Vec<Datum>,
    pub new: Vec<Datum>,
}

impl Dml<'_> {
    /// Replaces locked rows of a table. Those with a number go to that partition, and their new values are laid out as there.
    #[boxed::future]
    pub async fn replace_rows(&mut self, place: &Place, rows: Vec<(Replaced, Option<usize>)>) -> SqlResult<()> {
        let Some((tree, from)) = place.tree() else {
            return self.update_rows(&place.table, rows.into_iter().map(|(row, _)| row).collect()).await;
        };
        let change = |((key, old, new), to): (Replaced, Option<usize>)| {
            let to = to.unwrap_or(from);
            Changed { from, to, key, old, new }
        };
        self.change_in_tree(tree, rows.into_iter().map(change).collect()).await
    }

    /// Replaces locked rows.
    pub(crate) async fn change_in_tree(&mut self, tree: &Arc<Tree>, changes: Vec<Changed>) -> SqlResult<()> {
        let mut staying: BTreeMap<usize, Vec<Replaced>> = BTreeMap::new();
        let mut moving = Vec::new();
        for change in changes {
            if change.from == change.to {
                staying.entry(change.from).or_default().push((change.key, change.old, change.new));
            } else {
                moving.push(change);
            }
        }
        for (at, rows) in staying {
            let plan = tree.plan(at, self.catalog, self.eval)?;
            self.update_rows(&plan, rows).await?;
        }
        if moving.is_empty() { Ok(()) } else { self.move_rows(tree, moving).await }
    }

    async fn move_rows(&mut self, tree: &Arc<Tree>, changes: Vec<Changed>) -> SqlResult<()> {
        // To its partition a row that leaves is deleted.
        let keys: Vec<Bytes> = changes.iter().map(|change| change.key.clone()).collect();
        self.write_env().lock(&keys, proto::kv::LockMode::Update).await?;
        let mut arriving: BTreeMap<usize, Vec<Vec<Datum>>> = BTreeMap::new();
        for change in &changes {
            let plan = tree.plan(change.from, self.catalog, self.eval)?;
            check_ancestors(tree, &plan)?;
            forward(self.txn, &change.key, Fate::LeftPartition);
            plan.writer.delete(&[(change.key.clone(), change.old.clone())], &mut self.write_env()).await?;
            arriving.entry(change.to).or_default().push(change.new.clone());
        }
        for (at, rows) in arriving {
            let plan = tree.plan(at, self.catalog, self.eval)?;
            let rows = plan.writer.prepare(rows, &self.write_env()).await?;
            self.write_new(&plan, &rows).await?;
        }
        for change in changes {
            let plan = tree.plan(change.from, self.catalog, self.eval)?;
            let (of_whole, direct): (Vec<ForeignKey>, Vec<ForeignKey>) =
                plan.incoming.iter().cloned().partition(|key| key.refers_to_whole.is_some());
            self.follow_keys(&direct, &[(&change.old, None)]).await?;
            if !of_whole.is_empty() {
                let whole = partitions::from_member(tree.member(change.to), &change.new);
                let new = partitions::to_member(tree.member(change.from), whole);
                self.follow_keys(&of_whole, &[(&change.old, Some(&new))]).await?;
            }
        }
        Ok(())
    }
}

impl Dml<'_> {
    /// Replaces locked rows of a table that a statement did not name: what a partition does not take any more goes where it
    /// belongs.
    pub(crate) async fn update_anywhere(
        &mut self,
        plan: &TablePlan,
        rows: Vec<(Bytes, Vec<Datum>, Vec<Datum>)>,
    ) -> SqlResult<()> {
        let context = self.context();
        let stays = |(_, _, new): &(Bytes, Vec<Datum>, Vec<Datum>)| plan.check_place(new, &context).is_ok();
        let (staying, leaving): (Vec<_>, Vec<_>) = rows.into_iter().partition(stays);
        if !staying.is_empty() {
            self.update_rows(plan, staying).await?;
        }
        if leaving.is_empty() {
            return Ok(());
        }
        let tree = self.tree_around(plan.table())?;
        let from = tree.number_of(plan.table().oid);
        let from = from.ok_or_else(|| SqlError::internal("a partition is none of its table"))?;
        let mut changes = Vec::with_capacity(leaving.len());
        for (key, old, new) in leaving {
            let whole = partitions::from_member(tree.member(from), &new);
            let to = partitions::partition_of(&tree.members, &whole, &context, self.catalog)?;
            let mut new = partitions::to_member(tree.member(to), whole);
            tree.plan(to, self.catalog, self.eval)?.generate(&mut new, &context)?;
            changes.push(Changed { from, to, key, old, new });
        }
        self.move_rows(&tree, changes).await
    }

    /// All partitions of the highest table above a partition.
    fn tree_around(&self, partition: &Arc<TableDescriptor>) -> SqlResult<Arc<Tree>> {
        let root = partitions::root_of(partition, self.catalog);
        let context = resolver::BindContext { catalog: self.catalog, eval: self.eval };
        let members = binder::members_of(&root, &context)?;
        members.map(|members| Tree::new(&members)).ok_or_else(|| SqlError::internal("a partition of no table"))
    }
}

/// 0A000 where a foreign key refers to a table between the partition and the whole: the row would leave that too.
fn check_ancestors(tree: &Tree, plan: &TablePlan) -> SqlResult<()> {
    let Some(root) = tree.members.levels.first().map(|level| &level.table) else { return Ok(()) };
    let between = |key: &&ForeignKey| {
        key.refers_to_whole
            .is_some_and(|whole| tree.members.levels.iter().skip(1).any(|level| level.table.oid == whole))
    };
    let Some(key) = plan.incoming.iter().find(between) else { return Ok(()) };
    let ancestor = tree.members.levels.iter().find(|level| Some(level.table.oid) == key.refers_to_whole);
    let ancestor = ancestor.map_or("", |level| level.table.name.as_str());
    let message = "cannot move tuple across partitions when a non-root ancestor of the source partition is directly \
                   referenced in a foreign key";
    let detail =
        format!("A foreign key points to ancestor \"{ancestor}\" but not the root ancestor \"{}\".", root.name);
    Err(SqlError::new(SqlState::FeatureNotSupported, message)
        .with_detail(detail)
        .with_hint(format!("Consider defining the foreign key on table \"{}\".", root.name)))
}
