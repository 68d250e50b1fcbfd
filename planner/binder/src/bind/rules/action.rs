//! Conditions and statements of rules, bound over the rows that a change is about.

use catalog::{ColumnId, QueryNames, RuleDescriptor, TriggerEvent};
use parser::{Command, parse};
use plan::{Cte, Expr, Query, Relation, Statement};
use resolver::Resolver;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, SetExpr, TableWithJoins};
use types::CastContext;

use crate::bind::{
    Binder,
    changes::Inherited,
    dml::is_default,
    rules::{
        Ruled, as_stored,
        rows::{ChangedRows, ROWS, RuleRows, VolatileValues, rule_scope},
    },
    stored::name_then,
    with::VisibleCte,
};

impl Ruled {
    /// How a rule with these names knows the rows; a new one knows them as they are.
    pub(super) fn rows(&self, names: Option<&QueryNames>) -> RuleRows {
        let known = names.and_then(|names| names.relation(None, ROWS));
        let column = |(id, name, _): &(ColumnId, String, _)| {
            (*id, known.map_or_else(|| name.clone(), |known| name_then(known, *id)))
        };
        RuleRows {
            relation: self.oid,
            columns: self.columns.iter().map(column).collect(),
            known: known.cloned(),
            old: self.event != TriggerEvent::Insert,
            new: self.event != TriggerEvent::Delete,
            volatile: VolatileValues::default(),
        }
    }
}

impl Binder<'_> {
    /// The condition of a rule over a change's rows.
    pub(super) fn rule_condition(
        &mut self,
        ruled: &Ruled,
        rule: &RuleDescriptor,
        text: &str,
        rows: &Query,
    ) -> SqlResult<Expr> {
        let known = ruled.rows(Some(&rule.names));
        self.inside_view(&as_stored(ruled, rule, text), |binder| binder.condition_over(text, &known, rows))
    }

    pub(super) fn condition_over(&mut self, text: &str, known: &RuleRows, rows: &Query) -> SqlResult<Expr> {
        let tree = parser::parse_expression(text)?;
        let mut scope = rule_scope(known, &rows.fields);
        known.known.iter().for_each(|known| self.respell_rows(known, &mut scope));
        let condition = self.boolean(&tree, "WHERE", &scope)?;
        self.coerce(condition, types::SqlType::new(types::Oid::BOOL), CastContext::Implicit)
    }

    /// A statement of a rule, for a change's rows.
    pub(super) fn rule_action(
        &mut self,
        ruled: &Ruled,
        rule: &RuleDescriptor,
        text: &str,
        (rows, returns): (&ChangedRows, bool),
    ) -> SqlResult<Statement> {
        let known = RuleRows { volatile: rows.volatile.clone(), ..ruled.rows(Some(&rule.names)) };
        self.inside_view(&as_stored(ruled, rule, text), |binder| binder.action_over(text, known, &rows.query, returns))
    }

    /// What it returns is left out unless somebody asks for it.
    pub(super) fn action_over(
        &mut self,
        text: &str,
        known: RuleRows,
        rows: &Query,
        returns: bool,
    ) -> SqlResult<Statement> {
        let parsed = parse(text)?.pop().ok_or_else(|| SqlError::internal("a rule without a statement"))?;
        let tree = match parsed.command() {
            Command::Sql(tree) => with_rows(&self.resolver, tree, returns)?,
            Command::Plain(statement) => return Ok(statement.clone()),
            _ => return Err(SqlError::unsupported("this action of a rule")),
        };
        let cte = Cte {
            name: ROWS.to_owned(),
            query: Box::new(rows.clone()),
            recursive: None,
            recursive_distinct: false,
            fields: rows.fields.clone(),
            materialized: None,
        };
        let frame = vec![VisibleCte::plain(ROWS, rows.fields.clone(), 0)];
        let around = self.rule_rows.replace(known);
        // Changes in the WITH of the statement are its own.
        let changes = std::mem::take(&mut self.changes);
        let bound = match &tree {
            ast::Statement::Query(query) if !is_change(query) => self.action_query(query, frame, cte),
            tree => {
                self.inherited = Inherited { frame, ctes: vec![cte] };
                self.sql_plain(tree)
            }
        };
        let bound = bound.and_then(|statement| self.with_changes(statement));
        self.changes = changes;
        self.rule_rows = around;
        bound
    }

    /// A query, which runs for what its functions do.
    fn action_query(&mut self, query: &ast::Query, frame: Vec<VisibleCte>, cte: Cte) -> SqlResult<Statement> {
        self.ctes.push(frame);
        let query = self.query(query, None);
        self.ctes.pop();
        let query = query?;
        let fields = query.fields.clone();
        let body = Relation::Derived { query: Box::new(query), lateral: false };
        Ok(Statement::Query(Box::new(Query { ctes: vec![cte], body, fields, locks: Vec::new(), shown: None })))
    }
}

/// The statement with the rows among what it reads.
fn with_rows(resolver: &Resolver<'_>, tree: &ast::Statement, returns: bool) -> SqlResult<ast::Statement> {
    let mut tree = tree.clone();
    if !returns {
        match &mut tree {
            ast::Statement::Insert(insert) => insert.returning = None,
            ast::Statement::Update(update) => update.returning = None,
            ast::Statement::Delete(delete) => delete.returning = None,
            _ => {}
        }
    }
    match &mut tree {
        ast::Statement::Insert(insert) => read_rows_inserting(resolver, insert)?,
        ast::Statement::Update(update) => {
            let rows = rows_item()?;
            match &mut update.from {
                Some(ast::UpdateTableFromKind::AfterSet(from)) => from.push(rows),
                from => *from = Some(ast::UpdateTableFromKind::AfterSet(vec![rows])),
            }
        }
        ast::Statement::Delete(delete) => delete.using.get_or_insert_default().push(rows_item()?),
        ast::Statement::Query(query) => match &mut *query.body {
            SetExpr::Insert(ast::Statement::Insert(insert)) => read_rows_inserting(resolver, insert)?,
            SetExpr::Update(_) | SetExpr::Delete(_) | SetExpr::Merge(_) => {
                return Err(SqlError::unsupported("WITH in a change that a rule makes"));
            }
            body => read_rows(body)?,
        },
        _ => return Err(SqlError::unsupported("this action of a rule")),
    }
    Ok(tree)
}

fn read_rows_inserting(resolver: &Resolver<'_>, insert: &mut ast::Insert) -> SqlResult<()> {
    let Some(query) = &mut insert.source else { return Ok(()) };
    let SetExpr::Values(values) = &mut *query.body else { return read_rows(&mut query.body) };
    let mut rows = std::mem::take(&mut values.rows);
    drop_defaults(resolver, &mut rows, &mut insert.columns, &insert.table)?;
    let mut selects = rows.into_iter().map(|row| selected(row.content));
    let first = selects.next().ok_or_else(|| SqlError::internal("VALUES without rows"))??;
    let all = selects.try_fold(first, |left, right| {
        Ok::<_, SqlError>(SetExpr::SetOperation {
            op: ast::SetOperator::Union,
            set_quantifier: ast::SetQuantifier::All,
            left: Box::new(left),
            right: Box::new(right?),
        })
    })?;
    *query.body = all;
    Ok(())
}

/// A column that gets its default is not named.
fn drop_defaults(
    resolver: &Resolver<'_>,
    rows: &mut [ast::Parens<Vec<ast::Expr>>],
    columns: &mut Vec<ast::ObjectName>,
    table: &ast::TableObject,
) -> SqlResult<()> {
    let [row] = rows else {
        return match rows.iter().flat_map(|row| &row.content).any(is_default) {
            true => Err(SqlError::unsupported("DEFAULT in one of several rows that a rule inserts")),
            false => Ok(()),
        };
    };
    if !row.content.iter().any(is_default) {
        return Ok(());
    }
    if columns.is_empty()
        && let ast::TableObject::TableName(name) = table
    {
        let name = resolver.object_name(name)?;
        let names: Vec<String> = match resolver.known_as(&name) {
            Some(known) => known.columns.iter().map(|(_, name)| name.clone()).collect(),
            None => resolver.relation_columns(&name)?.into_iter().map(|(name, _)| name).collect(),
        };
        let named = names.into_iter().take(row.content.len());
        columns.extend(named.map(|name| ast::ObjectName::from(vec![ast::Ident::with_quote('"', name)])));
    }
    let kept: Vec<bool> = row.content.iter().map(|tree| !is_default(tree)).collect();
    let mut flags = kept.iter();
    columns.retain(|_| *flags.next().unwrap_or(&true));
    row.content.retain(|tree| !is_default(tree));
    Ok(())
}

fn is_change(query: &ast::Query) -> bool {
    matches!(&*query.body, SetExpr::Insert(_) | SetExpr::Update(_) | SetExpr::Delete(_) | SetExpr::Merge(_))
}

/// The item of FROM that stands for the rows.
fn rows_item() -> SqlResult<TableWithJoins> {
    let query = parser::parse_query(&format!("SELECT FROM \"{ROWS}\""))?;
    match *query.body {
        SetExpr::Select(mut select) => select.from.pop(),
        _ => None,
    }
    .ok_or_else(|| SqlError::internal("the rows of a rule cannot be named"))
}

/// `SELECT values FROM rows`
fn selected(values: Vec<ast::Expr>) -> SqlResult<SetExpr> {
    let query = parser::parse_query(&format!("SELECT FROM \"{ROWS}\""))?;
    let mut body = *query.body;
    if let SetExpr::Select(select) = &mut body {
        let item = |value| match value {
            ast::Expr::QualifiedWildcard(name, _) => ast::SelectItem::QualifiedWildcard(
                ast::SelectItemQualifiedWildcardKind::ObjectName(name),
                ast::WildcardAdditionalOptions::default(),
            ),
            value => ast::SelectItem::UnnamedExpr(value),
        };
        select.projection = values.into_iter().map(item).collect();
    }
    Ok(body)
}

/// Puts the rows into the FROM of a query.
fn read_rows(body: &mut SetExpr) -> SqlResult<()> {
    match body {
        SetExpr::Select(select) => select.from.push(rows_item()?),
        SetExpr::SetOperation { left, right, .. } => {
            read_rows(left)?;
            read_rows(right)?;
        }
        SetExpr::Query(query) => read_rows(&mut query.body)?,
        SetExpr::Values(values) => {
            let mut rows = std::mem::take(&mut values.rows);
            let [row] = rows.as_mut_slice() else {
                return Err(SqlError::new(SqlState::FeatureNotSupported, "several rows of VALUES in a rule"));
            };
            *body = selected(std::mem::take(&mut row.content))?;
        }
        _ => return Err(SqlError::unsupported("this query in a rule")),
    }
    Ok(())
}
