//! `pg_constraint`.

use catalog::{ColumnId, ConstraintDescriptor, ConstraintKind, Deferrable, ReferentialAction, TableDescriptor};
use functions::builtin;
use types::{Datum, Oid};

use crate::{Rows, Source, array, classes::tables, code, name, oid};

fn numbers(columns: &[ColumnId]) -> Datum {
    array(Oid::INT2, 1, columns.iter().map(|column| Datum::Int2(column.0.cast_signed())).collect())
}

/// One-letter code of what a foreign key does.
fn action(action: ReferentialAction) -> Datum {
    code(match action {
        ReferentialAction::NoAction => 'a',
        ReferentialAction::Restrict => 'r',
        ReferentialAction::Cascade => 'c',
        ReferentialAction::SetNull => 'n',
        ReferentialAction::SetDefault => 'd',
    })
}

fn index_oid(table: &TableDescriptor, constraint: &ConstraintDescriptor) -> Datum {
    oid(table.index_of(constraint).map_or(Oid::INVALID, |index| index.oid))
}

pub(crate) fn fill(source: &Source<'_>, rows: &mut Rows) {
    for table in tables(source) {
        for constraint in &table.constraints {
            let nothing = || (Datum::Oid(0), Datum::Null, code(' '), code(' '));
            let (kind, columns, index, (parent, referenced, on_delete, on_update)) = match &constraint.kind {
                ConstraintKind::PrimaryKey { columns } => ('p', columns, index_oid(table, constraint), nothing()),
                ConstraintKind::Unique { columns, .. } => ('u', columns, index_oid(table, constraint), nothing()),
                ConstraintKind::Exclude { columns, .. } => ('x', columns, index_oid(table, constraint), nothing()),
                ConstraintKind::Check { columns, .. } => ('c', columns, Datum::Oid(0), nothing()),
                ConstraintKind::ForeignKey { columns, table: parent, referenced, on_delete, on_update, .. } => {
                    let target = source.catalog.table(*parent).and_then(|parent| referenced_index(parent, referenced));
                    let foreign = (oid(*parent), numbers(referenced), action(*on_delete), action(*on_update));
                    ('f', columns, oid(target.unwrap_or(Oid::INVALID)), foreign)
                }
            };
            let deferrable = table.deferrable(constraint);
            rows.add([
                ("oid", oid(constraint.oid)),
                ("conname", name(&constraint.name)),
                ("connamespace", oid(table.schema)),
                ("contype", code(kind)),
                ("condeferrable", Datum::Bool(deferrable != Deferrable::No)),
                ("condeferred", Datum::Bool(deferrable == Deferrable::Deferred)),
                ("convalidated", Datum::Bool(constraint.validated)),
                ("conrelid", oid(table.oid)),
                ("conindid", index),
                ("confrelid", parent),
                ("confupdtype", on_update),
                ("confdeltype", on_delete),
                ("confmatchtype", matching(&constraint.kind)),
                ("conparentid", oid(constraint.parent.unwrap_or(Oid::INVALID))),
                ("conislocal", Datum::Bool(!constraint.inheritance.only)),
                ("coninhcount", Datum::Int4(constraint.inheritance.parents.into())),
                ("connoinherit", Datum::Bool(stays(table, constraint))),
                ("confdelsetcols", set_columns(&constraint.kind)),
                ("conkey", numbers(columns)),
                ("confkey", referenced),
                ("conexclop", operators(table, constraint)),
            ]);
            rows.work_out("conbin", || condition(source, table, &constraint.kind));
            rows.set([("conenforced", Datum::Bool(!constraint.not_enforced))]);
            set_equalities(source, table, &constraint.kind, rows);
            if let Some(key) = constraint.temporal.filter(|_| source.eval.presents_18()) {
                rows.set([
                    ("contype", code(if key == catalog::TemporalKey::Primary { 'p' } else { 'u' })),
                    ("conperiod", Datum::Bool(true)),
                ]);
            }
        }
        if source.eval.presents_18() {
            not_nulls(source, table, rows);
        }
    }
}

fn not_nulls(source: &Source<'_>, table: &TableDescriptor, rows: &mut Rows) {
    for found in catalog::not_null::NotNull::all(source.catalog, table) {
        rows.add([
            ("oid", oid(functions::default_oid(table.oid, found.column.id.0))),
            ("conname", name(&found.name)),
            ("connamespace", oid(table.schema)),
            ("contype", code('n')),
            ("convalidated", Datum::Bool(true)),
            ("conrelid", oid(table.oid)),
            ("confupdtype", code(' ')),
            ("confdeltype", code(' ')),
            ("confmatchtype", code(' ')),
            ("conislocal", Datum::Bool(found.is_local())),
            ("coninhcount", Datum::Int4(found.parents.into())),
            ("conkey", numbers(&[found.column.id])),
            ("conenforced", Datum::Bool(true)),
        ]);
    }
}

fn matching(kind: &ConstraintKind) -> Datum {
    code(match kind {
        ConstraintKind::ForeignKey { match_full: true, .. } => 'f',
        ConstraintKind::ForeignKey { .. } => 's',
        _ => ' ',
    })
}

fn set_columns(kind: &ConstraintKind) -> Datum {
    match kind {
        ConstraintKind::ForeignKey { set_columns, .. } if !set_columns.is_empty() => numbers(set_columns),
        _ => Datum::Null,
    }
}

/// The operators of an exclusion.
fn operators(table: &TableDescriptor, constraint: &ConstraintDescriptor) -> Datum {
    match table.index_of(constraint).filter(|index| index.excludes()) {
        Some(index) => array(Oid::OID, 1, index.exclusion.iter().copied().map(oid).collect()),
        None => Datum::Null,
    }
}

/// Whether children do not have a constraint of their parent.
fn stays(table: &TableDescriptor, constraint: &ConstraintDescriptor) -> bool {
    match &constraint.kind {
        ConstraintKind::Check { .. } => constraint.no_inherit,
        ConstraintKind::ForeignKey { .. } => constraint.parent.is_none() && !table.family.is_partitioned(),
        ConstraintKind::PrimaryKey { .. } | ConstraintKind::Unique { .. } => constraint.parent.is_none(),
        ConstraintKind::Exclude { .. } => constraint.parent.is_none(),
    }
}

/// The expression of a CHECK.
fn condition(source: &Source<'_>, table: &TableDescriptor, kind: &ConstraintKind) -> Datum {
    match kind {
        ConstraintKind::Check { expression, .. } => source.expression(table, expression),
        _ => Datum::Null,
    }
}

/// The unique index over exactly the referenced columns.
pub(crate) fn referenced_index(parent: &TableDescriptor, referenced: &[ColumnId]) -> Option<Oid> {
    let covers = |index: &&catalog::IndexDescriptor| {
        index.unique
            && index.columns.len() == referenced.len()
            && index.columns.iter().all(|column| referenced.contains(&column.column))
    };
    parent.indexes.iter().find(covers).map(|index| index.oid)
}

/// The operators that compare the columns of a foreign key: the referenced with the referencing ones, and each side with itself.
fn set_equalities(source: &Source<'_>, table: &TableDescriptor, kind: &ConstraintKind, rows: &mut Rows) {
    let ConstraintKind::ForeignKey { columns, table: parent, referenced, .. } = kind else { return };
    let Some(parent) = source.catalog.table(*parent) else { return };
    let of =
        |table: &TableDescriptor, id: &ColumnId| table.column(*id).map_or(Oid::INVALID, |column| column.sql_type.oid);
    for (column, left, right) in [("conpfeqop", 0, 1), ("conppeqop", 0, 0), ("conffeqop", 1, 1)] {
        let equality = |(key, own)| {
            let types = [of(parent, key), of(table, own)];
            let exact =
                builtin::operators_named("=").find(|found| (found.left, found.right) == (types[left], types[right]));
            oid(exact.or_else(|| builtin::operator_between("=", types[0])).map_or(Oid::INVALID, |found| found.oid))
        };
        rows.work_out(column, || array(Oid::OID, 1, referenced.iter().zip(columns).map(equality).collect()));
    }
}

/// The constraint of a constraint trigger has the trigger's OID.
pub(crate) fn of_triggers(source: &Source<'_>, rows: &mut Rows) {
    for found in crate::own_routines::triggers(source) {
        let Some(deferrable) = found.trigger.constraint else { continue };
        rows.add([
            ("oid", oid(found.trigger.oid)),
            ("conname", name(&found.trigger.name)),
            ("connamespace", oid(found.schema)),
            ("contype", code('t')),
            ("condeferrable", Datum::Bool(deferrable != Deferrable::No)),
            ("condeferred", Datum::Bool(deferrable == Deferrable::Deferred)),
            ("conrelid", oid(found.relation)),
        ]);
        rows.set(["confupdtype", "confdeltype", "confmatchtype"].map(|column| (column, code(' '))));
        rows.set(
            ["convalidated", "conislocal", "connoinherit", "conenforced"].map(|column| (column, Datum::Bool(true))),
        );
    }
}
