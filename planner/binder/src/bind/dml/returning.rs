//! RETURNING, with OLD, NEW and `merge_action()`.

use parser::{VERSION_ALIASES, fold};
use plan::{Expr, Field, Returning, RowVersions, visit::columns_of};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, SelectItem};
use types::{Datum, Oid, SqlType};

use crate::bind::{
    Binder, joins,
    scope::{Clause, Scope, ScopeColumn, ScopeTable},
    search::HIDDEN,
};

impl Binder<'_> {
    /// RETURNING over the rows that a scope describes. Its first relation is the target, whose table has `width` columns.
    pub(super) fn returning(
        &mut self,
        items: Option<&Vec<SelectItem>>,
        mut scope: Scope<'_>,
        width: usize,
    ) -> SqlResult<Option<Returning>> {
        let Some(items) = items else { return Ok(None) };
        scope.clause.set(Clause::Returning);
        let versions = RowVersions { at: scope.width, width };
        let aliases: Vec<_> = items.iter().map_while(version_alias).collect();
        for (version, (usual, start)) in ["old", "new"].into_iter().zip(versions.starts()).enumerate() {
            let given = aliases.iter().find(|(of, _)| *of == version).map(|(_, alias)| alias.as_str());
            let name = given.unwrap_or(usual);
            let is_taken = scope.tables.iter().any(|table| table.alias == name);
            if given.is_some() && is_taken {
                return Err(SqlError::new(
                    SqlState::DuplicateAlias,
                    format!("table name \"{name}\" specified more than once"),
                ));
            }
            // In a trigger function or a rule, the usual names keep their meaning.
            let has_meaning = is_taken
                || aliases.iter().any(|(_, alias)| alias == name)
                || self.rule_rows.is_some()
                || self.variables.is_some_and(|variables| variables.find(&[name.to_owned()]).is_some());
            if given.is_some() || !has_meaning {
                add_version(&mut scope, name, start, width);
            }
        }
        let (mut exprs, mut fields) = (Vec::new(), Vec::new());
        for item in self.select_items(&items[aliases.len()..], &scope)? {
            let expr = self.known_type(item.expr)?;
            fields.push(Field { sql_type: expr.sql_type(), ..item.field });
            exprs.push(expr);
        }
        let reads_versions = exprs.iter().flat_map(columns_of).any(|at| at >= versions.at);
        Ok(Some(Returning { exprs, fields, versions: reads_versions.then_some(versions) }))
    }
}

/// `WITH (OLD AS o)`, which the parser puts before the items.
fn version_alias(item: &SelectItem) -> Option<(usize, String)> {
    let SelectItem::ExprWithAlias { expr: ast::Expr::Identifier(note), alias } = item else { return None };
    Some((VERSION_ALIASES.iter().position(|known| *known == note.value)?, fold(alias)))
}

fn exists(start: usize, width: usize) -> Expr {
    Expr::Column { index: start + width, sql_type: SqlType::new(Oid::BOOL) }
}

/// Adds the target's columns again, as those of one version.
fn add_version(scope: &mut Scope<'_>, alias: &str, start: usize, width: usize) {
    let table = Some(scope.tables.len());
    let is_stored = |column: &&ScopeColumn| {
        column.table == Some(0) && !column.is_hidden() && columns_of(&column.expr).iter().all(|at| *at < width)
    };
    let of_version = |column: &ScopeColumn| {
        let (mut expr, sql_type) = (column.expr.clone(), column.expr.sql_type());
        joins::shift_columns(&mut expr, start);
        if !matches!(expr, Expr::Column { .. }) {
            // What a view computes need not be NULL for NULLs.
            expr = Expr::Case {
                branches: vec![(exists(start, width), expr)],
                otherwise: Box::new(Expr::null(sql_type)),
                sql_type,
            };
        }
        ScopeColumn { table, expr, bare: false, ..column.clone() }
    };
    let columns: Vec<_> = scope.columns.iter().filter(is_stored).map(of_version).collect();
    scope.columns.extend(columns);
    let target = &scope.tables[0];
    scope.tables.push(ScopeTable {
        nullable: true,
        row_type: target.row_type,
        uses: target.uses.clone(),
        ..ScopeTable::plain(alias)
    });
}

fn action_column() -> String {
    format!("{HIDDEN}merge_action")
}

/// Lets the RETURNING of a MERGE ask for the action, which follows from the versions that there are.
pub(super) fn add_merge_action(scope: &mut Scope<'_>, width: usize) {
    let sql_type = SqlType::new(Oid::TEXT);
    let word = |word: &str| Expr::Constant { value: Datum::text(word), sql_type };
    let [old, new] = RowVersions { at: scope.width, width }.starts().map(|start| exists(start, width));
    let branches = vec![(Expr::And(vec![old.clone(), new]), word("UPDATE")), (old, word("DELETE"))];
    let expr = Expr::Case { branches, otherwise: Box::new(word("INSERT")), sql_type };
    scope.columns.push(ScopeColumn {
        table: None,
        name: action_column(),
        expr,
        origin: (0, 0),
        bare: true,
        read: None,
        shown: None,
    });
}

/// `merge_action()`
pub(in crate::bind) fn merge_action(scope: &Scope<'_>) -> SqlResult<Expr> {
    let message = "MERGE_ACTION() can only be used in the RETURNING list of a MERGE command";
    scope
        .find(None, &action_column())?
        .map(|column| column.expr)
        .ok_or_else(|| SqlError::new(SqlState::SyntaxError, message))
}
