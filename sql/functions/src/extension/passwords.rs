//! pgcrypto's password hashing: `crypt` and `gen_salt`.

use crypt3_rs::crypt::{bsdi, unix};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use super::iterated_hashes::{bcrypt, md5_crypt};
use crate::{
    Function,
    table::function,
    value::{one, two},
};

const T: Oid = Oid::TEXT;

/// The digits of salts and counts, in the order of their values. Bcrypt has the same in another order.
pub(super) const DIGITS: &[u8; 64] = b"./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
/// Those that can end a bcrypt salt, whose last digit has only two bits.
const LAST_BCRYPT_DIGITS: &[u8] = b".Oeu";

/// Bounds on the work of a hash. One by DES cannot be stopped midway.
const BCRYPT_COST_MAX: i32 = 16;
const XDES_ROUNDS_MAX: i32 = 1 << 20;
const PASSWORD_BYTES_MAX: usize = 1 << 20;

fn invalid(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::InvalidParameterValue, message)
}

fn too_much(what: &str, most: impl std::fmt::Display) -> SqlError {
    SqlError::new(SqlState::ProgramLimitExceeded, format!("{what} must not exceed {most}"))
}

/// The number of digits divides 256, so all are equally likely.
fn random_digits(digits: &[u8], count: usize) -> String {
    (0..count).map(|_| char::from(digits[usize::from(rand::random::<u8>()) % digits.len()])).collect()
}

/// `rounds` of 0 stands for the algorithm's default.
fn gen_salt(algorithm: &str, rounds: i32) -> SqlResult<String> {
    let or = |default| if rounds == 0 { default } else { rounds };
    let salt = match algorithm.to_ascii_lowercase().as_str() {
        "des" => (or(25) == 25).then(|| random_digits(DIGITS, 2)),
        "md5" => (or(1000) == 1000).then(|| format!("$1${}", random_digits(DIGITS, 8))),
        "xdes" => (or(725) % 2 == 1 && rounds < 1 << 24).then(|| {
            let count = (0..4).map(|at| char::from(DIGITS[(or(725) >> (6 * at) & 63) as usize]));
            format!("_{}{}", count.collect::<String>(), random_digits(DIGITS, 4))
        }),
        "bf" => (4..=31)
            .contains(&or(6))
            .then(|| format!("$2a${:02}${}{}", or(6), random_digits(DIGITS, 21), random_digits(LAST_BCRYPT_DIGITS, 1))),
        _ => return Err(invalid("gen_salt: Unknown salt algorithm")),
    };
    let salt = salt.ok_or_else(|| invalid("gen_salt: Incorrect number of rounds"))?;
    check_work(&salt).map(|()| salt)
}

/// Fails for a salt whose algorithm is unknown, or that asks for too much work.
fn check_work(salt: &str) -> SqlResult<()> {
    let digit = |digit: &u8| DIGITS.iter().position(|known| known == digit).unwrap_or(0) as i32;
    match salt.as_bytes() {
        [b'$', b'2', b'a' | b'b' | b'y', b'$', ..] => {
            let cost = salt[4..].split('$').next().and_then(|cost| cost.parse::<i32>().ok());
            match cost.ok_or_else(|| invalid("invalid salt"))? {
                ..=BCRYPT_COST_MAX => Ok(()),
                _ => Err(too_much("the cost of a bf salt", BCRYPT_COST_MAX)),
            }
        }
        [b'$', b'1', b'$', ..] => Ok(()),
        [b'$', ..] => Err(SqlError::unsupported("a salt of another algorithm than des, xdes, md5 and bf")),
        [b'_', a, b, c, d, ..]
            if [d, c, b, a].into_iter().fold(0, |sum, at| sum * 64 + digit(at)) > XDES_ROUNDS_MAX =>
        {
            Err(too_much("the rounds of an xdes salt", XDES_ROUNDS_MAX))
        }
        _ => Ok(()),
    }
}

/// By the algorithm that the salt names; `None` for a salt that it does not take.
#[allow(deprecated, reason = "the weak algorithms are there for hashes that were made with them")]
fn hash(password: &str, salt: &str) -> SqlResult<Option<String>> {
    let hashed = match salt.as_bytes() {
        [b'$', b'2', ..] => return bcrypt(password, salt),
        [b'$', ..] => return md5_crypt(password, salt),
        [b'_', ..] => bsdi::hash_with(salt, password),
        _ => unix::hash_with(salt, password),
    };
    Ok(hashed.ok().map(|hashed| hashed.as_str().to_owned()))
}

fn crypt(password: &str, salt: &str) -> SqlResult<String> {
    if !salt.is_ascii() || salt.len() < 2 {
        return Err(invalid("invalid salt"));
    }
    if password.len() > PASSWORD_BYTES_MAX {
        return Err(too_much("the bytes of a password", PASSWORD_BYTES_MAX));
    }
    check_work(salt)?;
    hash(password, salt)?.ok_or_else(|| invalid("invalid salt"))
}

pub(super) static PASSWORDS: &[Function] = &[
    function("crypt", &[T, T], T, |_, args| two(args, crypt)),
    function("gen_salt", &[T], T, |_, args| one(args, |algorithm: &str| gen_salt(algorithm, 0))).volatile(),
    function("gen_salt", &[T, Oid::INT4], T, |_, args| two(args, gen_salt)).volatile(),
];
