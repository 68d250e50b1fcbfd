//! Queries that the catalog keeps: those of views, and of the other [definitions](super::definitions).
//!
//! A view goes on to mean what it meant when it was made, whatever is renamed, added or hidden by other names afterwards. So
//! its text is kept as it was written, beside a list of what the names in it stand for ([`QueryNames`]). While such a query is
//! bound, relations and columns are found by that list.

use std::sync::Arc;

use catalog::{ColumnId, NamedRelation, QueryNames, SystemColumns, ViewDescriptor};
use parser::fold;
use plan::{Expr, Field};
use resolver::{BindContext, names::Name};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast;
use types::{CastContext, Oid};

use crate::bind::{
    Binder,
    from::{Source, too_many_aliases},
    respell::Respelling,
    scope::{Clause, Scope, ScopeColumn, ScopeTable},
    search::HIDDEN,
    uses::Read,
};

/// What is noted of a query that is going to be kept.
#[derive(Debug, Default)]
pub(super) struct Noted {
    pub(super) names: QueryNames,
    /// The text is bound to be written with the present names.
    pub(super) respelling: Option<Respelling>,
}

impl Noted {
    /// What is worth keeping: columns of relations that can change.
    pub(super) fn finish(mut self, depends_on: &[Oid]) -> QueryNames {
        self.names.columns.retain(|(relation, _)| depends_on.contains(relation));
        self.names.columns.sort_unstable();
        self.names.columns.dedup();
        self.names
    }

    /// What is known of the rows of functions that return such.
    fn rows_of(&self, relation: Oid) -> Option<&NamedRelation> {
        self.names.relations.iter().find(|known| known.name.is_empty() && known.oid == relation)
    }
}

impl Binder<'_> {
    /// Notes what a name in a query stands for.
    pub(super) fn note_relation(&mut self, name: &Name, relation: Oid, home: &str, fields: &[Field]) {
        let Some(noted) = &mut self.noted else { return };
        if noted.names.relation(name.schema.as_deref(), &name.name).is_some() {
            return;
        }
        let columns = fields.iter().map(|field| (ColumnId(field.origin.1), field.name.clone())).collect();
        let (schema, name) = (name.schema.clone(), name.name.clone());
        noted.names.relations.push(NamedRelation { schema, name, home: home.to_owned(), oid: relation, columns });
    }

    /// The same for what a statement changes.
    pub(super) fn note_target(&mut self, name: &Name, relation: Oid, home: Oid, columns: Vec<(ColumnId, String)>) {
        let home = self.resolver.schema_name(home);
        let Some(noted) = &mut self.noted else { return };
        self.relations.push(relation);
        if noted.names.relation(name.schema.as_deref(), &name.name).is_some() {
            return;
        }
        let (schema, name) = (name.schema.clone(), name.name.clone());
        noted.names.relations.push(NamedRelation { schema, name, home, oid: relation, columns });
    }

    /// Notes the columns of the rows that a function returns.
    pub(super) fn note_rows(&mut self, of: Oid, fields: &[Field]) {
        let Some(noted) = &mut self.noted else { return };
        if noted.rows_of(of).is_some() {
            return;
        }
        let own = fields.iter().filter(|field| field.origin.0 == of.0);
        let columns = own.map(|field| (ColumnId(field.origin.1), field.name.clone())).collect();
        let (name, home) = (String::new(), String::new());
        noted.names.relations.push(NamedRelation { schema: None, name, home, oid: of, columns });
    }

    /// Notes that a query reads a column.
    pub(super) fn note_column(&mut self, origin: (u32, u16)) {
        if let Some(noted) = &mut self.noted
            && origin.0 != 0
        {
            noted.names.columns.push((Oid(origin.0), ColumnId(origin.1)));
            if noted.rows_of(Oid(origin.0)).is_some() {
                self.relations.push(Oid(origin.0));
            }
        }
    }

    /// The edits of a text that is bound to be written with the present names.
    pub(super) fn respelling(&mut self) -> Option<&mut Respelling> {
        self.noted.as_mut()?.respelling.as_mut()
    }

    /// Tells those of a relation whose columns have no aliases.
    pub(super) fn respell_rows(&self, known: &NamedRelation, scope: &mut Scope<'_>) {
        if let Some(respelling) = self.noted.as_ref().and_then(|noted| noted.respelling.as_ref()) {
            respelling.rows(known, scope);
        }
    }

    /// Has the names in the text that is bound next mean what was recorded, if anything was.
    pub(super) fn know(&mut self, names: Option<&QueryNames>) {
        let as_view =
            |names: &QueryNames| ViewDescriptor::of_text(Oid::INVALID, Oid::INVALID, String::new(), names.clone());
        self.resolver.stored = names.map(|names| Arc::new(as_view(names)));
    }

    /// Binds another stored text than the statement's own: it sees no WITH query or variable around it, and nothing is noted of it.
    pub(super) fn inside_text<T>(&mut self, text: &str, bind: impl FnOnce(&mut Self) -> T) -> T {
        let (outside, around) = (std::mem::take(&mut self.ctes), self.resolver.stored.take());
        let (noted, variables) = (self.noted.as_mut().map(std::mem::take), self.variables.take());
        let resolved = std::mem::replace(&mut self.resolver.resolved, true);
        let system = self.system_columns.replace(Some(SystemColumns::named_in(text)));
        let bound = bind(self);
        self.system_columns.set(system);
        self.variables = variables;
        (self.ctes, self.resolver.stored, self.noted, self.resolver.resolved) = (outside, around, noted, resolved);
        bound
    }

    /// Whether the query that is being bound is one of the catalog, or going to be.
    pub(super) fn is_kept(&self) -> bool {
        self.resolver.stored.is_some() || self.noted.is_some()
    }

    /// Binds the query of a view, where only the catalog and the view's own names can be seen.
    pub(super) fn stored_query(&mut self, view: &Arc<ViewDescriptor>) -> SqlResult<plan::Query> {
        let tree = parser::parse_query(&view.query)?;
        let relations = self.relations.len();
        let query = self.inside_view(view, |binder| binder.query(&tree, None));
        self.relations.truncate(relations);
        query
    }

    /// Binds something of a view: in the name of its owner, unless it says otherwise.
    pub(super) fn inside_view<T>(&mut self, view: &Arc<ViewDescriptor>, bind: impl FnOnce(&mut Self) -> T) -> T {
        let role = (view.security_invoker != Some(true)).then_some(view.owner);
        self.inside_text(&view.query, |binder| {
            binder.resolver.stored = Some(Arc::clone(view));
            binder.acting_as(role, bind)
        })
    }
}

/// What a stored text calls a column. One that was added since has a name that nobody can write, and is no part of `*`.
pub(super) fn name_then(known: &NamedRelation, column: ColumnId) -> String {
    known.column_name(column).map_or_else(|| format!("{HIDDEN}\0{}", column.0), str::to_owned)
}

/// The query of a view, with columns of the view's types.
pub fn bind_view_query(view: &ViewDescriptor, context: &BindContext<'_>) -> SqlResult<plan::Query> {
    let mut binder = Binder::new(context, &view.query);
    let mut query = binder.stored_query(&Arc::new(view.clone()))?;
    let targets: Vec<_> = view.columns.iter().map(|(_, sql_type)| *sql_type).collect();
    binder.convert_query(&mut query, &targets, CastContext::Assignment)?;
    Ok(query)
}

impl Binder<'_> {
    /// 55000 if the session does not want to use views that somebody made (`restrict_nonsystem_relation_kind`). Showing their
    /// definitions uses none.
    pub(super) fn check_not_restricted(&self, view: &ViewDescriptor) -> SqlResult<()> {
        let Some(host) = self.resolver.eval_context().host.as_deref().filter(|_| self.printer.is_none()) else {
            return Ok(());
        };
        let kinds = host.setting("restrict_nonsystem_relation_kind").unwrap_or_default();
        if !kinds.split(',').any(|kind| kind.trim().eq_ignore_ascii_case("view")) {
            return Ok(());
        }
        let message = format!("access to non-system view \"{}\" is restricted", view.name);
        Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message))
    }
}

/// 0A000 if rows cannot be written through a view.
pub fn check_updatable_view(view: &ViewDescriptor, context: &BindContext<'_>) -> SqlResult<()> {
    let mut binder = Binder::new(context, &view.query);
    binder.resolver.stored = Some(Arc::new(view.clone()));
    let tree = parser::parse_query(&view.query)?;
    binder.check_updatable(&tree)
}

/// The relation that a simple view shows, and for each column of the view the one that it is.
///
/// # Errors
/// 55000 for a view that rows cannot even be deleted through.
pub fn columns_shown(view: &ViewDescriptor, context: &BindContext<'_>) -> SqlResult<(Oid, Vec<Option<ColumnId>>)> {
    Binder::new(context, &view.query).columns_shown(&Arc::new(view.clone()))
}

/// A relation under the names that a stored query knows it by. `fields` are its columns now, with their numbers as origins.
pub(super) fn stored_source<'s>(
    relation: plan::Relation,
    fields: &[Field],
    mut table: ScopeTable,
    known: &NamedRelation,
    alias: Option<&ast::TableAlias>,
    parent: Option<&'s Scope<'s>>,
) -> SqlResult<Source<'s>> {
    let mut names: Vec<String> = known.columns.iter().map(|(_, name)| name.clone()).collect();
    table.alias.clone_from(&known.name);
    table.schema = Some(known.home.clone());
    if let Some(alias) = alias {
        table.alias = fold(&alias.name);
        table.schema = None;
        if alias.columns.len() > names.len() {
            return Err(too_many_aliases(&table.alias, names.len(), alias.columns.len()));
        }
        for (name, column) in names.iter_mut().zip(&alias.columns) {
            *name = fold(&column.name);
        }
    }
    let is_as_known = known.columns.iter().map(|(id, _)| id.0).eq(fields.iter().map(|field| field.origin.1));
    if table.row_type != Oid::INVALID && !is_as_known {
        let columns = fields.iter().enumerate();
        table.row = columns.map(|(index, field)| Expr::Column { index, sql_type: field.sql_type }).collect();
    }
    let uses = table.uses.clone();
    let mut scope = Scope::new(vec![table], Vec::new(), fields.len(), parent, Clause::From);
    for ((id, _), name) in known.columns.iter().zip(names) {
        let Some(index) = fields.iter().position(|field| field.origin.1 == id.0) else { continue };
        let field = &fields[index];
        scope.columns.push(ScopeColumn {
            table: Some(0),
            name,
            expr: Expr::Column { index, sql_type: field.sql_type },
            origin: field.origin,
            bare: true,
            read: uses.clone().map(|uses| Read { uses, column: field.origin.1 }),
            shown: None,
        });
    }
    Ok(Source { relation, scope })
}
