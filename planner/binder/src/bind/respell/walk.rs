//! The edits that need the syntax tree of the stored text: the binder sees the statements of rules in another shape, and knows only
//! where a name begins.

use std::ops::ControlFlow;

use parser::{fold, visit::Visitor};
use resolver::Resolver;
use sqlparser::{
    ast::{self, SelectItem, SetExpr, Spanned},
    tokenizer::{Span, Token},
};
use types::quote::quote_identifier;

use super::{Respelling, span_of};
use crate::bind::dml::assigned_columns;

pub(super) struct Walk<'w, 'r> {
    pub(super) respelling: &'w mut Respelling,
    pub(super) resolver: &'w Resolver<'r>,
}

impl Visitor for Walk<'_, '_> {
    fn pre_visit_query(&mut self, query: &ast::Query) -> ControlFlow<()> {
        self.body(&query.body);
        ControlFlow::Continue(())
    }

    fn pre_visit_relation(&mut self, name: &ast::ObjectName) -> ControlFlow<()> {
        if let Some(written) = self.respelling.relations.remove(&name.span().start) {
            self.respelling.replace(name.span(), written);
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &ast::Expr) -> ControlFlow<()> {
        if let ast::Expr::QualifiedWildcard(name, star) = expr {
            self.star(name.span().union(&star.0.span), false);
        }
        ControlFlow::Continue(())
    }
}

impl Walk<'_, '_> {
    fn body(&mut self, body: &SetExpr) {
        match body {
            SetExpr::Select(select) => self.items(&select.projection),
            SetExpr::SetOperation { left, right, .. } => [left, right].into_iter().for_each(|side| self.body(side)),
            SetExpr::Insert(change) | SetExpr::Update(change) | SetExpr::Delete(change) | SetExpr::Merge(change) => {
                self.change(change);
            }
            _ => {}
        }
    }

    /// The columns of a query keep their names, by which others may refer to them.
    fn items(&mut self, items: &[SelectItem]) {
        for item in items {
            match item {
                SelectItem::UnnamedExpr(ast::Expr::Identifier(name)) => self.keep_name(std::slice::from_ref(name)),
                SelectItem::UnnamedExpr(ast::Expr::CompoundIdentifier(parts)) => self.keep_name(parts),
                SelectItem::Wildcard(options) if options.wildcard_token.0.token == Token::Mul => {
                    self.star(options.wildcard_token.0.span, true);
                }
                SelectItem::QualifiedWildcard(ast::SelectItemQualifiedWildcardKind::ObjectName(name), options) => {
                    self.star(name.span().union(&options.wildcard_token.0.span), true);
                }
                _ => {}
            }
        }
    }

    fn keep_name(&mut self, parts: &[ast::Ident]) {
        let (whole, Some(name)) = (span_of(parts), parts.last().map(fold)) else { return };
        let name = quote_identifier(&name);
        if let Some((span, text)) = self.respelling.edits.get_mut(&whole.start)
            && *span == whole
            && !text.ends_with(&format!(".{name}"))
        {
            text.extend([" AS ", &*name]);
        }
    }

    fn star(&mut self, span: Span, takes_aliases: bool) {
        let Some(columns) = self.respelling.stars.remove(&span.start) else { return };
        let written = |(reference, old_name): (String, Option<String>)| match old_name.filter(|_| takes_aliases) {
            Some(name) => format!("{reference} AS {}", quote_identifier(&name)),
            None => reference,
        };
        self.respelling.replace(span, columns.into_iter().map(written).collect::<Vec<_>>().join(", "));
    }

    /// The target of a change, and the columns that it assigns.
    pub(super) fn change(&mut self, change: &ast::Statement) {
        let Some(Change { target, has_alias, assigned, returning }) = Change::of(change) else { return };
        self.items(returning);
        let known = self.resolver.object_name(target).ok().and_then(|name| self.resolver.known_as(&name));
        let Some(known) = known.filter(|known| self.respelling.changed.contains_key(&known.oid)) else { return };
        self.respelling.replace(target.span(), self.respelling.relation(self.resolver, known, has_alias));
        for column in assigned {
            if let Some(name) = self.respelling.new_name(known, &fold(column)) {
                self.respelling.replace(column.span, quote_identifier(name).into_owned());
            }
        }
    }
}

/// Where INSERT, UPDATE, DELETE or MERGE names its target.
struct Change<'t> {
    target: &'t ast::ObjectName,
    has_alias: bool,
    assigned: Vec<&'t ast::Ident>,
    returning: &'t [SelectItem],
}

impl<'t> Change<'t> {
    fn of(statement: &'t ast::Statement) -> Option<Self> {
        let (factor, assigned, returning) = match statement {
            ast::Statement::Insert(insert) => return Self::of_insert(insert),
            ast::Statement::Update(update) => {
                (&update.table.relation, assigned_columns(&update.assignments).collect(), update.returning.as_deref())
            }
            ast::Statement::Delete(delete) => {
                let (ast::FromTable::WithFromKeyword(tables) | ast::FromTable::WithoutKeyword(tables)) = &delete.from;
                (&tables.first()?.relation, Vec::new(), delete.returning.as_deref())
            }
            ast::Statement::Merge(merge) => {
                let assigned = merge.clauses.iter().flat_map(|clause| match &clause.action {
                    ast::MergeAction::Insert(insert) => first_parts(&insert.columns).collect(),
                    ast::MergeAction::Update(update) if let ast::MergeUpdateKind::Set(set) = &update.kind => {
                        assigned_columns(set).collect()
                    }
                    ast::MergeAction::Update(_)
                    | ast::MergeAction::Delete { .. }
                    | ast::MergeAction::DoNothing { .. } => Vec::new(),
                });
                let returning = match &merge.output {
                    Some(ast::OutputClause::Returning { select_items, .. }) => Some(select_items.as_slice()),
                    _ => None,
                };
                (&merge.table, assigned.collect(), returning)
            }
            _ => return None,
        };
        let ast::TableFactor::Table { name: target, alias, .. } = factor else { return None };
        Some(Self { target, has_alias: alias.is_some(), assigned, returning: returning.unwrap_or_default() })
    }

    fn of_insert(insert: &'t ast::Insert) -> Option<Self> {
        let ast::TableObject::TableName(target) = &insert.table else { return None };
        let mut assigned: Vec<&ast::Ident> = first_parts(&insert.columns).collect();
        if let Some(ast::OnInsert::OnConflict(conflict)) = &insert.on
            && let ast::OnConflictAction::DoUpdate(update) = &conflict.action
        {
            assigned.extend(assigned_columns(&update.assignments));
        }
        let returning = insert.returning.as_deref().unwrap_or_default();
        Some(Self { target, has_alias: insert.table_alias.is_some(), assigned, returning })
    }
}

fn first_parts(names: &[ast::ObjectName]) -> impl Iterator<Item = &ast::Ident> {
    names.iter().filter_map(|name| name.0.first()?.as_ident())
}
