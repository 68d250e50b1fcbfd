//! CREATE INDEX, REINDEX, CLUSTER and ALTER INDEX.

use catalog::IndexMethod;
use parser::{Command, RawIndex, RawIndexKey, fold};
use plan::{CreateIndex, Ddl, IndexKey, IndexedValue, QualifiedName, ReindexTarget};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{ast, tokenizer::Span};

use crate::{Resolver, names::is_default, output_names::expression_name};

/// A storage parameter, with the least and the greatest value if it is a number.
type Parameter = (IndexMethod, &'static str, Option<(i64, i64)>);

/// Storage parameters of each kind of index.
const PARAMETERS: [Parameter; 15] = [
    (IndexMethod::Btree, "fillfactor", Some((10, 100))),
    (IndexMethod::Btree, "deduplicate_items", None),
    (IndexMethod::Hash, "fillfactor", Some((10, 100))),
    (IndexMethod::Gist, "fillfactor", Some((10, 100))),
    (IndexMethod::Gist, "buffering", None),
    (IndexMethod::Spgist, "fillfactor", Some((10, 100))),
    (IndexMethod::Gin, "fastupdate", None),
    (IndexMethod::Gin, "gin_pending_list_limit", Some((64, 2_147_483_647))),
    (IndexMethod::Brin, "pages_per_range", Some((1, 131_072))),
    (IndexMethod::Brin, "autosummarize", None),
    (IndexMethod::Bloom, "length", Some((1, 4096))),
    (IndexMethod::Hnsw, "m", Some((2, 100))),
    (IndexMethod::Hnsw, "ef_construction", Some((4, 1000))),
    (IndexMethod::Ivfflat, "lists", Some((1, 32_768))),
    (IndexMethod::Btree, "vacuum_cleanup_index_scale_factor", None),
];

impl Resolver<'_> {
    pub fn create_index(&self, create: &RawIndex) -> SqlResult<Ddl> {
        let table = self.name_of_parts(create.table.clone(), Span::empty())?;
        let table = self.existing_name(&table)?;
        Ok(Ddl::CreateIndex(Box::new(self.index_definition(create, table)?)))
    }

    /// An index of a table, be it one of its own or a constraint's.
    pub(crate) fn index_definition(&self, create: &RawIndex, table: QualifiedName) -> SqlResult<CreateIndex> {
        let method = create.method.as_deref().map_or(Ok(IndexMethod::Btree), method)?;
        if IndexMethod::OF_EXTENSIONS
            .iter()
            .any(|(added, of)| *added == method && self.catalog().extension(of).is_none())
        {
            return Err(no_method(method.name()));
        }
        refuse_what_lacks(method, create)?;
        check_index_options(method, create.options.iter().map(|(name, value)| (name.as_str(), Some(value.as_str()))))?;
        Ok(CreateIndex {
            name: create.name.clone(),
            table,
            method,
            keys: create
                .keys
                .iter()
                .map(|key| self.index_key(key, method).and_then(|key| self.pinned_key(key)))
                .collect::<SqlResult<_>>()?,
            include: create.include.clone(),
            options: create.options.clone(),
            unique: create.unique,
            nulls_not_distinct: create.nulls_not_distinct,
            if_not_exists: create.if_not_exists,
            only: create.only,
            concurrently: create.concurrently,
            predicate: create.predicate.as_deref().map(|text| self.pinned_expression(text)).transpose()?,
        })
    }

    fn pinned_key(&self, mut key: IndexKey) -> SqlResult<IndexKey> {
        match &mut key.what {
            IndexedValue::Column(name) if catalog::SystemColumn::named(name).is_some() => {
                let message = "index creation on system columns is not supported";
                return Err(SqlError::new(SqlState::FeatureNotSupported, message));
            }
            IndexedValue::Column(_) => {}
            IndexedValue::Expression { text, .. } => *text = self.pinned_expression(text)?,
        }
        Ok(key)
    }

    /// The other statements about indexes.
    pub fn index_command(&self, command: &Command) -> SqlResult<Ddl> {
        let existing = |parts: &[String]| -> SqlResult<QualifiedName> {
            self.existing_name(&self.name_of_parts(parts.to_vec(), Span::empty())?)
        };
        Ok(match command {
            Command::AlterIndex { name, if_exists, change } => {
                Ddl::AlterIndex { name: existing(name)?, if_exists: *if_exists, change: change.clone() }
            }
            Command::Reindex { target, name, concurrently } => {
                let is_relation = matches!(target, ReindexTarget::Index | ReindexTarget::Table);
                let name = match (is_relation, name.as_slice()) {
                    (true, _) => existing(name)?,
                    (false, [name]) => QualifiedName { schema: String::new(), name: name.clone() },
                    (false, _) => return Err(SqlError::new(SqlState::SyntaxError, "syntax error at or near \".\"")),
                };
                Ddl::Reindex { target: *target, name, concurrently: *concurrently }
            }
            Command::Cluster { table, index } => {
                Ddl::Cluster { table: table.as_deref().map(existing).transpose()?, index: index.clone() }
            }
            _ => return Err(SqlError::internal("no statement about indexes")),
        })
    }
}

/// The access method of this name.
fn method(name: &str) -> SqlResult<IndexMethod> {
    match name {
        // What it was called before there was GiST.
        "rtree" => Ok(IndexMethod::Gist),
        "heap" => Err(SqlError::new(SqlState::WrongObjectType, "access method \"heap\" is not of type INDEX")),
        name => IndexMethod::of_name(name).ok_or_else(|| no_method(name)),
    }
}

fn no_method(name: &str) -> SqlError {
    SqlError::new(SqlState::UndefinedObject, format!("access method \"{name}\" does not exist"))
}

/// 0A000 for what a kind of index cannot do.
fn refuse_what_lacks(method: IndexMethod, create: &RawIndex) -> SqlResult<()> {
    let ordered = method == IndexMethod::Btree;
    let several = !matches!(method, IndexMethod::Hash | IndexMethod::Spgist);
    let includes = matches!(method, IndexMethod::Btree | IndexMethod::Gist | IndexMethod::Spgist);
    let lacking = [
        (create.unique && !ordered, "unique indexes"),
        (!create.include.is_empty() && !includes, "included columns"),
        (create.keys.len() > 1 && !several, "multicolumn indexes"),
    ];
    match lacking.iter().find(|(lacks, _)| *lacks) {
        None => Ok(()),
        Some((_, what)) => {
            let message = format!("access method \"{}\" does not support {what}", method.name());
            Err(SqlError::new(SqlState::FeatureNotSupported, message))
        }
    }
}

/// `col1` to `col32` of a bloom index.
fn bits_of_column(method: IndexMethod, name: &str) -> Option<Option<(i64, i64)>> {
    let number: u8 = name.strip_prefix("col").filter(|_| method == IndexMethod::Bloom)?.parse().ok()?;
    (1..=32).contains(&number).then_some(Some((1, 4095)))
}

/// Checks storage parameters of an index; one without a value is reset.
pub fn check_index_options<'o>(
    method: IndexMethod,
    options: impl Iterator<Item = (&'o str, Option<&'o str>)>,
) -> SqlResult<()> {
    for (name, value) in options {
        let known = PARAMETERS.iter().find(|(of, known, _)| *of == method && *known == name);
        let Some(bounds) = known.map(|(.., bounds)| *bounds).or_else(|| bits_of_column(method, name)) else {
            let message = format!("unrecognized parameter \"{name}\"");
            return Err(SqlError::new(SqlState::InvalidParameterValue, message));
        };
        if let ("deduplicate_items" | "fastupdate" | "autosummarize", Some(value)) = (name, value)
            && !crate::ddl::storage::is_bool(value)
        {
            let message = format!("invalid value for boolean option \"{name}\": {value}");
            return Err(SqlError::new(SqlState::InvalidParameterValue, message));
        }
        let (Some((least, greatest)), Some(value)) = (bounds, value) else { continue };
        let Ok(number) = value.parse::<i64>() else {
            let message = format!("invalid value for integer option \"{name}\": {value}");
            return Err(SqlError::new(SqlState::InvalidParameterValue, message));
        };
        if !(least..=greatest).contains(&number) {
            let message = format!("value {value} out of bounds for option \"{name}\"");
            return Err(SqlError::new(SqlState::InvalidParameterValue, message)
                .with_detail(format!("Valid values are between \"{least}\" and \"{greatest}\".")));
        }
    }
    Ok(())
}

impl Resolver<'_> {
    /// A key as it was written.
    fn index_key(&self, key: &RawIndexKey, method: IndexMethod) -> SqlResult<IndexKey> {
        let what = match &key.expression {
            ast::Expr::Identifier(name) if !is_default(name) => IndexedValue::Column(fold(name)),
            tree => {
                let name = expression_name(tree).unwrap_or_else(|| "expr".to_owned());
                IndexedValue::Expression { text: key.text.clone(), name }
            }
        };
        let ordered = method == IndexMethod::Btree;
        let refused = [(key.descending, "ASC/DESC"), (key.nulls_first.is_some(), "NULLS FIRST/LAST")];
        if let (false, Some((_, what))) = (ordered, refused.iter().find(|(given, _)| *given)) {
            let message = format!("access method \"{}\" does not support {what} options", method.name());
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        let last = |name: &Vec<String>| name.last().cloned().unwrap_or_default();
        let collation = key.collation.as_ref().map(last);
        collation.iter().try_for_each(|name| self.catalog().check_collation(name))?;
        Ok(IndexKey {
            what,
            collation,
            operator_class: key.operator_class.as_ref().map(last),
            class_options: key.class_options.clone(),
            descending: key.descending,
            nulls_first: key.nulls_first.unwrap_or(key.descending),
        })
    }
}
