//! Writes a stored text with the names that its relations and columns have now, to be shown and dumped.
//!
//! The text is bound under the names that it knows. Meanwhile the binder tells a [`Respelling`] what each relation, column and star
//! stands for, which answers with an edit at that place. All else stays as it was written.
//!
//! Does not: decide what a text means when it runs; write views, which the printer lays out anew.

mod walk;

use std::collections::{BTreeMap, BTreeSet};

use catalog::{Catalog, ColumnId, Descriptor, NamedRelation, QueryNames};
use parser::{edits::Edits, fold, visit::Visit};
use resolver::{BindContext, Resolver, Syntax, names::Name};
use sqlparser::{
    ast,
    tokenizer::{Location, Span},
};
use types::{Oid, quote::quote_identifier};
use walk::Walk;

use crate::bind::{
    rules::ROWS,
    scope::{Clause, Scope, ScopeColumn, ScopeTable},
};

/// How a relation is written that has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Style {
    /// It and its columns are called by their new names. That may clash with USING, or with other names in the text.
    NewNames,
    /// An alias gives it and its columns the old names, as far as SQL has one for the place.
    Aliases,
}

/// A relation as it is now.
#[derive(Debug)]
struct Present {
    schema: String,
    name: String,
    columns: Vec<(ColumnId, String)>,
}

/// The edits of one text.
#[derive(Debug)]
pub(super) struct Respelling {
    style: Style,
    /// The relations that the text knows otherwise than they are.
    changed: BTreeMap<Oid, Present>,
    /// Names of the columns that were added or renamed. Wherever one stands bare, it may now mean something else.
    new_names: BTreeSet<String>,
    /// The present name of the policy's table or of the routine, which no alias can replace.
    holder: Option<String>,
    /// By the place at which each begins.
    edits: BTreeMap<Location, (Span, String)>,
    /// Items of FROM by the place of their names, whose ends only the syntax tree tells.
    relations: BTreeMap<Location, String>,
    /// What each star stands for: references, with the old name of each that has another now.
    stars: BTreeMap<Location, Vec<(String, Option<String>)>>,
}

impl Respelling {
    /// `None` if every name still means what it did.
    pub(super) fn of(names: &QueryNames, style: Style, context: &BindContext<'_>) -> Option<Self> {
        let (mut changed, mut new_names, resolver) = (BTreeMap::new(), BTreeSet::new(), Resolver::new(context, ""));
        for known in &names.relations {
            let Some(present) = Present::of(context.catalog, known) else { continue };
            let is_found = match known.schema.as_deref() {
                Some("") => known.name == present.name,
                _ if known.name.is_empty() || known.name == ROWS => true,
                schema => known.home == present.schema && finds(&resolver, schema, &known.name, known.oid),
            };
            if !is_found || present.columns != known.columns {
                let new = present.columns.iter().filter(|column| !known.columns.contains(column));
                new_names.extend(new.map(|(_, name)| name.clone()));
                changed.insert(known.oid, present);
            }
        }
        let holder = names.holder().and_then(|known| Some(context.catalog.get(known.oid)?.name().to_owned()));
        let (edits, relations, stars) = Default::default();
        (!changed.is_empty()).then_some(Self { style, changed, new_names, holder, edits, relations, stars })
    }

    /// An item of FROM that names a relation; `scope` has only that.
    pub(super) fn source(
        &mut self,
        resolver: &Resolver<'_>,
        (name, alias): (&Name, Option<&ast::TableAlias>),
        known: &NamedRelation,
        scope: &mut Scope<'_>,
    ) {
        let Some(present) = self.changed.get(&known.oid) else { return };
        let called = alias.map_or_else(|| self.called(known), |alias| fold(&alias.name));
        let mut written = self.relation(resolver, known, alias.is_some());
        if self.style == Style::Aliases && present.columns != known.columns {
            let list = column_aliases(present, scope, self.relations.len());
            let all = format!("{}({list}", quote_identifier(&called));
            match alias.map(|alias| (alias.name.span, alias.columns.last())) {
                None => written = format!("{} AS {all})", self.relation(resolver, known, true)),
                Some((span, None)) => self.replace(span, format!("{all})")),
                Some((span, Some(last))) => self.replace(span.union(&last.name.span), all),
            }
        } else {
            self.rename_columns(known, scope);
        }
        self.relations.insert(name.span.start, written);
        scope.tables.iter_mut().for_each(|table| table.shown = Some(called.clone()));
    }

    /// A relation whose columns can have no aliases: the target of a change, a policy's table, OLD and NEW, a function's rows.
    pub(super) fn rows(&self, known: &NamedRelation, scope: &mut Scope<'_>) {
        if !self.changed.contains_key(&known.oid) {
            return;
        }
        self.rename_columns(known, scope);
        for table in &mut scope.tables {
            // OLD, NEW and functions have no schema, nor has what an alias has named.
            let is_named = table.schema.is_some() && table.alias == known.name;
            table.shown = Some(if is_named { self.called(known) } else { table.alias.clone() });
        }
    }

    /// A reference to a column.
    pub(super) fn column(&mut self, parts: &[ast::Ident], scope: &Scope<'_>) {
        let names: Vec<String> = parts.iter().map(fold).collect();
        let Some((column, table)) = scope.named(&names) else { return };
        let name = column.shown.as_ref().unwrap_or(&column.name);
        // The keys of ON CONFLICT must stay bare, and nothing competes with them.
        let is_alone = scope.parent.is_none() && scope.tables.len() == 1 && scope.clause.get() == Clause::Where;
        let is_contested = self.new_names.contains(name) && !is_alone;
        let is_qualified = parts.len() > 1;
        if column.shown.is_some() || is_contested || (is_qualified && table.is_some_and(|table| table.shown.is_some()))
        {
            self.replace(span_of(parts), reference(column, table.filter(|_| is_qualified || is_contested)));
        }
    }

    /// A reference to an argument of the routine, by its name and perhaps the routine's.
    pub(super) fn argument(&mut self, parts: &[ast::Ident]) {
        let (Some(routine), Some(name)) = (&self.holder, parts.last().map(fold)) else { return };
        if parts.len() > 1 || self.new_names.contains(&name) {
            self.replace(span_of(parts), format!("{}.{}", quote_identifier(routine), quote_identifier(&name)));
        }
    }

    /// A star that begins at a place, and stands for these columns of a scope.
    pub(super) fn star<'c>(&mut self, at: Location, columns: impl Iterator<Item = &'c ScopeColumn>, scope: &Scope<'_>) {
        if scope.tables.iter().any(|table| table.shown.is_some()) {
            let written = |column: &ScopeColumn| {
                let old_name = column.shown.as_ref().map(|_| column.name.clone());
                (reference(column, column.table.map(|table| &scope.tables[table])), old_name)
            };
            self.stars.insert(at, columns.map(written).collect());
        }
    }

    /// The text that the resolver has bound, with all edits.
    pub(super) fn finish(mut self, resolver: &Resolver<'_>, syntax: Syntax) -> Option<String> {
        let tree = syntax.parse(resolver.source).ok()?;
        let mut walk = Walk { respelling: &mut self, resolver };
        tree.statements().for_each(|statement| walk.change(statement));
        let _never = tree.visit(&mut walk);
        let mut edits = Edits::new(resolver.source);
        self.edits.into_values().for_each(|(span, text)| edits.replace(span, text));
        Some(edits.finish())
    }

    fn replace(&mut self, span: Span, text: String) {
        self.edits.insert(span.start, (span, text));
    }

    fn rename_columns(&self, known: &NamedRelation, scope: &mut Scope<'_>) {
        for column in scope.columns.iter_mut().filter(|column| column.origin.0 == known.oid.0) {
            if known.column_name(ColumnId(column.origin.1)) == Some(&column.name) {
                column.shown = self.new_name(known, &column.name).map(str::to_owned);
            }
        }
    }

    /// The name of a column, if that is no longer the one that the text knows.
    fn new_name(&self, known: &NamedRelation, name: &str) -> Option<&str> {
        let (id, _) = known.columns.iter().find(|(_, then)| then == name)?;
        let (_, now) = self.changed.get(&known.oid)?.columns.iter().find(|(own, _)| own == id)?;
        Some(now.as_str()).filter(|now| *now != name)
    }

    /// What qualifies the columns of a relation that the text gives no alias.
    fn called(&self, known: &NamedRelation) -> String {
        let present = self.changed.get(&known.oid).map_or(&known.name, |present| &present.name);
        let name = if self.style == Style::NewNames { present } else { &known.name };
        match known.schema.as_deref() {
            Some("") => present.clone(),
            _ if self.holder.as_ref() == Some(name) && *name != known.name => known.name.clone(),
            _ if self.holder.as_ref() == Some(name) && name != present => format!("{name}_1"),
            _ => name.clone(),
        }
    }

    /// The name of a relation, with the alias that it needs unless it has one.
    fn relation(&self, resolver: &Resolver<'_>, known: &NamedRelation, has_alias: bool) -> String {
        let Some(Present { schema, name, .. }) = self.changed.get(&known.oid) else { return String::new() };
        let is_visible = known.schema.is_none()
            && self.style == Style::NewNames
            && finds(&Resolver::new(resolver.context, ""), None, name, known.oid);
        let schema = if is_visible { String::new() } else { format!("{}.", quote_identifier(schema)) };
        let called = Some(self.called(known)).filter(|called| !has_alias && called != name);
        let alias = called.map(|called| format!(" AS {}", quote_identifier(&called))).unwrap_or_default();
        format!("{schema}{}{alias}", quote_identifier(name))
    }
}

impl Present {
    /// `None` for a table of the system catalog.
    fn of(catalog: &Catalog, known: &NamedRelation) -> Option<Self> {
        let object = catalog.get(known.oid)?;
        let columns = match object {
            Descriptor::Table(table) => table.columns.iter().map(|column| (column.id, column.name.clone())).collect(),
            Descriptor::View(view) => {
                (1..).zip(&view.columns).map(|(id, (name, _))| (ColumnId(id), name.clone())).collect()
            }
            Descriptor::Type(found) => found.attributes().iter().map(|own| (own.id, own.name.clone())).collect(),
            _ => known.columns.clone(),
        };
        let schema = object.schema().and_then(|schema| catalog.schema_name(schema)).unwrap_or_default();
        Some(Self { schema: schema.to_owned(), name: object.name().to_owned(), columns })
    }
}

fn finds(resolver: &Resolver<'_>, schema: Option<&str>, name: &str, relation: Oid) -> bool {
    let name = Name { schema: schema.map(str::to_owned), name: name.to_owned(), span: Span::empty(), only: false };
    resolver.relation_oid(&name) == Some(relation)
}

/// For each column of a relation, the name that a scope has for it. One that was added gets a name that NATURAL joins with no other.
fn column_aliases(present: &Present, scope: &Scope<'_>, number: usize) -> String {
    let alias = |(id, name): &(ColumnId, String)| match scope.columns.iter().find(|column| column.origin.1 == id.0) {
        Some(column) => quote_identifier(&column.name).into_owned(),
        None => quote_identifier(&format!("added_{number}_{}_{name}", id.0)).into_owned(),
    };
    present.columns.iter().map(alias).collect::<Vec<_>>().join(", ")
}

fn reference(column: &ScopeColumn, table: Option<&ScopeTable>) -> String {
    let name = quote_identifier(column.shown.as_ref().unwrap_or(&column.name));
    match table.map(|table| table.shown.as_ref().unwrap_or(&table.alias)).filter(|alias| !alias.is_empty()) {
        Some(alias) => format!("{}.{name}", quote_identifier(alias)),
        None => name.into_owned(),
    }
}

fn span_of(parts: &[ast::Ident]) -> Span {
    Span::union_iter(parts.iter().map(|part| part.span))
}
