//! Casts from and to the less common types.

use sql_error::SqlResult;
use types::{
    CastContext, Datum, Extended, Numeric, Oid, SqlType,
    extended::{BitString, CiText, Mac, Mac8, Money, Multirange, article_cast, out_of_range},
};

use crate::{extension::vector, hstore_from_array, hstore_to_json, hstore_to_jsonb};

/// text[]
const TEXTS: Oid = Oid(1009);
/// Arrays of numbers.
const INTEGERS: Oid = Oid(1007);
const REALS: Oid = Oid(1021);
const DOUBLES: Oid = Oid(1022);
const NUMERICS: Oid = Oid(1231);

/// Rows of `pg_cast`.
pub(super) fn context(from: Oid, to: Oid) -> Option<CastContext> {
    use types::CastContext::{Assignment, Explicit, Implicit};
    Some(match (from, to) {
        (Oid::BIT, Oid::VARBIT) | (Oid::VARBIT, Oid::BIT) => Implicit,
        (Oid::INT4 | Oid::INT8, Oid::BIT) | (Oid::BIT, Oid::INT4 | Oid::INT8) => Explicit,
        (Oid::CIDR, Oid::INET) | (Oid::MACADDR, Oid::MACADDR8) | (Oid::MACADDR8, Oid::MACADDR) => Implicit,
        (Oid::INET, Oid::CIDR) => Assignment,
        (Oid::INT4 | Oid::INT8 | Oid::NUMERIC, Oid::MONEY) | (Oid::MONEY, Oid::NUMERIC) => Assignment,
        (Oid::XID8, Oid::XID) => Explicit,
        (Oid::POINT, Oid::BOX) | (Oid::PATH, Oid::POLYGON) | (Oid::POLYGON, Oid::PATH) => Assignment,
        (Oid::BOX, Oid::POLYGON) => Assignment,
        (Oid::LSEG | Oid::BOX | Oid::POLYGON | Oid::CIRCLE, Oid::POINT) | (Oid::BOX, Oid::LSEG | Oid::CIRCLE) => {
            Explicit
        }
        (Oid::POLYGON, Oid::BOX | Oid::CIRCLE) | (Oid::CIRCLE, Oid::BOX | Oid::POLYGON) => Explicit,
        (Oid::CITEXT, Oid::TEXT | Oid::VARCHAR) => Implicit,
        (Oid::HSTORE, Oid::JSON | Oid::JSONB) | (TEXTS, Oid::HSTORE) => Explicit,
        (INTEGERS | REALS | DOUBLES | NUMERICS, Oid::VECTOR | Oid::HALFVEC | Oid::SPARSEVEC) => Assignment,
        (Oid::SPARSEVEC, Oid::VECTOR | Oid::HALFVEC) => Assignment,
        (Oid::VECTOR | Oid::HALFVEC, Oid::SPARSEVEC) => Implicit,
        (Oid::HALFVEC, REALS | Oid::VECTOR) => Assignment,
        (Oid::VECTOR, REALS | Oid::HALFVEC) => Implicit,
        (range, multirange) if range.multirange_type() == Some(multirange) => Explicit,
        _ => return article_cast(from, to),
    })
}

/// Converts a value; `None` where the way is through text.
pub(super) fn convert(value: &Datum, to: SqlType) -> SqlResult<Option<Datum>> {
    if let (Datum::Array(pairs), Oid::HSTORE) = (value, to.oid) {
        return Ok(Some(Datum::Extended(hstore_from_array(pairs)?.into())));
    }
    match (value, value.as_vector(), to.oid) {
        (Datum::Array(array), _, Oid::VECTOR | Oid::HALFVEC | Oid::SPARSEVEC) => {
            return vector::of_type(to.oid, vector::numbers_of(array)?).map(Some);
        }
        (_, Some(numbers), Oid::VECTOR | Oid::HALFVEC | Oid::SPARSEVEC) => {
            return vector::of_type(to.oid, numbers.iter().copied()).map(Some);
        }
        (Datum::Extended(Extended::SparseVector(sparse)), _, Oid::VECTOR | Oid::HALFVEC) => {
            return vector::of_type(to.oid, sparse.numbers()).map(Some);
        }
        (_, Some(numbers), REALS) => return Ok(Some(vector::to_array(numbers))),
        _ => {}
    }
    let Datum::Extended(value) = value else { return from_number(value, to) };
    let text = matches!(to.oid, Oid::TEXT | Oid::VARCHAR | Oid::BPCHAR);
    Ok(Some(match (value, to.oid) {
        (Extended::Bits(_), Oid::BIT | Oid::VARBIT) => Datum::Extended(value.clone()),
        (Extended::Bits(bits), Oid::INT4) => {
            let value = bits.to_int().and_then(|value| u32::try_from(value).ok());
            Datum::Int4(value.filter(|_| bits.len() <= 32).ok_or_else(|| out_of_range("integer"))? as i32)
        }
        (Extended::Bits(bits), Oid::INT8) => Datum::Int8(bits.to_int().ok_or_else(|| out_of_range("bigint"))? as i64),
        (Extended::Network(address), Oid::INET) => Datum::Extended(address.as_inet().into()),
        (Extended::Network(address), Oid::CIDR) => Datum::Extended(address.as_cidr().into()),
        // Unlike the output function a cast says the prefix of a single address, too.
        (Extended::Network(address), _) if text => {
            let mut out = String::new();
            address.write_full(&mut out);
            Datum::text(out)
        }
        (Extended::Network(address), Oid::CITEXT) => {
            let mut out = String::new();
            address.write_full(&mut out);
            Datum::Extended(CiText(out.into()).into())
        }
        (Extended::Hstore(pairs), Oid::JSON) => hstore_to_json(pairs),
        (Extended::Hstore(pairs), Oid::JSONB) => hstore_to_jsonb(pairs)?,
        (Extended::Mac(address), Oid::MACADDR8) => Datum::Extended(Mac8::from(*address).into()),
        (Extended::Mac8(address), Oid::MACADDR) => Datum::Extended(Mac::try_from(*address)?.into()),
        (Extended::TransactionId(id), Oid::XID) => Datum::Oid(id.0 as u32),
        (Extended::Range(range), multirange) if value.oid().multirange_type() == Some(multirange) => {
            Datum::Extended(Multirange::new(multirange, range.span().cloned().into_iter().collect()).into())
        }
        (Extended::Geometry(shape), _) => return Ok(shape.convert(to.oid)?.map(|shape| Datum::Extended(shape.into()))),
        (Extended::Article(number), _) => {
            return Ok(number.retyped(to.oid)?.map(|number| Datum::Extended(number.into())));
        }
        (Extended::Money(amount), Oid::NUMERIC) => Datum::Numeric(amount.to_numeric()),
        _ => return Ok(None),
    }))
}

fn from_number(value: &Datum, to: SqlType) -> SqlResult<Option<Datum>> {
    let whole = match value {
        Datum::Int4(value) => i64::from(*value),
        Datum::Int8(value) => *value,
        Datum::Numeric(value) if to.oid == Oid::MONEY => {
            return Ok(Some(Datum::Extended(Money::from_numeric(value)?.into())));
        }
        _ => return Ok(None),
    };
    Ok(match to.oid {
        // bit without a length has one bit.
        Oid::BIT => Some(Datum::Extended(BitString::from_int(whole, to.modifier.max(1) as usize)?.into())),
        Oid::MONEY => Some(Datum::Extended(Money::from_numeric(&Numeric::from(whole))?.into())),
        _ => None,
    })
}
