//! Reading PostgreSQL's binary format.

use std::sync::Arc;

use sql_error::{SqlError, SqlResult, SqlState};

use super::decode_utf8;
use crate::{
    ArrayValue, CastContext, Datum, Extended, FormatSettings, Interval, Numeric, Oid, SqlType, UserType,
    datetime::{
        DATE_INFINITY, DATE_NEG_INFINITY, DAY_MICROS, EPOCH_2000_DAYS, EPOCH_2000_MICROS, TIMESTAMP_INFINITY,
        TIMESTAMP_NEG_INFINITY,
    },
    names::known_names,
    text::{check_domain, check_json, normalize_jsonb},
    type_names::type_name,
};

/// PostgreSQL's MAXDIM.
const DIMENSIONS_MAX: i32 = 6;
/// Arrays and records inside each other; deeper input would exhaust the stack.
const DEPTH_MAX: usize = 32;
/// PostgreSQL's limit of array elements (MaxArraySize for the smallest elements).
const ELEMENTS_MAX: usize = 134_217_727;
/// PostgreSQL's TZDISP_LIMIT: zones are less than 16 hours away.
const ZONE_SECONDS_MAX: i32 = 16 * 3600;
/// First microsecond of 4713-11-24 BC, below which there is no timestamp.
const TIMESTAMP_MIN: i64 = -210_866_803_200_000_000;

/// Reads a value sent in binary. Too few bytes are 08P01, bytes that are left over 22P03, as in PostgreSQL.
pub fn decode_binary(bytes: &[u8], sql_type: SqlType, settings: &FormatSettings) -> SqlResult<Datum> {
    let mut reader = Reader { rest: bytes, depth: 0, settings };
    let value = reader.value(sql_type)?;
    reader.end()?;
    crate::text::fit(value, sql_type, CastContext::Assignment)
}

fn invalid(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::InvalidBinaryRepresentation, message)
}

fn out_of_range(what: &str) -> SqlError {
    SqlError::new(SqlState::DatetimeFieldOverflow, format!("{what} out of range"))
}

/// Reads a message's bytes one value after the other.
pub struct Reader<'a> {
    rest: &'a [u8],
    /// Arrays, records and ranges around the value that is being read.
    depth: usize,
    settings: &'a FormatSettings,
}

impl<'a> Reader<'a> {
    /// The next bytes.
    pub(crate) fn take(&mut self, count: usize) -> SqlResult<&'a [u8]> {
        let Some((taken, rest)) = self.rest.split_at_checked(count) else {
            return Err(SqlError::new(SqlState::ProtocolViolation, "insufficient data left in message"));
        };
        self.rest = rest;
        Ok(taken)
    }

    /// What has not been read.
    pub(crate) fn rest(&self) -> &'a [u8] {
        self.rest
    }

    /// A fixed number of bytes.
    pub(crate) fn array<const N: usize>(&mut self) -> SqlResult<[u8; N]> {
        let mut bytes = [0; N];
        bytes.copy_from_slice(self.take(N)?);
        Ok(bytes)
    }

    fn int2(&mut self) -> SqlResult<i16> {
        self.array().map(i16::from_be_bytes)
    }

    /// An integer of four bytes.
    pub(crate) fn int4(&mut self) -> SqlResult<i32> {
        self.array().map(i32::from_be_bytes)
    }

    /// An integer of eight bytes.
    pub(crate) fn int8(&mut self) -> SqlResult<i64> {
        self.array().map(i64::from_be_bytes)
    }

    fn all(&mut self) -> &'a [u8] {
        std::mem::take(&mut self.rest)
    }

    fn text(&mut self) -> SqlResult<&'a str> {
        decode_utf8(self.all())
    }

    fn end(&self) -> SqlResult<()> {
        if self.rest.is_empty() { Ok(()) } else { Err(invalid("incorrect binary data format")) }
    }

    fn value(&mut self, sql_type: SqlType) -> SqlResult<Datum> {
        let value = match sql_type.oid.user_type() {
            None | Some(UserType::Range | UserType::Base) => self.built_in(sql_type)?,
            Some(UserType::Enum) => {
                let label = self.text()?;
                known_names(self.settings)?.enum_value(sql_type.oid, label)?
            }
            Some(UserType::Row) => self.row(sql_type.oid)?,
            // A parameter of a domain: clients know nothing but its OID.
            Some(UserType::Domain) => {
                let declared = known_names(self.settings)?.declared_type(sql_type.oid);
                return if declared.oid == sql_type.oid { Err(unreadable(sql_type)) } else { self.value(declared) };
            }
        };
        check_domain(sql_type, &value, self.settings)?;
        Ok(value)
    }

    fn built_in(&mut self, sql_type: SqlType) -> SqlResult<Datum> {
        if let Some(element) = sql_type.element() {
            return self.array_value(element);
        }
        Ok(match sql_type.oid {
            Oid::BOOL => Datum::Bool(self.array::<1>()? != [0]),
            Oid::CHAR => Datum::Char(self.array::<1>()?[0]),
            Oid::INT2 => Datum::Int2(self.int2()?),
            Oid::INT4 => Datum::Int4(self.int4()?),
            Oid::INT8 => Datum::Int8(self.int8()?),
            Oid::FLOAT4 => Datum::Float4(self.array().map(f32::from_be_bytes)?),
            Oid::FLOAT8 => Datum::Float8(self.array().map(f64::from_be_bytes)?),
            Oid::NUMERIC => Datum::Numeric(Numeric::read_binary(self.all())?),
            Oid::TEXT | Oid::VARCHAR | Oid::BPCHAR | Oid::UNKNOWN | Oid::CSTRING => Datum::text(self.text()?),
            Oid::NAME => Datum::text(self.name()?),
            Oid::BYTEA => Datum::Bytes(self.all().into()),
            Oid::UUID => Datum::Uuid(self.array()?),
            Oid::JSON => {
                let text = self.text()?;
                check_json(text, "json")?;
                Datum::Json(text.into())
            }
            Oid::JSONB => self.jsonb()?,
            oid if oid.is_unsigned() => Datum::Oid(self.int4()? as u32),
            Oid::DATE => Datum::Date(self.date()?),
            Oid::TIME => Datum::Time(self.time()?),
            Oid::TIMETZ => self.timetz()?,
            Oid::TIMESTAMP => Datum::Timestamp(self.timestamp()?),
            Oid::TIMESTAMPTZ => Datum::TimestampTz(self.timestamp()?),
            Oid::INTERVAL => self.interval()?,
            Oid::RECORD => self.record()?,
            Oid::INT2VECTOR => self.array_value(SqlType::new(Oid::INT2))?,
            Oid::OIDVECTOR => self.array_value(SqlType::new(Oid::OID))?,
            Oid::VOID => Datum::text(""),
            other => match Extended::receive(other, self) {
                Some(value) => Datum::Extended(value?),
                None => return Err(unreadable(sql_type)),
            },
        })
    }

    /// A name longer than 63 bytes is refused, as PostgreSQL does for names in binary.
    fn name(&mut self) -> SqlResult<&'a str> {
        let text = self.text()?;
        if text.len() > 63 {
            return Err(SqlError::new(SqlState::NameTooLong, "identifier too long")
                .with_detail("Identifier must be less than 64 characters."));
        }
        Ok(text)
    }

    fn jsonb(&mut self) -> SqlResult<Datum> {
        let [version] = self.array()?;
        if version != 1 {
            return Err(SqlError::internal(format!("unsupported jsonb version number {version}")));
        }
        Ok(Datum::Jsonb(normalize_jsonb(self.text()?)?.into()))
    }

    fn date(&mut self) -> SqlResult<i32> {
        match self.int4()? {
            i32::MAX => Ok(DATE_INFINITY),
            i32::MIN => Ok(DATE_NEG_INFINITY),
            days => {
                let days = days.checked_add(EPOCH_2000_DAYS).ok_or_else(|| out_of_range("date"))?;
                let valid = (-2_440_588..=2_145_042_905).contains(&days);
                if valid { Ok(days) } else { Err(out_of_range("date")) }
            }
        }
    }

    fn time(&mut self) -> SqlResult<i64> {
        let micros = self.int8()?;
        if (0..=DAY_MICROS).contains(&micros) { Ok(micros) } else { Err(out_of_range("time")) }
    }

    fn timetz(&mut self) -> SqlResult<Datum> {
        let (micros, west) = (self.time()?, self.int4()?);
        if west <= -ZONE_SECONDS_MAX || west >= ZONE_SECONDS_MAX {
            let message = "time zone displacement out of range";
            return Err(SqlError::new(SqlState::InvalidTimeZoneDisplacement, message));
        }
        Ok(Datum::TimeTz(micros, west))
    }

    fn timestamp(&mut self) -> SqlResult<i64> {
        match self.int8()? {
            i64::MAX => Ok(TIMESTAMP_INFINITY),
            i64::MIN => Ok(TIMESTAMP_NEG_INFINITY),
            micros => micros
                .checked_add(EPOCH_2000_MICROS)
                .filter(|micros| *micros >= TIMESTAMP_MIN && *micros != TIMESTAMP_INFINITY)
                .ok_or_else(|| out_of_range("timestamp")),
        }
    }

    fn interval(&mut self) -> SqlResult<Datum> {
        let (micros, days, months) = (self.int8()?, self.int4()?, self.int4()?);
        Ok(Datum::Interval(Interval { months, days, micros }))
    }

    /// A length and that many bytes as a value; -1 is NULL.
    pub(crate) fn field(&mut self, oid: Oid) -> SqlResult<Datum> {
        self.sized_field(SqlType::new(oid), SqlState::ProtocolViolation)
    }

    /// The same for a type that may have been declared as a domain.
    fn typed_field(&mut self, sql_type: SqlType) -> SqlResult<Datum> {
        self.sized_field(sql_type, SqlState::InvalidBinaryRepresentation)
    }

    /// PostgreSQL has another SQLSTATE for elements that are cut off than for bounds of ranges.
    fn sized_field(&mut self, sql_type: SqlType, cut_off: SqlState) -> SqlResult<Datum> {
        let length = self.int4()?;
        if length == -1 {
            check_domain(sql_type, &Datum::Null, self.settings)?;
            return Ok(Datum::Null);
        }
        let length = usize::try_from(length)
            .map_err(|_| SqlError::new(SqlState::InvalidBinaryRepresentation, "insufficient data left in message"))?;
        if self.depth >= DEPTH_MAX {
            return Err(SqlError::new(SqlState::StatementTooComplex, "stack depth limit exceeded"));
        }
        let rest = self.take(length).map_err(|error| SqlError::new(cut_off, error.message()))?;
        let mut field = Reader { rest, depth: self.depth + 1, settings: self.settings };
        let value = field.value(sql_type)?;
        if field.rest.is_empty() { Ok(value) } else { Err(invalid("improper binary format in array element")) }
    }

    fn array_value(&mut self, expected: SqlType) -> SqlResult<Datum> {
        let dimensions = self.int4()?;
        if dimensions < 0 {
            return Err(invalid(format!("invalid number of dimensions: {dimensions}")));
        }
        if dimensions > DIMENSIONS_MAX {
            let message =
                format!("number of array dimensions ({dimensions}) exceeds the maximum allowed ({DIMENSIONS_MAX})");
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
        }
        if !matches!(self.int4()?, 0 | 1) {
            return Err(invalid("invalid array flags"));
        }
        let element = Oid(self.int4()? as u32);
        if element != expected.declared() && element != expected.oid {
            return Err(wrong_element(element, expected.declared()));
        }
        let (dims, count) = self.dimensions(dimensions)?;
        // Every element takes 4 bytes at least: room is made for what is there, not for what is claimed.
        let mut values = Vec::with_capacity(count.min(self.rest.len() / 4));
        for _ in 0..count {
            values.push(self.typed_field(expected)?);
        }
        let dims = if values.is_empty() { Vec::new() } else { dims };
        Ok(Datum::Array(Arc::new(ArrayValue { element: expected.oid, dims, values })))
    }

    /// Lengths and lower bounds, and the number of elements.
    fn dimensions(&mut self, dimensions: i32) -> SqlResult<(Vec<(i32, i32)>, usize)> {
        let mut dims = Vec::with_capacity(dimensions as usize);
        let mut count = usize::from(dimensions > 0);
        for _ in 0..dimensions {
            let (length, lower) = (self.int4()?, self.int4()?);
            let size = usize::try_from(length).ok().and_then(|length| count.checked_mul(length));
            let Some(total) = size.filter(|total| *total <= ELEMENTS_MAX) else {
                let message = "array size exceeds the maximum allowed (134217727)";
                return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
            };
            if lower.checked_add(length).is_none() {
                let message = format!("array lower bound is too large: {lower}");
                return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
            }
            count = total;
            dims.push((length, lower));
        }
        Ok((dims, count))
    }

    fn record(&mut self) -> SqlResult<Datum> {
        let count = self.int4()?;
        let mut fields = Vec::new();
        for _ in 0..count {
            let oid = Oid(self.int4()? as u32);
            fields.push((oid, self.typed_field(SqlType::new(oid))?));
        }
        Ok(Datum::Record(fields.into()))
    }

    /// A row of a type that has a name.
    fn row(&mut self, row_type: Oid) -> SqlResult<Datum> {
        let types = known_names(self.settings)?.field_types(row_type)?;
        let count = self.int4()?;
        if usize::try_from(count) != Ok(types.len()) {
            let message = format!("wrong number of columns: {count}, expected {}", types.len());
            return Err(SqlError::new(SqlState::DatatypeMismatch, message));
        }
        let mut fields = Vec::with_capacity(types.len());
        for (at, expected) in types.into_iter().enumerate() {
            let found = Oid(self.int4()? as u32);
            if found != expected.declared() && found != expected.oid {
                let message = format!(
                    "binary data has type {found} ({}) instead of expected {} ({}) in record column {}",
                    type_name(found),
                    expected.declared(),
                    type_name(expected.declared()),
                    at + 1
                );
                return Err(SqlError::new(SqlState::DatatypeMismatch, message));
            }
            fields.push((expected.oid, self.typed_field(expected)?));
        }
        Ok(Datum::Record(fields.into()))
    }
}

fn unreadable(sql_type: SqlType) -> SqlError {
    SqlError::unsupported(format!("binary input of type {}", type_name(sql_type.oid)))
}

fn wrong_element(found: Oid, expected: Oid) -> SqlError {
    let message = format!(
        "binary data has array element type {found} ({}) instead of expected {expected} ({})",
        type_name(found),
        type_name(expected)
    );
    SqlError::new(SqlState::DatatypeMismatch, message)
}
