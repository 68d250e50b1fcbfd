//! Conditions of row-level security.
//!
//! [`policy_condition`] checks one before a descriptor keeps it. When a table with policies is used, those for the statement
//! and the role that asks become a condition over its rows ([`Binder::visible_rows`]) and checks of new rows
//! ([`Binder::row_checks`]). Of permissive policies one must hold, of restrictive ones each.

use std::sync::Arc;

use catalog::{
    PolicyCommand, PolicyDescriptor, StoredText, TableDescriptor,
    rights::{PUBLIC, Rights},
};
use parser::edits::Edits;
use plan::{Expr, Relation, RowCheck, all_of};
use resolver::{BindContext, names::table_fields};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, SqlType};

use crate::bind::{
    Binder,
    scope::{Clause, Scope, ScopeTable},
    stored::stored_source,
};

/// A condition over a table's rows that may say what a policy may, under the present names.
pub fn bind_policy(text: &str, table: &TableDescriptor, context: &BindContext<'_>) -> SqlResult<Expr> {
    let mut binder = Binder::new(context, text);
    binder.resolver.resolved = true;
    binder.policy_text(table, StoredText { text, names: None })
}

/// Checks the condition of a policy on a table, and answers it with every relation qualified.
pub fn policy_condition(text: &str, table: &TableDescriptor, context: &BindContext<'_>) -> SqlResult<String> {
    let tree = parser::parse_expression(text)?;
    let mut binder = Binder::new(context, text);
    let scope = Scope::of_table(table, &table.name, 0, None);
    scope.clause.set(Clause::Policy);
    let condition = binder.expr(&tree, &scope)?;
    binder.condition(condition, "POLICY")?;
    let mut edits = Edits::new(text);
    binder.resolver.qualify_relations(&tree, &mut edits)?;
    binder.resolver.qualify_own_calls(&mut edits);
    binder.resolver.pinned_expression(&edits.finish())
}

/// What a role is allowed to see and write of one table.
struct Policies {
    permissive: Vec<PolicyDescriptor>,
    restrictive: Vec<PolicyDescriptor>,
}

impl Binder<'_> {
    /// The condition under which rows of a table exist for whoever runs the statement; `None` if all do. A statement that
    /// does several things needs the rows to exist for each.
    pub(super) fn visible_rows(
        &mut self,
        table: &Arc<TableDescriptor>,
        commands: &[PolicyCommand],
    ) -> SqlResult<Option<Expr>> {
        if !self.is_filtered(table)? {
            return Ok(None);
        }
        let mut conditions = Vec::new();
        for command in commands {
            let policies = self.policies_for(table, *command);
            if policies.permissive.is_empty() {
                conditions.push(fixed(false));
                continue;
            }
            for policy in &policies.restrictive {
                conditions.extend(self.bound_policy(table, policy.using_text())?);
            }
            let mut any = Vec::new();
            for policy in &policies.permissive {
                any.extend(self.bound_policy(table, policy.using_text())?);
            }
            conditions.push(one_of(any));
        }
        Ok(Some(all_of(conditions.into_iter().map(is_true).collect())))
    }

    /// What must hold for the new rows of an INSERT or UPDATE. With `visible`, they must be rows that a SELECT would see, too.
    pub(super) fn row_checks(
        &mut self,
        table: &Arc<TableDescriptor>,
        command: PolicyCommand,
        visible: bool,
    ) -> SqlResult<Vec<RowCheck>> {
        if !self.is_filtered(table)? {
            return Ok(Vec::new());
        }
        let mut checks = Vec::new();
        self.add_checks(table, command, false, &mut checks)?;
        if visible {
            self.add_checks(table, PolicyCommand::Select, true, &mut checks)?;
        }
        Ok(checks)
    }

    /// What must hold for a row that ON CONFLICT DO UPDATE comes upon: it is an error if it is not visible.
    pub(super) fn existing_checks(&mut self, table: &Arc<TableDescriptor>) -> SqlResult<Vec<RowCheck>> {
        let mut checks = Vec::new();
        if self.is_filtered(table)? {
            self.add_checks(table, PolicyCommand::Update, true, &mut checks)?;
            self.add_checks(table, PolicyCommand::Select, true, &mut checks)?;
        }
        Ok(checks)
    }

    /// What must hold for a row that MERGE is about to update or delete.
    pub(super) fn target_checks(
        &mut self,
        table: &Arc<TableDescriptor>,
        command: PolicyCommand,
    ) -> SqlResult<Vec<RowCheck>> {
        let mut checks = Vec::new();
        if self.is_filtered(table)? {
            self.add_checks(table, command, true, &mut checks)?;
        }
        Ok(checks)
    }

    fn add_checks(
        &mut self,
        table: &Arc<TableDescriptor>,
        command: PolicyCommand,
        using: bool,
        checks: &mut Vec<RowCheck>,
    ) -> SqlResult<()> {
        fn text(policy: &PolicyDescriptor, using: bool) -> Option<StoredText<'_>> {
            policy.check_text().filter(|_| !using).or_else(|| policy.using_text())
        }
        let policies = self.policies_for(table, command);
        let mut any = Vec::new();
        for policy in &policies.permissive {
            any.extend(self.bound_policy(table, text(policy, using))?);
        }
        checks.push(RowCheck { policy: None, condition: one_of(any) });
        for policy in &policies.restrictive {
            let condition = self.bound_policy(table, text(policy, using))?;
            checks.extend(condition.map(|condition| RowCheck { policy: Some(policy.name.clone()), condition }));
        }
        Ok(())
    }

    /// Whether policies stand between a table and whoever runs the statement.
    ///
    /// # Errors
    /// 42501 if they do and `row_security` is off.
    pub(super) fn is_filtered(&self, table: &TableDescriptor) -> SqlResult<bool> {
        if !table.access.rows.enabled || self.unruled {
            return Ok(false);
        }
        let rights = self.acting_rights();
        if !rights.is_filtered(table) {
            return Ok(false);
        }
        let off = self.resolver.eval_context().host.as_ref().and_then(|host| host.setting("row_security"));
        if off.as_deref() != Some("off") {
            return Ok(true);
        }
        let message = format!("query would be affected by row-level security policy for table \"{}\"", table.name);
        let error = SqlError::new(SqlState::InsufficientPrivilege, message);
        let hint = "To disable the policy for the table's owner, use ALTER TABLE NO FORCE ROW LEVEL SECURITY.";
        Err(if rights.has_role(table.owner) { error.with_hint(hint) } else { error })
    }

    /// Rights of the owner of the view that is bound, or of whoever runs the statement.
    fn acting_rights(&self) -> Rights<'_> {
        match self.acting {
            Some(owner) => Rights::of_role(self.resolver.catalog(), owner),
            None => Rights::of(self.resolver.catalog(), &self.resolver.eval_context().user),
        }
    }

    fn policies_for(&self, table: &TableDescriptor, command: PolicyCommand) -> Policies {
        let rights = self.acting_rights();
        let counts = |policy: &&PolicyDescriptor| {
            let role = |role: &Oid| *role == PUBLIC || rights.has_role(*role);
            (policy.command == PolicyCommand::All || policy.command == command) && policy.roles.iter().any(role)
        };
        let found = table.access.rows.policies.iter().filter(counts).cloned();
        let (permissive, restrictive) = found.partition(|policy| policy.permissive);
        Policies { permissive, restrictive }
    }

    /// A policy's condition over the table's rows. Its names were resolved when it was made.
    fn bound_policy(
        &mut self,
        table: &Arc<TableDescriptor>,
        stored: Option<StoredText<'_>>,
    ) -> SqlResult<Option<Expr>> {
        let Some(stored) = stored else { return Ok(None) };
        if self.policing.contains(&table.oid) {
            let message = format!("infinite recursion detected in policy for relation \"{}\"", table.name);
            return Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
        }
        self.policing.push(table.oid);
        let condition = self.inside_text(stored.text, |binder| {
            binder.know(stored.names);
            binder.policy_text(table, stored)
        });
        self.policing.pop();
        condition.map(Some)
    }

    /// Binds such a condition, to which its table has the names that it had then.
    pub(super) fn policy_text(&mut self, table: &TableDescriptor, stored: StoredText<'_>) -> SqlResult<Expr> {
        let scope = match stored.names.and_then(|names| names.holder()) {
            None => Scope::of_table(table, &table.name, 0, None),
            Some(known) => {
                let named = ScopeTable { row_type: table.oid.row_type().unwrap_or_default(), ..ScopeTable::plain("") };
                let mut scope = stored_source(Relation::Unit, &table_fields(table), named, known, None, None)?.scope;
                self.respell_rows(known, &mut scope);
                scope
            }
        };
        scope.clause.set(Clause::Policy);
        self.boolean(&parser::parse_expression(stored.text)?, "POLICY", &scope)
    }
}

fn fixed(value: bool) -> Expr {
    fixed_value(types::Datum::Bool(value), Oid::BOOL)
}

/// A constant.
pub(super) fn fixed_value(value: types::Datum, oid: Oid) -> Expr {
    Expr::Constant { value, sql_type: SqlType::new(oid) }
}

/// Any of some conditions; none of none.
fn one_of(mut conditions: Vec<Expr>) -> Expr {
    match conditions.len() {
        0 => fixed(false),
        1 => conditions.swap_remove(0),
        _ => Expr::Or(conditions),
    }
}

/// Never NULL, so that nothing behind it is looked at for a row that is not there.
fn is_true(condition: Expr) -> Expr {
    match condition {
        Expr::Constant { .. } => condition,
        condition => Expr::IsBool { input: Box::new(condition), expected: Some(true), negated: false },
    }
}

/// A condition that decides whether a row exists: it is looked at before all others of its query.
pub(super) fn barrier(condition: Expr) -> Expr {
    let sql_type = SqlType::new(Oid::BOOL);
    Expr::Call { function: functions::row_barrier(), args: vec![condition], sql_type }
}

/// Conditions of policies and then of views, all of which are looked at before others.
pub(super) fn barred(visible: Option<Expr>, views: &[Expr]) -> Option<Expr> {
    let all: Vec<Expr> = visible.into_iter().chain(views.iter().cloned().map(is_true)).collect();
    (!all.is_empty()).then(|| barrier(all_of(all)))
}

/// Rows about which nothing is computed before they are known to exist: conditions on them could tell of others.
pub(super) fn behind_barrier(rows: Relation) -> Relation {
    Relation::Filter { input: Box::new(rows), condition: barrier(fixed(true)) }
}

/// Adds a condition to the rows of one table reference of a FROM.
pub(super) fn narrow(relation: &mut Relation, reference: usize, condition: &Expr) {
    match relation {
        Relation::Scan(scan) if scan.reference == reference => {
            let input = Box::new(std::mem::replace(relation, Relation::Unit));
            *relation = Relation::Filter { input, condition: barrier(condition.clone()) };
        }
        Relation::Derived { query, .. } => narrow(&mut query.body, reference, condition),
        Relation::Join { left, right, .. } => {
            narrow(left, reference, condition);
            narrow(right, reference, condition);
        }
        Relation::Filter { input, .. }
        | Relation::Project { input, .. }
        | Relation::ProjectSet { input, .. }
        | Relation::Sort { input, .. }
        | Relation::Limit { input, .. } => narrow(input, reference, condition),
        _ => {}
    }
}
