//! TABLESAMPLE: whether a row belongs to a sample.

use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use crate::{Function, table::function, value::mismatch};

/// A row's key, the percentage and the seed. The same seed chooses the same rows. The name is one that no call can have.
static SAMPLED: Function =
    function("table.sampled", &[Oid::BYTEA, Oid::FLOAT8, Oid::FLOAT8], Oid::BOOL, |_, args| match args {
        [Datum::Bytes(key), Datum::Float8(percent), Datum::Float8(seed)] => sampled(key, *percent, *seed),
        [_, Datum::Null, _] => Err(bad_argument("TABLESAMPLE parameter cannot be null")),
        [_, _, Datum::Null] => {
            let message = "TABLESAMPLE REPEATABLE parameter cannot be null";
            Err(SqlError::new(SqlState::InvalidTablesampleRepeat, message))
        }
        _ => Err(mismatch(args)),
    })
    .lenient()
    .stable();

/// The function behind TABLESAMPLE.
pub fn row_is_sampled() -> &'static Function {
    &SAMPLED
}

fn bad_argument(message: &str) -> SqlError {
    SqlError::new(SqlState::InvalidTablesampleArgument, message)
}

fn sampled(key: &[u8], percent: f64, seed: f64) -> SqlResult<Datum> {
    if !(0.0..=100.0).contains(&percent) {
        return Err(bad_argument("sample percentage must be between 0 and 100"));
    }
    // FNV-1a, then a mixer that spreads what neighbouring keys have in common.
    let start = 0xCBF2_9CE4_8422_2325 ^ mixed(seed.to_bits());
    let hash = key.iter().fold(start, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01B3));
    let fraction = (mixed(hash) >> 11) as f64 / (1u64 << 53) as f64;
    Ok(Datum::Bool(fraction < percent / 100.0))
}

/// The finalizer of splitmix64.
fn mixed(value: u64) -> u64 {
    let value = (value ^ (value >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let value = (value ^ (value >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    value ^ (value >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn samples_have_about_the_size_asked_for() {
        let count = |percent, seed| {
            let is_in = |key: &u32| matches!(sampled(&key.to_be_bytes(), percent, seed), Ok(Datum::Bool(true)));
            (0..10_000u32).filter(is_in).count()
        };
        assert_eq!((count(0.0, 1.0), count(100.0, 1.0)), (0, 10_000));
        for seed in [0.0, 1.0, 2.5] {
            assert!((900..1100).contains(&count(10.0, seed)), "{}", count(10.0, seed));
        }
        assert_ne!(count(50.0, 1.0), count(50.0, 2.0));
        assert!(sampled(b"", 101.0, 0.0).is_err());
    }
}
