//! Names of relations with their schemas, as bodies keep them that are a part of their definition.

use std::ops::ControlFlow;

use parser::{
    edits::Edits,
    fold,
    visit::{Visit, Visitor, visit_relations},
};
use sql_error::SqlResult;
use sqlparser::ast::{self, Spanned};

use crate::{Resolver, names::Relation};

impl Resolver<'_> {
    /// Gives each relation in a text its schema.
    pub fn qualify_relations(&self, tree: &impl Visit, edits: &mut Edits<'_>) -> SqlResult<()> {
        let ctes = cte_names(tree);
        let failed = visit_relations(tree, |relation| match self.qualified(relation, &ctes) {
            Ok(qualified) => {
                qualified.into_iter().for_each(|name| edits.replace(relation.span(), parser::unparse(name)));
                ControlFlow::Continue(())
            }
            Err(error) => ControlFlow::Break(error),
        });
        failed.break_value().map_or(Ok(()), Err)
    }

    /// A relation's name with its schema, if it lacks one.
    fn qualified(&self, relation: &ast::ObjectName, ctes: &[String]) -> SqlResult<Option<ast::ObjectName>> {
        let name = self.object_name(relation)?;
        if name.schema.is_some() || ctes.contains(&name.name) {
            return Ok(None);
        }
        let schema = match self.find_relation(&name) {
            Some(Relation::Virtual(table)) => table.schema.to_owned(),
            Some(_) => self.existing_name(&name)?.schema,
            // A function in FROM.
            None => return Ok(None),
        };
        let quoted = |name: String| ast::Ident::with_quote('"', name);
        Ok(Some(ast::ObjectName::from(vec![quoted(schema), quoted(name.name)])))
    }
}

/// Names of all WITH queries, at any depth.
fn cte_names(tree: &impl Visit) -> Vec<String> {
    struct Names(Vec<String>);
    impl Visitor for Names {
        fn pre_visit_query(&mut self, query: &ast::Query) -> ControlFlow<()> {
            let ctes = query.with.iter().flat_map(|with| &with.cte_tables);
            self.0.extend(ctes.map(|cte| fold(&cte.alias.name)));
            ControlFlow::Continue(())
        }
    }
    let mut names = Names(Vec::new());
    let _ = tree.visit(&mut names);
    names.0
}
