//! Conditions of row-level security.
//!
//! [`policy_condition`] checks one before a descriptor keeps it. When a table with policies is used, those for the statement
//! and the role that asks become a condition over its rows ([`Binder::visible_rows`]) and checks of new rows
//! ([`Binder::row_checks`]). Of permissive policies one must hold, of restrictive ones each.

use std::{ops::ControlFlow, sync::Arc};

use catalog::{
    PolicyCommand, PolicyDescriptor, TableDescriptor,
    rights::{PUBLIC, Rights},
};
use parser::{
    edits::Edits,
    fold,
    visit::{Visit, Visitor},
};
use plan::{Expr, Relation, RowCheck, all_of};
use resolver::BindContext;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self};
use types::{Oid, SqlType};

use crate::bind::{
    Binder,
    scope::{Clause, Scope},
};

/// A policy's condition as it is kept.
#[derive(Clone, Debug)]
pub struct PolicyCondition {
    /// Its text, with every relation qualified.
    pub text: String,
    /// Relations that its subqueries read.
    pub depends_on: Vec<Oid>,
}

/// The condition of a policy over its table's rows.
pub fn bind_policy(text: &str, table: &TableDescriptor, context: &BindContext<'_>) -> SqlResult<Expr> {
    let tree = parser::parse_expression(text)?;
    let mut binder = Binder::new(context, text);
    binder.resolver.resolved = true;
    let scope = Scope::of_table(table, &table.name, 0, None);
    scope.clause.set(Clause::Policy);
    binder.boolean(&tree, "POLICY", &scope)
}

/// The condition of a policy after a column of its table, which has the new name already, was renamed. In subqueries the name
/// may be that of another table's column: there it is changed only if nothing else has it.
pub fn rename_in_policy(
    text: &str,
    table: &TableDescriptor,
    (name, new_name): (&str, &str),
    context: &BindContext<'_>,
) -> SqlResult<String> {
    let renamed = |everywhere: bool| -> SqlResult<String> {
        let edits = Edits::new(text);
        let mut renaming = Renaming { edits, table: &table.name, name, new_name, everywhere, depth: 0 };
        let _ = parser::parse_expression(text)?.visit(&mut renaming);
        Ok(renaming.edits.finish())
    };
    let outside = renamed(false)?;
    if bind_policy(&outside, table, context).is_ok() { Ok(outside) } else { renamed(true) }
}

struct Renaming<'r> {
    edits: Edits<'r>,
    table: &'r str,
    name: &'r str,
    new_name: &'r str,
    /// Bare names in subqueries, too.
    everywhere: bool,
    /// Subqueries around.
    depth: usize,
}

impl Visitor for Renaming<'_> {
    fn pre_visit_query(&mut self, _: &ast::Query) -> ControlFlow<()> {
        self.depth += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &ast::Query) -> ControlFlow<()> {
        self.depth -= 1;
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &ast::Expr) -> ControlFlow<()> {
        let ident = match expr {
            ast::Expr::Identifier(ident) if self.depth == 0 || self.everywhere => Some(ident),
            ast::Expr::CompoundIdentifier(parts) => match parts.as_slice() {
                [.., table, column] if fold(table) == self.table => Some(column),
                _ => None,
            },
            _ => None,
        };
        if let Some(ident) = ident.filter(|ident| fold(ident) == self.name) {
            self.edits.rename(ident, self.new_name);
        }
        ControlFlow::Continue(())
    }
}

/// Checks the condition of a policy on a table.
pub fn policy_condition(text: &str, table: &TableDescriptor, context: &BindContext<'_>) -> SqlResult<PolicyCondition> {
    let tree = parser::parse_expression(text)?;
    let mut binder = Binder::new(context, text);
    let scope = Scope::of_table(table, &table.name, 0, None);
    scope.clause.set(Clause::Policy);
    let condition = binder.expr(&tree, &scope)?;
    binder.condition(condition, "POLICY")?;
    let mut depends_on = std::mem::take(&mut binder.relations);
    depends_on.sort_unstable();
    depends_on.dedup();
    let mut edits = Edits::new(text);
    binder.resolver.qualify_relations(&tree, &mut edits)?;
    binder.resolver.qualify_own_calls(&mut edits);
    Ok(PolicyCondition { text: binder.resolver.pinned_expression(&edits.finish())?, depends_on })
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
                conditions.extend(self.bound_policy(table, policy.using.as_deref())?);
            }
            let mut any = Vec::new();
            for policy in &policies.permissive {
                any.extend(self.bound_policy(table, policy.using.as_deref())?);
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
        let text = |policy: &PolicyDescriptor| match using {
            true => policy.using.clone(),
            false => policy.check.clone().or_else(|| policy.using.clone()),
        };
        let policies = self.policies_for(table, command);
        let mut any = Vec::new();
        for policy in &policies.permissive {
            any.extend(self.bound_policy(table, text(policy).as_deref())?);
        }
        checks.push(RowCheck { policy: None, condition: one_of(any) });
        for policy in &policies.restrictive {
            let condition = self.bound_policy(table, text(policy).as_deref())?;
            checks.extend(condition.map(|condition| RowCheck { policy: Some(policy.name.clone()), condition }));
        }
        Ok(())
    }

    /// Whether policies stand between a table and whoever runs the statement.
    ///
    /// # Errors
    /// 42501 if they do and `row_security` is off.
    pub(super) fn is_filtered(&self, table: &TableDescriptor) -> SqlResult<bool> {
        if !table.access.rows.enabled {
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
    fn bound_policy(&mut self, table: &Arc<TableDescriptor>, text: Option<&str>) -> SqlResult<Option<Expr>> {
        let Some(text) = text else { return Ok(None) };
        if self.policing.contains(&table.oid) {
            let message = format!("infinite recursion detected in policy for relation \"{}\"", table.name);
            return Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
        }
        let tree = parser::parse_expression(text)?;
        let scope = Scope::of_table(table, &table.name, 0, None);
        scope.clause.set(Clause::Policy);
        let (outside, stored) = (std::mem::take(&mut self.ctes), self.resolver.stored.take());
        let variables = self.variables.take();
        let resolved = std::mem::replace(&mut self.resolver.resolved, true);
        self.policing.push(table.oid);
        let condition = self.boolean(&tree, "POLICY", &scope);
        self.policing.pop();
        self.resolver.resolved = resolved;
        self.variables = variables;
        (self.ctes, self.resolver.stored) = (outside, stored);
        condition.map(Some)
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
