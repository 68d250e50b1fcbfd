//! ALTER SYSTEM: PostgreSQL's SET and RESET, here of the whole cluster, and what becomes of a node or a shard.

use plan::{AlterSystem, NodeAction};
use proto::meta::{Order, order::Kind};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::Token;

use super::settings;
use crate::cursor::Cursor;

/// The statement, if it is ALTER SYSTEM.
pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<AlterSystem>> {
    if !cursor.take_all(&["alter", "system"]) {
        return Ok(None);
    }
    for (word, action) in
        [("drain", NodeAction::Drain), ("decommission", NodeAction::Decommission), ("activate", NodeAction::Activate)]
    {
        if let Some(what) = ["node", "volume"].into_iter().find(|what| cursor.take_all(&[word, what])) {
            return Ok(Some(AlterSystem::Node { node: number(cursor, what)?, is_volume: what == "volume", action }));
        }
    }
    if let Some(order) = order(cursor)? {
        return Ok(Some(AlterSystem::Place(order)));
    }
    if cursor.take_all(&["finalize", "upgrade"]) {
        return Ok(Some(AlterSystem::FinalizeUpgrade));
    }
    if cursor.take_all(&["abandon", "shard"]) {
        return Ok(Some(AlterSystem::AbandonShard(number(cursor, "shard")?)));
    }
    if cursor.take_all(&["release", "protected", "timestamp"]) {
        return Ok(Some(AlterSystem::ReleaseProtection(cursor.string()?)));
    }
    if cursor.take_all(&["set", "shard"]) {
        let shard = number(cursor, "shard")?;
        cursor.expect("read")?;
        let read_only = cursor.take("only");
        if !read_only {
            cursor.expect("write")?;
        }
        return Ok(Some(AlterSystem::ShardMode { shard, read_only }));
    }
    if cursor.take("reset") {
        return Ok(Some(match cursor.take("all") {
            true => AlterSystem::ResetAll,
            false => AlterSystem::Set { name: settings::parameter(cursor)?, value: None },
        }));
    }
    cursor.expect("set")?;
    let name = settings::parameter(cursor)?;
    if !(cursor.take("to") || cursor.take_token(&Token::Eq)) {
        return cursor.error();
    }
    let value = if cursor.take("default") { None } else { Some(cursor.list(settings::value)?.join(", ")) };
    Ok(Some(AlterSystem::Set { name, value }))
}

fn order(cursor: &mut Cursor<'_>) -> SqlResult<Option<Order>> {
    if cursor.take("rebalance") {
        return Ok(Some(Order { kind: Kind::Rebalance.into(), ..Order::default() }));
    }
    let forms = [
        ("split", "shard", Kind::Split),
        ("merge", "shard", Kind::Merge),
        ("move", "shard", Kind::Move),
        ("cancel", "job", Kind::Cancel),
    ];
    let Some((_, what, kind)) = forms.into_iter().find(|(verb, what, _)| cursor.take_all(&[verb, what])) else {
        return Ok(None);
    };
    let mut order = Order { kind: kind.into(), id: number(cursor, what)?, ..Order::default() };
    if kind == Kind::Move {
        for (word, node) in [("from", &mut order.from), ("to", &mut order.to)] {
            cursor.expect(word)?;
            cursor.expect("node")?;
            *node = number(cursor, "node")?;
        }
    }
    Ok(Some(order))
}

fn number(cursor: &mut Cursor<'_>, what: &str) -> SqlResult<u64> {
    let id = cursor.integer()?;
    let message = || format!("{id} is not the number of a {what}");
    u64::try_from(id).map_err(|_| SqlError::new(SqlState::InvalidParameterValue, message()))
}
