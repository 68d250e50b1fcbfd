//! Unicode normal forms.

use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, interrupt::Polled};
use unicode_normalization::UnicodeNormalization;

use crate::{
    Function,
    table::function,
    value::{one, two},
};

const T: Oid = Oid::TEXT;

fn normalize(text: &str, form: &str) -> SqlResult<String> {
    Ok(match form.to_ascii_uppercase().as_str() {
        "NFC" => text.chars().polled().nfc().collect(),
        "NFD" => text.chars().polled().nfd().collect(),
        "NFKC" => text.chars().polled().nfkc().collect(),
        "NFKD" => text.chars().polled().nfkd().collect(),
        _ => {
            let message = format!("invalid normalization form: {form}");
            return Err(SqlError::new(SqlState::InvalidParameterValue, message));
        }
    })
}

fn is_normalized(text: &str, form: &str) -> SqlResult<bool> {
    normalize(text, form).map(|normal| normal == text)
}

/// Text in UTF-8 has no plain letters for others.
fn to_ascii(_: &str) -> SqlResult<String> {
    Err(SqlError::new(SqlState::FeatureNotSupported, "encoding conversion from UTF8 to ASCII not supported"))
}

/// normalize, is_normalized, to_ascii.
pub(crate) static NORMAL: &[Function] = &[
    function("normalize", &[T], T, |_, args| one(args, |text: &str| normalize(text, "NFC"))),
    function("normalize", &[T, T], T, |_, args| two(args, normalize)),
    function("is_normalized", &[T], Oid::BOOL, |_, args| one(args, |text: &str| is_normalized(text, "NFC"))),
    function("is_normalized", &[T, T], Oid::BOOL, |_, args| two(args, is_normalized)),
    function("to_ascii", &[T], T, |_, args| one(args, to_ascii)),
];
