//! MERGE.

use plan::limits::{MERGE_CLAUSES_MAX, too_many};
use sql_error::SqlResult;
use sqlparser::{
    ast::{
        Expr, Ident, Merge, MergeAction, MergeClause, MergeClauseKind, MergeInsertExpr, MergeInsertKind,
        MergeUpdateExpr, MergeUpdateKind, OutputClause, Parens, Statement, Values,
    },
    tokenizer::Token,
};

use super::{name::Place, primary::attached};
use crate::cursor::Cursor;

impl Cursor<'_> {
    pub(super) fn merge(&mut self) -> SqlResult<Statement> {
        let merge_token = self.token();
        self.next();
        self.expect("into")?;
        let table = self.target_table(Place::Column)?;
        self.expect("using")?;
        let source = self.table_with_joins()?;
        let source = match source.joins.is_empty() {
            true => source.relation,
            false => sqlparser::ast::TableFactor::NestedJoin { table_with_joins: Box::new(source), alias: None },
        };
        self.expect("on")?;
        let on = Box::new(self.expr()?);
        let mut clauses = Vec::new();
        while self.looking_at(&["when"]) {
            if clauses.len() == MERGE_CLAUSES_MAX {
                return Err(too_many("WHEN clauses", MERGE_CLAUSES_MAX));
            }
            clauses.push(self.merge_clause()?);
        }
        if clauses.is_empty() {
            return self.error();
        }
        let returning_token = self.token();
        let output = self.returning()?.map(|select_items| OutputClause::Returning { returning_token, select_items });
        Ok(Statement::Merge(Merge {
            merge_token,
            optimizer_hints: Vec::new(),
            into: true,
            table,
            source,
            on,
            clauses,
            output,
        }))
    }

    fn merge_clause(&mut self) -> SqlResult<MergeClause> {
        let when_token = self.token();
        self.next();
        let is_matched = !self.take("not");
        self.expect("matched")?;
        let clause_kind = if is_matched {
            MergeClauseKind::Matched
        } else if self.take_all(&["by", "source"]) {
            MergeClauseKind::NotMatchedBySource
        } else {
            self.take_all(&["by", "target"]);
            MergeClauseKind::NotMatched
        };
        let predicate = if self.take("and") { Some(self.expr()?) } else { None };
        self.expect("then")?;
        let action = self.merge_action(&clause_kind)?;
        Ok(MergeClause { when_token, clause_kind, predicate, action })
    }

    fn merge_action(&mut self, kind: &MergeClauseKind) -> SqlResult<MergeAction> {
        let token = self.token();
        if self.take("do") {
            let nothing_token = self.token();
            self.expect("nothing")?;
            return Ok(MergeAction::DoNothing { do_token: token, nothing_token });
        }
        if *kind == MergeClauseKind::NotMatched {
            self.expect("insert")?;
            return self.merge_insert(token).map(MergeAction::Insert);
        }
        if self.take("delete") {
            return Ok(MergeAction::Delete { delete_token: token });
        }
        self.expect("update")?;
        self.expect("set")?;
        let kind = MergeUpdateKind::Set(self.assignments()?);
        Ok(MergeAction::Update(MergeUpdateExpr {
            update_token: token,
            kind,
            update_predicate: None,
            delete_predicate: None,
        }))
    }

    fn merge_insert(
        &mut self,
        insert_token: sqlparser::ast::helpers::attached_token::AttachedToken,
    ) -> SqlResult<MergeInsertExpr> {
        let mut columns = Vec::new();
        if self.take_token(&Token::LParen) {
            columns = self.list(Self::target_column)?;
            self.expect_token(&Token::RParen)?;
        }
        let overriding = self.overriding()?;
        let kind_token = self.token();
        let kind = if columns.is_empty() && overriding.is_none() && self.take_all(&["default", "values"]) {
            MergeInsertKind::Row
        } else {
            self.expect("values")?;
            let opening_token = attached(&self.token().0);
            self.expect_token(&Token::LParen)?;
            let content = self.exprs()?;
            let closing_token = attached(&self.token().0);
            self.expect_token(&Token::RParen)?;
            let rows = vec![Parens { opening_token, content, closing_token }];
            MergeInsertKind::Values(Values { explicit_row: false, value_keyword: false, rows })
        };
        let whose = |system| Expr::Identifier(Ident::new(if system { "system" } else { "user" }));
        let insert_predicate = overriding.map(whose);
        Ok(MergeInsertExpr { insert_token, columns, kind_token, kind, insert_predicate })
    }
}
