//! FROM.

use binder::stepwise::{Clause, Scope, function_name};
use parser::{
    fold,
    pg_syntax::{PgExpr, PgTableFactor},
};
use plan::{Expr, visit};
use sql_error::SqlResult;
use sqlparser::ast::{self, JoinConstraint, JoinOperator as J, TableFactor};
use types::Oid;

use crate::view::{
    ColumnNames, QueryWriter,
    columns::{MergedNames, Place},
    names::{self, ShownTable},
    unshown,
};

/// What the items of a FROM clause are written with.
#[derive(Clone, Copy)]
struct Around<'s, 'p> {
    tables: &'s [ShownTable],
    merged: &'s MergedNames,
    /// All names of the clause.
    scope: &'s Scope<'p>,
    /// Those around the query.
    parent: Option<&'s Scope<'s>>,
}

/// A function of FROM.
struct Called {
    name: String,
    /// As the text calls it.
    shown: String,
}

impl Called {
    fn built_in(name: &str) -> Self {
        let of_now = ["current_time", "current_timestamp", "localtime", "localtimestamp"].contains(&name);
        let shown = if of_now { name.to_uppercase() } else { types::quote::quote_identifier(name).into_owned() };
        Self { name: name.to_owned(), shown }
    }
}

impl QueryWriter<'_, '_> {
    pub(super) fn clause_from(
        &mut self,
        from: &[ast::TableWithJoins],
        (tables, merged): (&[ShownTable], &MergedNames),
        scope: &Scope<'_>,
        parent: Option<&Scope<'_>>,
    ) -> SqlResult<()> {
        let around = Around { tables, merged, scope, parent };
        let mut next = 0;
        for (at, item) in from.iter().enumerate() {
            if at == 0 {
                self.layout.clause(" FROM ", 2);
            } else {
                self.layout.push(", ");
                self.layout.line("", -crate::view::layout::STEP, crate::view::layout::STEP, 4);
            }
            self.joined(item, &mut next, around)?;
        }
        Ok(())
    }

    /// An item with its joins; `next` is the number of its first relation.
    fn joined(&mut self, item: &ast::TableWithJoins, next: &mut usize, around: Around<'_, '_>) -> SqlResult<()> {
        let first = *next;
        if !self.pretty {
            self.layout.push(&"(".repeat(item.joins.len()));
        }
        self.factor(&item.relation, next, around)?;
        for (at, join) in item.joins.iter().enumerate() {
            let (word, constraint) = join_words(&join.join_operator)?;
            let place = (first, *next);
            let merged = around.merged.of(place);
            let conditional = !merged.is_empty() || matches!(constraint, JoinConstraint::On(_));
            self.layout.clause(if word == " JOIN " && !conditional { " CROSS JOIN " } else { word }, 4);
            let brackets = self.pretty && is_join(&join.relation);
            self.layout.push(if brackets { "(" } else { "" });
            self.factor(&join.relation, next, around)?;
            self.layout.push(if brackets { ")" } else { "" });
            match constraint {
                JoinConstraint::On(on) => {
                    let so_far =
                        ast::TableWithJoins { relation: item.relation.clone(), joins: item.joins[..=at].to_vec() };
                    self.condition(&so_far, on, place, around)?;
                }
                _ if !merged.is_empty() => {
                    let names = merged.iter().map(|name| types::quote::quote_identifier(name).into_owned());
                    self.layout.push(&format!(" USING ({})", names.collect::<Vec<_>>().join(", ")));
                    if let Some(alias) = names::merged_alias(join) {
                        self.layout.push(&format!(" AS {}", types::quote::quote_identifier(&fold(alias))));
                        *next += 1;
                    }
                }
                _ if word != " JOIN " && word != " CROSS JOIN " => self.layout.push(" ON TRUE"),
                _ => {}
            }
            self.layout.push(if self.pretty { "" } else { ")" });
        }
        Ok(())
    }

    fn condition(
        &mut self,
        joined: &ast::TableWithJoins,
        on: &ast::Expr,
        place: Place,
        around: Around<'_, '_>,
    ) -> SqlResult<()> {
        self.show_at(self.layout.level());
        let mut scope = self.binder.joined(None, joined, around.parent)?.scope;
        names::mark(&mut scope, &around.tables[place.0..], around.merged.up_to(place));
        scope.clause.set(Clause::JoinOn);
        let on = self.binder.boolean(on, "JOIN/ON", &scope)?;
        let text = self.expr_text(&on, &scope, false)?;
        let text = if self.pretty { text } else { format!("({text})") };
        self.layout.push(&format!(" ON {text}"));
        Ok(())
    }

    fn factor(&mut self, factor: &TableFactor, next: &mut usize, around: Around<'_, '_>) -> SqlResult<()> {
        if let TableFactor::NestedJoin { table_with_joins, alias } = factor {
            let brackets = self.pretty && alias.is_some();
            self.layout.push(if brackets { "(" } else { "" });
            self.joined(table_with_joins, next, around)?;
            self.layout.push(if brackets { ")" } else { "" });
            if alias.is_some() {
                self.layout.push(&around.tables[*next].suffix());
                *next += 1;
            }
            return Ok(());
        }
        let shown = &around.tables[*next];
        *next += 1;
        match factor {
            TableFactor::Table { with_ordinality, .. } if let Some(functions) = factor.row_functions() => {
                self.rows_from(&functions, *with_ordinality, shown, around)
            }
            TableFactor::Table { name, args: None, sample: None, with_ordinality: false, .. } => {
                let text = self.relation_name(name)?;
                self.layout.push(if factor.is_only() { "ONLY " } else { "" });
                self.layout.push(&text);
                self.layout.push(&shown.suffix());
                Ok(())
            }
            TableFactor::Table { name, args: Some(args), with_ordinality, .. } => {
                let args = plain_arguments(&args.args)?;
                self.function(&self.called(name)?, &args, *with_ordinality, shown, around)
            }
            TableFactor::Function { name, args, with_ordinality, .. } => {
                let args = plain_arguments(args)?;
                self.function(&self.called(name)?, &args, *with_ordinality, shown, around)
            }
            TableFactor::UNNEST { array_exprs, with_ordinality, with_offset: false, .. } => {
                let args: Vec<&ast::Expr> = array_exprs.iter().collect();
                self.function(&Called::built_in("unnest"), &args, *with_ordinality, shown, around)
            }
            TableFactor::TableFunction { expr, .. } => self.value(expr, shown, around),
            TableFactor::Derived { lateral, subquery, alias: Some(alias), sample: None } => {
                self.layout.push(if *lateral { "LATERAL (" } else { "(" });
                let parent = if *lateral { Some(around.scope) } else { around.parent };
                self.nested(|writer| writer.query(subquery, parent, ColumnNames::Own))?;
                self.layout.push(")");
                self.alias_of(shown, alias);
                Ok(())
            }
            _ => Err(unshown("this item of FROM")),
        }
    }

    /// A function always has an alias and names its columns.
    fn function(
        &mut self,
        called: &Called,
        args: &[&ast::Expr],
        ordinality: bool,
        shown: &ShownTable,
        around: Around<'_, '_>,
    ) -> SqlResult<()> {
        let (texts, lateral) = self.arguments(&called.name, args, around)?;
        let name = if called.name == "unnest" && args.len() > 1 { "UNNEST" } else { called.shown.as_str() };
        self.layout.push(if lateral { "LATERAL " } else { "" });
        self.layout.push(&format!("{name}({})", texts.join(", ")));
        self.layout.push(if ordinality { " WITH ORDINALITY" } else { "" });
        self.layout.push(&shown.with_columns());
        Ok(())
    }

    /// A value that stands as a table of one row. What looks like no call is shown as a conversion, which does.
    fn value(&mut self, tree: &ast::Expr, shown: &ShownTable, around: Around<'_, '_>) -> SqlResult<()> {
        let inside = Scope::new(Vec::new(), Vec::new(), 0, Some(around.scope), Clause::From);
        let value = self.binder.expr(tree, &inside)?;
        let text = self.expr_text(&value, &inside, false)?;
        let is_call = match &value {
            Expr::Call { function, .. } => function.operator.is_none(),
            Expr::Coalesce { .. } | Expr::Case { .. } | Expr::Routine(_) => true,
            _ => false,
        };
        let converted = || format!("CAST({text} AS {})", types::type_names::format_type(value.sql_type()));
        self.layout.push(&if is_call { text.clone() } else { converted() });
        self.layout.push(&shown.with_columns());
        Ok(())
    }

    /// A function by its name. The schema of one that the catalog defines is shown where the search path needs it.
    fn called(&self, name: &ast::ObjectName) -> SqlResult<Called> {
        let known = self.binder.resolver.object_name(name)?;
        let own = match &known.schema {
            Some(schema) => self.binder.resolver.routines_of(Some(schema), &known.name).into_iter().next(),
            None => None,
        };
        let Some(own) = own else { return Ok(Called::built_in(&function_name(name)?)) };
        let shown = self.binder.resolver.shown_routine(&own);
        Ok(Called { name: known.name, shown })
    }

    /// The arguments of a function, converted to what it takes, and whether they read what stands to the left.
    fn arguments(&mut self, name: &str, args: &[&ast::Expr], around: Around<'_, '_>) -> SqlResult<(Vec<String>, bool)> {
        let inside = Scope::new(Vec::new(), Vec::new(), 0, Some(around.scope), Clause::From);
        let mut bound = self.binder.exprs(args.iter().copied(), &inside)?;
        if functions::is_set_returning(name) && !(name == "unnest" && args.len() > 1) {
            bound = self.binder.set_call(name, bound)?.0;
        }
        let reads = |node: &Expr, inside: usize| matches!(node, Expr::Outer { depth, .. } if *depth == inside + 1);
        let lateral = bound.iter().any(|arg| visit::any(arg, &reads));
        let texts = bound.iter().map(|arg| self.expr_text(arg, &inside, true)).collect::<SqlResult<_>>()?;
        Ok((texts, lateral))
    }

    /// ROWS FROM (…). Of several arrays side by side UNNEST is the shorter form.
    fn rows_from(
        &mut self,
        trees: &[&ast::Expr],
        ordinality: bool,
        shown: &ShownTable,
        around: Around<'_, '_>,
    ) -> SqlResult<()> {
        let (mut calls, mut arrays, mut lateral) = (Vec::new(), Vec::new(), false);
        for function in trees {
            let (tree, columns) = function.columns_apart();
            let ast::Expr::Function(ast::Function { name, args: ast::FunctionArguments::List(list), .. }) = tree else {
                return Err(unshown("this function in ROWS FROM"));
            };
            let called = self.called(name)?;
            let (texts, reads) = self.arguments(&called.name, &plain_arguments(&list.args)?, around)?;
            lateral |= reads;
            if called.name == "unnest" && columns.is_none() {
                calls.extend(texts.iter().map(|text| format!("unnest({text})")));
                arrays.extend(texts);
                continue;
            }
            let defined = columns.map(|alias| self.column_definitions(&alias)).transpose()?.unwrap_or_default();
            calls.push(format!("{}({}){defined}", called.shown, texts.join(", ")));
        }
        self.layout.push(if lateral { "LATERAL " } else { "" });
        let text = if arrays.len() == calls.len() {
            format!("UNNEST({})", arrays.join(", "))
        } else {
            format!("ROWS FROM({})", calls.join(", "))
        };
        self.layout.push(&text);
        self.layout.push(if ordinality { " WITH ORDINALITY" } else { "" });
        self.layout.push(&shown.with_columns());
        Ok(())
    }

    /// The columns of a function that returns records.
    fn column_definitions(&mut self, alias: &ast::TableAlias) -> SqlResult<String> {
        let mut columns = Vec::with_capacity(alias.columns.len());
        for column in &alias.columns {
            let Some(data_type) = &column.data_type else { return Err(unshown("these columns")) };
            let sql_type = self.binder.resolver.sql_type(data_type)?;
            columns.push(format!(
                "{} {}",
                types::quote::quote_identifier(&fold(&column.name)),
                types::type_names::format_type(sql_type)
            ));
        }
        Ok(format!(" AS ({})", columns.join(", ")))
    }

    /// An alias of a subquery, with all of its columns if some are named.
    fn alias_of(&mut self, shown: &ShownTable, alias: &ast::TableAlias) {
        let lists = !alias.columns.is_empty() || shown.renames();
        self.layout.push(&if lists { shown.with_columns() } else { shown.suffix() });
    }

    /// A relation's name, with its schema where the search path needs it.
    fn relation_name(&mut self, name: &ast::ObjectName) -> SqlResult<String> {
        let name = self.binder.resolver.object_name(name)?;
        if name.schema.is_none() && self.binder.visible_cte(&name.name)?.is_some() {
            return Ok(types::quote::quote_identifier(&name.name).into_owned());
        }
        let oid =
            self.binder.resolver.relation_oid(&name).ok_or_else(|| self.binder.resolver.unknown_relation(&name))?;
        Ok(functions::object_name(self.binder.resolver.eval_context(), Oid::REGCLASS, oid.0))
    }
}

fn join_words(operator: &J) -> SqlResult<(&'static str, &JoinConstraint)> {
    Ok(match operator {
        J::Join(constraint) | J::Inner(constraint) => (" JOIN ", constraint),
        J::CrossJoin(constraint) => (" CROSS JOIN ", constraint),
        J::Left(constraint) | J::LeftOuter(constraint) => (" LEFT JOIN ", constraint),
        J::Right(constraint) | J::RightOuter(constraint) => (" RIGHT JOIN ", constraint),
        J::FullOuter(constraint) => (" FULL JOIN ", constraint),
        _ => return Err(unshown("this kind of join")),
    })
}

/// Whether an item is a join without a name of its own.
fn is_join(factor: &TableFactor) -> bool {
    matches!(factor, TableFactor::NestedJoin { alias: None, .. })
}

fn plain_arguments(args: &[ast::FunctionArg]) -> SqlResult<Vec<&ast::Expr>> {
    let plain = |arg| match arg {
        &ast::FunctionArg::Unnamed(ast::FunctionArgExpr::Expr(ref tree)) => Ok(tree),
        _ => Err(unshown("these arguments")),
    };
    args.iter().map(plain).collect()
}
