//! CREATE TABLE (LIKE …): definitions made from another table.

use catalog::{
    ConstraintKind, Deferrable, Descriptor, IndexDescriptor, SequenceDescriptor, TableDescriptor, TypeKind,
    not_null::NotNull,
    rights::{Privileges, Rights},
    tuning::ColumnTuning,
};
use functions::builtin;
use parser::{Copied, LikeTable};
use plan::{
    ColumnDefinition, ConstraintDefinition, ConstraintDefinitionKind, CreateIndex, CreateTable, IndexKey, IndexedValue,
    QualifiedName, SequenceOptions, StatisticsChange, TablePart,
};
use resolver::{
    Resolver,
    names::{Relation, Wanted},
};
use sql_error::{SqlError, SqlResult};
use sqlparser::tokenizer::Span;
use types::SqlType;

use crate::bind::Binder;

/// Characters of a name, when it is made.
const NAME_MAX: usize = 63;

/// The OIDs of what some parts are copies of.
type Originals = Vec<(TablePart, types::Oid)>;

impl Binder<'_> {
    /// Puts copies where the definitions say LIKE.
    pub(super) fn copy_tables(&mut self, table: &mut CreateTable, likes: &[LikeTable]) -> SqlResult<()> {
        let mut moved = 0;
        for like in likes {
            let name = self.resolver.name_of_parts(like.source.clone(), Span::empty())?;
            let at = like.at + moved;
            if let Some(Relation::Object(Descriptor::View(view))) = self.resolver.find_relation(&name) {
                let columns: Vec<_> =
                    view.columns.iter().map(|(name, sql_type)| plain_column(name, *sql_type)).collect();
                let oid = view.oid;
                self.relations.push(oid);
                self.using(oid, Privileges::SELECT);
                moved += columns.len();
                table.columns.splice(at..at, columns);
                continue;
            }
            if let Some(Relation::Object(object @ Descriptor::Type(found))) = self.resolver.find_relation(&name)
                && let TypeKind::Composite { attributes, .. } = &found.kind
            {
                Rights::of(self.resolver.catalog(), &self.resolver.eval_context().user)
                    .check(object, Privileges::USAGE)?;
                moved += attributes.len();
                table.columns.splice(at..at, attributes.iter().map(|it| plain_column(&it.name, it.sql_type)));
                continue;
            }
            let source = self.resolver.table(&name, Wanted::Definition)?;
            self.relations.push(source.oid);
            self.using(source.oid, Privileges::SELECT);
            let columns = copied_columns(&self.resolver, &source, like.copied)?;
            moved += columns.len();
            table.columns.splice(at..at, columns);
            let mut originals = copy_keys(&source, like.copied, table);
            if like.copied.statistics {
                originals.extend(copy_statistics(&self.resolver, &source, table));
            }
            let catalog = self.resolver.catalog();
            for (part, original) in originals.into_iter().filter(|_| like.copied.comments) {
                if let Some(Descriptor::Comment(comment)) =
                    catalog.comments_on(original).find_map(|oid| catalog.get(oid))
                {
                    table.comments.push((part, comment.text.clone()));
                }
            }
        }
        for (at, column) in table.columns.iter().enumerate() {
            if table.columns[..at].iter().any(|known| known.name == column.name) {
                let message = format!("column \"{}\" specified more than once", column.name);
                return Err(SqlError::new(sql_error::SqlState::DuplicateColumn, message));
            }
        }
        Ok(())
    }
}

fn copied_columns(
    resolver: &Resolver<'_>,
    source: &TableDescriptor,
    copied: Copied,
) -> SqlResult<Vec<ColumnDefinition>> {
    let mut columns = Vec::with_capacity(source.columns.len());
    let names =
        Vec::from_iter(NotNull::all(resolver.catalog(), source).filter(|_| resolver.eval_context().presents_18()));
    for column in &source.columns {
        let identity = match &column.identity {
            Some(identity) if copied.identity => {
                let sequence = sequence_of(resolver, (source.oid, column.id));
                Some((identity.clone(), sequence.map_or_else(SequenceOptions::default, options_of)))
            }
            _ => None,
        };
        let default = column.default.clone().filter(|_| copied.defaults && column.identity.is_none());
        columns.push(ColumnDefinition {
            name: column.name.clone(),
            sql_type: column.sql_type,
            serial: false,
            not_null: column.not_null,
            default,
            identity,
            generated: column.generated.clone().filter(|_| copied.generated),
            comment: column.comment.clone().filter(|_| copied.comments),
            tuning: ColumnTuning {
                storage: column.tuning.storage.filter(|_| copied.storage),
                compression: column.tuning.compression.filter(|_| copied.compression),
                not_null_name: names.iter().find(|found| found.column.id == column.id).map(|found| found.name.clone()),
                ..column.tuning.inherited()
            },
        });
    }
    Ok(columns)
}

/// Copies extended statistics under new names.
fn copy_statistics(resolver: &Resolver<'_>, source: &TableDescriptor, table: &mut CreateTable) -> Originals {
    let mut originals = Vec::new();
    for object in resolver.catalog().objects() {
        let Descriptor::Statistics(found) = object else { continue };
        if found.table != source.oid {
            continue;
        }
        let columns = names(source, &found.columns);
        let parts = columns.iter().map(String::as_str).chain(found.expressions.iter().map(|_| "expr"));
        let parts = parts.collect::<Vec<_>>().join("_");
        let name = format!("{}_{parts}_stat", table.name.name);
        originals.push((TablePart::Statistics(table.statistics.len()), found.oid));
        table.statistics.push(StatisticsChange::Create {
            name: QualifiedName { schema: table.name.schema.clone(), name: name.chars().take(NAME_MAX).collect() },
            if_not_exists: false,
            kinds: found.kinds.clone(),
            columns,
            expressions: found.expressions.clone(),
            table: table.name.clone(),
        });
    }
    originals
}

/// The sequence that a column owns.
fn sequence_of<'a>(resolver: &Resolver<'a>, owner: (types::Oid, catalog::ColumnId)) -> Option<&'a SequenceDescriptor> {
    resolver.catalog().objects().find_map(|object| match object {
        Descriptor::Sequence(sequence) if sequence.owned_by == Some(owner) => Some(&**sequence),
        _ => None,
    })
}

fn plain_column(name: &str, sql_type: SqlType) -> ColumnDefinition {
    ColumnDefinition {
        name: name.to_owned(),
        sql_type,
        serial: false,
        not_null: false,
        default: None,
        identity: None,
        generated: None,
        comment: None,
        tuning: ColumnTuning::default(),
    }
}

fn options_of(sequence: &SequenceDescriptor) -> SequenceOptions {
    SequenceOptions {
        sql_type: Some(sequence.sql_type),
        start: Some(sequence.start),
        increment: Some(sequence.increment),
        min: Some(Some(sequence.min)),
        max: Some(Some(sequence.max)),
        cache: Some(sequence.cache),
        cycle: Some(sequence.cycle),
        ..SequenceOptions::default()
    }
}

/// Copies CHECK constraints under their names, and keys and indexes under new ones.
fn copy_keys(source: &TableDescriptor, copied: Copied, table: &mut CreateTable) -> Originals {
    let mut originals = Vec::new();
    for constraint in &source.constraints {
        let include = source.index_of(constraint).map(|index| names(source, &index.include)).unwrap_or_default();
        let kind = match &constraint.kind {
            ConstraintKind::Check { expression, .. } if copied.constraints => {
                ConstraintDefinitionKind::Check { expression: expression.clone() }
            }
            ConstraintKind::PrimaryKey { columns } if copied.indexes => {
                ConstraintDefinitionKind::PrimaryKey { columns: names(source, columns), include }
            }
            ConstraintKind::Unique { columns, index } if copied.indexes => ConstraintDefinitionKind::Unique {
                columns: names(source, columns),
                nulls_not_distinct: source.index(*index).is_some_and(|index| index.nulls_not_distinct),
                include,
            },
            ConstraintKind::Exclude { .. } if copied.indexes => {
                let Some(index) = source.index_of(constraint) else { continue };
                let name = |operator: &types::Oid| builtin::operator(*operator).map_or("", |operator| operator.name);
                let operators = index.exclusion.iter().map(|operator| name(operator).to_owned()).collect();
                ConstraintDefinitionKind::Exclude {
                    index: Box::new(copied_index(source, index, table)),
                    operators,
                    temporal: constraint.temporal,
                }
            }
            _ => continue,
        };
        let name = matches!(kind, ConstraintDefinitionKind::Check { .. }).then(|| constraint.name.clone());
        let original = source.index_of(constraint).map_or(constraint.oid, |index| index.oid);
        originals.push((TablePart::Constraint(table.constraints.len()), original));
        table.constraints.push(ConstraintDefinition {
            name,
            kind,
            not_valid: false,
            not_enforced: constraint.not_enforced,
            no_inherit: constraint.no_inherit,
            deferrable: source.index_of(constraint).map_or(Deferrable::No, |index| index.deferrable),
        });
    }
    if copied.indexes {
        let plain = |index: &&IndexDescriptor| index.constraint.is_none() && !index.columns.is_empty();
        for index in source.indexes.iter().filter(plain) {
            originals.push((TablePart::Index(table.indexes.len()), index.oid));
            table.indexes.push(copied_index(source, index, table));
        }
    }
    originals
}

fn copied_index(source: &TableDescriptor, index: &IndexDescriptor, table: &CreateTable) -> CreateIndex {
    let key = |column: &catalog::IndexColumn| IndexKey {
        what: match &column.expression {
            Some(expression) => {
                IndexedValue::Expression { text: expression.text.clone(), name: expression.name.clone() }
            }
            None => IndexedValue::Column(names(source, &[column.column]).concat()),
        },
        collation: column.collation.clone(),
        operator_class: column.operator_class.clone(),
        class_options: column.class_options.clone(),
        descending: column.descending,
        nulls_first: column.nulls_first,
    };
    CreateIndex {
        name: None,
        table: table.name.clone(),
        method: index.method,
        keys: index.columns.iter().map(key).collect(),
        include: names(source, &index.include),
        options: index.options.clone(),
        unique: index.unique,
        nulls_not_distinct: index.nulls_not_distinct,
        if_not_exists: false,
        concurrently: false,
        predicate: index.predicate.clone(),
        only: false,
    }
}

fn names(source: &TableDescriptor, columns: &[catalog::ColumnId]) -> Vec<String> {
    columns.iter().filter_map(|id| source.column(*id)).map(|column| column.name.clone()).collect()
}
