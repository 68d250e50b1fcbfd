//! Names of relations with their schemas, as bodies keep them that are a part of their definition.

use std::ops::ControlFlow;

use parser::fold;
use proto::SqlResult;
use sqlparser::ast;

use super::super::names::Relation;
use crate::bind::Resolver;

impl Resolver<'_> {
    /// A relation's name with its schema.
    pub(in crate::bind) fn qualified(&self, relation: &ast::ObjectName, ctes: &[String]) -> SqlResult<ast::ObjectName> {
        let name = self.object_name(relation)?;
        if name.schema.is_some() || ctes.contains(&name.name) {
            return Ok(relation.clone());
        }
        let schema = match self.find_relation(&name) {
            Some(Relation::Virtual(table)) => table.schema.to_owned(),
            Some(_) => self.existing_name(&name)?.schema,
            // A function in FROM.
            None => return Ok(relation.clone()),
        };
        let quoted = |name: String| ast::Ident::with_quote('"', name);
        Ok(ast::ObjectName::from(vec![quoted(schema), quoted(name.name)]))
    }
}

/// Names of all WITH queries, at any depth.
pub(in crate::bind) fn cte_names(tree: &impl ast::Visit) -> Vec<String> {
    struct Names(Vec<String>);
    impl ast::Visitor for Names {
        type Break = ();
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
