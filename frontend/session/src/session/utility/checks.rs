//! `sharddb_check`, and amcheck's `bt_index_check` and `bt_index_parent_check`: who may call them, and what they cover.
//!
//! They read committed data at a snapshot of their own, so a transaction's open changes and deferred constraints are no findings.

use std::{num::NonZeroU32, sync::Arc};

use access::{
    check::{CheckReader, Conditions, Finding, TableCheck},
    eval::Over,
    partitions::with_children,
};
use catalog::{
    Catalog, Descriptor, IndexMethod, IndexState, TableDescriptor,
    rights::{Rights, must_own},
};
use functions::{EvalContext, RunAs};
use kv::BoxFuture;
use plan::{Expr, RoutineCall};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use crate::session::Session;

/// Findings of one call. Every table has a bound of its own, but a table may have thousands of partitions.
const FINDINGS_MAX: usize = 10_000;

/// One call: its snapshot with the catalog of then, and who has made it.
struct Check {
    reader: CheckReader,
    catalog: Arc<Catalog>,
    caller: EvalContext,
}

/// Runs the routines in a table's constraints.
struct SessionConditions<'s> {
    session: &'s mut Session,
    eval: &'s EvalContext,
}

impl Conditions for SessionConditions<'_> {
    fn value<'a>(&'a mut self, condition: &'a Expr, row: &'a [Datum]) -> BoxFuture<'a, SqlResult<Datum>> {
        Box::pin(async move { self.session.value(condition, Over { row, params: &[], eval: self.eval }).await })
    }
}

/// The rows of `sharddb_check(relation, keys_per_second)`.
#[boxed::future]
pub(crate) async fn check_relation(session: &mut Session, call: &RoutineCall, args: &[Datum]) -> SqlResult<Vec<Datum>> {
    let &[Datum::Oid(relation), Datum::Int4(rate)] = args else { return Err(mismatch()) };
    let negative = |_| SqlError::new(SqlState::InvalidParameterValue, "keys_per_second must not be negative");
    let rate = NonZeroU32::new(u32::try_from(rate).map_err(negative)?);
    let mut check = Check::begin(session, Oid(relation), rate).await?;
    let (table, index) = check.target(Oid(relation), "a table, materialized view or index")?;
    let rights = Rights::of(&check.catalog, &check.caller.user);
    if !rights.has_role(table.owner) && !check.catalog.database_owner().is_some_and(|owner| rights.has_role(owner)) {
        return Err(must_own("table", &table.name));
    }
    let findings = check.run(session, table, index).await?;
    Ok(findings.into_iter().map(|finding| row_of(call, finding)).collect())
}

/// Either function of amcheck. EXECUTE is all that they need, and every option's check is always made.
#[boxed::future]
pub(crate) async fn check_btree(session: &mut Session, args: &[Datum]) -> SqlResult<Datum> {
    let Some(&Datum::Oid(relation)) = args.first() else { return Err(mismatch()) };
    let mut check = Check::begin(session, Oid(relation), None).await?;
    let (table, _) = check.target(Oid(relation), "an index")?;
    let (_, index) = check.catalog.index(Oid(relation)).ok_or_else(|| is_not(&table.name, "an index"))?;
    if index.method != IndexMethod::Btree || table.family.is_partitioned() {
        let message = "only B-Tree indexes are supported as targets for verification";
        return Err(SqlError::new(SqlState::FeatureNotSupported, message)
            .with_detail(format!("Relation \"{}\" is not a B-Tree index.", index.name)));
    }
    let Some(first) = check.run(session, table, Some(Oid(relation))).await?.into_iter().next() else {
        return Ok(Datum::text(""));
    };
    let message = format!("index \"{}\" differs from its table: {}", first.object, first.problem.name());
    let error = SqlError::new(SqlState::IndexCorrupted, message).with_detail(first.detail);
    Err(match first.repair {
        Some(repair) => error.with_hint(format!("To repair it, run: {repair}")),
        None => error,
    })
}

impl Check {
    async fn begin(session: &mut Session, relation: Oid, keys_per_second: Option<NonZeroU32>) -> SqlResult<Self> {
        let own = session.state.snapshot().await?;
        let (caller, _) = session.state.environment(&own);
        let store = session.state.engine.store();
        let (reader, committed) = CheckReader::open(store, own.database.oid, keys_per_second).await?;
        let committed = session.state.private.over_past(committed);
        if committed.catalog.owner_of(relation).is_none() && own.catalog.owner_of(relation).is_some() {
            let message = "cannot check a relation whose creation is not committed";
            let is_new = own.committed().catalog.owner_of(relation).is_none();
            return Err(if is_new {
                SqlError::new(SqlState::ObjectNotInPrerequisiteState, message)
            } else {
                gone(relation)
            });
        }
        Ok(Self { reader, catalog: Arc::clone(&committed.catalog), caller })
    }

    /// The table that a relation is or belongs to, and the relation if it is an index.
    fn target(&self, relation: Oid, expected: &str) -> SqlResult<(Arc<TableDescriptor>, Option<Oid>)> {
        let (table, index) = match (self.catalog.get(relation), self.catalog.index(relation)) {
            (Some(Descriptor::Table(table)), _) => (table, None),
            (_, Some((_, index))) if index.state != IndexState::Ready => {
                let message = format!("cannot check index \"{}\"", index.name);
                return Err(SqlError::new(SqlState::FeatureNotSupported, message).with_detail("Index is not valid."));
            }
            (_, Some((table, _))) => (table, Some(relation)),
            (Some(other), None) if other.relation_name().is_some() => return Err(is_not(other.name(), expected)),
            _ => {
                let system = plan::system_catalog::virtual_table_by_oid(relation);
                return Err(system.map_or_else(|| gone(relation), |system| is_not(system.name, expected)));
            }
        };
        let is_own = self.catalog.schema_name(table.schema).is_some_and(|name| name == self.caller.temp_schema());
        if self.catalog.is_temporary_schema(table.schema) && !is_own {
            let message = "cannot access temporary tables of other sessions";
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        Ok((Arc::clone(table), index))
    }

    /// Checks a table or one index of it, with all partitions. Tables that only inherit are tables of their own.
    async fn run(
        &mut self,
        session: &mut Session,
        table: Arc<TableDescriptor>,
        index: Option<Oid>,
    ) -> SqlResult<Vec<Finding>> {
        let tables = if table.family.is_partitioned() { with_children(&[table], &self.catalog) } else { vec![table] };
        let (mut parts, mut findings): (Option<Vec<Oid>>, _) = (index.map(|index| vec![index]), Vec::new());
        for table in &tables {
            if let Some(parts) = &mut parts {
                let below = table.indexes.iter().filter(|index| index.parent.is_some_and(|it| parts.contains(&it)));
                parts.extend(below.map(|index| index.oid).collect::<Vec<_>>());
            }
            if !table.family.is_partitioned() {
                findings.extend(self.check_table(session, table, parts.as_deref()).await?);
            }
            if findings.len() > FINDINGS_MAX {
                let message = format!("there are more than {FINDINGS_MAX} findings");
                return Err(SqlError::new(SqlState::ProgramLimitExceeded, message)
                    .with_hint("Check the partitions one by one."));
            }
        }
        Ok(findings)
    }

    /// Checks some indexes of a table with rows, or with `None` all of it.
    async fn check_table(
        &mut self,
        session: &mut Session,
        table: &TableDescriptor,
        indexes: Option<&[Oid]>,
    ) -> SqlResult<Vec<Finding>> {
        let owner = RunAs::Maintenance(table.owner).enter(&self.catalog, &self.caller)?;
        let mut check = TableCheck::new(&mut self.reader, (&self.catalog, table), &owner.eval, &self.caller);
        check.check_indexes(|index| indexes.is_none_or(|wanted| wanted.contains(&index.oid))).await?;
        match indexes {
            None => check.check_rows(&mut SessionConditions { session, eval: &owner.eval }).await?,
            Some(wanted) if wanted.contains(&table.primary().oid) => check.check_primary_index().await?,
            Some(_) => {}
        }
        Ok(check.into_findings())
    }
}

fn row_of(call: &RoutineCall, finding: Finding) -> Datum {
    let values = [
        Datum::text(finding.table),
        Datum::text(finding.object),
        Datum::text(finding.problem.name()),
        Datum::Int8(finding.count.cast_signed()),
        Datum::text(finding.detail),
        finding.repair.map_or(Datum::Null, Datum::text),
    ];
    Datum::Record(call.routine.outputs().map(|output| output.of.oid).zip(values).collect())
}

fn is_not(name: &str, expected: &str) -> SqlError {
    SqlError::new(SqlState::WrongObjectType, format!("\"{name}\" is not {expected}"))
}

fn gone(relation: Oid) -> SqlError {
    SqlError::new(SqlState::UndefinedTable, format!("relation with OID {relation} does not exist"))
}

fn mismatch() -> SqlError {
    SqlError::internal("a check was called with arguments of other types")
}
