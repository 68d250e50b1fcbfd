//! The password hashes bcrypt and MD5-crypt, which can take seconds. Libraries compute them in one step that cannot be cancelled, so
//! the rounds are driven from here, over the libraries' Blowfish and MD5.
//!
//! Each answers `None` for a setting that it does not take.

use base64::{
    Engine, alphabet,
    engine::{GeneralPurpose, general_purpose::NO_PAD},
};
use blowfish::Blowfish;
use md5::{Digest, Md5};
use sql_error::SqlResult;
use types::interrupt;

use super::passwords::DIGITS;

/// The last digit of a salt has bits that do not count.
const BCRYPT_BASE64: GeneralPurpose =
    GeneralPurpose::new(&alphabet::BCRYPT, NO_PAD.with_decode_allow_trailing_bits(true));
const BCRYPT_KEY_BYTES: usize = 72;
const BCRYPT_PLAINTEXT: &[u8; 24] = b"OrpheanBeholderScryDoubt";

const MD5_PREFIX: &str = "$1$";
const MD5_SALT_BYTES: usize = 8;
const MD5_ROUNDS: usize = 1000;
/// The bytes of the digest that make each group of digits, the most significant first.
const MD5_GROUPS: [&[usize]; 6] = [&[0, 6, 12], &[1, 7, 13], &[2, 8, 14], &[3, 9, 15], &[4, 10, 5], &[11]];

/// The cost and the salt of a setting such as `$2a$06$` and 22 digits.
fn bcrypt_setting(setting: &str) -> Option<(u32, Vec<u8>)> {
    let [b'$', b'2', _, b'$', tens @ b'0'..=b'3', ones @ b'0'..=b'9', b'$', ..] = *setting.as_bytes() else {
        return None;
    };
    let cost = Some(u32::from((tens - b'0') * 10 + (ones - b'0'))).filter(|cost| (4..32).contains(cost))?;
    Some((cost, BCRYPT_BASE64.decode(setting.get(7..29)?).ok()?))
}

pub(super) fn bcrypt(password: &str, setting: &str) -> SqlResult<Option<String>> {
    let Some((cost, salt)) = bcrypt_setting(setting) else { return Ok(None) };
    let key: Vec<u8> = password.bytes().chain([0]).take(BCRYPT_KEY_BYTES).collect();
    let mut cipher = Blowfish::bc_init_state();
    cipher.salted_expand_key(&salt, &key);
    for _ in 0..1_u32 << cost {
        interrupt::check_now()?;
        [&key, &salt].into_iter().for_each(|bytes| cipher.bc_expand_key(bytes));
    }
    let encrypt = |block: &[u8; 8]| {
        let whole = u64::from_be_bytes(*block);
        (0..64).fold([(whole >> 32) as u32, whole as u32], |halves, _| cipher.bc_encrypt(halves))
    };
    let mut hash: Vec<u8> =
        BCRYPT_PLAINTEXT.as_chunks().0.iter().flat_map(encrypt).flat_map(u32::to_be_bytes).collect();
    // The format has no room for the last byte.
    hash.pop();
    Ok(Some([&setting[..7], &BCRYPT_BASE64.encode(salt), &BCRYPT_BASE64.encode(hash)].concat()))
}

pub(super) fn md5_crypt(password: &str, setting: &str) -> SqlResult<Option<String>> {
    let salt = setting.strip_prefix(MD5_PREFIX).and_then(|rest| rest.split('$').next());
    let Some(salt) = salt.and_then(|salt| salt.get(..salt.len().min(MD5_SALT_BYTES))) else { return Ok(None) };
    let digest_of = |parts: &[&[u8]]| parts.iter().fold(Md5::new(), Md5::chain_update).finalize();
    let (key, seasoning) = (password.as_bytes(), salt.as_bytes());
    let filler: Vec<u8> = digest_of(&[key, seasoning, key]).into_iter().cycle().take(key.len()).collect();
    let bits = std::iter::successors(Some(key.len()), |bits| Some(bits >> 1)).take_while(|bits| *bits > 0);
    let of_length: Vec<u8> = bits.map(|bits| if bits & 1 == 1 { 0 } else { key[0] }).collect();
    let mut digest = digest_of(&[key, MD5_PREFIX.as_bytes(), seasoning, &filler, &of_length]);
    for round in 0..MD5_ROUNDS {
        interrupt::check()?;
        let unless = |divisor, part| if round.is_multiple_of(divisor) { &[][..] } else { part };
        let (first, last) = if round.is_multiple_of(2) { (&digest[..], key) } else { (key, &digest[..]) };
        digest = digest_of(&[first, unless(3, seasoning), unless(7, key), last]);
    }
    let digits = MD5_GROUPS.into_iter().flat_map(|group| {
        let value = group.iter().fold(0, |value, at| value << 8 | usize::from(digest[*at]));
        (0..=group.len()).map(move |place| char::from(DIGITS[value >> (6 * place) & 63]))
    });
    Ok(Some(format!("{MD5_PREFIX}{salt}${}", digits.collect::<String>())))
}

#[cfg(test)]
mod tests {
    use crypt3_rs::crypt;
    use proptest::prelude::*;

    use super::*;

    /// The library takes no empty salt, but PostgreSQL does.
    #[test]
    fn the_salt_of_md5_may_be_empty() {
        for setting in ["$1$", "$1$$", "$1$$x"] {
            assert_eq!(md5_crypt("", setting).expect("a hash").as_deref(), Some("$1$$qRPK7m23GJusamGpoGLby/"));
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(24))]

        #[test]
        #[allow(deprecated, reason = "the weak algorithm is there for hashes that were made with it")]
        fn they_agree_with_a_library(
            password in "\\PC{0,80}",
            of_bcrypt in "\\$2[aby]\\$0[34]\\$[./0-9A-Za-z]{21,24}",
            of_md5 in "\\$1\\$[./0-9A-Za-z]{1,10}(\\$x)?",
        ) {
            let text = |hash: crypt3_rs::Hash| hash.as_str().to_owned();
            prop_assert_eq!(bcrypt(&password, &of_bcrypt)?, crypt::bcrypt::hash_with(&*of_bcrypt, &password).ok().map(text));
            prop_assert_eq!(md5_crypt(&password, &of_md5)?, crypt::md5::hash_with(&*of_md5, &password).ok().map(text));
        }
    }
}
