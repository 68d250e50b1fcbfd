//! Identity columns: their options, and ALTER TABLE … ALTER COLUMN for them.

use std::borrow::Cow;

use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast::{Expr, SequenceOptions, Value, ValueWithSpan},
    tokenizer::{Token, TokenWithSpan},
};

use super::{AlterTableAction, RawSequenceOptions, sequences};
use crate::{
    Positions,
    cursor::{Cursor, text_of},
    pg_syntax::PgIdentity,
};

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

/// Column definitions as `sqlparser` can read them. It knows only some options of an identity column, in one order, so the text of
/// all of them stands for the value of CACHE.
pub(crate) fn with_options_noted<'t>(
    tokens: &'t [TokenWithSpan],
    positions: &Positions<'_>,
) -> SqlResult<Cow<'t, [TokenWithSpan]>> {
    // Every statement passes here, and few have such a column.
    if !tokens
        .iter()
        .any(|token| matches!(&token.token, Token::Word(word) if word.value.eq_ignore_ascii_case("identity")))
    {
        return Ok(Cow::Borrowed(tokens));
    }
    let (mut cursor, mut noted) = (Cursor::new(tokens, positions), Vec::with_capacity(tokens.len()));
    while let Some(next) = cursor.rest().first() {
        let rest = cursor.rest();
        let opens = cursor.looking_at(&["as", "identity"]) && cursor.peek_at(2) == Some(&Token::LParen);
        if !opens {
            noted.push(next.clone());
            cursor.next();
            continue;
        }
        cursor.take_all(&["as", "identity"]);
        cursor.next();
        let inside = cursor.inside_brackets()?;
        // The column gives the sequence its type.
        if sequences::options(&mut Cursor::new(inside, positions))?.data_type.is_some() {
            return Err(SqlError::new(SqlState::SyntaxError, "conflicting or redundant options"));
        }
        let note =
            [Token::make_keyword("CACHE"), Token::Placeholder(text_of(inside, positions).to_owned()), Token::RParen];
        noted.extend_from_slice(&rest[..3]);
        noted.extend(note.map(|token| TokenWithSpan::new(token, rest[2].span)));
    }
    Ok(Cow::Owned(noted))
}

impl PgIdentity for [SequenceOptions] {
    fn identity_options(&self) -> SqlResult<RawSequenceOptions> {
        match self {
            [SequenceOptions::Cache(Expr::Value(ValueWithSpan { value: Value::Placeholder(text), .. }))] => {
                crate::read_all(text, sequences::options)
            }
            _ => Ok(RawSequenceOptions::default()),
        }
    }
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
