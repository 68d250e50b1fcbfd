//! Reading the options of a statement. One that nobody asks for is an error.

use plan::StatementOptions;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{FormatSettings, datetime::parse_interval};

pub(super) struct Options(StatementOptions);

fn invalid(name: &str, expected: &str) -> SqlError {
    SqlError::new(SqlState::InvalidParameterValue, format!("option \"{name}\" requires {expected}"))
}

impl Options {
    pub(super) fn new(options: &StatementOptions) -> Self {
        Self(options.clone())
    }

    fn take(&mut self, name: &str) -> Option<Option<String>> {
        self.0.iter().position(|(known, _)| known == name).map(|at| self.0.remove(at).1)
    }

    pub(super) fn parsed<T>(
        &mut self,
        name: &str,
        expected: &str,
        parse: impl FnOnce(&str) -> Option<T>,
    ) -> SqlResult<Option<T>> {
        self.take(name).map(|value| value.as_deref().and_then(parse).ok_or_else(|| invalid(name, expected))).transpose()
    }

    pub(super) fn text(&mut self, name: &str) -> SqlResult<Option<String>> {
        self.parsed(name, "a value", |text| (!text.is_empty()).then(|| text.to_owned()))
    }

    pub(super) fn flag(&mut self, name: &str) -> SqlResult<Option<bool>> {
        let read = |value: Option<String>| value.map_or(Some(true), |value| settings::parse_bool(&value));
        self.take(name).map(|value| read(value).ok_or_else(|| invalid(name, "a Boolean value"))).transpose()
    }

    /// Milliseconds. A month has 30 days.
    pub(super) fn duration(&mut self, name: &str) -> SqlResult<Option<u64>> {
        self.parsed(name, "an interval of at least a second, such as '1 hour'", |text| {
            let interval = parse_interval(text, -1, &FormatSettings::default()).ok()?;
            let days = i64::from(interval.months) * 30 + i64::from(interval.days);
            u64::try_from(days * 86_400_000 + interval.micros / 1000).ok().filter(|millis| *millis >= 1000)
        })
    }

    /// 0A000 unless the option is missing or has one of the values that describe what happens anyway.
    pub(super) fn fixed(&mut self, name: &str, values: &[&str]) -> SqlResult<()> {
        match self.take(name).map(|value| value.map_or_else(|| "true".to_owned(), |value| value.to_lowercase())) {
            Some(value) if !values.contains(&value.as_str()) => Err(SqlError::unsupported(format!("{name} = {value}"))),
            _ => Ok(()),
        }
    }

    pub(super) fn finish(self) -> SqlResult<()> {
        self.0.first().map_or(Ok(()), |(name, _)| {
            Err(SqlError::new(SqlState::SyntaxError, format!("option \"{name}\" not recognized")))
        })
    }
}
