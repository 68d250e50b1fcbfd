//! The tables that a feed sends, as one catalog has them.

use std::{collections::BTreeMap, sync::Arc};

use access::rows::{expand, wire_span};
use bytes::Bytes;
use catalog::{Catalog, ColumnId, PublishedActions, TableDescriptor, key, row::RowDecoder, tuning::ReplicaIdentity};
use catalog_store::defining_oid;
use kv::{Client, SnapshotReader};
use proto::{Timestamp, TxnId, kv::Span};
use sql_error::SqlResult;
use types::{FormatSettings, Oid};

use crate::pgoutput::{Column, Message, Relation, Value};

pub(super) struct PublishedTable {
    pub(super) table: Arc<TableDescriptor>,
    pub(super) actions: PublishedActions,
    /// What is sent before its first change: its types, then its columns.
    pub(super) description: Vec<Message>,
    /// Positions of the columns that are sent, and whether each identifies a row.
    columns: Vec<(usize, bool)>,
    decoder: RowDecoder,
}

/// By storage id.
pub(super) type Published = BTreeMap<u32, PublishedTable>;

pub(super) fn published(catalog: &Catalog, publications: &[String]) -> SqlResult<Published> {
    let mut tables = BTreeMap::<u32, (&Arc<TableDescriptor>, PublishedActions)>::new();
    for publication in catalog.publications().iter().filter(|publication| publications.contains(&publication.name)) {
        for table in publication.published(catalog).into_values() {
            let (_, actions) = tables.entry(table.storage_id).or_insert((table, PublishedActions::default()));
            *actions = actions.union(publication.actions);
        }
    }
    tables
        .into_iter()
        .map(|(storage, (table, actions))| Ok((storage, PublishedTable::new(table, actions, catalog)?)))
        .collect()
}

impl PublishedTable {
    fn new(table: &Arc<TableDescriptor>, actions: PublishedActions, catalog: &Catalog) -> SqlResult<Self> {
        let index = table.identity_index();
        let is_key = |id: ColumnId| index.is_none_or(|index| index.columns.iter().any(|key| key.column == id));
        let sent = table.columns.iter().enumerate().filter(|(_, column)| column.generated.is_none());
        let columns: Vec<_> = sent.map(|(at, column)| (at, is_key(column.id))).collect();
        let described = |&(at, is_key): &(usize, bool)| {
            let (name, sql_type) = (table.columns[at].name.clone(), table.columns[at].sql_type);
            Column { is_key, name, type_oid: sql_type.oid.0, modifier: sql_type.modifier }
        };
        let relation = Relation {
            oid: table.oid.0,
            schema: catalog.schema_name(table.schema).unwrap_or_default().to_owned(),
            name: table.name.clone(),
            identity: match (index, table.tuning.replica_identity) {
                (None, _) => b'f',
                (_, ReplicaIdentity::Index(_)) => b'i',
                _ => b'd',
            },
            columns: columns.iter().map(described).collect(),
        };
        let mut description: Vec<_> =
            relation.columns.iter().filter_map(|column| type_of(Oid(column.type_oid), catalog)).collect();
        description.push(Message::Relation(relation));
        Ok(Self { table: Arc::clone(table), actions, description, columns, decoder: RowDecoder::all(table)? })
    }

    pub(super) fn spans(&self) -> impl Iterator<Item = Span> + use<> {
        key::index_spans(&self.table, key::PRIMARY_INDEX).into_iter().map(wire_span)
    }

    /// Whether its rows are identified by all their columns.
    pub(super) fn sends_whole_rows(&self) -> bool {
        self.table.identity_index().is_none()
    }

    /// Whether the columns that identify a row may change while its key stays.
    pub(super) fn identity_may_change(&self) -> bool {
        self.table.identity_index().is_none_or(|index| index.id != key::PRIMARY_INDEX)
    }

    /// The values of a row that a reader at some timestamp has seen; with `only_keys`, NULL for the others.
    pub(super) async fn values(
        &self,
        (client, at): (&Client, Timestamp),
        (key, row): (&Bytes, &Bytes),
        only_keys: bool,
        format: &FormatSettings,
    ) -> SqlResult<Vec<Value>> {
        let mut rows = [(key.clone(), row.clone())];
        if catalog::row::pointers(row).count() > 0 {
            Box::pin(expand(
                &SnapshotReader::new(client.clone(), TxnId::default(), at.0),
                &mut rows,
                self.decoder.columns(),
            ))
            .await?;
        }
        let row = self.decoder.decode(&rows[0].1)?;
        let value = |&(at, is_key): &(usize, bool)| {
            if row[at].is_null() || (only_keys && !is_key) {
                return Value::Null;
            }
            let mut text = String::new();
            types::text::write_text(&row[at], self.table.columns[at].sql_type, format, &mut text);
            Value::Text(text)
        };
        Ok(self.columns.iter().map(value).collect())
    }
}

/// The name of a user-defined type.
fn type_of(oid: Oid, catalog: &Catalog) -> Option<Message> {
    let object = catalog.get(defining_oid(oid)).filter(|_| oid.is_user_defined())?;
    let name = format!("{}{}", if oid.element_type().is_some() { "_" } else { "" }, object.name());
    Some(Message::Type { oid: oid.0, schema: catalog.schema_name(object.schema()?)?.to_owned(), name })
}
