//! GROUP BY with its grouping sets as they were written.

use binder::stepwise::{Grouping, Item, Scope};
use sql_error::SqlResult;
use sqlparser::ast;

use crate::view::QueryWriter;

impl QueryWriter<'_, '_> {
    pub(super) fn group_by(&mut self, trees: &[ast::Expr], items: &[Item], scope: &Scope<'_>) -> SqlResult<String> {
        let texts = trees.iter().map(|tree| self.grouping(tree, items, scope)).collect::<SqlResult<Vec<_>>>()?;
        Ok(texts.join(", "))
    }

    fn grouping(&mut self, tree: &ast::Expr, items: &[Item], scope: &Scope<'_>) -> SqlResult<String> {
        let sets = |writer: &mut Self, word: &str, sets: &[Vec<ast::Expr>], always: bool| {
            let texts = sets.iter().map(|set| writer.grouping_set(set, always, items, scope));
            Ok(format!("{word}({})", texts.collect::<SqlResult<Vec<_>>>()?.join(", ")))
        };
        match tree {
            ast::Expr::Rollup(parts) => sets(self, "ROLLUP", parts, false),
            ast::Expr::Cube(parts) => sets(self, "CUBE", parts, false),
            ast::Expr::GroupingSets(parts) => sets(self, "GROUPING SETS ", parts, true),
            ast::Expr::Tuple(members) if members.is_empty() => Ok("()".to_owned()),
            ast::Expr::Tuple(members) => {
                let texts = members.iter().map(|member| self.grouping(member, items, scope));
                Ok(texts.collect::<SqlResult<Vec<_>>>()?.join(", "))
            }
            tree => {
                let mut groups = Grouping::default();
                let at = self.binder.group_expr(tree, items, scope, &mut groups)?;
                self.clause_text(&groups.exprs[at], scope)
            }
        }
    }

    /// One set; brackets around a single member only where they make a difference.
    fn grouping_set(
        &mut self,
        set: &[ast::Expr],
        always: bool,
        items: &[Item],
        scope: &Scope<'_>,
    ) -> SqlResult<String> {
        if let [only @ (ast::Expr::Rollup(_) | ast::Expr::Cube(_) | ast::Expr::GroupingSets(_))] = set {
            return self.grouping(only, items, scope);
        }
        let texts = set.iter().map(|member| self.grouping(member, items, scope)).collect::<SqlResult<Vec<_>>>()?;
        Ok(if always || texts.len() != 1 { format!("({})", texts.join(", ")) } else { texts.concat() })
    }
}
