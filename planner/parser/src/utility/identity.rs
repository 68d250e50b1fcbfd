//! ALTER TABLE … ALTER COLUMN for identity columns.

use proto::SqlResult;
use sqlparser::tokenizer::Token;

use super::{AlterTableAction, RawSequenceOptions, sequences};
use crate::cursor::Cursor;

/// What becomes of a column's identity.
#[derive(Clone, Debug)]
pub enum RawIdentityChange {
    /// ADD GENERATED.
    Add { always: bool, options: RawSequenceOptions },
    /// SET GENERATED, SET option, RESTART.
    Alter { always: Option<bool>, options: RawSequenceOptions },
    /// DROP IDENTITY.
    Drop { if_exists: bool },
}

/// The action, if it is one of these; else nothing is read.
pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<AlterTableAction>> {
    let mut ahead = Cursor::new(cursor.rest(), cursor.positions);
    if !ahead.take("alter") {
        return Ok(None);
    }
    ahead.take("column");
    let Ok(column) = ahead.name() else { return Ok(None) };
    let Some(change) = change(&mut ahead)? else { return Ok(None) };
    *cursor = ahead;
    Ok(Some(AlterTableAction::Identity { column, change }))
}

fn change(cursor: &mut Cursor<'_>) -> SqlResult<Option<RawIdentityChange>> {
    if cursor.take_all(&["drop", "identity"]) {
        return Ok(Some(RawIdentityChange::Drop { if_exists: cursor.take_if_exists() }));
    }
    if cursor.take_all(&["add", "generated"]) {
        let always = always(cursor)?;
        cursor.expect("as")?;
        cursor.expect("identity")?;
        let mut options = RawSequenceOptions::default();
        if cursor.take_token(&Token::LParen) {
            let mut inside = Cursor::new(cursor.inside_brackets()?, cursor.positions);
            options = sequences::options(&mut inside)?;
        }
        return Ok(Some(RawIdentityChange::Add { always, options }));
    }
    let mut kind = None;
    let mut rest = RawSequenceOptions::default();
    let mut found = false;
    loop {
        if cursor.looking_at(&["restart"]) {
            sequences::option(cursor, &mut rest)?;
        } else if cursor.take_all(&["set", "generated"]) {
            kind = Some(always(cursor)?);
        } else if is_sequence_option(cursor) {
            cursor.next();
            sequences::option(cursor, &mut rest)?;
        } else {
            return Ok(found.then_some(RawIdentityChange::Alter { always: kind, options: rest }));
        }
        found = true;
    }
}

/// SET and an option; SET DEFAULT, SET NOT NULL and so on are no options.
fn is_sequence_option(cursor: &Cursor<'_>) -> bool {
    let words = ["increment", "minvalue", "maxvalue", "start", "cache", "cycle", "no"];
    words.iter().any(|word| cursor.looking_at(&["set", word]))
}

fn always(cursor: &mut Cursor<'_>) -> SqlResult<bool> {
    if cursor.take("always") {
        return Ok(true);
    }
    cursor.expect("by")?;
    cursor.expect("default")?;
    Ok(false)
}
