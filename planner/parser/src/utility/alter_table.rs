//! ALTER TABLE: its actions one by one. Those that `sqlparser` reads as PostgreSQL does are left to it.

use plan::{ColumnChange, Detach, IdentityChoice};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast,
    tokenizer::{Token, TokenWithSpan},
};

use super::{
    Command, RelationName,
    create_table::{
        RawBound, RawExclusion, RawNotNull, bound, check_marks, is_constraint, read_exclusion, without_storage,
    },
    identity::{self, RawIdentityChange},
    split_commas,
    triggers::deferrable,
    tuning::{self, ParameterChange},
};
use crate::{
    Positions,
    cursor::{Cursor, text_of},
    with_parser,
};

/// One action.
#[derive(Clone, Debug)]
pub enum AlterTableAction {
    /// What `sqlparser` reads.
    Sql(Box<ast::AlterTableOperation>),
    /// ALTER COLUMN TYPE with COLLATE, which it does not know.
    Collated(Box<ast::AlterTableOperation>, RelationName),
    /// CLUSTER ON, or SET WITHOUT CLUSTER.
    ClusterOn(Option<String>),
    /// ADD … EXCLUDE.
    AddExclusion(Box<RawExclusion>),
    AddNotNull(RawNotNull),
    /// SET ( … ) and RESET ( … ).
    Parameters(Vec<ParameterChange>),
    /// SPLIT AT VALUES, with the text of each value.
    SplitAt(Vec<Vec<String>>),
    SetUnlogged(bool),
    ReplicaIdentity(IdentityChoice),
    TuneColumn {
        column: String,
        changes: Vec<ColumnChange>,
        sharding: Option<catalog::sharding_hint::ShardingHint>,
    },
    SetExpression {
        column: String,
        expr: Box<ast::Expr>,
    },
    DropExpression {
        column: String,
        if_exists: bool,
    },
    Identity {
        column: String,
        change: RawIdentityChange,
    },
    AttachPartition {
        partition: RelationName,
        bound: RawBound,
    },
    DetachPartition {
        partition: RelationName,
        mode: Detach,
    },
    /// INHERIT, or NO INHERIT.
    Inherit {
        parent: RelationName,
        no: bool,
    },
    /// ALTER CONSTRAINT.
    AlterConstraint {
        name: String,
        change: plan::ConstraintChange,
    },
    /// OF, or NOT OF.
    OfType(Option<RelationName>),
}

/// ALTER TABLE up to its first action, which is `ahead`.
pub(super) struct Head<'a> {
    pub(super) ahead: Cursor<'a>,
    pub(super) name: RelationName,
    pub(super) if_exists: bool,
    pub(super) only: bool,
}

/// Reads the beginning of an ALTER TABLE; the cursor stays where it is.
pub(super) fn head<'a>(cursor: &Cursor<'a>) -> SqlResult<Option<Head<'a>>> {
    let mut ahead = Cursor::new(cursor.rest(), cursor.positions);
    if !ahead.take_all(&["alter", "table"]) || ahead.looking_at(&["all"]) {
        return Ok(None);
    }
    let if_exists = ahead.take_if_exists();
    let only = ahead.take("only");
    let name = ahead.qualified_name()?;
    if !only {
        ahead.take_token(&Token::Mul);
    }
    Ok(Some(Head { ahead, name, if_exists, only }))
}

/// The statement, if it is this one.
pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<Command>> {
    let Some(Head { mut ahead, name, if_exists, only }) = head(cursor)? else { return Ok(None) };
    if ahead.at_end() {
        return ahead.error();
    }
    if ahead.take_all(&["split", "at"]) {
        ahead.expect("values")?;
        let actions = vec![AlterTableAction::SplitAt(ahead.list(row_of_values)?)];
        *cursor = ahead;
        return Ok(Some(Command::AlterTable { name, if_exists, only, actions }));
    }
    let items = split_commas(ahead.rest());
    plan::limits::check_items(items.len(), "actions")?;
    let mut changes = Vec::new();
    let actions = items.into_iter().map(|item| action(item, ahead.positions, &mut changes));
    let mut actions = actions.collect::<SqlResult<Vec<_>>>()?;
    let tuned = |(column, change)| AlterTableAction::TuneColumn { column, changes: vec![change], sharding: None };
    actions.extend(changes.into_iter().map(tuned));
    while cursor.next().is_some() {}
    Ok(Some(Command::AlterTable { name, if_exists, only, actions }))
}

fn row_of_values(cursor: &mut Cursor<'_>) -> SqlResult<Vec<String>> {
    cursor.expect_token(&Token::LParen)?;
    let values = split_commas(cursor.inside_brackets()?);
    if values.is_empty() || values.iter().any(|value| value.is_empty()) {
        return Err(SqlError::new(SqlState::SyntaxError, "syntax error: a value is missing in SPLIT AT"));
    }
    Ok(values.into_iter().map(|value| text_of(value, cursor.positions).to_owned()).collect())
}

/// What a new column says of its storage is added to `changes`.
fn action(
    item: &[TokenWithSpan],
    positions: &Positions<'_>,
    changes: &mut Vec<(String, ColumnChange)>,
) -> SqlResult<AlterTableAction> {
    let mut cursor = Cursor::new(item, positions);
    if let Some(action) = own(&mut cursor)? {
        cursor.expect_end()?;
        return Ok(action);
    }
    let (mut added, mut plain) = (Cursor::new(item, positions), None);
    if added.take("add") {
        check_marks(added.rest(), positions)?;
        if let Some(found) = RawNotNull::read(added.rest(), positions)? {
            return Ok(AlterTableAction::AddNotNull(found));
        }
        if added.take("column") || !is_constraint(&added) {
            added.take_if_not_exists();
            plain = Some(
                [&item[..item.len() - added.rest().len()], &without_storage(added.rest(), positions, changes)?]
                    .concat(),
            );
        }
    }
    let item = plain.as_deref().unwrap_or(item);
    if let Some((plain, collation)) = without_collation(item, positions)? {
        let operation = with_parser(&plain, positions, |parser| parser.parse_alter_table_operation())?;
        return Ok(AlterTableAction::Collated(Box::new(operation), collation));
    }
    let operation = with_parser(item, positions, |parser| parser.parse_alter_table_operation())?;
    Ok(AlterTableAction::Sql(Box::new(operation)))
}

/// ALTER COLUMN TYPE without the COLLATE behind its type, and that collation.
fn without_collation(
    item: &[TokenWithSpan],
    positions: &Positions<'_>,
) -> SqlResult<Option<(Vec<TokenWithSpan>, RelationName)>> {
    let mut cursor = Cursor::new(item, positions);
    if !cursor.take("alter") {
        return Ok(None);
    }
    cursor.take("column");
    if cursor.name().is_err() {
        return Ok(None);
    }
    cursor.take_all(&["set", "data"]);
    if !cursor.take("type") {
        return Ok(None);
    }
    while !cursor.at_end() && !cursor.looking_at(&["using"]) {
        let before = item.len() - cursor.rest().len();
        if cursor.take("collate") {
            let collation = cursor.qualified_name()?;
            return Ok(Some(([&item[..before], cursor.rest()].concat(), collation)));
        }
        cursor.next();
    }
    Ok(None)
}

fn own(cursor: &mut Cursor<'_>) -> SqlResult<Option<AlterTableAction>> {
    if cursor.take_all(&["cluster", "on"]) {
        return Ok(Some(AlterTableAction::ClusterOn(Some(cursor.name()?))));
    }
    if cursor.take_all(&["set", "without", "cluster"]) {
        return Ok(Some(AlterTableAction::ClusterOn(None)));
    }
    if cursor.take_all(&["set", "without", "oids"]) {
        return Ok(Some(AlterTableAction::Parameters(Vec::new())));
    }
    if cursor.take_all(&["alter", "constraint"]) {
        let name = cursor.name()?;
        return Ok(Some(AlterTableAction::AlterConstraint { name, change: constraint_change(cursor)? }));
    }
    if cursor.take_all(&["attach", "partition"]) {
        let partition = cursor.qualified_name()?;
        return Ok(Some(AlterTableAction::AttachPartition { partition, bound: bound(cursor)? }));
    }
    if cursor.take_all(&["detach", "partition"]) {
        let partition = cursor.qualified_name()?;
        let mode = match () {
            () if cursor.take("concurrently") => Detach::Concurrently,
            () if cursor.take("finalize") => Detach::Finalize,
            () => Detach::Plain,
        };
        return Ok(Some(AlterTableAction::DetachPartition { partition, mode }));
    }
    let mut ahead = Cursor::new(cursor.rest(), cursor.positions);
    if ahead.take("add")
        && let Some(exclusion) = read_exclusion(&mut ahead)?
    {
        *cursor = ahead;
        return Ok(Some(AlterTableAction::AddExclusion(Box::new(exclusion))));
    }
    for (words, no) in [(&["inherit"][..], false), (&["no", "inherit"], true)] {
        if cursor.take_all(words) {
            return Ok(Some(AlterTableAction::Inherit { parent: cursor.qualified_name()?, no }));
        }
    }
    if cursor.take_all(&["not", "of"]) {
        return Ok(Some(AlterTableAction::OfType(None)));
    }
    if cursor.take("of") {
        return Ok(Some(AlterTableAction::OfType(Some(cursor.qualified_name()?))));
    }
    match tuning::read(cursor)? {
        Some(action) => Ok(Some(action)),
        None => identity::read(cursor),
    }
}

fn constraint_change(cursor: &mut Cursor<'_>) -> SqlResult<plan::ConstraintChange> {
    let enforced = |cursor: &mut Cursor<'_>| {
        if cursor.take("enforced") { Some(true) } else { cursor.take_all(&["not", "enforced"]).then_some(false) }
    };
    let (first, before) = (enforced(cursor), cursor.rest().len());
    let (deferrable, is_named) = (deferrable(cursor)?, cursor.rest().len() < before);
    let enforced = first.or_else(|| enforced(cursor));
    for words in [&["inherit"][..], &["no", "inherit"], &["not", "valid"]] {
        if cursor.take_all(words) {
            return Err(SqlError::unsupported(format!("ALTER CONSTRAINT … {}", words.join(" ").to_uppercase())));
        }
    }
    Ok(plan::ConstraintChange { deferrable: (is_named || enforced.is_none()).then_some(deferrable), enforced })
}
