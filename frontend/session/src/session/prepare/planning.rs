//! From text to plans: parsing, binding, and keeping plans for the next time.

use std::sync::{Arc, OnceLock};

use access::handover::is_long;
use arc_swap::ArcSwap;
use catalog_store::Snapshot;
use executable::{
    Plan, Work, catalog_literals,
    integer_literals::{self, Normalized},
};
use plan::{Field, Statement};
use resolver::BindContext;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::{
    plan_cache::PlanKey,
    session::{
        Block, Parsed, Prepared, Session, SessionState,
        prepare::{
            new_statistics::carried_over,
            prepared::{Shared, Source},
        },
    },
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
    #[boxed::future]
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

    pub(crate) async fn prepare_text(&mut self, sql: &str, declared: &[Oid]) -> SqlResult<Arc<Prepared>> {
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
    pub(crate) fn parse_trees(&self, sql: &str) -> SqlResult<Vec<parser::Parsed>> {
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

    pub(crate) async fn prepare_tree(&mut self, tree: parser::Parsed, declared: &[Oid]) -> SqlResult<Arc<Prepared>> {
        let snapshot = self.state.snapshot_for(&tree).await?;
        let key = PlanKey::new(tree.text(), declared, self.state.environment(&snapshot).1);
        if let Some(known) = self.state.engine.plans().get(&key)
            && let Some(plan) = carried_over(&known.shared.plan.load(), &snapshot, self.state.engine.catalog())
        {
            known.shared.plan.store(plan);
            return Ok(known);
        }
        let before = governor::allocated();
        let plan = Arc::new(self.state.plan(&tree, declared, snapshot)?);
        // The syntax tree has about as many nodes as the plan, and larger ones.
        let bytes = usize::try_from(governor::allocated() - before).unwrap_or(0) * 2;
        let text: Arc<str> = Arc::from(tree.text());
        let shared = Shared {
            tree: Some(tree),
            bytes,
            plan: ArcSwap::new(plan.clone()),
            private_plan: None.into(),
            shape: OnceLock::new(),
        };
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
            Statement::Execute { name, .. } => self.prepared.get(name)?.0.fields.clone(),
            Statement::Fetch { name, discard: false, .. } => Some(self.cursors.get(name)?.fields.clone()),
            _ => plan.fields.clone(),
        }
    }

    /// The statement's plan, made anew when the catalog or the session's names have changed.
    pub(crate) async fn current_plan(
        &mut self,
        prepared: &Prepared,
        columns: crate::session::Columns,
    ) -> SqlResult<Arc<Plan>> {
        let plan = prepared.shared.plan.load_full();
        let own_changes = self.state.txn.as_ref().is_some_and(|txn| txn.own_catalog().is_some());
        let fits = |plan: &Arc<Plan>| {
            !own_changes
                && self.state.is_plan_current(plan)
                && (self.state.fingerprint() == Some(plan.fingerprint) || matches!(plan.work, Work::Empty))
        };
        if fits(&plan) {
            return Ok(plan);
        }
        if let Some(private) = prepared.shared.private_plan.load_full().filter(fits) {
            return Ok(private);
        }
        let Some(tree) = &prepared.shared.tree else { return Ok(plan) };
        let snapshot = self.state.snapshot().await?;
        if self.state.environment(&snapshot).1 == plan.fingerprint
            && let Some(plan) = carried_over(&plan, &snapshot, self.state.engine.catalog())
        {
            prepared.shared.plan.store(Arc::clone(&plan));
            return Ok(plan);
        }
        // Clients send what they were told of.
        let plan = Arc::new(self.state.plan(tree, &prepared.parameters, snapshot)?);
        let types = |fields: &Option<Arc<[Field]>>| -> Option<Vec<Oid>> {
            fields.as_ref().map(|fields| fields.iter().map(|field| field.sql_type.oid).collect())
        };
        if types(&self.announced_fields(&plan)) != types(&prepared.fields) {
            if columns == crate::session::Columns::WithRows {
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
            match plan.snapshot.private_schema {
                None => prepared.shared.plan.store(plan.clone()),
                Some(_) => prepared.shared.private_plan.store(Some(plan.clone())),
            }
        }
        Ok(plan)
    }
}

impl SessionState {
    /// 25P02 in a failed block, except for what ends it.
    pub(crate) fn check_tree_not_failed(&self, tree: Option<&parser::Parsed>) -> SqlResult<()> {
        if self.block != Block::Failed || tree.is_some_and(parser::Parsed::ends_transaction) {
            return Ok(());
        }
        Err(in_failed_block())
    }

    /// A cached preparation of this text that is still good.
    pub(crate) fn cached(&self, sql: &str, declared: &[Oid]) -> Option<Arc<Prepared>> {
        if self.txn.as_ref().is_some_and(|txn| txn.own_catalog().is_some()) {
            return None;
        }
        let key = PlanKey::new(sql, declared, self.fingerprint()?);
        let known = self.engine.plans().get(&key)?;
        self.is_plan_current(&known.shared.plan.load()).then_some(known)
    }

    /// The cached preparation of a text, or of one that differs only in some literals.
    pub(crate) fn known_up_to_literals(&self, sql: &str) -> Option<Arc<Prepared>> {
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
        let shared = Shared {
            tree: None,
            plan: ArcSwap::from_pointee(plan),
            bytes: 0,
            private_plan: None.into(),
            shape: OnceLock::new(),
        };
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
    pub(crate) fn plan(&mut self, tree: &parser::Parsed, declared: &[Oid], snapshot: Arc<Snapshot>) -> SqlResult<Plan> {
        let (eval, fingerprint) = self.environment(&snapshot);
        let context = BindContext { catalog: &snapshot.catalog, eval: &eval };
        let mut bound = binder::bind(tree, &context, declared)?;
        let failed = plan::constants::fold_constants(&mut bound.statement, &eval)?;
        bound.fails = bound.fails.or(failed);
        Plan::new(bound, tree.text(), snapshot, (&eval, fingerprint))
    }
}

fn normalized(sql: &str) -> Option<Normalized> {
    integer_literals::normalize(sql).or_else(|| catalog_literals::normalize(sql))
}

/// A prepared statement with literals for its parameters, if it means the same as the text with the literals in it.
fn with_literals(known: &Prepared, sql: &str, normalized: Normalized) -> Option<Arc<Prepared>> {
    let plan = known.shared.plan.load();
    // Which unique index serves a statement by key may depend on a quoted value.
    let is_quoted = normalized.types.contains(&Oid::INVALID);
    if known.computes_parameters || (is_quoted && !matches!(plan.work, Work::Statement | Work::Interpreted(_))) {
        return None;
    }
    let literals = catalog_literals::typed(normalized.values, &normalized.types, &known.parameters)?;
    Some(Arc::new(Prepared { text: sql.into(), literals, ..Prepared::clone(known) }))
}

fn is_worth_keeping(statement: &Statement) -> bool {
    matches!(statement, Statement::Query(_) | Statement::Insert(_) | Statement::Update(_) | Statement::Delete(_))
        || matches!(statement, Statement::Begin(..) | Statement::Commit { .. } | Statement::Rollback { .. })
}

/// 25P02
pub(crate) fn in_failed_block() -> SqlError {
    let message = "current transaction is aborted, commands ignored until end of transaction block";
    SqlError::new(SqlState::InFailedSqlTransaction, message)
}
