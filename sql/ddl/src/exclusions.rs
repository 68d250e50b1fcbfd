//! EXCLUDE constraints: which operators may stand in them, and whether the rows that exist agree with a new one.

use access::{
    bind, eval,
    rows::{IndexPlan, TableScanner, TableWriter, WaitingEntries, WriteEnv},
};
use catalog::{
    ConstraintDescriptor, ConstraintKind, Deferrable, IndexColumn, IndexDescriptor, IndexId, IndexMethod,
    TableDescriptor, TemporalKey, attribute_names, row::RowDecoder,
};
use functions::{Extensions, builtin};
use plan::CreateIndex;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, SqlType, UserType};

use crate::{
    Changes,
    constraints::{Work, check_no_primary_key},
    index_numbers,
    indexes::operator_class,
    names,
};

impl Changes<'_> {
    pub(crate) async fn add_exclusion(
        &mut self,
        table: &mut TableDescriptor,
        given: Option<String>,
        (definition, operators, temporal): (&CreateIndex, &[String], Option<TemporalKey>),
        deferrable: Deferrable,
        fresh: bool,
    ) -> SqlResult<Work> {
        if table.family.is_partitioned() {
            self.store
                .client()
                .require_version(proto::ClusterVersion::CONSTRAINT_OPTIONS, "a partitioned exclusion constraint")?;
        }
        if let Some(key) = temporal {
            self.store.client().require_version(proto::ClusterVersion::CONSTRAINT_OPTIONS, "WITHOUT OVERLAPS")?;
            prepare_temporal(&self.draft, table, definition, key)?;
        }
        let method = definition.method;
        if !matches!(method, IndexMethod::Btree | IndexMethod::Hash | IndexMethod::Gist | IndexMethod::Spgist) {
            let message = format!("access method \"{}\" does not support exclusion constraints", method.name());
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        let (mut columns, mut exclusion) = (Vec::new(), Vec::new());
        for (key, operator) in definition.keys.iter().zip(operators) {
            let (column, expression, sql_type) = self.draft.indexed_value(table, key)?;
            let extensions = functions::Extensions::created_in(&self.draft.catalog);
            let (class, operator) =
                comparison(method, sql_type, (key.operator_class.as_deref(), operator), extensions)?;
            exclusion.push(operator);
            columns.push(IndexColumn {
                expression,
                operator_class: class,
                collation: key.collation.clone().filter(|name| name != "default"),
                ..IndexColumn::new(column, key.descending, key.nulls_first)
            });
        }
        // Rows that exclude each other must lie in one partition.
        let equal = columns.iter().zip(operators).filter(|(key, operator)| *operator == "=" && key.collation.is_none());
        self.draft.check_covers_partition_key(table, &Vec::from_iter(equal.map(|(key, _)| key.column)), "EXCLUDE")?;
        let ids = columns.iter().map(|column| column.column).collect();
        let mut index = self.draft.index_of_definition(table, definition, columns)?;
        let joined = names::join_columns(attribute_names(table, &index).iter().map(String::as_str));
        index.name = match temporal {
            Some(TemporalKey::Primary) => self.draft.key_name(table, given, None, "pkey")?,
            Some(TemporalKey::Unique) => self.draft.key_name(table, given, Some(&joined), "key")?,
            None => self.draft.key_name(table, given, Some(&joined), "excl")?,
        };
        (index.exclusion, index.deferrable) = (exclusion, deferrable);
        let constraint = self.new_oid().await?;
        (index.oid, index.id) = index_numbers::allocate(self.store, table).await?;
        index.constraint = Some(constraint);
        let (id, name) = (index.id, index.name.clone());
        table.indexes.push(self.draft.collated(table, index)?);
        let kind = ConstraintKind::Exclude { index: id, columns: ids };
        table.constraints.push(ConstraintDescriptor { temporal, ..ConstraintDescriptor::new(constraint, name, kind) });
        Ok(if fresh { Work::None } else { Work::BuildExclusion(id) })
    }

    /// 23P01 if rows of a table that nobody else can write exclude each other.
    pub(crate) async fn check_excluded_rows(&mut self, table: &TableDescriptor, id: IndexId) -> SqlResult<()> {
        let Some(index) = table.index(id) else { return Ok(()) };
        let owner = self.draft.as_owner(table)?;
        let bind = |text: &str| bind::row_expression(&self.draft.catalog, &owner.eval, table, text);
        let plan = IndexPlan::of(table, index, &bind)?;
        let schema = self.draft.catalog.schema_name(table.schema).unwrap_or_default();
        let writer = TableWriter::new(table.clone().into(), schema.into(), vec![plan]);
        let decoder = RowDecoder::all(table)?;
        let (client, mut waiting) = (self.store.client(), WaitingEntries::default());
        let context = eval::Context { session: &owner.eval, params: &[] };
        let mut scanner = TableScanner::new(self.txn.kv, table, decoder.columns()).await?;
        while let Some(batch) = scanner.next(self.txn.kv).await? {
            for (row_key, value) in batch {
                let row = decoder.decode(&value)?;
                let (txn, lock_timeout_ms) = (&mut self.txn.kv, 0);
                let mut env = WriteEnv { txn, client, context, lock_timeout_ms, waiting: &mut waiting };
                if let Some(keys) = writer.excluded_keys((&row_key, &row), &mut env).await? {
                    let message = format!("could not create exclusion constraint \"{}\"", index.name);
                    return Err(SqlError::new(SqlState::ExclusionViolation, message)
                        .with_detail(format!("Key{} conflicts with key{}.", keys.0, keys.1))
                        .with_table(schema, &table.name)
                        .with_constraint(&index.name));
                }
            }
        }
        Ok(())
    }
}

/// Checks the columns of a key WITHOUT OVERLAPS, and makes those of a primary key NOT NULL.
fn prepare_temporal(
    draft: &crate::Draft,
    table: &mut TableDescriptor,
    index: &CreateIndex,
    kind: TemporalKey,
) -> SqlResult<()> {
    if kind == TemporalKey::Primary {
        check_no_primary_key(table)?;
    }
    for (at, key) in index.keys.iter().enumerate() {
        let (id, _, sql_type) = draft.indexed_value(table, key)?;
        let Some(column) = table.columns.iter_mut().find(|column| column.id == id) else { continue };
        if at + 1 == index.keys.len() && !matches!(sql_type.oid.category(), Some((types::Category::Range, _))) {
            let message = format!("column \"{}\" in WITHOUT OVERLAPS is not a range or multirange type", column.name);
            return Err(SqlError::new(SqlState::DatatypeMismatch, message));
        }
        column.not_null |= kind == TemporalKey::Primary;
    }
    Ok(())
}

/// The operator class that is asked for, if it is not the usual one, and the operator by which values are compared.
fn comparison(
    method: IndexMethod,
    sql_type: SqlType,
    (class, name): (Option<&str>, &str),
    extensions: Extensions,
) -> SqlResult<(Option<String>, Oid)> {
    let (key, given) = (sql_type.base().oid, operator_class(method, sql_type, class, extensions)?);
    if key.user_type() == Some(UserType::Base) {
        return of_extension(method, key, name).map(|operator| (given, operator));
    }
    let operator = builtin::operator_between(name, key).ok_or_else(|| {
        let shown = types::type_names::type_name(sql_type.declared());
        let message = format!("operator does not exist: {shown} {name} {shown}");
        SqlError::new(SqlState::UndefinedFunction, message)
    })?;
    let signature = || {
        let side = |oid: Oid| types::type_names::type_name(oid);
        format!("{name}({},{})", side(operator.left), side(operator.right))
    };
    if operator.commutator != operator.oid {
        let message = format!("operator {} is not commutative", signature());
        return Err(SqlError::new(SqlState::WrongObjectType, message)
            .with_detail("Only commutative operators can be used in exclusion constraints."));
    }
    let usual = || builtin::default_operator_class(method, key);
    let found = given.as_deref().map_or_else(usual, |class| builtin::operator_class_named(method, class));
    if matches!(name, "=" | "<>") && found.and_then(builtin::extension_of_class) == Some(builtin::BTREE_GIST) {
        return Ok((given, operator.oid));
    }
    let family = found.map(|class| class.family);
    let is_member = |member: &builtin::FamilyOperator| Some(member.family) == family && member.operator == operator.oid;
    if builtin::family_operators().any(|member| is_member(&member)) {
        return Ok((given, operator.oid));
    }
    let family = builtin::operator_families().find(|known| Some(known.oid) == family).map_or("", |known| known.name);
    let message = format!("operator {} is not a member of operator family \"{family}\"", signature());
    Err(SqlError::new(SqlState::WrongObjectType, message)
        .with_detail("The exclusion operator must be related to the index operator class for the constraint."))
}

/// The operators of extensions have no OIDs. An exclusion is checked by its operator's name, so that of arrays stands in.
fn of_extension(method: IndexMethod, key: Oid, name: &str) -> SqlResult<Oid> {
    let sql_type = SqlType::new(key);
    functions::resolve_operator(if name == "!=" { "<>" } else { name }, Some(sql_type), sql_type)?;
    let is_member = matches!(
        (method, key, name),
        (IndexMethod::Btree | IndexMethod::Hash, _, "=")
            | (IndexMethod::Gist, Oid::LTREE | Oid::CUBE, "=")
            | (IndexMethod::Gist, Oid::CUBE, "&&")
    );
    builtin::operator_between(name, Oid::ANYARRAY).filter(|_| is_member).map(|operator| operator.oid).ok_or_else(|| {
        let shown = types::type_names::type_name(key);
        let message =
            format!("operator {name}({shown},{shown}) is not a member of the operator family for {}", method.name());
        SqlError::new(SqlState::WrongObjectType, message)
            .with_detail("The exclusion operator must be related to the index operator class for the constraint.")
    })
}

/// Operators of an exclusion follow the types of what they compare.
pub(crate) fn retype_exclusion(index: &mut IndexDescriptor, table: &TableDescriptor) -> SqlResult<()> {
    for (key, operator) in index.columns.iter().zip(&mut index.exclusion) {
        let Some(sql_type) = key.sql_type(table) else { continue };
        let name = builtin::operator(*operator).map_or("", |operator| operator.name);
        let extensions = Extensions::named(builtin::BTREE_GIST).with(Extensions::of(&[sql_type]));
        *operator = comparison(index.method, sql_type, (key.operator_class.as_deref(), name), extensions)?.1;
    }
    Ok(())
}
