//! CREATE, ALTER and DROP of publications and subscriptions.

use catalog::PublishedActions;
use plan::{
    Ddl, ListChange, Operation, PublicationChange, PublicationMember, PublicationOptions, StatementOptions,
    SubscriptionChange,
};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::Token;

use super::{
    Command,
    backups::{command, options, with_options},
    comments::comment_text,
    ddl, grants,
    policies::condition,
};
use crate::cursor::Cursor;

pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<Command>> {
    if cursor.is_word(1, "subscription") || cursor.looking_at(&["comment", "on", "subscription"]) {
        return subscription(cursor).map(Some);
    }
    if cursor.take_all(&["drop", "publication"]) {
        let (if_exists, names) = (cursor.take_if_exists(), cursor.names()?);
        cursor.take_any(&["cascade", "restrict"]);
        return Ok(Some(ddl(Ddl::DropPublications { names, if_exists })));
    }
    let (name, change) = if cursor.take_all(&["create", "publication"]) {
        let name = cursor.name()?;
        let members = match () {
            () if cursor.take_all(&["for", "all", "tables"]) => None,
            () if cursor.take("for") => Some(members(cursor)?),
            () => Some(Vec::new()),
        };
        (name, PublicationChange::Create { members, options: publication_options(with_options(cursor)?)? })
    } else if cursor.take_all(&["alter", "publication"]) {
        (cursor.name()?, publication_change(cursor)?)
    } else if cursor.take_all(&["comment", "on", "publication"]) {
        (cursor.name()?, PublicationChange::Comment(comment_text(cursor)?.filter(|text| !text.is_empty())))
    } else {
        return Ok(None);
    };
    Ok(Some(ddl(Ddl::Publication { name, change: Box::new(change) })))
}

fn list_change(cursor: &mut Cursor<'_>) -> SqlResult<ListChange> {
    let words = [("add", ListChange::Add), ("set", ListChange::Set), ("drop", ListChange::Drop)];
    match words.into_iter().find(|(word, _)| cursor.take(word)) {
        Some((_, change)) => Ok(change),
        None => cursor.error(),
    }
}

fn sets_options(cursor: &mut Cursor<'_>) -> bool {
    cursor.peek_at(1) == Some(&Token::LParen) && cursor.take("set")
}

fn publication_change(cursor: &mut Cursor<'_>) -> SqlResult<PublicationChange> {
    Ok(match () {
        () if cursor.take_all(&["rename", "to"]) => PublicationChange::Rename(cursor.name()?),
        () if cursor.take_all(&["owner", "to"]) => PublicationChange::Owner(grants::role(cursor)?),
        () if sets_options(cursor) => PublicationChange::Options(publication_options(options(cursor)?)?),
        () => PublicationChange::Members(list_change(cursor)?, members(cursor)?),
    })
}

/// A name without TABLE or TABLES IN SCHEMA before it is of the same kind as the last.
fn members(cursor: &mut Cursor<'_>) -> SqlResult<Vec<PublicationMember>> {
    let mut is_table = None;
    cursor.list(|cursor| {
        if cursor.take_all(&["tables", "in", "schema"]) {
            is_table = Some(false);
        } else if cursor.take("table") {
            is_table = Some(true);
        }
        match is_table {
            None => cursor.error(),
            Some(false) if cursor.take("current_schema") => Ok(PublicationMember::Schema(None)),
            Some(false) => Ok(PublicationMember::Schema(Some(cursor.name()?))),
            Some(true) => {
                let (only, name) = (cursor.take("only"), cursor.qualified_name()?);
                cursor.take_token(&Token::Mul);
                let mut columns = None;
                if cursor.take_token(&Token::LParen) {
                    columns = Some(cursor.names()?);
                    cursor.expect_token(&Token::RParen)?;
                }
                let filter = cursor.take("where").then(|| condition(cursor)).transpose()?;
                Ok(PublicationMember::Table { name, only, columns, filter })
            }
        }
    })
}

fn publication_options(options: StatementOptions) -> SqlResult<PublicationOptions> {
    let wrong = |message: String| Err(SqlError::new(SqlState::SyntaxError, message));
    let mut found = PublicationOptions::default();
    for (name, value) in options {
        match (name.as_str(), value.map(|value| value.to_lowercase()).as_deref()) {
            ("publish", None) => return wrong("publish requires a parameter".to_owned()),
            ("publish", Some(list)) => {
                let actions: &mut PublishedActions = found.actions.insert(PublishedActions::default());
                for action in list.split(',').map(str::trim).filter(|action| !action.is_empty()) {
                    match action {
                        "insert" => actions.insert = true,
                        "update" => actions.update = true,
                        "delete" => actions.delete = true,
                        "truncate" => actions.truncate = true,
                        _ => {
                            return wrong(format!(
                                "unrecognized value for publication option \"publish\": \"{action}\""
                            ));
                        }
                    }
                }
            }
            ("publish_via_partition_root", Some("false" | "off" | "0")) => found.via_root = Some(false),
            ("publish_via_partition_root", None | Some("true" | "on" | "1")) => found.via_root = Some(true),
            ("publish_via_partition_root", _) => return wrong(format!("{name} requires a Boolean value")),
            ("publish_generated_columns", _) => return Err(SqlError::unsupported(name)),
            _ => return wrong(format!("unrecognized publication parameter: \"{name}\"")),
        }
    }
    Ok(found)
}

fn subscription(cursor: &mut Cursor<'_>) -> SqlResult<Command> {
    let (name, change) = if cursor.take_all(&["create", "subscription"]) {
        let name = cursor.name()?;
        cursor.expect("connection")?;
        let connection = cursor.string()?;
        cursor.expect("publication")?;
        (name, SubscriptionChange::Create { connection, publications: cursor.names()?, options: with_options(cursor)? })
    } else if cursor.take_all(&["drop", "subscription"]) {
        let (if_exists, name) = (cursor.take_if_exists(), cursor.name()?);
        cursor.take_any(&["cascade", "restrict"]);
        (name, SubscriptionChange::Drop { if_exists })
    } else if cursor.take_all(&["alter", "subscription"]) {
        (cursor.name()?, subscription_change(cursor)?)
    } else if cursor.take("comment") {
        return Err(SqlError::unsupported("COMMENT ON SUBSCRIPTION"));
    } else {
        return cursor.error();
    };
    Ok(command(Operation::Subscription { name, change }))
}

fn subscription_change(cursor: &mut Cursor<'_>) -> SqlResult<SubscriptionChange> {
    Ok(match () {
        () if cursor.take("connection") => SubscriptionChange::Connection(cursor.string()?),
        () if cursor.take_all(&["refresh", "publication"]) => SubscriptionChange::Refresh(with_options(cursor)?),
        () if cursor.take("enable") => SubscriptionChange::Enable(true),
        () if cursor.take("disable") => SubscriptionChange::Enable(false),
        () if cursor.take("skip") => SubscriptionChange::Skip(options(cursor)?),
        () if cursor.take_all(&["rename", "to"]) => SubscriptionChange::Rename(cursor.name()?),
        () if cursor.take_all(&["owner", "to"]) => SubscriptionChange::Owner(grants::role(cursor)?),
        () if sets_options(cursor) => SubscriptionChange::Set(options(cursor)?),
        () => {
            let change = list_change(cursor)?;
            cursor.expect("publication")?;
            SubscriptionChange::Publications(change, cursor.names()?, with_options(cursor)?)
        }
    })
}
