//! Views, and queries that the catalog keeps.

use serde::{Deserialize, Serialize};
use types::{Oid, SqlType};

use crate::{
    Catalog, ColumnDescriptor, ColumnId, Descriptor, RelationAccess, RuleDescriptor, TableDescriptor,
    TriggerDescriptor, descriptor::VIEW_STORAGE,
};

/// What a stored query's names mean. Relations and columns may be renamed afterwards: the query goes on to call them what they
/// were called when it was written.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct QueryNames {
    /// Relations that it names.
    pub relations: Vec<NamedRelation>,
    /// Columns that it reads, by relation; those of views are counted from 1.
    pub columns: Vec<(Oid, ColumnId)>,
}

/// A relation as a stored query knows it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NamedRelation {
    /// The schema that the query gives with the name, if it does.
    pub schema: Option<String>,
    /// The name that the query uses; none if it only reads rows of this type that functions return.
    pub name: String,
    /// The schema that it was in.
    pub home: String,
    /// Which it is.
    pub oid: Oid,
    /// The columns that it had, in order, with their names then.
    pub columns: Vec<(ColumnId, String)>,
}

impl NamedRelation {
    /// What a column was called; `None` for one that was added since.
    pub fn column_name(&self, column: ColumnId) -> Option<&str> {
        self.columns.iter().find(|(known, _)| *known == column).map(|(_, name)| name.as_str())
    }
}

/// A text of the catalog, with what its names mean. Without that they are looked up whenever it is bound.
#[derive(Clone, Copy, Debug)]
pub struct StoredText<'t> {
    pub text: &'t str,
    pub names: Option<&'t QueryNames>,
}

impl QueryNames {
    /// The relation that the query calls by this name.
    pub fn relation(&self, schema: Option<&str>, name: &str) -> Option<&NamedRelation> {
        self.relations.iter().find(|relation| relation.name == name && relation.schema.as_deref() == schema)
    }

    /// The table of a policy, or the routine of a body, under the name that it had. No text can name its empty schema.
    pub fn holder(&self) -> Option<&NamedRelation> {
        self.relations.iter().find(|relation| relation.schema.as_deref() == Some(""))
    }

    /// Records the [holder](Self::holder).
    pub fn with_holder(mut self, oid: Oid, name: String, columns: Vec<(ColumnId, String)>) -> Self {
        self.relations.push(NamedRelation { schema: Some(String::new()), name, home: String::new(), oid, columns });
        self
    }
}

/// What rows written through a view must satisfy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CheckOption {
    /// The view's own condition.
    Local,
    /// Those of the views below it, too.
    Cascaded,
}

/// What makes a table a materialized view.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MaterializedQuery {
    /// The query as SQL text.
    pub text: String,
    /// What its names mean.
    pub names: QueryNames,
    /// OIDs of relations it reads.
    pub depends_on: Vec<Oid>,
    /// Whether it has been filled since it was made or emptied.
    pub populated: bool,
}

/// A view.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ViewDescriptor {
    /// OID of the relation.
    pub oid: Oid,
    /// OID of its schema.
    pub schema: Oid,
    /// Its name.
    pub name: String,
    /// OID of its owner.
    pub owner: Oid,
    /// Output names and types.
    pub columns: Vec<(String, SqlType)>,
    /// The query as SQL text.
    pub query: String,
    /// OIDs of relations it reads.
    pub depends_on: Vec<Oid>,
    /// Who may do what.
    #[serde(default)]
    pub access: RelationAccess,
    /// What the query's names mean. Views from before there was this have qualified names and need none.
    #[serde(default)]
    pub names: QueryNames,
    /// WITH CHECK OPTION.
    #[serde(default)]
    pub check_option: Option<CheckOption>,
    /// WITH (security_barrier).
    #[serde(default)]
    pub security_barrier: Option<bool>,
    /// WITH (security_invoker).
    #[serde(default)]
    pub security_invoker: Option<bool>,
    /// Names of its options in the order in which they were given.
    #[serde(default)]
    pub option_order: Vec<String>,
    /// Defaults of its columns for what is inserted through it, as SQL text.
    #[serde(default)]
    pub defaults: Vec<(ColumnId, String)>,
    /// Collations of its columns, where these are not the types' own.
    #[serde(default)]
    pub collations: Vec<(ColumnId, String)>,
    /// Its triggers in the order of their names, in which they fire.
    #[serde(default)]
    pub triggers: Vec<TriggerDescriptor>,
    /// Its rules in the order of their names, in which they apply.
    #[serde(default)]
    pub rules: Vec<RuleDescriptor>,
}

impl Catalog {
    /// The collation of a column of a table or view; `None` for that of its type.
    pub fn column_collation(&self, relation: Oid, column: ColumnId) -> Option<&str> {
        match self.get(relation)? {
            Descriptor::Table(table) => table.column(column)?.tuning.collation.as_deref(),
            Descriptor::View(view) => {
                view.collations.iter().find(|(known, _)| *known == column).map(|(_, name)| name.as_str())
            }
            _ => None,
        }
    }
}

impl ViewDescriptor {
    /// What texts of the catalog are bound as that are no view's but an owner's, with the names that they use.
    pub fn of_text(oid: Oid, owner: Oid, query: String, names: QueryNames) -> Self {
        Self {
            oid,
            schema: Oid::INVALID,
            name: String::new(),
            owner,
            columns: Vec::new(),
            query,
            depends_on: Vec::new(),
            access: RelationAccess::default(),
            names,
            check_option: None,
            security_barrier: None,
            security_invoker: None,
            option_order: Vec::new(),
            defaults: Vec::new(),
            triggers: Vec::new(),
            rules: Vec::new(),
            collations: Vec::new(),
        }
    }

    /// Notes that an option was given or taken away.
    pub fn note_option(&mut self, name: &str, given: bool) {
        self.option_order.retain(|known| known != name);
        self.option_order.extend(given.then(|| name.to_owned()));
    }

    /// The view as a table that has its columns, defaults and triggers, and no rows: for statements whose work its triggers do.
    pub fn as_table(&self) -> TableDescriptor {
        let column = |((name, sql_type), number): (&(String, SqlType), u16)| ColumnDescriptor {
            default: self.defaults.iter().find(|(id, _)| id.0 == number).map(|(_, text)| text.clone()),
            ..ColumnDescriptor::new(ColumnId(number), name.clone(), *sql_type)
        };
        let columns = self.columns.iter().zip(1..).map(column).collect();
        TableDescriptor {
            storage_id: VIEW_STORAGE,
            next_column: u16::MAX,
            triggers: self.triggers.clone(),
            ..TableDescriptor::new(self.oid, self.schema, self.name.clone(), self.owner, columns)
        }
    }
}
