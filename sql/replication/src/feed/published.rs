//! A table as a feed sends it: under which name, which columns and which rows.

use std::sync::Arc;

use access::{bind, eval};
use catalog::{
    Catalog, ColumnDescriptor, ColumnId, PublishedActions, TableDescriptor, publication::Publishing, row::RowDecoder,
    tuning::ReplicaIdentity,
};
use catalog_store::defining_oid;
use functions::EvalContext;
use plan::Expr;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use super::FeedRequest;
use crate::pgoutput::{Column, Message, OldRow, Relation, Value};

/// A change of a row. An old row has values only in the columns of its replica identity.
pub(super) enum RowChange {
    Insert(Vec<Datum>),
    /// The new row, and the old one unless its identity stays.
    Update(Vec<Datum>, Option<Vec<Datum>>),
    Delete(Vec<Datum>),
}

/// The same as it is sent.
pub(super) enum SentRow {
    Insert(Vec<Value>),
    Update(Vec<Value>, Option<OldRow>),
    Delete(OldRow),
}

/// TRUNCATE.
pub(super) struct Truncation {
    pub(super) tables: Vec<Arc<PublishedTable>>,
    pub(super) cascades: bool,
    pub(super) restarts_identity: bool,
}

/// Conditions of which a row must satisfy one; `None` lets every row through.
type Filter = Option<Vec<Expr>>;

pub(super) struct PublishedTable {
    pub(super) table: Arc<TableDescriptor>,
    pub(super) schema: String,
    catalog: Arc<Catalog>,
    /// The table itself, or a partitioned one above it. Columns and filters are of this one.
    sent_as: Arc<TableDescriptor>,
    pub(super) actions: PublishedActions,
    /// What is sent before its first change: its types, then its columns.
    pub(super) description: Vec<Message>,
    /// For a table without a replica identity, the same as with REPLICA IDENTITY FULL. Updates and deletions are sent so.
    pub(super) description_as_full: Option<Vec<Message>>,
    /// Positions of the columns that are sent.
    columns: Vec<usize>,
    /// For inserts, updates and deletions.
    filters: [Filter; 3],
    pub(super) decoder: RowDecoder,
}

impl PublishedTable {
    /// `None` if none of the feed's publications has it.
    pub(super) fn new(
        table: &Arc<TableDescriptor>,
        catalog: &Arc<Catalog>,
        request: &FeedRequest,
    ) -> SqlResult<Option<Self>> {
        let mut all: Vec<Publishing<'_>> = match &request.publications {
            Some(names) => {
                let asked = catalog.publications().iter().filter(|one| names.contains(&one.name));
                asked.filter_map(|one| one.publishing(table, catalog)).collect()
            }
            None if !catalog::is_publishable(table, catalog) => Vec::new(),
            None => vec![Publishing {
                sent_as: table,
                level: 0,
                actions: PublishedActions::ALL,
                columns: None,
                filter: None,
            }],
        };
        let actions = all.iter().fold(PublishedActions::default(), |actions, one| actions.union(one.actions));
        // The highest table among them gives the name, and only its column lists and filters count.
        let Some(Publishing { sent_as, level, .. }) = all.iter().max_by_key(|one| one.level).copied() else {
            return Ok(None);
        };
        all.retain(|one| one.level == level);
        let filter = |applies: fn(PublishedActions) -> bool| -> SqlResult<Filter> {
            let texts = all.iter().filter(|one| applies(one.actions)).map(|one| one.filter.map(|(text, _)| text));
            let texts = texts.collect::<Option<Vec<_>>>().filter(|texts| !texts.is_empty());
            let bind = |text| bind::row_expression(catalog, &request.eval, sent_as, text);
            texts.map(|texts| texts.into_iter().map(bind).collect()).transpose()
        };
        let columns = match request.publications {
            Some(_) => sent_columns(&all, catalog)?,
            None => (0..table.columns.len()).collect(),
        };
        let lacks_identity = table.identity_index().is_none() && table.tuning.replica_identity != ReplicaIdentity::Full;
        let describe = |identity| description(sent_as, &columns, identity, catalog);
        Ok(Some(Self {
            table: Arc::clone(table),
            schema: catalog.schema_name(table.schema).unwrap_or_default().to_owned(),
            catalog: Arc::clone(catalog),
            sent_as: Arc::clone(sent_as),
            actions,
            description: describe(sent_as.tuning.replica_identity),
            description_as_full: lacks_identity.then(|| describe(ReplicaIdentity::Full)),
            filters: [filter(|of| of.insert)?, filter(|of| of.update)?, filter(|of| of.delete)?],
            decoder: RowDecoder::all(table)?,
            columns,
        }))
    }

    /// The OID in its messages.
    pub(super) fn relation(&self) -> u32 {
        self.sent_as.oid.0
    }

    /// Whether PostgreSQL would know which row an update or a deletion is of.
    pub(super) fn has_identity(&self) -> bool {
        self.description_as_full.is_none()
    }

    /// The columns of its replica identity, with their values in a row that has all columns.
    pub(super) fn identity<'r>(&'r self, row: &'r [Value]) -> impl Iterator<Item = (&'r ColumnDescriptor, &'r Value)> {
        let index = self.table.identity_index();
        let is_key = move |id| index.is_none_or(|index| index.columns.iter().any(|key| key.column == id));
        self.table.columns.iter().zip(row).filter(move |(column, _)| is_key(column.id))
    }

    /// `typname` of one of its columns' types.
    pub(super) fn type_name(&self, oid: Oid) -> String {
        match type_of(oid, &self.catalog) {
            Some(Message::Type { name, .. }) => name,
            _ => oid.type_info().map_or("", |known| known.name).to_owned(),
        }
    }

    /// A partition that is sent under another name is truncated only with that table.
    pub(super) fn sends_truncate(&self) -> bool {
        self.actions.truncate && self.sent_as.oid == self.table.oid
    }

    /// `None` if the change is not sent. An update that takes a row into the filter is an insert, and one that takes it out a deletion.
    pub(super) fn sent(&self, change: RowChange, eval: &EvalContext) -> SqlResult<Option<SentRow>> {
        let (is_sent, filter, old, new) = match change {
            RowChange::Insert(new) => (self.actions.insert, &self.filters[0], None, Some(new)),
            RowChange::Update(new, None) => {
                let Some(new) = self.passing(self.actions.update.then_some(new), &self.filters[1], eval)? else {
                    return Ok(None);
                };
                return Ok(Some(SentRow::Update(new, None)));
            }
            RowChange::Update(new, old) => (self.actions.update, &self.filters[1], old, Some(new)),
            RowChange::Delete(old) => (self.actions.delete, &self.filters[2], Some(old), None),
        };
        let is_whole =
            self.description_as_full.is_some() || self.sent_as.tuning.replica_identity == ReplicaIdentity::Full;
        let old = self.passing(old.filter(|_| is_sent), filter, eval)?.map(|values| OldRow { is_whole, values });
        Ok(match (old, self.passing(new.filter(|_| is_sent), filter, eval)?) {
            (None, None) => None,
            (None, Some(new)) => Some(SentRow::Insert(new)),
            (Some(old), None) => Some(SentRow::Delete(old)),
            (old, Some(new)) => Some(SentRow::Update(new, old)),
        })
    }

    /// The values that are sent of a row, if it passes a filter.
    fn passing(&self, row: Option<Vec<Datum>>, filter: &Filter, eval: &EvalContext) -> SqlResult<Option<Vec<Value>>> {
        let Some(mut row) = row else { return Ok(None) };
        if self.sent_as.oid != self.table.oid {
            let own = |name: &str| self.table.position_by_name(name).map_or(Datum::Null, |at| row[at].clone());
            row = self.sent_as.columns.iter().map(|column| own(&column.name)).collect();
        }
        let (context, mut passes) = (eval::Context { session: eval, params: &[] }, filter.is_none());
        for condition in filter.iter().flatten() {
            passes = passes || context.condition(condition, &row)?;
        }
        let value = |at: &usize| {
            if row[*at].is_null() {
                return Value::Null;
            }
            let mut text = String::new();
            types::text::write_text(&row[*at], self.sent_as.columns[*at].sql_type, &eval.format, &mut text);
            Value::Text(text)
        };
        Ok(passes.then(|| self.columns.iter().map(value).collect()))
    }
}

/// Positions of the columns that some publications send of one table. They must agree.
fn sent_columns(all: &[Publishing<'_>], catalog: &Catalog) -> SqlResult<Vec<usize>> {
    let positions = |one: &Publishing<'_>| -> Vec<usize> {
        let columns = one.sent_as.columns.iter().enumerate().filter(|(_, column)| column.generated.is_none());
        columns
            .filter(|(_, column)| one.columns.is_none_or(|list| list.contains(&column.id)))
            .map(|(at, _)| at)
            .collect()
    };
    let (first, table) = (positions(&all[0]), all[0].sent_as);
    if all.iter().all(|one| positions(one) == first) {
        return Ok(first);
    }
    let name = format!("{}.{}", catalog.schema_name(table.schema).unwrap_or_default(), table.name);
    let message = format!("cannot use different column lists for table \"{name}\" in different publications");
    Err(SqlError::new(SqlState::FeatureNotSupported, message))
}

fn description(
    table: &TableDescriptor,
    columns: &[usize],
    identity: ReplicaIdentity,
    catalog: &Catalog,
) -> Vec<Message> {
    let is_in_index =
        |id: ColumnId| table.identity_index().is_some_and(|index| index.columns.iter().any(|key| key.column == id));
    let described = |at: &usize| {
        let column = &table.columns[*at];
        let is_key = identity == ReplicaIdentity::Full || is_in_index(column.id);
        Column {
            is_key,
            name: column.name.clone(),
            type_oid: column.sql_type.oid.0,
            modifier: column.sql_type.modifier,
        }
    };
    let relation = Relation {
        oid: table.oid.0,
        schema: catalog.schema_name(table.schema).unwrap_or_default().to_owned(),
        name: table.name.clone(),
        identity: match identity {
            ReplicaIdentity::Default => b'd',
            ReplicaIdentity::Nothing => b'n',
            ReplicaIdentity::Full => b'f',
            ReplicaIdentity::Index(_) => b'i',
        },
        columns: columns.iter().map(described).collect(),
    };
    let types: Vec<_> = relation.columns.iter().filter_map(|column| type_of(Oid(column.type_oid), catalog)).collect();
    types.into_iter().chain([Message::Relation(relation)]).collect()
}

/// The name of a user-defined type.
fn type_of(oid: Oid, catalog: &Catalog) -> Option<Message> {
    let object = catalog.get(defining_oid(oid)).filter(|_| oid.is_user_defined())?;
    let name = format!("{}{}", if oid.element_type().is_some() { "_" } else { "" }, object.name());
    Some(Message::Type { oid: oid.0, schema: catalog.schema_name(object.schema()?)?.to_owned(), name })
}
