//! What a new database gets from its template: every object, and every row.
//!
//! Objects keep their OIDs, which are a database's own, except sequences: their positions are kept by OID alone.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use catalog::{
    Catalog, ColocationGroup, CommentDescriptor, Descriptor, QueryNames, RoutineDescriptor, SequenceDescriptor,
    Sharding, TableDescriptor, ViewDescriptor,
};
use catalog_store::{is_shared_class, is_system_schema};
use sql_error::SqlResult;
use types::Oid;

use crate::{Actor, Changes, Draft, rewrite::Change};

/// Whether a database has objects of its own.
pub(crate) fn has_objects(catalog: &Catalog) -> bool {
    catalog.objects().any(is_own)
}

/// Whether an object belongs to one database alone.
pub(crate) fn is_own(object: &Descriptor) -> bool {
    match object {
        Descriptor::Database(_) | Descriptor::Role(_) => false,
        Descriptor::Schema(schema) => !is_system_schema(schema.oid),
        Descriptor::Comment(comment) => !is_shared_class(comment.class),
        _ => true,
    }
}

/// OIDs of sequences by those that they have in the template.
type Renumbered = HashMap<Oid, Oid>;

impl Changes<'_> {
    /// Copies every object of a database into another one.
    pub(crate) async fn copy_objects(&mut self, source: &Arc<catalog_store::Snapshot>, target: Oid) -> SqlResult<()> {
        let mut renumbered = Renumbered::new();
        for object in source.catalog.objects() {
            if let Descriptor::Sequence(sequence) = object {
                renumbered.insert(sequence.oid, self.new_oid().await?);
            }
        }
        let actor = Actor { database: target, ..self.draft.actor.clone() };
        let mut copy = Changes {
            drops: Default::default(),
            allows_writers: false,
            allows_lockers: false,
            lost: Default::default(),
            env: self.env,
            store: self.store,
            txn: self.txn.reborrow(),
            notices: &mut *self.notices,
            draft: Draft { catalog: Catalog::clone(&source.catalog), actor, eval: self.draft.eval.clone() },
            base: Arc::clone(source),
            own_sequences: None,
            left: Vec::new(),
            unfilled: None,
            commits_next: false,
            touched: BTreeSet::new(),
            prepared: Vec::new(),
            privacy: crate::privacy::Privacy { schema: None, ..self.privacy },
        };
        // All of them first, so that rows and the positions of sequences are of one moment.
        for object in source.catalog.objects() {
            if let Descriptor::Table(table) = object {
                copy.lock_table(table).await?;
            }
        }
        let mut groups: HashMap<u32, u32> = HashMap::new();
        for object in source.catalog.objects().filter(|object| is_own(object)) {
            match object {
                Descriptor::Table(table) => copy.copy_table(table, &mut groups, &renumbered).await?,
                Descriptor::Sequence(sequence) => copy.copy_sequence(sequence, &renumbered).await?,
                Descriptor::View(view) => copy.put(Descriptor::View(Arc::new(renumber_view(view, &renumbered))))?,
                Descriptor::Routine(routine) => {
                    let mut copied = RoutineDescriptor::clone(routine);
                    copied.depends_on.iter_mut().for_each(|oid| *oid = renumber(*oid, &renumbered));
                    copy.put(Descriptor::Routine(Arc::new(copied)))?;
                }
                Descriptor::Comment(comment) => {
                    let object = renumber(comment.object, &renumbered);
                    copy.put(Descriptor::Comment(Arc::new(CommentDescriptor { object, ..(**comment).clone() })))?;
                }
                other => copy.put(other.clone())?,
            }
        }
        Ok(())
    }

    async fn copy_table(
        &mut self,
        table: &TableDescriptor,
        groups: &mut HashMap<u32, u32>,
        renumbered: &Renumbered,
    ) -> SqlResult<()> {
        let mut copied = table.clone();
        if let Sharding::Hash { group, .. } = &mut copied.sharding {
            let id = match groups.get(&group.id) {
                Some(id) => *id,
                None => self.new_storage().await?,
            };
            groups.insert(group.id, id);
            *group = ColocationGroup { id, ..*group };
        }
        if let Some(query) = &mut copied.materialized {
            renumber_names(&mut query.names, &mut query.depends_on, renumbered);
        }
        self.copy_rows(table, &mut copied, &Change::None).await?;
        self.put(Descriptor::Table(Arc::new(copied)))
    }

    async fn copy_sequence(&mut self, sequence: &Arc<SequenceDescriptor>, renumbered: &Renumbered) -> SqlResult<()> {
        let position = self.store.sequences().position(sequence).await?;
        let copied =
            SequenceDescriptor { oid: renumber(sequence.oid, renumbered), ..SequenceDescriptor::clone(sequence) };
        self.txn.kv.put(catalog_store::sequence_key(copied.oid), position.encode());
        self.put(Descriptor::Sequence(Arc::new(copied)))
    }
}

fn renumber(oid: Oid, renumbered: &Renumbered) -> Oid {
    renumbered.get(&oid).copied().unwrap_or(oid)
}

fn renumber_names(names: &mut QueryNames, depends_on: &mut [Oid], renumbered: &Renumbered) {
    names.relations.iter_mut().for_each(|relation| relation.oid = renumber(relation.oid, renumbered));
    names.columns.iter_mut().for_each(|(relation, _)| *relation = renumber(*relation, renumbered));
    depends_on.iter_mut().for_each(|oid| *oid = renumber(*oid, renumbered));
}

fn renumber_view(view: &ViewDescriptor, renumbered: &Renumbered) -> ViewDescriptor {
    let mut view = view.clone();
    renumber_names(&mut view.names, &mut view.depends_on, renumbered);
    view
}
