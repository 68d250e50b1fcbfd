//! Writing through views: a simple view stands for the one table below it.
//!
//! A view is simple when it shows rows of one table or simple view as they are. Its columns become expressions over the
//! table's row, and its condition is one more for the rows that a statement may touch.

use std::sync::Arc;

use catalog::{
    CheckOption, ColumnId, Descriptor, NamedRelation, SystemColumns, TableDescriptor, TriggerEvent, ViewDescriptor,
};
use parser::{fold, pg_syntax::PgTableFactor};
use plan::{Expr, ViewCheck, same::same};
use resolver::names::Relation;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast;
use types::Oid;

use crate::bind::{
    Binder,
    dml::{
        instead,
        simple_view::{NO_COLUMN, NO_COLUMNS, SEVERAL, SYSTEM_COLUMN, called, only_relation, plain_select},
        writer::Level,
    },
    scope::{Clause, Scope, ScopeColumn, ScopeTable},
    stored::name_then,
};

/// What a statement does to a view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::bind) enum Event {
    Insert,
    Update,
    Delete,
}

impl Event {
    /// The event of triggers and rules.
    pub(in crate::bind) fn of(event: TriggerEvent) -> Self {
        match event {
            TriggerEvent::Insert => Self::Insert,
            TriggerEvent::Update => Self::Update,
            TriggerEvent::Delete | TriggerEvent::Truncate => Self::Delete,
        }
    }
}

/// A table, or a table as a view shows it.
#[derive(Clone, Debug)]
pub(in crate::bind) struct Shown {
    /// The table or view that is named.
    relation: Oid,
    pub(in crate::bind) name: String,
    schema: Oid,
    /// ONLY: without the table's children.
    pub(in crate::bind) only: bool,
    /// The table that holds the rows.
    pub(in crate::bind) table: Arc<TableDescriptor>,
    pub(in crate::bind) columns: Vec<ShownColumn>,
    /// What the views let through, over the table's row, innermost first.
    pub(in crate::bind) conditions: Vec<Expr>,
    /// How many of them, from the first on, are looked at before anything that a statement computes (`security_barrier`).
    pub(in crate::bind) barred: usize,
    /// What new rows must satisfy, innermost views first.
    pub(in crate::bind) checks: Vec<ViewCheck>,
    /// Columns that the table does not show and the view over it names. The table's row has them behind its others.
    pub(super) system: SystemColumns,
    /// The table and the views above it, for privileges.
    pub(super) levels: Vec<Level>,
    /// What the stored text that names it knows of it.
    pub(super) known: Option<NamedRelation>,
}

/// A column of a table or view.
#[derive(Clone, Debug)]
pub(in crate::bind) struct ShownColumn {
    pub(in crate::bind) name: String,
    pub(super) number: u16,
    /// Its value over the table's row.
    value: Expr,
    /// Position of the table's column that it is, or why it is none.
    pub(in crate::bind) position: Result<usize, &'static str>,
    /// The view in which it is none, and its name there.
    pub(super) computed: Option<(String, String)>,
    /// The default that a view gives it, as SQL text.
    pub(in crate::bind) default: Option<String>,
}

impl Shown {
    /// A table as it is.
    pub(in crate::bind) fn table(table: &Arc<TableDescriptor>) -> Self {
        let column = |(index, column): (usize, &catalog::ColumnDescriptor)| ShownColumn {
            name: column.name.clone(),
            number: column.id.0,
            value: Expr::Column { index, sql_type: column.sql_type },
            position: Ok(index),
            computed: None,
            default: None,
        };
        Self {
            relation: table.oid,
            name: table.name.clone(),
            schema: table.schema,
            only: false,
            columns: table.columns.iter().enumerate().map(column).collect(),
            table: Arc::clone(table),
            conditions: Vec::new(),
            barred: 0,
            checks: Vec::new(),
            system: SystemColumns::default(),
            levels: Vec::new(),
            known: None,
        }
    }

    /// The same; with `only`, without the table's children.
    pub(in crate::bind) fn of_only(self, only: bool) -> Self {
        Self { only, ..self }
    }

    /// The same under the names that a stored text has for it and its columns.
    pub(super) fn known_as(mut self, known: Option<&NamedRelation>) -> Self {
        let Some(known) = known else { return self };
        self.columns.iter_mut().for_each(|column| column.name = name_then(known, ColumnId(column.number)));
        Self { name: known.name.clone(), known: Some(known.clone()), ..self }
    }

    /// Whether no view is in between.
    pub(in crate::bind) fn is_table(&self) -> bool {
        self.relation == self.table.oid
    }

    /// The table under the names that the view has for its columns. Those that it does not show have names that nobody can
    /// write.
    pub(in crate::bind) fn renamed_table(&self) -> TableDescriptor {
        let mut table = TableDescriptor::clone(&self.table);
        table.name.clone_from(&self.name);
        for (at, column) in table.columns.iter_mut().enumerate() {
            let shown = self.columns.iter().find(|shown| shown.position == Ok(at));
            column.name = shown.map_or_else(|| format!("\0{at}"), |shown| shown.name.clone());
        }
        table
    }

    /// The names that a statement can use for the table's row.
    pub(in crate::bind) fn scope(
        &self,
        binder: &Binder<'_>,
        known: Option<&NamedRelation>,
        alias: Option<&str>,
        names: &[ast::TableAliasColumnDef],
    ) -> Scope<'static> {
        let mut table = ScopeTable {
            schema: Some(binder.resolver.schema_name(self.schema)),
            row_type: self.relation.row_type().unwrap_or_default(),
            uses: self.uses().cloned(),
            ..ScopeTable::plain(&self.name)
        };
        if let Some(known) = known {
            table.alias.clone_from(&known.name);
            table.schema = Some(known.home.clone());
        }
        if let Some(known) = &self.known {
            table.schema = Some(known.home.clone());
            table.row = self.columns.iter().map(|column| column.value.clone()).collect();
        }
        if let Some(alias) = alias {
            alias.clone_into(&mut table.alias);
            table.schema = None;
        }
        let mut scope = Scope::new(vec![table], Vec::new(), self.table.columns.len(), None, Clause::Where);
        for (at, column) in self.columns.iter().enumerate() {
            let mut name = column.name.clone();
            if let Some(known) = known {
                let Some((_, before)) = known.columns.iter().find(|(id, _)| id.0 == column.number) else { continue };
                name.clone_from(before);
            }
            if let Some(given) = names.get(at) {
                name = fold(&given.name);
            }
            scope.columns.push(ScopeColumn {
                table: Some(0),
                name,
                expr: column.value.clone(),
                origin: (self.relation.0, column.number),
                bare: true,
                read: self.read(column.number),
                shown: None,
            });
        }
        if let Some(known) = &self.known {
            binder.respell_rows(known, &mut scope);
        }
        match self.is_table() {
            true => scope.add_system(self.system),
            // A view has no such columns, but the rows do.
            false => scope.width += self.system.len(),
        }
        scope
    }
}

impl Binder<'_> {
    /// The table below a view, for writing. `cascaded`: a view around it checks new rows against this one's condition too.
    ///
    /// # Errors
    /// 55000 for a view that cannot be written through, with the reason.
    pub(in crate::bind) fn through_view(
        &mut self,
        view: &Arc<ViewDescriptor>,
        event: Event,
        cascaded: bool,
    ) -> SqlResult<Shown> {
        self.check_not_restricted(view)?;
        let uses = self.using(view.oid, event.privilege());
        let itself = self.view_itself.take_if(|itself| *itself == view.oid).map(|_| Arc::new(view.as_table()));
        if let Some(table) = itself.or_else(|| instead::as_table(view, event)) {
            return Ok(Shown::table(&table).used(uses));
        }
        let tree = parser::parse_query(&view.query)?;
        let shown = self
            .nested_query(|binder| binder.inside_view(view, |binder| binder.shown_rows(view, &tree, event, cascaded)));
        Ok(shown?.used(uses))
    }

    /// What a simple view selects from, whether or not that can be written to.
    pub(in crate::bind) fn relation_shown(&mut self, view: &Arc<ViewDescriptor>) -> Option<Descriptor> {
        let tree = parser::parse_query(&view.query).ok()?;
        let (name, _) = only_relation(plain_select(&tree).ok()?).ok()?;
        self.inside_view(view, |binder| {
            let name = binder.resolver.object_name(name).ok()?;
            match binder.resolver.find_relation(&name)? {
                Relation::Object(object) => Some(object.clone()),
                Relation::Virtual(_) => None,
            }
        })
    }

    /// The relation that a simple view shows, and for each column of the view the one that it is.
    pub(in crate::bind) fn columns_shown(
        &mut self,
        view: &Arc<ViewDescriptor>,
    ) -> SqlResult<(Oid, Vec<Option<ColumnId>>)> {
        let tree = parser::parse_query(&view.query)?;
        self.view_itself = self.relation_shown(view).map(|shown| shown.oid());
        let shown = self.inside_view(view, |binder| binder.shown_rows(view, &tree, Event::Delete, false));
        self.view_itself = None;
        let shown = shown?;
        let column = |column: &ShownColumn| Some(shown.table.columns.get(column.position.ok()?)?.id);
        Ok((shown.table.oid, shown.columns.iter().map(column).collect()))
    }

    fn shown_rows(
        &mut self,
        view: &Arc<ViewDescriptor>,
        tree: &ast::Query,
        event: Event,
        cascaded: bool,
    ) -> SqlResult<Shown> {
        let refused = |why: &str| cannot(event, &view.name, why);
        let select = plain_select(tree).map_err(refused)?;
        let (name, alias) = only_relation(select).map_err(refused)?;
        let name = self.resolver.object_name(name)?;
        let known = self.resolver.known_as(&name).cloned();
        let cascades = cascaded || view.check_option == Some(CheckOption::Cascaded);
        let only = select.from.first().is_some_and(|item| item.relation.is_only());
        let mut below = match self.resolver.find_relation(&name) {
            Some(Relation::Object(Descriptor::Table(table))) if table.materialized.is_none() => {
                let table = Shown { system: self.system_columns(), ..Shown::table(table).of_only(only) };
                let uses = self.using(table.relation, event.privilege());
                table.used(uses)
            }
            Some(Relation::Object(Descriptor::View(inner))) => {
                let inner = Arc::clone(inner);
                self.through_view(&inner, event, cascades)?
            }
            _ => return Err(refused(SEVERAL)),
        };
        let (alias, names) = parts(alias);
        let scope = below.scope(self, known.as_ref(), alias.as_deref(), names);
        let own = select.selection.as_ref().map(|tree| self.boolean(tree, "WHERE", &scope)).transpose()?;
        let (columns, called) = self.shown_columns(view, select, &below, &scope)?;
        if let Some(why) = called {
            return Err(refused(why));
        }
        if event != Event::Delete && columns.iter().all(|column| column.position.is_err()) {
            return Err(refused(NO_COLUMNS));
        }
        if let Some(condition) = own {
            if event != Event::Delete && (cascaded || view.check_option.is_some()) {
                below.check_stored(&condition)?;
                below.checks.push(ViewCheck { view: view.name.clone(), condition: condition.clone() });
            }
            below.conditions.push(condition);
        }
        if view.security_barrier == Some(true) {
            below.barred = below.conditions.len();
        }
        Ok(Shown { relation: view.oid, name: view.name.clone(), schema: view.schema, columns, ..below })
    }

    /// The view's columns, and what is called in them that no simple view may call.
    fn shown_columns(
        &mut self,
        view: &ViewDescriptor,
        select: &ast::Select,
        below: &Shown,
        scope: &Scope<'_>,
    ) -> SqlResult<(Vec<ShownColumn>, Option<&'static str>)> {
        scope.clause.set(Clause::SelectList);
        let items = self.select_items(&select.projection, scope)?;
        let called = called(&scope.calls.take());
        let mut columns = Vec::with_capacity(items.len());
        for ((item, (name, _)), number) in items.into_iter().zip(&view.columns).zip(1..) {
            let source = below.columns.iter().find(|column| same(&column.value, &item.expr));
            let default = view.defaults.iter().find(|(column, _)| column.0 == number).map(|(_, text)| text.clone());
            let position = match source {
                Some(column) => column.position,
                None if below.is_system(&item.expr) => Err(SYSTEM_COLUMN),
                None => Err(NO_COLUMN),
            };
            let here = || position.is_err().then(|| (view.name.clone(), name.clone()));
            columns.push(ShownColumn {
                name: name.clone(),
                number,
                position,
                computed: source.and_then(|column| column.computed.clone()).or_else(here),
                default: default.or_else(|| source.and_then(|column| column.default.clone())),
                value: self.known_type(item.expr)?,
            });
        }
        Ok((columns, called))
    }

    /// 0A000 if rows cannot be written through a view that is about to be made.
    pub(in crate::bind) fn check_updatable(&mut self, query: &ast::Query) -> SqlResult<()> {
        let refused = |why: &str| {
            let message = "WITH CHECK OPTION is supported only on automatically updatable views";
            SqlError::new(SqlState::FeatureNotSupported, message).with_hint(why)
        };
        let select = plain_select(query).map_err(refused)?;
        let (name, alias) = only_relation(select).map_err(refused)?;
        let name = self.resolver.object_name(name)?;
        let below = match self.resolver.find_relation(&name) {
            Some(Relation::Object(Descriptor::Table(table))) if table.materialized.is_none() => {
                Shown { system: self.system_columns(), ..Shown::table(table) }
            }
            // Whether it can be written through itself is found out when that is tried.
            Some(Relation::Object(Descriptor::View(_))) => return Ok(()),
            _ => return Err(refused(SEVERAL)),
        };
        let (alias, names) = parts(alias);
        let scope = below.scope(self, None, alias.as_deref(), names);
        self.unwritable_list(select, &below, &scope)?.map_or(Ok(()), |why| Err(refused(why)))
    }

    /// Why a select list over one table is not that of a simple view.
    fn unwritable_list(
        &mut self,
        select: &ast::Select,
        below: &Shown,
        scope: &Scope<'_>,
    ) -> SqlResult<Option<&'static str>> {
        scope.clause.set(Clause::SelectList);
        let items = self.select_items(&select.projection, scope)?;
        let writable =
            items.iter().any(|item| matches!(item.expr, Expr::Column { .. }) && !below.is_system(&item.expr));
        Ok(called(&scope.calls.take()).or((!writable).then_some(NO_COLUMNS)))
    }
}

/// The name and the column names of an alias.
pub(in crate::bind) fn parts(alias: Option<&ast::TableAlias>) -> (Option<String>, &[ast::TableAliasColumnDef]) {
    (alias.map(|alias| fold(&alias.name)), alias.map_or(&[], |alias| alias.columns.as_slice()))
}

/// 55000 for a view that nothing can be written through.
pub(in crate::bind) fn cannot(event: Event, view: &str, why: &str) -> SqlError {
    let (what, how, rule) = match event {
        Event::Insert => ("insert into", "inserting into", "INSERT"),
        Event::Update => ("update", "updating", "UPDATE"),
        Event::Delete => ("delete from", "deleting from", "DELETE"),
    };
    SqlError::new(SqlState::ObjectNotInPrerequisiteState, format!("cannot {what} view \"{view}\""))
        .with_detail(why)
        .with_hint(format!(
            "To enable {how} the view, provide an INSTEAD OF {rule} trigger or an unconditional ON {rule} DO INSTEAD rule."
        ))
}
