//! The tables behind a parent: its children by inheritance, or the partitions that its rows are divided among.

use std::sync::Arc;

use catalog::{SystemColumns, TableDescriptor, partition::Bounds};

use crate::{Expr, IndexShape, TableScan};

/// The tables that hold a parent's rows.
#[derive(Debug)]
pub struct Members {
    /// In the order in which they are read. By inheritance the parent itself comes first.
    pub tables: Vec<Member>,
    /// How rows are divided among them, the parent first; nothing for plain inheritance.
    pub levels: Vec<Level>,
    /// What the tables above demand of the rows, where the parent is a partition itself.
    pub guards: Vec<Guard>,
}

/// A table that holds rows of a parent.
#[derive(Clone, Debug)]
pub struct Member {
    /// The table.
    pub table: Arc<TableDescriptor>,
    /// Where each column of the parent is among its own.
    pub places: Vec<usize>,
    /// What its indexes are made of that are not just over columns.
    pub shapes: Arc<[IndexShape]>,
}

/// A partitioned table.
#[derive(Clone, Debug)]
pub struct Level {
    /// The table.
    pub table: Arc<TableDescriptor>,
    /// The partition key over the parent's row.
    pub keys: Vec<Expr>,
    /// The bounds of its partitions.
    pub bounds: Bounds,
    /// Its partitions, in the order of the bounds.
    pub parts: Vec<Part>,
}

/// A partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// Position in `Members::tables`.
    Table(usize),
    /// Position in `Members::levels`: it is partitioned itself.
    Level(usize),
}

impl Members {
    /// Every table below the parent, also those that are partitioned themselves.
    pub fn all_tables(&self) -> Vec<Arc<TableDescriptor>> {
        let levels = self.levels.iter().map(|level| &level.table);
        self.tables.iter().map(|member| &member.table).chain(levels).cloned().collect()
    }

    /// Whether every row is in one of the tables that the parent's own rules say: keys hold for all of them together.
    pub fn are_partitions(&self) -> bool {
        !self.levels.is_empty()
    }
}

impl Member {
    /// The table alone, to choose a way to its rows.
    pub fn scan(&self) -> TableScan {
        TableScan {
            table: Arc::clone(&self.table),
            alias: self.table.name.clone(),
            reference: 0,
            fields: Vec::new(),
            system: SystemColumns::default(),
            members: None,
            shapes: Arc::clone(&self.shapes),
        }
    }

    /// Whether its rows are laid out as the parent's.
    pub fn is_aligned(&self) -> bool {
        self.places.len() == self.table.columns.len() && self.places.iter().enumerate().all(|(at, place)| at == *place)
    }
}

/// What a partitioned table demands of the rows of a partition below it: the first of the bounds is that of the partition, or of
/// what stands between.
#[derive(Clone, Debug)]
pub struct Guard {
    /// The partition key over the partition's row.
    pub keys: Vec<Expr>,
    /// The partition's bound; for a default partition those of all others follow.
    pub bounds: Bounds,
}
