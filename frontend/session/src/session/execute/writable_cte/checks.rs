//! Conditions of views and policies that look at other rows, over the rows that a statement has written.

use access::rows::hidden_row;
use dml::{Checked, asked_of, violation};
use plan::{Cte, Expr, Field, Query, Relation, Statement, ViewCheck, fields_of};
use sql_error::SqlResult;
use types::Datum;

use crate::session::{Session, execute::writable_cte::found::values};

impl Session {
    /// 44000 if a row written through a view is none of the view's.
    pub(super) async fn check_view(
        &mut self,
        check: &ViewCheck,
        statement: &Statement,
        (rows, fields, ctes): (&[Vec<Datum>], &[Field], &[Cte]),
        params: &[Datum],
    ) -> SqlResult<()> {
        let table = match statement {
            Statement::Insert(insert) => &insert.table,
            Statement::Update(update) => &update.target.table,
            _ => return Ok(()),
        };
        let answer = vec![Field { name: String::new(), sql_type: check.condition.sql_type(), origin: (0, 0) }];
        let input = Box::new(values(rows.to_vec(), fields));
        let body = Relation::Project { input, exprs: vec![check.condition.clone()], fields: answer.clone() };
        let query = Query { ctes: ctes.to_vec(), body, fields: answer, locks: Vec::new(), shown: None };
        let answers = self.all_rows(&query, params).await?;
        let hidden = answers.iter().position(|answer| !matches!(answer.as_slice(), [Datum::Bool(true)]));
        match hidden.and_then(|at| rows.get(at)) {
            None => Ok(()),
            Some(row) => {
                let snapshot = self.state.snapshot().await?;
                let (eval, _) = self.state.environment(&snapshot);
                Err(hidden_row(table, &check.view, &row[..table.columns.len()], &eval))
            }
        }
    }

    /// Asks policies with subqueries about new rows; they see the data as it was before the statement.
    pub(super) async fn ask_policies(
        &mut self,
        statement: &Statement,
        rows: Vec<(Checked, Vec<Datum>)>,
        params: &[Datum],
    ) -> SqlResult<()> {
        if rows.is_empty() {
            return Ok(());
        }
        let table = match statement {
            Statement::Insert(insert) => &insert.table,
            Statement::Update(update) => &update.target.table,
            Statement::Merge(merge) => &merge.target.table,
            _ => return Ok(()),
        };
        let columns = table.columns.iter();
        let field = |column: &catalog::ColumnDescriptor| Field {
            name: column.name.clone(),
            sql_type: column.sql_type,
            origin: (0, 0),
        };
        let fields: Vec<Field> = columns.map(field).collect();
        for kind in Checked::ALL {
            let own = rows.iter().filter(|(known, _)| *known == kind).map(|(_, row)| row.clone());
            let rows = values(own.collect(), &fields);
            for check in asked_of(statement, kind) {
                if self.any_refused(&rows, &check.condition, params).await? {
                    return Err(violation(check, kind, &table.name));
                }
            }
        }
        Ok(())
    }

    /// Whether a condition is anything but true for one of the rows.
    async fn any_refused(&mut self, rows: &Relation, condition: &Expr, params: &[Datum]) -> SqlResult<bool> {
        let refused = Expr::IsBool { input: Box::new(condition.clone()), expected: Some(true), negated: true };
        let body = Relation::Filter { input: Box::new(rows.clone()), condition: refused };
        let one = Expr::Constant { value: Datum::Int8(1), sql_type: types::SqlType::new(types::Oid::INT8) };
        let body = Relation::Limit { input: Box::new(body), limit: Some(one), offset: None, with_ties: None };
        let fields = fields_of(rows);
        let query = Query { ctes: Vec::new(), body, fields, locks: Vec::new(), shown: None };
        Ok(!self.all_rows(&query, params).await?.is_empty())
    }
}
