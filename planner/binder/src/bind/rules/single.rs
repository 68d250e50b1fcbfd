//! Where rules meet WITH queries that modify data, and rules whose statements run once instead of for each row.
//!
//! A WITH query that modifies data runs once, so the change that it belongs to, or that it is, may become one other statement
//! and not several.

use catalog::RuleDescriptor;
use parser::{Command, parse};
use plan::{Cte, Expr, Query, Relation, Rewritten, Statement, visit::query_exprs_mut};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, SetExpr};

use super::rows::ChangedRows;
use crate::bind::late::is_volatile;

const SEVERAL_QUERIES: &str = "WITH cannot be used in a query that is rewritten by rules into multiple queries";

fn refused(message: &str) -> SqlError {
    SqlError::new(SqlState::FeatureNotSupported, message)
}

/// 0A000 for rules that do not make exactly one statement of a data-modifying WITH query.
pub(super) fn check_inside_with(rules: &[RuleDescriptor]) -> SqlResult<()> {
    let actions: usize = rules.iter().map(|rule| rule.actions.len()).sum();
    let notifies = |text: &String| text.trim_start().get(..6).is_some_and(|word| word.eq_ignore_ascii_case("notify"));
    let why = match () {
        () if rules.iter().any(|rule| rule.instead && rule.condition.is_some()) => "conditional DO INSTEAD rules are",
        () if rules.iter().any(|rule| !rule.instead && !rule.actions.is_empty()) => "DO ALSO rules are",
        () if actions == 0 => "DO INSTEAD NOTHING rules are",
        () if actions > 1 => "multi-statement DO INSTEAD rules are",
        () if rules.iter().flat_map(|rule| &rule.actions).any(notifies) => "DO INSTEAD NOTIFY rules are",
        () => return Ok(()),
    };
    Err(refused(&format!("{why} not supported for data-modifying statements in WITH")))
}

/// 0A000 for rules that would read the WITH of a change several times although it modifies data.
pub(super) fn check_behind_with(rules: &[RuleDescriptor]) -> SqlResult<()> {
    for text in rules.iter().flat_map(|rule| &rule.actions) {
        if inserts_query(text)? {
            let message = "INSERT...SELECT rule actions are not supported for queries having data-modifying statements \
                           in WITH";
            return Err(refused(message));
        }
    }
    let actions: usize = rules.iter().map(|rule| rule.actions.len()).sum();
    match actions + usize::from(!rules.iter().any(RuleDescriptor::replaces)) <= 1 {
        true => Ok(()),
        false => Err(refused(SEVERAL_QUERIES)),
    }
}

/// The same once the rules of the tables that they change have applied too.
pub(super) fn check_one_query(rewritten: &Rewritten) -> SqlResult<()> {
    if queries(rewritten) > 1 { Err(refused(SEVERAL_QUERIES)) } else { Ok(()) }
}

fn queries(rewritten: &Rewritten) -> usize {
    let count = |part: &Statement| match part {
        Statement::Rewritten(rewritten) => queries(rewritten),
        part => usize::from(!matches!(part, Statement::Notify { .. })),
    };
    rewritten.parts.iter().map(count).sum()
}

/// The same for a volatile WITH. PostgreSQL refuses any other too, although each statement can compute that for itself.
pub(super) fn check_volatile_with(rewritten: &Rewritten, with: &[Cte]) -> SqlResult<()> {
    let mut is_found = false;
    for cte in with.iter().filter(|cte| cte.name != Rewritten::ROWS && queries(rewritten) > 1) {
        query_exprs_mut(&mut Query::clone(&cte.query), 0, &mut |expr, _| is_found |= is_volatile(expr));
    }
    if is_found { Err(refused(SEVERAL_QUERIES)) } else { Ok(()) }
}

fn inserts_query(text: &str) -> SqlResult<bool> {
    let parsed = parse(text)?.pop();
    let Some(Command::Sql(tree)) = parsed.as_ref().map(parser::Parsed::command) else { return Ok(false) };
    let insert = match &**tree {
        ast::Statement::Insert(insert) => insert,
        ast::Statement::Query(query) => match &*query.body {
            SetExpr::Insert(ast::Statement::Insert(insert)) => insert,
            _ => return Ok(false),
        },
        _ => return Ok(false),
    };
    Ok(insert.source.as_ref().is_some_and(|source| !matches!(&*source.body, SetExpr::Values(_))))
}

/// The rows for a statement of a rule: where neither the change nor the rule says anything of the rows, it runs once, whether
/// there are rows or not.
pub(super) fn rows_for(text: &str, change: &Statement, mut rows: ChangedRows) -> ChangedRows {
    let all = match change {
        Statement::Update(update) => update.condition.is_none() && update.cursor.is_none() && update.from.is_none(),
        Statement::Delete(delete) => delete.condition.is_none() && delete.cursor.is_none() && delete.using.is_none(),
        _ => false,
    };
    if !all || mentions_row(text) {
        return rows;
    }
    let fields = rows.query.fields.clone();
    let row = fields.iter().map(|field| Expr::null(field.sql_type)).collect();
    rows.query.body = Relation::Values { rows: vec![row], fields };
    rows
}

/// Whether OLD or NEW may stand in a text.
fn mentions_row(text: &str) -> bool {
    let mut words = text.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
    words.any(|word| word.eq_ignore_ascii_case("old") || word.eq_ignore_ascii_case("new"))
}
