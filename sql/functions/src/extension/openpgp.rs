//! pgcrypto's OpenPGP functions: their signatures and arguments. The crate `openpgp` writes and reads the messages.

use openpgp::{
    Options,
    armor::{self, Headers},
    decrypt, encrypt, key_id,
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{ArrayValue, Datum, Oid, SqlType};

use crate::{
    EvalContext, Function, SetFunction, SetRows,
    set::set,
    table::function,
    value::{mismatch, one, three},
};

const B: Oid = Oid::BYTEA;
const T: Oid = Oid::TEXT;
const TEXTS: Oid = Oid(1009);

fn text_at(args: &[Datum], at: usize) -> &str {
    if let Some(Datum::Text(text)) = args.get(at) { text } else { "" }
}

/// Takes the data, a password or a public key, and options.
fn encrypt(_: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let options = Options::parse(text_at(args, 2))?;
    let literal = match &args[0] {
        Datum::Text(text) if options.converts_newlines => {
            encrypt::literal(text.replace('\n', "\r\n").as_bytes(), options.text_mode)
        }
        Datum::Text(text) => encrypt::literal(text.as_bytes(), options.text_mode),
        Datum::Bytes(bytes) => encrypt::literal(bytes, b'b'),
        _ => return Err(mismatch(args)),
    };
    let message = match &args[1] {
        Datum::Bytes(key) => encrypt::for_key(literal?, key, &options),
        _ => encrypt::with_password(literal?, text_at(args, 1), &options),
    };
    Ok(Datum::Bytes(message?.into()))
}

/// Takes the message, a password or a secret key with its password, and options.
fn decrypt(args: &[Datum], result: Oid) -> SqlResult<Datum> {
    let (message, key, rest) = match args {
        [Datum::Bytes(message), Datum::Bytes(key), rest @ ..] => (message, Some(&key[..]), rest),
        [Datum::Bytes(message), rest @ ..] => (message, None, rest),
        _ => return Err(mismatch(args)),
    };
    let options = Options::parse(text_at(rest, 1))?;
    let (data, is_text) = decrypt::open(message, key, text_at(rest, 0))?;
    match result {
        B => Ok(Datum::Bytes(data.into())),
        _ if !is_text => Err(SqlError::new(SqlState::ExternalRoutineInvocation, "Not text data")),
        _ if options.converts_newlines => Ok(Datum::text(types::wire::decode_utf8(&data)?.replace("\r\n", "\n"))),
        _ => Ok(Datum::text(types::wire::decode_utf8(&data)?)),
    }
}

macro_rules! functions {
    ($($suffix:literal $data:ident)*) => { &[$(
        function(concat!("pgp_sym_encrypt", $suffix), &[$data, T], B, encrypt).volatile(),
        function(concat!("pgp_sym_encrypt", $suffix), &[$data, T, T], B, encrypt).volatile(),
        function(concat!("pgp_pub_encrypt", $suffix), &[$data, B], B, encrypt).volatile(),
        function(concat!("pgp_pub_encrypt", $suffix), &[$data, B, T], B, encrypt).volatile(),
        function(concat!("pgp_sym_decrypt", $suffix), &[B, T], $data, |_, args| decrypt(args, $data)),
        function(concat!("pgp_sym_decrypt", $suffix), &[B, T, T], $data, |_, args| decrypt(args, $data)),
        function(concat!("pgp_pub_decrypt", $suffix), &[B, B], $data, |_, args| decrypt(args, $data)),
        function(concat!("pgp_pub_decrypt", $suffix), &[B, B, T], $data, |_, args| decrypt(args, $data)),
        function(concat!("pgp_pub_decrypt", $suffix), &[B, B, T, T], $data, |_, args| decrypt(args, $data)),
    )*
        function("pgp_key_id", &[B], T, |_, args| one(args, key_id)),
    ] };
}

pub(super) static FUNCTIONS: &[Function] = functions! { "" T "_bytea" B };

fn with_headers(data: &[u8], keys: &ArrayValue, values: &ArrayValue) -> SqlResult<String> {
    if keys.dims.len().max(values.dims.len()) > 1 || keys.values.len() != values.values.len() {
        return Err(SqlError::new(SqlState::ArraySubscriptError, "mismatched array dimensions"));
    }
    let mut headers = Headers::new();
    for pair in keys.values.iter().zip(&values.values) {
        let (Datum::Text(key), Datum::Text(value)) = pair else {
            return Err(SqlError::new(SqlState::NullValueNotAllowed, "null value not allowed for a header"));
        };
        if key.contains(": ") || [key, value].iter().any(|text| !text.is_ascii() || text.contains('\n')) {
            let message = "a header must be one line of ASCII characters, and its key must not contain \": \"";
            return Err(SqlError::new(SqlState::InvalidParameterValue, message));
        }
        headers.entry(key.to_string()).or_default().push(value.to_string());
    }
    armor::write(data, &headers)
}

fn headers(text: &str) -> SqlResult<SetRows> {
    let rows = |(key, values): (String, Vec<String>)| {
        values.into_iter().map(move |value| Ok(vec![Datum::text(key.as_str()), Datum::text(value)]))
    };
    Ok(Box::new(armor::read_headers(text)?.into_iter().flat_map(rows)))
}

pub(super) static ARMOR: &[Function] = &[
    function("armor", &[B], T, |_, args| one(args, |data: &[u8]| armor::write(data, &Headers::new()))),
    function("armor", &[B, TEXTS, TEXTS], T, |_, args| three(args, with_headers)),
    function("dearmor", &[T], B, |_, args| one(args, armor::read)),
];

pub(super) static HEADERS: &[SetFunction] = &[set(
    "pgp_armor_headers",
    &[T],
    Oid::RECORD,
    |_| ["key", "value"].map(|name| (name.to_owned(), SqlType::new(T))).into(),
    |_, args| headers(text_at(args, 0)),
)];
