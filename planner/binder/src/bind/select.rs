//! SELECT: the order in which its clauses take effect.
//!
//! FROM, WHERE, GROUP BY and HAVING, windows, set-returning functions, the select list, DISTINCT, ORDER BY, LIMIT. The
//! select list is bound first, which collects the aggregates and windows it calls; then each step is put on top of the
//! one before, and expressions are rewritten to the columns which that step has.

use parser::fold;
use plan::{Expr, Field, Relation, SortKey, limits::check_items, same, visit};
use resolver::{
    data_types::check_equality,
    output_names::{expression_name, output_name},
};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, SelectItem, SelectItemQualifiedWildcardKind, Spanned};
use types::{Oid, SqlType};

use crate::bind::{
    Binder,
    aggregate::aggregate_step,
    expr::columns::missing_table,
    late::{Items, Late},
    query::{Body, Limits, output_position, sort_key},
    scope::{CallKind, Clause, Scope, ScopeColumn},
    sets::{self, Sets, Spread},
    ungrouped::at_ungrouped,
    untyped::Untyped,
    window::extend_window,
    window_order::windowed,
};

/// An item of the select list.
pub struct Item {
    pub expr: Expr,
    pub field: Field,
}

/// What DISTINCT asks for.
enum Distinct {
    No,
    All,
    /// DISTINCT ON, as positions among the items.
    On(Vec<usize>),
}

impl Distinct {
    /// The items that it compares.
    fn items(&self, visible: usize) -> Vec<usize> {
        match self {
            Self::No => Vec::new(),
            Self::All => (0..visible).collect(),
            Self::On(items) => items.clone(),
        }
    }
}

impl Binder<'_> {
    /// A SELECT with the ORDER BY and LIMIT of the query around it.
    pub(super) fn select(
        &mut self,
        select: &ast::Select,
        order_by: &[ast::OrderByExpr],
        query: &ast::Query,
        parent: Option<&Scope<'_>>,
    ) -> SqlResult<Body> {
        refuse_foreign_clauses(select)?;
        check_lengths(select)?;
        let source = self.from(&select.from, parent)?;
        let scope = source.scope;
        let mut relation = self.where_clause(source.relation, select.selection.as_ref(), &scope)?;
        named_windows(&select.named_window, &scope)?;
        scope.clause.set(Clause::SelectList);
        let mut items = self.select_items(&select.projection, &scope)?;
        self.restore_untyped(&relation, &mut items);
        let visible = items.len();
        let group = self.group_by(&select.group_by, &items, &scope)?;
        scope.clause.set(Clause::Having);
        let having = select.having.as_ref().map(|having| self.boolean(having, "HAVING", &scope)).transpose()?;
        scope.clause.set(Clause::OrderBy);
        let mut keys = self.order_by(order_by, &mut items, visible, &scope)?;
        let distinct = self.distinct(select.distinct.as_ref(), &mut items, visible, &keys, &scope)?;
        sort_by_distinct(&distinct, &items, &mut keys)?;

        let calls = scope.calls.take();
        let grouped =
            group.is_some() || having.is_some() || !calls.aggregates.is_empty() || !calls.groupings.is_empty();
        let lockable = scope.tables.iter().map(|table| (table.alias.clone(), table.lockable.clone())).collect();
        let mut exprs: Vec<Expr> =
            items.iter_mut().map(|item| std::mem::replace(&mut item.expr, Expr::Default)).collect();
        let mut windows = calls.windows;
        let mut sets: Sets = calls.sets.into_iter().enumerate().collect();
        let mut fields: Vec<Field> = items.into_iter().map(|item| item.field).collect();
        let mut width = scope.width;
        let mut groups: Vec<Expr> = Vec::new();
        if grouped {
            let mut grouping = group.unwrap_or_default();
            let grouped_by = grouping.exprs.iter().enumerate();
            groups = grouped_by.map(|(index, expr)| Expr::Column { index, sql_type: expr.sql_type() }).collect();
            let spread = Spread::new(relation, width, sets::take_read(&mut sets, grouping.exprs.iter()));
            grouping.exprs.iter_mut().for_each(|expr| spread.place(expr));
            spread.place_all(&mut exprs, &mut windows, &mut sets);
            relation = spread.relation;
            let grouped = aggregate_step(
                relation,
                &scope,
                grouping,
                calls.aggregates,
                calls.direct,
                calls.groupings,
                having,
                &mut exprs,
                &mut windows,
                &mut sets,
            );
            let grouped = grouped.map_err(|error| at_ungrouped(&self.resolver, error, select, order_by))?;
            relation = grouped.0;
            width = grouped.1;
        }
        let named = keys.iter().filter_map(item_of_key).map(|item| exprs[item].clone()).chain(groups).collect();
        (relation, width) = windowed(relation, width, windows, named, &mut exprs, &mut sets)?;
        let limits = self.limits(query, &scope)?;
        self.type_rows(&exprs, &mut fields);
        let needed = distinct.items(visible).into_iter().chain(keys.iter().filter_map(item_of_key)).collect();
        let untyped = Untyped::take_uncompared(&mut exprs[..visible], &mut fields, &needed);
        let mut late = Late::default();
        if query.locks.is_empty() {
            let split = Items { exprs: &mut exprs, fields: &mut fields, sets: &mut sets, visible, needed };
            late = split.postpone(!order_by.is_empty(), limits.limit.is_some() || limits.offset.is_some());
        }
        let spread = Spread::new(relation, width, sets);
        exprs.iter_mut().for_each(|expr| spread.place(expr));
        relation = Relation::Project { input: Box::new(spread.relation), exprs, fields: fields.clone() };
        let body = Body { relation, fields, lockable };
        self.finish_select(body, visible, distinct, keys, limits, late).map(|body| untyped.restore(body))
    }

    /// Whoever reads these columns may ask for the fields of a row.
    fn type_rows(&mut self, exprs: &[Expr], fields: &mut [Field]) {
        for (field, expr) in fields.iter_mut().zip(exprs).filter(|(_, expr)| matches!(expr, Expr::Row(_))) {
            field.sql_type = self.row_type(self.shape_of(expr).unwrap_or_default());
        }
    }

    /// The rows of FROM that WHERE keeps.
    fn where_clause(
        &mut self,
        from: Relation,
        selection: Option<&ast::Expr>,
        scope: &Scope<'_>,
    ) -> SqlResult<Relation> {
        let Some(selection) = selection else { return Ok(from) };
        scope.clause.set(Clause::Where);
        let mut condition = self.boolean(selection, "WHERE", scope)?;
        self.compare_keys_for_ctids(&mut condition, &from);
        Ok(Relation::Filter { input: Box::new(from), condition })
    }

    /// DISTINCT, ORDER BY and LIMIT, and the removal of columns that were only sorted by.
    fn finish_select(
        &mut self,
        mut body: Body,
        visible: usize,
        distinct: Distinct,
        keys: Vec<SortKey>,
        limits: Limits,
        late: Late,
    ) -> SqlResult<Body> {
        let wrap = |body: Body, make: &dyn Fn(Box<Relation>) -> Relation| Body {
            relation: make(Box::new(body.relation)),
            ..body
        };
        if matches!(distinct, Distinct::All) {
            body = self.typed(body)?;
            body = wrap(body, &|input| Relation::Distinct { input, on: Vec::new() });
        }
        if !keys.is_empty() {
            body = self.typed(body)?;
            let keys =
                keys.into_iter().map(|key| SortKey { expr: retype(key.expr, &body.fields), ..key }).collect::<Vec<_>>();
            body = wrap(body, &|input| Relation::Sort { input, keys: keys.clone() });
        }
        if let Distinct::On(positions) = distinct {
            body = self.typed(body)?;
            let column = |index: &usize| Expr::Column { index: *index, sql_type: body.fields[*index].sql_type };
            let on: Vec<Expr> = positions.iter().map(column).collect();
            body = wrap(body, &|input| Relation::Distinct { input, on: on.clone() });
        }
        if !late.is_empty() {
            return self.finish_late(body, visible, late, limits);
        }
        body = limits.apply(body);
        if body.fields.len() > visible {
            body.fields.truncate(visible);
            let columns = body.fields.iter().enumerate();
            let exprs = columns.map(|(index, field)| Expr::Column { index, sql_type: field.sql_type }).collect();
            let input = Box::new(body.relation);
            body.relation = Relation::Project { input, exprs, fields: body.fields.clone() };
        }
        Ok(body)
    }

    /// The body without unknown types: rows are going to be compared.
    fn typed(&mut self, mut body: Body) -> SqlResult<Body> {
        let targets: Vec<SqlType> = body.fields.iter().map(|field| crate::bind::query::known(field.sql_type)).collect();
        self.convert_body(&mut body, &targets, types::CastContext::Implicit)?;
        Ok(body)
    }

    /// The select list with stars expanded; also RETURNING lists.
    pub fn select_items(&mut self, projection: &[SelectItem], scope: &Scope<'_>) -> SqlResult<Vec<Item>> {
        let mut items = Vec::with_capacity(projection.len());
        for item in projection {
            match item {
                SelectItem::UnnamedExpr(tree) if let Some(row) = row_of_star(tree) => {
                    self.expand_row(row, scope, &mut items)?;
                }
                SelectItem::UnnamedExpr(tree) => {
                    let expr = self.expr(tree, scope)?;
                    let name = match (tree, &expr) {
                        // Only now is it known what a star in it stands for.
                        (ast::Expr::Subquery(_), Expr::Subquery { query, .. }) if expression_name(tree).is_none() => {
                            query.fields[0].name.clone()
                        }
                        _ if self.resolver.is_legacy_boolean(tree) => "bool".to_owned(),
                        _ => output_name(tree),
                    };
                    items.push(item_of(expr, name, scope));
                }
                SelectItem::ExprWithAlias { expr, alias } => {
                    let bound = self.expr(expr, scope)?;
                    items.push(item_of(bound, fold(alias), scope));
                }
                SelectItem::Wildcard(options) => {
                    refuse_star_options(options)?;
                    if scope.tables.is_empty() {
                        let message = "SELECT * with no tables specified is not valid";
                        return Err(self.resolver.at(item.span(), SqlError::new(SqlState::SyntaxError, message)));
                    }
                    let columns = scope.columns.iter().filter(|column| column.bare && !column.is_hidden());
                    if let Some(respelling) = self.respelling() {
                        respelling.star(options.wildcard_token.0.span.start, columns.clone(), scope);
                    }
                    items.extend(columns.map(|column| self.star_item(column)));
                }
                SelectItem::QualifiedWildcard(kind, options) => {
                    refuse_star_options(options)?;
                    self.qualified_star(kind, scope, &mut items)?;
                }
                SelectItem::ExprWithAliases { .. } => {
                    return Err(SqlError::unsupported("several aliases for one column"));
                }
            }
            crate::bind::budget::check_columns(items.len())?;
        }
        Ok(items)
    }

    fn qualified_star(
        &mut self,
        kind: &SelectItemQualifiedWildcardKind,
        scope: &Scope<'_>,
        items: &mut Vec<Item>,
    ) -> SqlResult<()> {
        let SelectItemQualifiedWildcardKind::ObjectName(name) = kind else {
            return Err(SqlError::unsupported("this kind of star"));
        };
        let name = self.resolver.object_name(name)?;
        let Some((depth, table, found)) = scope.find_table(&name.schema, &name.name) else {
            let Some(row) = self.row_variable(&name)? else {
                return Err(missing_table(&self.resolver, &name.name, name.span, scope));
            };
            items.extend(self.row_fields(&row)?.into_iter().map(|(field, expr)| Item { expr, field }));
            return Ok(());
        };
        if let Some(respelling) = self.respelling() {
            respelling.star(name.span.start, found.shown_columns(table), found);
        }
        if depth > 0 {
            found.shown_columns(table).for_each(|column| self.note_column(column.origin));
            let columns = found.table_columns(table, depth).into_iter();
            items.extend(columns.map(|(name, column)| item_of(column, name, scope)));
            return Ok(());
        }
        items.extend(found.shown_columns(table).map(|column| self.star_item(column)));
        Ok(())
    }

    fn star_item(&mut self, column: &ScopeColumn) -> Item {
        self.note_column(column.origin);
        column.note();
        let field = Field { name: column.name.clone(), sql_type: column.expr.sql_type(), origin: column.origin };
        Item { expr: column.expr.clone(), field }
    }

    /// `(row).*`
    fn expand_row(&mut self, tree: &ast::Expr, scope: &Scope<'_>, items: &mut Vec<Item>) -> SqlResult<()> {
        let record = self.expr(tree, scope)?;
        let fields = self.row_fields(&record)?;
        items.extend(fields.into_iter().map(|(field, expr)| Item { expr, field }));
        Ok(())
    }

    /// Sort keys over the items; expressions that are no items are added as hidden ones.
    pub fn order_by(
        &mut self,
        order_by: &[ast::OrderByExpr],
        items: &mut Vec<Item>,
        visible: usize,
        scope: &Scope<'_>,
    ) -> SqlResult<Vec<SortKey>> {
        let mut keys = Vec::with_capacity(order_by.len());
        for tree in order_by {
            let index = self.item_of_clause(&tree.expr, items, visible, "ORDER BY", scope)?;
            let expr = Expr::Column { index, sql_type: items[index].expr.sql_type() };
            keys.push(sort_key(expr, &tree.options)?);
        }
        Ok(keys)
    }

    /// Position of the item that an ORDER BY or DISTINCT ON expression names, numbers, equals or becomes.
    pub fn item_of_clause(
        &mut self,
        tree: &ast::Expr,
        items: &mut Vec<Item>,
        visible: usize,
        clause: &str,
        scope: &Scope<'_>,
    ) -> SqlResult<usize> {
        let fields: Vec<Field> = items[..visible].iter().map(|item| item.field.clone()).collect();
        match output_position(tree, &fields, clause) {
            Ok(Some(index)) => return Ok(index),
            Ok(None) => {}
            // Several columns of that name are no ambiguity when they are the same.
            Err(error) if error.state() == SqlState::AmbiguousColumn => {
                let ast::Expr::Identifier(ident) = tree else { return Err(error) };
                let name = fold(ident);
                let same_name: Vec<usize> = (0..visible).filter(|index| items[*index].field.name == name).collect();
                let first = same_name[0];
                if same_name.iter().all(|index| same::same(&items[*index].expr, &items[first].expr)) {
                    return Ok(first);
                }
                return Err(error);
            }
            Err(error) => return Err(self.resolver.at(tree.span(), error)),
        }

        let expr = self.expr(tree, scope)?;
        let expr = self.known_type(expr)?;
        if let Some(index) = items.iter().position(|item| same::same(&item.expr, &expr)) {
            return Ok(index);
        }
        let field = Field { name: output_name(tree), sql_type: expr.sql_type(), origin: (0, 0) };
        items.push(Item { expr, field });
        Ok(items.len() - 1)
    }

    fn distinct(
        &mut self,
        distinct: Option<&ast::Distinct>,
        items: &mut Vec<Item>,
        visible: usize,
        keys: &[SortKey],
        scope: &Scope<'_>,
    ) -> SqlResult<Distinct> {
        match distinct {
            None | Some(ast::Distinct::All) => Ok(Distinct::No),
            Some(ast::Distinct::Distinct) => {
                if items.is_empty() {
                    let message = "SELECT DISTINCT must have at least one column";
                    return Err(SqlError::new(SqlState::SyntaxError, message));
                }
                if items.len() > visible {
                    let message = "for SELECT DISTINCT, ORDER BY expressions must appear in select list";
                    return Err(SqlError::new(SqlState::InvalidColumnReference, message));
                }
                for item in items.iter() {
                    check_equality(item.expr.sql_type())?;
                }
                Ok(Distinct::All)
            }
            Some(ast::Distinct::On(trees)) => {
                scope.clause.set(Clause::DistinctOn);
                let mut positions = Vec::with_capacity(trees.len());
                for tree in trees {
                    let position = self.item_of_clause(tree, items, visible, "DISTINCT ON", scope)?;
                    check_equality(items[position].expr.sql_type())?;
                    positions.push(position);
                }
                let leading = keys.iter().take(positions.len());
                let matches =
                    leading.filter(|key| matches!(&key.expr, Expr::Column { index, .. } if positions.contains(index)));
                if matches.count() < keys.len().min(positions.len()) {
                    let message = "SELECT DISTINCT ON expressions must match initial ORDER BY expressions";
                    return Err(SqlError::new(SqlState::InvalidColumnReference, message));
                }
                Ok(Distinct::On(positions))
            }
        }
    }
}

pub fn named_windows(windows: &[ast::NamedWindowDefinition], scope: &Scope<'_>) -> SqlResult<()> {
    for ast::NamedWindowDefinition(name, definition) in windows {
        let name = fold(name);
        if scope.windows.borrow().iter().any(|(known, _)| *known == name) {
            let message = format!("window \"{name}\" is already defined");
            return Err(SqlError::new(SqlState::WindowingError, message));
        }
        let known = |base: &ast::Ident| {
            let base = fold(base);
            let found = scope.windows.borrow().iter().find(|(known, _)| *known == base).map(|(_, spec)| spec.clone());
            found.ok_or_else(|| SqlError::new(SqlState::UndefinedObject, format!("window \"{base}\" does not exist")))
        };
        let spec = match definition {
            ast::NamedWindowExpr::NamedWindow(base) => known(base)?,
            ast::NamedWindowExpr::WindowSpec(spec) => match &spec.window_name {
                Some(base) => extend_window(known(base)?, spec, &fold(base))?,
                None => spec.clone(),
            },
        };
        scope.windows.borrow_mut().push((name, spec));
    }
    Ok(())
}

/// DISTINCT ON sorts by what ORDER BY leaves out of it, so that the same row of each group is kept.
fn sort_by_distinct(distinct: &Distinct, items: &[Item], keys: &mut Vec<SortKey>) -> SqlResult<()> {
    let Distinct::On(positions) = distinct else { return Ok(()) };
    for position in positions {
        if !keys.iter().any(|key| item_of_key(key) == Some(*position)) {
            let expr = Expr::Column { index: *position, sql_type: items[*position].expr.sql_type() };
            keys.push(sort_key(expr, &ast::OrderByOptions::default())?);
        }
    }
    Ok(())
}

/// The row of `(row).*`.
fn row_of_star(tree: &ast::Expr) -> Option<&ast::Expr> {
    match tree {
        ast::Expr::CompoundFieldAccess { root, access_chain } => match access_chain.as_slice() {
            [ast::AccessExpr::Dot(ast::Expr::Identifier(field))] if is_star(field) => Some(root),
            _ => None,
        },
        _ => None,
    }
}

fn is_star(field: &ast::Ident) -> bool {
    field.quote_style.is_some() && field.value == parser::ALL_FIELDS
}

fn item_of(expr: Expr, name: String, scope: &Scope<'_>) -> Item {
    let origin = match &expr {
        Expr::Column { index, .. } => {
            let same = |column: &&crate::bind::scope::ScopeColumn| matches!(&column.expr, Expr::Column { index: other, .. } if other == index);
            scope.columns.iter().find(same).map_or((0, 0), |column| column.origin)
        }
        _ => (0, 0),
    };
    let field = Field { name, sql_type: expr.sql_type(), origin };
    Item { expr, field }
}

/// The item that a sort key is.
fn item_of_key(key: &SortKey) -> Option<usize> {
    if let Expr::Column { index, .. } = key.expr { Some(index) } else { None }
}

/// Replaces columns that stand for calls of a kind by their real place.
pub(super) fn place_calls(expr: &mut Expr, kind: CallKind, place: &dyn Fn(usize) -> usize) {
    visit::remap_columns(expr, &|index| match CallKind::of(index) {
        Some((found, number)) if found == kind => place(number),
        _ => index,
    });
}

/// A column with the type its field has by now.
fn retype(expr: Expr, fields: &[Field]) -> Expr {
    match expr {
        Expr::Column { index, .. } => Expr::Column { index, sql_type: fields[index].sql_type },
        other => other,
    }
}

fn refuse_star_options(options: &ast::WildcardAdditionalOptions) -> SqlResult<()> {
    let foreign = options.opt_ilike.is_some()
        || options.opt_exclude.is_some()
        || options.opt_except.is_some()
        || options.opt_replace.is_some()
        || options.opt_rename.is_some()
        || options.opt_alias.is_some();
    if foreign {
        Err(SqlError::new(SqlState::SyntaxError, "syntax error: option of another SQL dialect after *"))
    } else {
        Ok(())
    }
}

fn refuse_foreign_clauses(select: &ast::Select) -> SqlResult<()> {
    if select.into.is_some() {
        return Err(SqlError::new(SqlState::SyntaxError, "SELECT ... INTO is not allowed here"));
    }
    let foreign = select.top.is_some()
        || select.exclude.is_some()
        || !select.lateral_views.is_empty()
        || select.prewhere.is_some()
        || !select.connect_by.is_empty()
        || !select.cluster_by.is_empty()
        || !select.distribute_by.is_empty()
        || !select.sort_by.is_empty()
        || select.qualify.is_some()
        || select.value_table_mode.is_some()
        || select.flavor != ast::SelectFlavor::Standard;
    if foreign {
        Err(SqlError::new(SqlState::SyntaxError, "syntax error: clause of another SQL dialect"))
    } else {
        Ok(())
    }
}

/// An int4 that GROUPING answers.
pub(super) fn grouping_field() -> Field {
    Field { name: "grouping".to_owned(), sql_type: SqlType::new(Oid::INT4), origin: (0, 0) }
}

fn check_lengths(select: &ast::Select) -> SqlResult<()> {
    check_items(select.named_window.len(), "items in WINDOW")?;
    if let ast::GroupByExpr::Expressions(items, _) = &select.group_by {
        check_items(items.len(), "items in GROUP BY")?;
    }
    match &select.distinct {
        Some(ast::Distinct::On(items)) => check_items(items.len(), "items in DISTINCT ON"),
        _ => Ok(()),
    }
}
