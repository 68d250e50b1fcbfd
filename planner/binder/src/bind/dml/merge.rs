//! MERGE: its rows come from one query, which also decides what is done for each.

use std::sync::Arc;

use catalog::{Descriptor, PolicyCommand, TableDescriptor, rights::Privileges};
use parser::pg_syntax::PgTableFactor;
use plan::{
    Expr, Field, Insert, InsertSource, JoinKind, Merge, MergeAction, MergePolicies, Query, Relation as Rows, Returning,
    TableScan, fields_of,
    visit::{columns_of, remap_columns},
};
use resolver::{
    Resolver,
    names::{Relation, Wanted, table_fields},
};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, MergeClauseKind};
use types::{Datum, Oid, SqlType};

use crate::bind::{
    Binder,
    causes::DuplicateAlias,
    dml::{Event, Shown, Target, check_constraints, generated_columns, replaces, target_defaults},
    joins, policies,
    scope::{Clause, Scope},
};

/// An action with its number, and the values that it takes.
struct Bound {
    action: MergeAction,
    values: Vec<Expr>,
}

impl Bound {
    /// Notes the privileges that it takes.
    fn note(&self, shown: &Shown) {
        match &self.action {
            MergeAction::Delete => shown.want(Privileges::DELETE),
            MergeAction::Update(columns) => columns.iter().for_each(|at| shown.note_update(*at)),
            MergeAction::Insert(insert) => {
                shown.want(Privileges::INSERT);
                insert.columns.iter().for_each(|at| shown.note_insert(*at));
            }
        }
    }
}

/// The kinds of rows, in the order of their choices.
const KINDS: [MergeClauseKind; 3] =
    [MergeClauseKind::Matched, MergeClauseKind::NotMatched, MergeClauseKind::NotMatchedBySource];

/// Conditions and numbers of the actions for one kind of rows; NULL for DO NOTHING.
type Choices = Vec<(Expr, Expr)>;

impl Binder<'_> {
    pub(in crate::bind) fn merge(&mut self, merge: &ast::Merge, with: Option<&ast::With>) -> SqlResult<Merge> {
        if with.is_some_and(|with| with.recursive) {
            let message = "WITH RECURSIVE is not supported for MERGE statement";
            return Err(SqlError::new(SqlState::SyntaxError, message));
        }
        check_reach(&merge.clauses)?;
        let ctes = self.with_inherited(with)?;
        let (written, (target, mut left), mut scope) = self.merge_target(merge)?;
        let shown = &written.shown;
        // Behind the target's columns stands whether there is a row of it.
        let flag = scope.width;
        scope.width += 1;
        let source = ast::TableWithJoins { relation: merge.source.clone(), joins: Vec::new() };
        let source = self.from(std::slice::from_ref(&source), None)?;
        let [_, adds, keeps_unmatched] =
            KINDS.map(|kind| merge.clauses.iter().any(|clause| clause.clause_kind == kind));
        let kind = match (keeps_unmatched, adds) {
            (false, false) => JoinKind::Inner,
            (false, true) => JoinKind::Right,
            (true, false) => JoinKind::Left,
            (true, true) => JoinKind::Full,
        };
        let mut scope = joins::merge(scope, source.scope, kind).map_err(named_twice)?;
        scope.clause.set(Clause::JoinOn);
        let on = Some(self.boolean(&merge.on, "ON", &scope)?);
        let (choices, actions) = self.merge_clauses(&merge.clauses, (&target, &written), &mut scope)?;
        let source_flag = keeps_unmatched.then_some(scope.width);
        let mut returning = self.merge_returning(merge.output.as_ref(), scope, &target)?;
        self.ctes.pop();
        let reads = shown.is_read();
        let visible = if reads {
            self.acting_as(shown.writer(), |binder| binder.visible_rows(&target.table, &[PolicyCommand::Select]))?
        } else {
            None
        };
        let (barred, others) = shown.conditions.split_at(shown.barred);
        for condition in policies::barred(visible, barred).into_iter().chain(others.iter().cloned()) {
            left = Rows::Filter { input: Box::new(left), condition };
        }
        let right = if keeps_unmatched { with_flag(source.relation) } else { source.relation };
        let joined = Rows::Join { left: Box::new(with_flag(left)), right: Box::new(right), kind, on };
        let mut body = self.merge_rows(joined, &target, choose((flag, source_flag), choices), &actions)?;
        returning.iter_mut().try_for_each(|returning| carry_source(&mut body, returning, &target))?;
        let rows = Query { ctes, fields: fields_of(&body), body, locks: Vec::new(), shown: None };
        let mut actions: Vec<MergeAction> = actions.into_iter().map(|bound| bound.action).collect();
        for action in &mut actions {
            if let MergeAction::Insert(insert) = action {
                insert.row_checks = self.acting_as(shown.writer(), |binder| {
                    binder.row_checks(&target.table, PolicyCommand::Insert, reads && returning.is_some())
                })?;
                insert.returning = returning.as_ref().map(|_| Returning::of_columns(table_fields(&target.table)));
            }
        }
        let policies = self.acting_as(shown.writer(), |binder| binder.merge_policies(&target.table, reads))?;
        Ok(Merge { policies, target, rows, actions, view_checks: written.shown.checks, returning })
    }

    /// What is written to, its scan with its rows, and the names of its columns.
    fn merge_target(&mut self, merge: &ast::Merge) -> SqlResult<(Target, (TableScan, Rows), Scope<'static>)> {
        let (found, alias) = named_relation(&self.resolver, &merge.table)?;
        refuse_rules(&found, self.resolver.eval_context().is_replica())?;
        // A stored text has names of its own for the target, as it has for a view.
        if let Descriptor::Table(table) = &found
            && !self.is_kept()
        {
            let table = Arc::clone(table);
            let (scan, named) = self.scan(Arc::clone(&table), alias, merge.table.is_only(), Privileges::NONE)?;
            let shown = named.uses.clone().into_iter().fold(Shown::table(&table), Shown::used);
            let mut scope = Scope::new(Vec::new(), Vec::new(), 0, None, Clause::From);
            scope.add(named, &table_fields(&table), 0);
            scope.add_system(scan.system);
            return Ok((Target { shown, names: table }, (scan.clone(), Rows::Scan(scan)), scope));
        }
        // This also refuses views that read each other in a circle.
        let events: Vec<Event> = merge.clauses.iter().filter_map(event_of).collect();
        // Only for new rows are the views' checks collected.
        let event = events.iter().find(|event| **event != Event::Delete).or(events.first());
        let (written, _) = self.target(&merge.table, event.copied().unwrap_or(Event::Update))?;
        let mut level = Some(found);
        while let Some(Descriptor::View(view)) = level {
            match events.iter().filter(|event| replaces(&view, **event)).count() {
                count if count == events.len() => break,
                0 => level = self.relation_shown(&view),
                _ => return Err(partly_replaced(&view.name)),
            }
            level.iter().try_for_each(|below| refuse_rules(below, self.resolver.eval_context().is_replica()))?;
        }
        let (scan, rows) = match self.rows_of_view(&written.shown.table, alias)? {
            Some(view) => view,
            None => self.scan_written(&written.shown, alias).map(|(scan, _)| (scan.clone(), Rows::Scan(scan)))?,
        };
        let mut scope = written.shown.scope(self, None, alias.map(|alias| parser::fold(&alias.name)).as_deref(), &[]);
        if written.shown.is_table() {
            scope.add_system(scan.system);
        }
        Ok((written, (scan, rows), scope))
    }

    /// The choices for each of the [`KINDS`], and the actions that they number.
    fn merge_clauses(
        &mut self,
        clauses: &[ast::MergeClause],
        (target, written): (&TableScan, &Target),
        scope: &mut Scope<'_>,
    ) -> SqlResult<([Choices; 3], Vec<Bound>)> {
        let (mut choices, mut actions): ([Choices; 3], Vec<Bound>) = Default::default();
        let all = (scope.tables.clone(), scope.columns.clone());
        for clause in clauses {
            hide_missing(scope, clause.clause_kind);
            scope.clause.set(Clause::MergeWhen);
            let condition = match &clause.predicate {
                Some(predicate) => plan::short_circuited(&self.boolean(predicate, "WHEN", scope)?, |_| true),
                None => truth(),
            };
            let action = self.merge_action(&clause.action, (target, written), scope)?;
            match &action {
                Some(bound) => bound.note(&written.shown),
                // Who does nothing with the rows has looked at them.
                None => written.shown.want(Privileges::SELECT),
            }
            let number = action.as_ref().map_or(Datum::Null, |_| Datum::Int4(actions.len() as i32));
            actions.extend(action);
            (scope.tables, scope.columns) = all.clone();
            let kind = KINDS.iter().position(|kind| *kind == clause.clause_kind).unwrap_or_default();
            choices[kind].push((condition, Expr::Constant { value: number, sql_type: SqlType::new(Oid::INT4) }));
        }
        Ok((choices, actions))
    }

    fn merge_returning(
        &mut self,
        clause: Option<&ast::OutputClause>,
        mut scope: Scope<'_>,
        target: &TableScan,
    ) -> SqlResult<Option<Returning>> {
        let Some(ast::OutputClause::Returning { select_items, .. }) = clause else { return Ok(None) };
        let width = target.table.columns.len();
        // `*` begins with the source.
        scope.columns.sort_by_key(|column| column.table == Some(0));
        crate::bind::dml::returning::add_merge_action(&mut scope, width);
        self.returning(Some(select_items), scope, width)
    }

    fn merge_policies(&mut self, table: &Arc<TableDescriptor>, reads: bool) -> SqlResult<MergePolicies> {
        Ok(MergePolicies {
            updated: self.target_checks(table, PolicyCommand::Update)?,
            deleted: self.target_checks(table, PolicyCommand::Delete)?,
            changed: self.row_checks(table, PolicyCommand::Update, reads)?,
        })
    }

    /// `None` for DO NOTHING.
    fn merge_action(
        &mut self,
        action: &ast::MergeAction,
        (target, written): (&TableScan, &Target),
        scope: &Scope<'_>,
    ) -> SqlResult<Option<Bound>> {
        let table = &target.table;
        let defaults = target_defaults(&self.resolver, written)?;
        let or_default = |(column, value): (usize, Expr)| match value {
            Expr::Default => defaults[column].clone(),
            value => value,
        };
        Ok(match action {
            ast::MergeAction::Delete { .. } => Some(Bound { action: MergeAction::Delete, values: Vec::new() }),
            ast::MergeAction::DoNothing { .. } => None,
            ast::MergeAction::Update(update) => {
                let ast::MergeUpdateKind::Set(assignments) = &update.kind else {
                    return Err(SqlError::unsupported("UPDATE SET * in MERGE"));
                };
                scope.clause.set(Clause::Set);
                let assignments = self.assignments_to(written, assignments, scope)?;
                let columns = assignments.iter().map(|(column, _)| *column).collect();
                let values = assignments.into_iter().map(or_default).collect();
                Some(Bound { action: MergeAction::Update(columns), values })
            }
            ast::MergeAction::Insert(insert) => {
                scope.clause.set(Clause::Values);
                let (columns, mut source) = self.merge_insert(insert, written, scope)?;
                let overriding = insert
                    .insert_predicate
                    .as_ref()
                    .map(|whose| matches!(whose, ast::Expr::Identifier(whose) if whose.value == "system"));
                crate::bind::dml::insert::check_generated(&mut source, table, &columns, overriding)?;
                let values = match source {
                    InsertSource::Values(mut rows) => rows.pop().unwrap_or_default(),
                    _ => Vec::new(),
                };
                let values = columns.iter().copied().zip(values).map(or_default).collect();
                let insert = Insert {
                    ctes: Vec::new(),
                    columns,
                    source: InsertSource::Values(Vec::new()),
                    generated: generated_columns(&self.resolver, table)?,
                    checks: check_constraints(&self.resolver, table)?,
                    row_checks: Vec::new(),
                    view_checks: Vec::new(),
                    overriding_system: overriding == Some(true),
                    overriding_user: overriding == Some(false),
                    on_conflict: None,
                    returning: None,
                    system: catalog::SystemColumns::default(),
                    members: target.members.clone(),
                    defaults,
                    table: table.clone(),
                };
                Some(Bound { action: MergeAction::Insert(Box::new(insert)), values })
            }
        })
    }

    /// The columns of an INSERT and its one row.
    fn merge_insert(
        &mut self,
        insert: &ast::MergeInsertExpr,
        Target { shown, names: table }: &Target,
        scope: &Scope<'_>,
    ) -> SqlResult<(Vec<usize>, InsertSource)> {
        shown.check_writable(insert.columns.iter().filter_map(|name| name.0.first()?.as_ident()), Event::Insert)?;
        shown.check_defaults()?;
        let ast::MergeInsertKind::Values(values) = &insert.kind else {
            return Ok((Vec::new(), InsertSource::Values(vec![Vec::new()])));
        };
        let values = values.rows.first().map(|row| row.content.as_slice()).unwrap_or_default();
        let places = self.insert_columns(&insert.columns, table)?;
        if places.iter().flatten().any(|place| !place.is_whole()) {
            return Err(SqlError::unsupported("parts of columns in an INSERT of MERGE"));
        }
        let listed = places.is_some();
        let mut columns: Vec<usize> = match places {
            Some(places) => places.iter().map(|place| place.column).collect(),
            None => shown.first_columns(values.len())?,
        };
        crate::bind::dml::insert::check_width(values.len(), columns.len(), listed)?;
        columns.truncate(values.len());
        let exprs = values.iter().zip(&columns).map(|(tree, column)| self.column_value(tree, table, *column, scope));
        let row = exprs.collect::<SqlResult<Vec<_>>>()?;
        Ok((columns, InsertSource::Values(vec![row])))
    }

    /// The rows for which something is done: the target's columns, the number of the action, and the values of all.
    fn merge_rows(&mut self, joined: Rows, target: &TableScan, number: Expr, actions: &[Bound]) -> SqlResult<Rows> {
        let mut fields = fields_of(&joined);
        let column = |index: usize, field: &Field| Expr::Column { index, sql_type: field.sql_type };
        let mut exprs: Vec<Expr> = fields.iter().enumerate().map(|(index, field)| column(index, field)).collect();
        let place = exprs.len();
        exprs.push(number);
        fields.push(Field { name: "action".to_owned(), sql_type: SqlType::new(Oid::INT4), origin: (0, 0) });
        let chosen = column(place, &fields[place]);
        let mut numbered = Rows::Project { input: Box::new(joined), exprs, fields: fields.clone() };
        if actions.is_empty() {
            // The source runs all the same. No condition is moved through a LIMIT, so the planner does not learn that none holds.
            numbered = Rows::Limit { input: Box::new(numbered), limit: None, offset: None, with_ties: None };
        }
        let condition = Expr::IsNull { input: Box::new(chosen.clone()), negated: true };
        let input = Box::new(Rows::Filter { input: Box::new(numbered), condition });
        let mut fields = table_fields(&target.table);
        let mut exprs: Vec<Expr> = fields.iter().enumerate().map(|(index, field)| column(index, field)).collect();
        exprs.push(chosen.clone());
        fields.push(Field { name: "action".to_owned(), sql_type: SqlType::new(Oid::INT4), origin: (0, 0) });
        for (number, bound) in actions.iter().enumerate() {
            let number = Expr::Constant { value: Datum::Int4(number as i32), sql_type: SqlType::new(Oid::INT4) };
            let is_chosen = self.operator("=", chosen.clone(), number)?;
            for value in &bound.values {
                let sql_type = value.sql_type();
                let branches = vec![(is_chosen.clone(), value.clone())];
                exprs.push(Expr::Case { branches, otherwise: Box::new(Expr::null(sql_type)), sql_type });
                fields.push(Field { name: "value".to_owned(), sql_type, origin: (0, 0) });
            }
        }
        Ok(Rows::Project { input, exprs, fields })
    }
}

/// `None` for DO NOTHING.
fn event_of(clause: &ast::MergeClause) -> Option<Event> {
    match &clause.action {
        ast::MergeAction::Insert(_) => Some(Event::Insert),
        ast::MergeAction::Update(_) => Some(Event::Update),
        ast::MergeAction::DoNothing { .. } => None,
        ast::MergeAction::Delete { .. } => Some(Event::Delete),
    }
}

/// The table or view that is changed, with its alias.
fn named_relation<'t>(
    resolver: &Resolver<'_>,
    factor: &'t ast::TableFactor,
) -> SqlResult<(Descriptor, Option<&'t ast::TableAlias>)> {
    let ast::TableFactor::Table { name, alias, .. } = factor else {
        return Err(SqlError::new(SqlState::SyntaxError, "syntax error: a table is expected here"));
    };
    let name = resolver.object_name(name)?;
    let kind = match resolver.find_relation(&name) {
        Some(Relation::Object(view @ Descriptor::View(_))) => return Ok((view.clone(), alias.as_ref())),
        Some(Relation::Object(Descriptor::Table(table))) if table.materialized.is_some() => "materialized views",
        Some(Relation::Object(Descriptor::Sequence(_))) => "sequences",
        _ => return Ok((Descriptor::Table(resolver.table(&name, Wanted::Change)?), alias.as_ref())),
    };
    let message = format!("cannot execute MERGE on relation \"{}\"", name.name);
    let detail = format!("This operation is not supported for {kind}.");
    Err(SqlError::new(SqlState::FeatureNotSupported, message).with_detail(detail))
}

/// 0A000 for a relation with an active rule, whatever its event: MERGE would pass it by.
fn refuse_rules(relation: &Descriptor, is_replica: bool) -> SqlResult<()> {
    let rules = match relation {
        Descriptor::Table(table) => &table.rules,
        Descriptor::View(view) => &view.rules,
        _ => return Ok(()),
    };
    if !rules.iter().any(|rule| rule.enabled.fires(is_replica)) {
        return Ok(());
    }
    let message = format!("cannot execute MERGE on relation \"{}\"", relation.name());
    Err(SqlError::new(SqlState::FeatureNotSupported, message)
        .with_detail("MERGE is not supported for relations with rules."))
}

/// 0A000 for a view whose INSTEAD OF triggers take only some of a MERGE's actions.
fn partly_replaced(view: &str) -> SqlError {
    SqlError::new(SqlState::FeatureNotSupported, format!("cannot merge into view \"{view}\""))
        .with_detail("MERGE is not supported for views with INSTEAD OF triggers for some actions but not all.")
        .with_hint("To enable merging into the view, either provide a full set of INSTEAD OF triggers or drop the existing INSTEAD OF triggers.")
}

fn truth() -> Expr {
    Expr::Constant { value: Datum::Bool(true), sql_type: SqlType::new(Oid::BOOL) }
}

/// Appends to the rows what RETURNING reads of the source, and has it read that there.
fn carry_source(rows: &mut Rows, returning: &mut Returning, target: &TableScan) -> SqlResult<()> {
    let Rows::Project { input, exprs, fields } = rows else {
        return Err(SqlError::internal("MERGE without its values"));
    };
    let (width, first, joined) = (target.table.columns.len(), exprs.len(), fields_of(input));
    let versions_at = returning.versions.map_or(usize::MAX, |versions| versions.at);
    let read = returning.exprs.iter().flat_map(columns_of).filter(|at| (width..versions_at).contains(at));
    let read = Vec::from_iter(read.collect::<std::collections::BTreeSet<_>>());
    if read.first().is_some_and(|at| *at < target.fields.len()) {
        return Err(SqlError::unsupported("a system column in RETURNING of MERGE"));
    }
    exprs.extend(read.iter().map(|at| Expr::Column { index: *at, sql_type: joined[*at].sql_type }));
    fields.extend(read.iter().map(|at| joined[*at].clone()));
    let position = |at: usize| match read.binary_search(&at) {
        Ok(carried) => first + carried,
        Err(_) => at.checked_sub(versions_at).map_or(at, |within| exprs.len() + within),
    };
    returning.exprs.iter_mut().for_each(|expr| remap_columns(expr, &position));
    returning.versions.iter_mut().for_each(|versions| versions.at = exprs.len());
    Ok(())
}

/// Rows with a column that is true in each, and NULL where a join found none.
fn with_flag(rows: Rows) -> Rows {
    let mut fields = fields_of(&rows);
    let columns = fields.iter().enumerate().map(|(index, field)| Expr::Column { index, sql_type: field.sql_type });
    let exprs = columns.chain([truth()]).collect();
    fields.push(Field { name: "matched".to_owned(), sql_type: SqlType::new(Oid::BOOL), origin: (0, 0) });
    Rows::Project { input: Box::new(rows), exprs, fields }
}

/// The number of the action for a row: of the first clause of its kind whose condition holds.
fn choose((target, source): (usize, Option<usize>), [matched, unmatched, without_source]: [Choices; 3]) -> Expr {
    let sql_type = SqlType::new(Oid::INT4);
    let first = |branches: Choices| match branches.is_empty() {
        true => Expr::null(sql_type),
        false => Expr::Case { branches, otherwise: Box::new(Expr::null(sql_type)), sql_type },
    };
    let flag = |index| Expr::Column { index, sql_type: SqlType::new(Oid::BOOL) };
    let without_source =
        source.map(|at| (Expr::IsNull { input: Box::new(flag(at)), negated: false }, first(without_source)));
    Expr::Case {
        branches: without_source.into_iter().chain([(flag(target), first(matched))]).collect(),
        otherwise: Box::new(first(unmatched)),
        sql_type,
    }
}

/// WHEN NOT MATCHED sees no row of the target, and BY SOURCE none of the source.
fn hide_missing(scope: &mut Scope<'_>, kind: MergeClauseKind) {
    let is_missing = |table: Option<usize>| {
        kind != MergeClauseKind::Matched && (table == Some(0)) == (kind == MergeClauseKind::NotMatched)
    };
    scope.tables.iter_mut().enumerate().for_each(|(at, table)| table.hidden |= is_missing(Some(at)));
    scope.columns.iter_mut().for_each(|column| column.bare &= !is_missing(column.table));
}

/// The error for an alias that both the target and the source have.
fn named_twice(error: SqlError) -> SqlError {
    let Some(DuplicateAlias(alias)) = error.cause() else { return error };
    let message = format!("name \"{alias}\" specified more than once");
    SqlError::new(SqlState::DuplicateAlias, message)
        .with_detail("The name is used both as MERGE target table and data source.")
}

/// Refuses clauses behind one of the same kind that has no condition.
fn check_reach(clauses: &[ast::MergeClause]) -> SqlResult<()> {
    for (at, clause) in clauses.iter().enumerate() {
        let unconditional =
            |before: &ast::MergeClause| before.clause_kind == clause.clause_kind && before.predicate.is_none();
        if clauses[..at].iter().any(unconditional) {
            let message = "unreachable WHEN clause specified after unconditional WHEN clause";
            return Err(SqlError::new(SqlState::SyntaxError, message));
        }
    }
    Ok(())
}
