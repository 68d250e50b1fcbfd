//! RAISE and ASSERT.

use plpgsql::{
    condition_codes,
    tree::{Level, Raise, RaiseOption, Raised, Sql},
};
use sql_error::{ErrorFields, Notice, Severity, SqlError, SqlResult, SqlState};
use types::{Datum, FormatSettings, Oid, SqlType, text::write_text};

use crate::{Host, assign::Typed, run::Run};

/// What PostgreSQL names as the source of such messages.
const ROUTINE: &str = "exec_stmt_raise";

/// Whether a routine has made an error up, with a SQLSTATE and a message of its choice.
pub fn is_raised(error: &SqlError) -> bool {
    error.routine() == Some(ROUTINE)
}

/// What the texts of a RAISE have answered.
#[derive(Default)]
pub(super) struct Said {
    /// Values in the places of the format.
    pub(super) values: Vec<Typed>,
    /// Texts of the options, in their order.
    pub(super) options: Vec<Datum>,
}

impl Run {
    pub(super) async fn raise(&mut self, session: &mut dyn Host, raise: &Raise) -> SqlResult<()> {
        if raise.says_nothing() {
            return match self.errors.last() {
                Some(error) => Err(error.clone()),
                None => {
                    let message = "RAISE without parameters cannot be used outside an exception handler";
                    Err(SqlError::new(SqlState::StackedDiagnosticsAccessedWithoutActiveHandler, message))
                }
            };
        }
        let mut said = Said::default();
        for value in values(raise) {
            said.values.push(self.typed(session, value, None).await?);
        }
        for (_, value) in &raise.options {
            said.options.push(self.value(session, value, SqlType::new(Oid::TEXT)).await?);
        }
        let inner = session.inner().await?;
        if let Some(notice) = raised(raise, said, &inner.eval.format)? {
            session.raise_notice(notice)?;
        }
        Ok(())
    }

    pub(super) async fn assert(
        &mut self,
        session: &mut dyn Host,
        condition: &Sql,
        message: Option<&Sql>,
    ) -> SqlResult<()> {
        if !session.inner().await?.options().checks_asserts || self.condition(session, condition).await? {
            return Ok(());
        }
        let message = match message {
            Some(message) => self.value(session, message, SqlType::new(Oid::TEXT)).await?,
            None => Datum::Null,
        };
        Err(not_asserted(&message))
    }
}

/// The error of an ASSERT that does not hold.
pub(super) fn not_asserted(message: &Datum) -> SqlError {
    let message = if let Datum::Text(message) = message { &**message } else { "assertion failed" };
    SqlError::new(SqlState::AssertFailure, message)
}

/// Expressions of the format's places.
pub(super) fn values(raise: &Raise) -> &[Sql] {
    if let Raised::Message(_, values) = &raise.what { values } else { &[] }
}

/// What a RAISE comes to: an error, or a notice unless nobody is to hear of it.
pub(super) fn raised(raise: &Raise, said: Said, format: &FormatSettings) -> SqlResult<Option<Notice>> {
    let (mut code, mut message, mut condition) = (None, None, None);
    match &raise.what {
        Raised::Nothing => {}
        Raised::Condition(state, name) => (code, condition) = (Some(state.clone()), Some(name.clone())),
        Raised::Message(text, _) => message = Some(formatted(text, said.values, format)),
    }
    let mut fields = ErrorFields::default();
    for ((option, _), value) in raise.options.iter().zip(said.options) {
        let Datum::Text(value) = value else {
            let message = "RAISE statement option cannot be null";
            return Err(SqlError::new(SqlState::NullValueNotAllowed, message));
        };
        let value = value.to_string();
        let place = match option {
            RaiseOption::Code => {
                set_once(&mut code, code_of(&value)?, "ERRCODE")?;
                continue;
            }
            RaiseOption::Message => {
                set_once(&mut message, value, "MESSAGE")?;
                continue;
            }
            RaiseOption::Detail => &mut fields.detail,
            RaiseOption::Hint => &mut fields.hint,
            RaiseOption::Column => &mut fields.column,
            RaiseOption::Constraint => &mut fields.constraint,
            RaiseOption::DataType => &mut fields.data_type,
            RaiseOption::Table => &mut fields.table,
            RaiseOption::Schema => &mut fields.schema,
        };
        set_once(place, value, option_name(*option))?;
    }
    let is_error = raise.level == Level::Exception;
    let code = code.unwrap_or_else(|| if is_error { "P0001" } else { "00000" }.to_owned());
    let message = message.or(condition).unwrap_or_else(|| code.clone());
    let severity = match raise.level {
        Level::Exception => return Err(SqlError::raised(&code, message).with_fields(fields).with_routine(ROUTINE)),
        Level::Debug => return Ok(None),
        Level::Log => Severity::Log,
        Level::Info => Severity::Info,
        Level::Notice => Severity::Notice,
        Level::Warning => Severity::Warning,
    };
    let state = if severity == Severity::Warning && code == "00000" { "01000" } else { code.as_str() };
    let message = SqlError::raised(state, message).with_fields(fields).with_routine(ROUTINE);
    Ok(Some(Notice { severity, message }))
}

/// A format with values in the place of its percent signs.
fn formatted(text: &str, values: Vec<Typed>, format: &FormatSettings) -> String {
    let shown = |Typed { value, sql_type, .. }| {
        let mut text = String::new();
        match value {
            Datum::Null => text.push_str("<NULL>"),
            value => write_text(&value, sql_type, format, &mut text),
        }
        text
    };
    let mut texts = values.into_iter().map(shown);
    let mut message = String::with_capacity(text.len());
    let mut rest = text.chars().peekable();
    while let Some(c) = rest.next() {
        match c {
            '%' if rest.peek() == Some(&'%') => {
                rest.next();
                message.push('%');
            }
            '%' => message.push_str(&texts.next().unwrap_or_default()),
            c => message.push(c),
        }
    }
    message
}

fn set_once<T>(place: &mut Option<T>, value: T, name: &str) -> SqlResult<()> {
    match place.replace(value) {
        None => Ok(()),
        Some(_) => {
            let message = format!("RAISE option already specified: {name}");
            Err(SqlError::new(SqlState::SyntaxError, message))
        }
    }
}

fn option_name(option: RaiseOption) -> &'static str {
    match option {
        RaiseOption::Code => "ERRCODE",
        RaiseOption::Message => "MESSAGE",
        RaiseOption::Detail => "DETAIL",
        RaiseOption::Hint => "HINT",
        RaiseOption::Column => "COLUMN",
        RaiseOption::Constraint => "CONSTRAINT",
        RaiseOption::DataType => "DATATYPE",
        RaiseOption::Table => "TABLE",
        RaiseOption::Schema => "SCHEMA",
    }
}

/// A SQLSTATE, or that of a condition's name.
fn code_of(text: &str) -> SqlResult<String> {
    let is_code = text.len() == 5 && text.bytes().all(|byte| byte.is_ascii_digit() || byte.is_ascii_uppercase());
    match condition_codes(text) {
        _ if is_code => Ok(text.to_owned()),
        [code, ..] => Ok((*code).to_owned()),
        [] => {
            let message = format!("unrecognized exception condition \"{text}\"");
            Err(SqlError::new(SqlState::UndefinedObject, message))
        }
    }
}
