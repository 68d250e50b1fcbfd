//! From text to plans: parsing, binding, and keeping plans for the next time.

use std::sync::{Arc, OnceLock};

use access::{handover::is_long, paths::needs_session_over, point_get::KeyedSelect};
use arc_swap::ArcSwap;
use binder::Bound;
use catalog::Catalog;
use catalog_store::Snapshot;
use dml::{DeletePlan, InsertPlan, LockedSelect, ParentChange, UpdatePlan};
use functions::EvalContext;
use plan::{Access, Ddl, Delete, Expr, Field, InsertSource, Query, Relation, Statement, Update};
use query::interpreter::RowPlan;
use resolver::BindContext;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use super::{
    Block, Parsed, Prepared, Session, SessionState,
    prepared::{Plan, Shared, Source, Work},
    triggers::Triggered,
};
use crate::{
    auto_parameterize,
    normalize::{self, Normalized},
    plan_cache::PlanKey,
};

impl Session {
    /// Prepares a statement of a simple query.
    pub async fn prepare_parsed(&mut self, parsed: &Parsed) -> SqlResult<Arc<Prepared>> {
        let tree = match &parsed.source {
            Source::Known(known) => {
                self.check_not_failed(known)?;
                return Ok(known.clone());
            }
            Source::Tree(tree) => tree,
        };
        self.state.check_tree_not_failed(Some(tree))?;
        let (cancel, deadline) = (self.cancel.clone(), self.statement_deadline());
        cancel.note_text(&parsed.text);
        let work = async {
            match self.prepare_normalized(&parsed.text).await {
                Some(prepared) => Ok(prepared),
                None => self.prepare_tree(tree.clone(), &[]).await,
            }
        };
        cancel.watch(deadline, work).await
    }

    /// Prepares one statement (Parse message); more than one is 42601. A declared type of 0 is inferred.
    pub async fn prepare(&mut self, sql: &str, declared: &[Oid]) -> SqlResult<Arc<Prepared>> {
        let prepared = self.prepare_text(sql, declared).await?;
        let plan = prepared.shared.plan.load_full();
        if prepared.fields.is_none() || self.state.needs_no_locks(&plan) {
            return Ok(prepared);
        }
        // The client is about to be told of columns that running DDL may change.
        let (cancel, deadline) = (self.cancel.clone(), self.statement_deadline());
        Box::pin(cancel.watch(deadline, self.wait_for_relations(&plan))).await?;
        Box::pin(self.prepare_text(sql, declared)).await
    }

    async fn prepare_text(&mut self, sql: &str, declared: &[Oid]) -> SqlResult<Arc<Prepared>> {
        let conforming = self.conforming(sql)?;
        let sql = conforming.as_deref().unwrap_or(sql);
        if let Some(known) = self.state.cached(sql, declared) {
            self.check_not_failed(&known)?;
            return Ok(known);
        }
        let mut statements = self.parse_trees(sql)?;
        let tree = statements.pop();
        if !statements.is_empty() {
            let message = "cannot insert multiple commands into a prepared statement";
            return Err(SqlError::new(SqlState::SyntaxError, message));
        }
        self.state.check_tree_not_failed(tree.as_ref())?;
        let Some(tree) = tree else { return self.state.empty_statement().await };
        let (cancel, deadline) = (self.cancel.clone(), self.statement_deadline());
        cancel.note_text(sql);
        let prepared = cancel.watch(deadline, self.prepare_tree(tree, declared)).await?;
        if *prepared.text != *sql {
            // With a semicolon or a comment around the statement, it comes again so.
            self.state.keep_plan(sql, declared, &prepared);
        }
        Ok(prepared)
    }

    /// Parses a client's text; a long one off the threads that others need, and only until it is cancelled.
    pub(super) fn parse_trees(&self, sql: &str) -> SqlResult<Vec<parser::Parsed>> {
        if !is_long(sql) {
            return parser::parse(sql);
        }
        self.cancel.watch_blocking(self.statement_deadline(), || parser::parse(sql))
    }

    /// Prepares a text with some of its literals made parameters. Any trouble is left to the plain way.
    async fn prepare_normalized(&mut self, sql: &str) -> Option<Arc<Prepared>> {
        let normalized = normalized(sql)?;
        let known = match self.state.cached(&normalized.text, &normalized.types) {
            Some(known) => known,
            None => {
                let tree = parser::parse(&normalized.text).ok()?.pop()?;
                self.prepare_tree(tree, &normalized.types).await.ok()?
            }
        };
        with_literals(&known, sql, normalized)
    }

    pub(super) async fn prepare_tree(&mut self, tree: parser::Parsed, declared: &[Oid]) -> SqlResult<Arc<Prepared>> {
        let snapshot = Box::pin(self.state.snapshot_for(&tree)).await?;
        let plan = Arc::new(self.state.plan(&tree, declared, snapshot)?);
        let text: Arc<str> = Arc::from(tree.text());
        let shared = Shared { tree: Some(tree), plan: ArcSwap::new(plan.clone()), shape: OnceLock::new() };
        let prepared = Arc::new(Prepared {
            parameters: plan.parameters.iter().map(|parameter| parameter.declared()).collect(),
            fields: self.announced_fields(&plan),
            text: text.clone(),
            shared: Arc::new(shared),
            literals: Vec::new(),
            computes_parameters: plan::constants::computes_parameters(&plan.statement),
        });
        self.state.keep_plan(&text, declared, &prepared);
        Ok(prepared)
    }

    /// Columns of EXECUTE and FETCH are those of what they name.
    fn announced_fields(&self, plan: &Plan) -> Option<Arc<[Field]>> {
        match &plan.statement {
            Statement::Execute { name, .. } => self.prepared.get(name)?.fields.clone(),
            Statement::Fetch { name, discard: false, .. } => Some(self.cursors.get(name)?.fields.clone()),
            _ => plan.fields.clone(),
        }
    }

    /// The statement's plan, made anew when the catalog or the session's names have changed.
    pub(super) async fn current_plan(&mut self, prepared: &Prepared, columns: super::Columns) -> SqlResult<Arc<Plan>> {
        let plan = prepared.shared.plan.load_full();
        let own_changes = self.state.txn.as_ref().is_some_and(|txn| txn.own_catalog().is_some());
        if !own_changes
            && self.state.engine.catalog().is_current(&plan.snapshot)
            && (self.state.fingerprint() == Some(plan.fingerprint) || matches!(plan.work, Work::Empty))
        {
            return Ok(plan);
        }
        let Some(tree) = &prepared.shared.tree else { return Ok(plan) };
        let snapshot = self.state.snapshot().await?;
        // Clients send what they were told of.
        let plan = Arc::new(self.state.plan(tree, &prepared.parameters, snapshot)?);
        let types = |fields: &Option<Arc<[Field]>>| -> Option<Vec<Oid>> {
            fields.as_ref().map(|fields| fields.iter().map(|field| field.sql_type.oid).collect())
        };
        if types(&self.announced_fields(&plan)) != types(&prepared.fields) {
            if columns == super::Columns::WithRows {
                return Ok(plan);
            }
            let message = "cached plan must not change result type";
            // By this name drivers know that they may prepare the statement anew.
            return Err(SqlError::new(SqlState::FeatureNotSupported, message).with_routine("RevalidateCachedQuery"));
        }
        let names = |fields: &Option<Arc<[Field]>>| -> Option<Vec<String>> {
            fields.as_ref().map(|fields| fields.iter().map(|field| field.name.clone()).collect())
        };
        // Others take over the columns with the plan.
        if !own_changes && plan.snapshot.is_stable() && names(&plan.fields) == names(&prepared.fields) {
            prepared.shared.plan.store(plan.clone());
        }
        Ok(plan)
    }
}

impl SessionState {
    /// 25P02 in a failed block, except for what ends it.
    pub(super) fn check_tree_not_failed(&self, tree: Option<&parser::Parsed>) -> SqlResult<()> {
        if self.block != Block::Failed || tree.is_some_and(parser::Parsed::ends_transaction) {
            return Ok(());
        }
        Err(in_failed_block())
    }

    /// A cached preparation of this text that is still good.
    pub(super) fn cached(&self, sql: &str, declared: &[Oid]) -> Option<Arc<Prepared>> {
        if self.txn.as_ref().is_some_and(|txn| txn.own_catalog().is_some()) {
            return None;
        }
        let key = PlanKey::new(sql, declared, self.fingerprint()?);
        let known = self.engine.plans().get(&key)?;
        self.engine.catalog().is_current(&known.shared.plan.load().snapshot).then_some(known)
    }

    /// The cached preparation of a text, or of one that differs only in some literals.
    pub(super) fn known_up_to_literals(&self, sql: &str) -> Option<Arc<Prepared>> {
        let of_text = || self.cached(sql.trim_end().trim_end_matches(';'), &[]);
        let Some(normalized) = normalized(sql) else { return of_text() };
        let known = self.cached(&normalized.text, &normalized.types)?;
        with_literals(&known, sql, normalized).or_else(of_text)
    }

    /// Keeps a prepared statement for the next time that the text comes, if it can serve again.
    fn keep_plan(&self, text: &str, declared: &[Oid], prepared: &Arc<Prepared>) {
        let plan = prepared.shared.plan.load();
        let dated = prepared.shared.tree.as_ref().is_some_and(|tree| tree.as_of().is_some());
        if plan.snapshot.is_stable() && is_worth_keeping(&plan.statement) && !dated && !plan.reads_clock {
            self.engine.plans().insert(PlanKey::new(text, declared, plan.fingerprint), prepared.clone());
        }
    }

    async fn empty_statement(&mut self) -> SqlResult<Arc<Prepared>> {
        let snapshot = self.snapshot().await?;
        let plan = Plan::of_part(Statement::Nothing { tag: "" }, Work::Empty, snapshot);
        let shared = Shared { tree: None, plan: ArcSwap::from_pointee(plan), shape: OnceLock::new() };
        Ok(Arc::new(Prepared {
            parameters: Vec::new(),
            fields: None,
            text: Arc::from(""),
            shared: Arc::new(shared),
            literals: Vec::new(),
            computes_parameters: false,
        }))
    }

    /// Binds a statement and decides how it is carried out.
    pub(super) fn plan(&mut self, tree: &parser::Parsed, declared: &[Oid], snapshot: Arc<Snapshot>) -> SqlResult<Plan> {
        let (eval, fingerprint) = self.environment(&snapshot);
        let context = BindContext { catalog: &snapshot.catalog, eval: &eval };
        let bound = binder::bind(tree, &context, declared)?;
        let Bound { mut statement, parameters, fields, reads_clock, accesses, of_transaction, fails } = bound;
        let failed = plan::constants::fold_constants(&mut statement, &eval)?;
        let denied = denial(&statement, &accesses, &eval.user, &snapshot.catalog).or(fails).or(failed);
        let work = work_of(&statement, &snapshot.catalog, &eval)?;
        let fields = fields.map(Into::into);
        let locks = super::relation_locks::locks_of(&statement, &accesses, &snapshot.catalog);
        Ok(Plan {
            audited: super::audit::audited_text(&statement, tree.text()),
            change: Default::default(),
            fingerprint,
            statement,
            locks,
            parameters,
            fields,
            work,
            snapshot,
            reads_clock,
            of_transaction,
            denied,
        })
    }
}

fn normalized(sql: &str) -> Option<Normalized> {
    normalize::normalize(sql).or_else(|| auto_parameterize::normalize(sql))
}

/// A prepared statement with literals for its parameters, if it means the same as the text with the literals in it.
fn with_literals(known: &Prepared, sql: &str, normalized: Normalized) -> Option<Arc<Prepared>> {
    let plan = known.shared.plan.load();
    // Which unique index serves a statement by key may depend on a quoted value.
    let is_quoted = normalized.types.contains(&Oid::INVALID);
    if known.computes_parameters || (is_quoted && !matches!(plan.work, Work::Statement | Work::Interpreted(_))) {
        return None;
    }
    let literals = auto_parameterize::typed(normalized.values, &normalized.types, &known.parameters)?;
    Some(Arc::new(Prepared { text: sql.into(), literals, ..Prepared::clone(known) }))
}

/// Why a role may not run a statement.
pub(super) fn denial(statement: &Statement, accesses: &[Access], user: &str, catalog: &Catalog) -> Option<SqlError> {
    // Who makes a view or a rule uses nothing yet.
    let uses_nothing =
        matches!(statement, Statement::Ddl(ddl) if matches!(**ddl, Ddl::CreateView(_) | Ddl::CreateRule(_)));
    if uses_nothing { None } else { plan::check_accesses(accesses, user, catalog).err() }
}

/// How a bound statement is carried out.
pub(super) fn work_of(statement: &Statement, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Work> {
    if super::writable_cte::is_changing(statement) {
        return Ok(Work::Changing);
    }
    if let Some(attended) = Triggered::of(statement, catalog, eval)? {
        return Ok(Work::Triggered(Box::new(attended)));
    }
    Ok(match statement {
        Statement::Query(query) if let Some(exprs) = computed(query) => Work::Computed(exprs.to_vec()),
        Statement::Query(query) => match KeyedSelect::of(query)? {
            Some(keyed) => Work::Keyed(Box::new(keyed)),
            None => match LockedSelect::of(query)? {
                Some(locked) => Work::Locked(Box::new(locked)),
                None => {
                    let extent = |schema: &str, name: &str| pg_catalog::extent(catalog, schema, name);
                    RowPlan::of(query, &[], &extent)
                        .map_or(Work::Statement, |row_plan| Work::Interpreted(Box::new(row_plan)))
                }
            },
        },
        Statement::Insert(insert) => {
            let subqueries = match &insert.source {
                InsertSource::Values(rows) => rows.iter().flatten().any(plan::visit::has_subquery),
                InsertSource::Query(_) | InsertSource::Defaults => false,
            };
            match insert.source {
                InsertSource::Query(_) => Work::Statement,
                _ if subqueries => Work::Statement,
                _ => Work::Insert(Arc::new(InsertPlan::new(insert, catalog, eval)?)),
            }
        }
        Statement::Update(update) if is_simple_update(update) => match &update.target.members {
            None => Work::Update(Box::new(UpdatePlan::new(update, catalog, eval)?)),
            Some(_) => of_parent(ParentChange::of_update(update)),
        },
        Statement::Delete(delete) if is_simple_delete(delete) => match &delete.target.members {
            None => Work::Delete(Box::new(DeletePlan::new(delete, catalog, eval)?)),
            Some(_) => of_parent(ParentChange::of_delete(delete)),
        },
        _ => Work::Statement,
    })
}

fn of_parent(change: Option<ParentChange>) -> Work {
    change.map_or(Work::Statement, |change| Work::Parent(Box::new(change)))
}

/// The select list of a query that reads nothing.
fn computed(query: &Query) -> Option<&[Expr]> {
    let Relation::Project { input, exprs, .. } = &query.body else { return None };
    let is_plain = matches!(**input, Relation::Unit) && query.ctes.is_empty() && query.locks.is_empty();
    let asks = |expr| plan::walk::any(expr, &mut |node| matches!(node, Expr::Subquery { .. }));
    (is_plain && !exprs.iter().any(asks)).then_some(exprs)
}

/// Whether an UPDATE looks at no other table.
pub(super) fn is_simple_update(update: &Update) -> bool {
    update.target.system.is_empty()
        && update.from.is_none()
        && update.cursor.is_none()
        && update.ctes.is_empty()
        && !update.condition.iter().any(|condition| needs_session_over(condition, &update.target))
        && !update.assignments.iter().any(|(_, expr)| plan::visit::has_subquery(expr))
}

/// The same for a DELETE.
pub(super) fn is_simple_delete(delete: &Delete) -> bool {
    delete.target.system.is_empty()
        && delete.using.is_none()
        && delete.cursor.is_none()
        && delete.ctes.is_empty()
        && !delete.condition.iter().any(|condition| needs_session_over(condition, &delete.target))
}

fn is_worth_keeping(statement: &Statement) -> bool {
    matches!(statement, Statement::Query(_) | Statement::Insert(_) | Statement::Update(_) | Statement::Delete(_))
        || matches!(statement, Statement::Begin(..) | Statement::Commit { .. } | Statement::Rollback { .. })
}

/// 25P02
pub(super) fn in_failed_block() -> SqlError {
    let message = "current transaction is aborted, commands ignored until end of transaction block";
    SqlError::new(SqlState::InFailedSqlTransaction, message)
}
