//! Names of types, and literals that begin with one.

use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast::{
        ArrayElemTypeDef, CharacterLength, DataType, DateTimeField, ExactNumberInfo, Expr, Interval, IntervalFields,
        ObjectName, TimezoneInfo, TypeModifier, TypedString,
    },
    tokenizer::{Span, Token},
};

use super::{name::Place, primary::is_string};
use crate::cursor::Cursor;

/// Keywords that name a type by themselves.
pub(crate) const TYPES: [&str; 18] = [
    "bigint",
    "bit",
    "boolean",
    "char",
    "character",
    "dec",
    "decimal",
    "float",
    "int",
    "integer",
    "national",
    "nchar",
    "numeric",
    "real",
    "smallint",
    "time",
    "timestamp",
    "varchar",
];

/// A type of a name that is no keyword.
pub(super) fn named(name: ObjectName, modifiers: Vec<TypeModifier>) -> DataType {
    let plain = match name.0.as_slice() {
        [part] if modifiers.is_empty() => part.as_ident().filter(|ident| ident.quote_style.is_none()),
        _ => None,
    };
    let folded = plain.map(|ident| ident.value.to_ascii_lowercase());
    match folded.as_deref() {
        Some("bool") => DataType::Bool,
        Some("bytea") => DataType::Bytea,
        Some("date") => DataType::Date,
        Some("float4") => DataType::Float4,
        Some("float8") => DataType::Float8,
        Some("int2") => DataType::Int2(None),
        Some("int4") => DataType::Int4(None),
        Some("int8") => DataType::Int8(None),
        Some("json") => DataType::JSON,
        Some("jsonb") => DataType::JSONB,
        Some("regclass") => DataType::Regclass,
        Some("text") => DataType::Text,
        Some("uuid") => DataType::Uuid,
        _ => DataType::Custom(name, modifiers),
    }
}

impl Cursor<'_> {
    /// A type with its array dimensions.
    pub(crate) fn type_name(&mut self) -> SqlResult<DataType> {
        if self.take("setof") {
            return Err(SqlError::new(SqlState::SyntaxError, "SETOF is not allowed here"));
        }
        let mut data_type = self.simple_type()?;
        let array = |element, length| DataType::Array(ArrayElemTypeDef::SquareBracket(Box::new(element), length));
        if self.take("array") {
            let length = match self.take_token(&Token::LBracket) {
                true => self.dimension()?,
                false => None,
            };
            return Ok(array(data_type, length));
        }
        while self.take_token(&Token::LBracket) {
            let length = self.dimension()?;
            self.deepen()?;
            data_type = array(data_type, length);
        }
        Ok(data_type)
    }

    /// `3]` or `]`
    fn dimension(&mut self) -> SqlResult<Option<u64>> {
        let length = if self.peek() == Some(&Token::RBracket) { None } else { Some(self.count()?) };
        self.expect_token(&Token::RBracket)?;
        Ok(length)
    }

    /// An integer without sign.
    pub(super) fn count(&mut self) -> SqlResult<u64> {
        match self.peek() {
            Some(Token::Number(digits, _)) if let Ok(number) = digits.parse() => {
                self.next();
                Ok(number)
            }
            _ => self.error(),
        }
    }

    /// `(3)`, if a bracket is next.
    fn optional_count(&mut self) -> SqlResult<Option<u64>> {
        if !self.take_token(&Token::LParen) {
            return Ok(None);
        }
        let count = self.count()?;
        self.expect_token(&Token::RParen)?;
        Ok(Some(count))
    }

    fn simple_type(&mut self) -> SqlResult<DataType> {
        if let Some(keyword) = self.keyword() {
            if TYPES.contains(&keyword.word) {
                self.next();
                return self.keyword_type(keyword.word);
            }
            if keyword.word == "interval" {
                self.next();
                return self.interval_type();
            }
            if self.take_all(&["double", "precision"]) {
                return Ok(DataType::DoublePrecision);
            }
        }
        let first = self.ident(Place::Function)?;
        let name = self.object_name_from(first)?;
        let modifiers = if self.take_token(&Token::LParen) { self.type_modifiers()? } else { Vec::new() };
        if self.peek() == Some(&Token::Mod) && self.is_word(1, "type") {
            return Err(SqlError::unsupported("%TYPE"));
        }
        Ok(named(name, modifiers))
    }

    /// `3, 2)`, behind the opening bracket.
    fn type_modifiers(&mut self) -> SqlResult<Vec<TypeModifier>> {
        let modifiers = self.list(|cursor| {
            let negative = cursor.take_token(&Token::Minus);
            let sign = if negative { "-" } else { "" };
            let modifier = match cursor.peek() {
                Some(Token::Number(digits, _)) => TypeModifier::Number(format!("{sign}{digits}"), false),
                Some(Token::SingleQuotedString(text)) if !negative => TypeModifier::String(text.clone()),
                Some(Token::Word(word)) if !negative => TypeModifier::Identifier(word.to_ident(Span::empty())),
                _ => return cursor.error(),
            };
            cursor.next();
            Ok(modifier)
        })?;
        self.expect_token(&Token::RParen)?;
        Ok(modifiers)
    }

    fn keyword_type(&mut self, word: &str) -> SqlResult<DataType> {
        use DataType as T;
        Ok(match word {
            "bigint" => T::BigInt(None),
            "boolean" => T::Boolean,
            "int" => T::Int(None),
            "integer" => T::Integer(None),
            "real" => T::Real,
            "smallint" => T::SmallInt(None),
            "numeric" => T::Numeric(self.precision_and_scale()?),
            "decimal" => T::Decimal(self.precision_and_scale()?),
            "dec" => T::Dec(self.precision_and_scale()?),
            "float" => T::Float(self.optional_count()?.map_or(ExactNumberInfo::None, ExactNumberInfo::Precision)),
            "varchar" => T::Varchar(self.length()?),
            "bit" if self.take("varying") => T::BitVarying(self.optional_count()?),
            "bit" => T::Bit(self.optional_count()?),
            "time" | "timestamp" => {
                let precision = self.optional_count()?;
                let zone = self.zone()?;
                if word == "time" { T::Time(precision, zone) } else { T::Timestamp(precision, zone) }
            }
            "national" if !self.take_any(&["character", "char"]) => return self.error(),
            // char, character, nchar
            _ if self.take("varying") => T::CharacterVarying(self.length()?),
            "character" => T::Character(self.length()?),
            _ => T::Char(self.length()?),
        })
    }

    fn length(&mut self) -> SqlResult<Option<CharacterLength>> {
        let length = self.optional_count()?;
        Ok(length.map(|length| CharacterLength::IntegerLength { length, unit: None }))
    }

    fn precision_and_scale(&mut self) -> SqlResult<ExactNumberInfo> {
        if !self.take_token(&Token::LParen) {
            return Ok(ExactNumberInfo::None);
        }
        let precision = self.count()?;
        let info = match self.take_token(&Token::Comma) {
            true => ExactNumberInfo::PrecisionAndScale(precision, self.integer()?),
            false => ExactNumberInfo::Precision(precision),
        };
        self.expect_token(&Token::RParen)?;
        Ok(info)
    }

    fn zone(&mut self) -> SqlResult<TimezoneInfo> {
        Ok(match () {
            () if self.take_all(&["with", "time", "zone"]) => TimezoneInfo::WithTimeZone,
            () if self.take_all(&["without", "time", "zone"]) => TimezoneInfo::WithoutTimeZone,
            () => TimezoneInfo::None,
        })
    }

    fn interval_type(&mut self) -> SqlResult<DataType> {
        if let Some(precision) = self.optional_count()? {
            return Ok(DataType::Interval { fields: None, precision: Some(precision) });
        }
        let (first, last, precision) = self.interval_fields()?;
        use IntervalFields as F;
        let fields = match (first, last) {
            (None, _) => None,
            (Some(DateTimeField::Year), None) => Some(F::Year),
            (Some(DateTimeField::Month), None) => Some(F::Month),
            (Some(DateTimeField::Day), None) => Some(F::Day),
            (Some(DateTimeField::Hour), None) => Some(F::Hour),
            (Some(DateTimeField::Minute), None) => Some(F::Minute),
            (Some(_), None) => Some(F::Second),
            (Some(DateTimeField::Year), Some(_)) => Some(F::YearToMonth),
            (Some(DateTimeField::Day), Some(DateTimeField::Hour)) => Some(F::DayToHour),
            (Some(DateTimeField::Day), Some(DateTimeField::Minute)) => Some(F::DayToMinute),
            (Some(DateTimeField::Day), Some(_)) => Some(F::DayToSecond),
            (Some(DateTimeField::Hour), Some(DateTimeField::Minute)) => Some(F::HourToMinute),
            (Some(DateTimeField::Hour), Some(_)) => Some(F::HourToSecond),
            (Some(_), Some(_)) => Some(F::MinuteToSecond),
        };
        Ok(DataType::Interval { fields, precision })
    }

    /// `DAY TO SECOND(3)`: first field, last field and precision, as far as they are given.
    fn interval_fields(&mut self) -> SqlResult<(Option<DateTimeField>, Option<DateTimeField>, Option<u64>)> {
        use DateTimeField as F;
        const FIELDS: [(&str, F); 6] = [
            ("year", F::Year),
            ("month", F::Month),
            ("day", F::Day),
            ("hour", F::Hour),
            ("minute", F::Minute),
            ("second", F::Second),
        ];
        let Some(first) = FIELDS.iter().position(|(word, _)| self.take(word)) else { return Ok((None, None, None)) };
        let mut last = first;
        if (first == 0 || (2..5).contains(&first)) && self.take("to") {
            let wanted = if first == 0 { 1..2 } else { first + 1..6 };
            let found = wanted.into_iter().find(|at| self.take(FIELDS[*at].0));
            last = match found {
                Some(at) => at,
                None => return self.error(),
            };
        }
        let precision = if last == 5 { self.optional_count()? } else { None };
        let last = (last != first).then(|| FIELDS[last].1.clone());
        Ok((Some(FIELDS[first].1.clone()), last, precision))
    }

    /// Whether INTERVAL begins a literal here.
    pub(super) fn interval_ahead(&self) -> bool {
        let string = |ahead| self.peek_at(ahead).is_some_and(is_string);
        string(1) || (self.peek_at(1) == Some(&Token::LParen) && self.peek_at(3) == Some(&Token::RParen) && string(4))
    }

    /// `INTERVAL '1' DAY` or `INTERVAL(3) '1 day'`
    pub(super) fn interval(&mut self) -> SqlResult<Expr> {
        self.next();
        let precision = self.optional_count()?;
        let value = Box::new(self.string_value()?);
        let (leading_field, last_field, seconds) = match precision {
            None => self.interval_fields()?,
            Some(_) => (None, None, None),
        };
        let (leading_precision, fractional_seconds_precision) =
            if last_field.is_some() { (None, seconds) } else { (precision.or(seconds), None) };
        Ok(Expr::Interval(Interval {
            value,
            leading_field,
            leading_precision,
            last_field,
            fractional_seconds_precision,
        }))
    }

    /// Whether a keyword that names a type begins a literal of that type here. Such words name columns, too, but never
    /// functions.
    pub(super) fn type_ahead(&self) -> bool {
        let Some(keyword) = self.keyword() else { return false };
        match self.peek_at(1) {
            Some(token) if is_string(token) => TYPES.contains(&keyword.word),
            Some(Token::LParen) => TYPES.contains(&keyword.word),
            Some(Token::Word(_)) => match keyword.word {
                "double" => self.is_word(1, "precision"),
                "bit" | "char" | "character" | "nchar" => self.is_word(1, "varying"),
                "national" => self.is_word(1, "character") || self.is_word(1, "char"),
                "time" | "timestamp" => {
                    (self.is_word(1, "with") || self.is_word(1, "without")) && self.is_word(2, "time")
                }
                _ => false,
            },
            _ => false,
        }
    }

    /// `type 'literal'` of a type that a keyword names.
    pub(super) fn typed_string(&mut self) -> SqlResult<Expr> {
        let data_type = self.simple_type()?;
        self.string_typed(data_type)
    }

    /// The literal of a type that was read.
    pub(super) fn string_typed(&mut self, data_type: DataType) -> SqlResult<Expr> {
        match self.string_value()? {
            Expr::Value(value) => Ok(Expr::TypedString(TypedString { data_type, value, uses_odbc_syntax: false })),
            _ => self.error(),
        }
    }
}
