//! Startup packets: validation, then pgwire's decoder.
//!
//! pgwire returns the parameters as a sorted map, but settings apply in the client's order. Validation therefore records
//! the order of the names. Of a name that is given twice, the last value counts.

use bytes::{Buf, BytesMut};
use pgwire::messages::{
    cancel::CancelRequest,
    startup::{GssEncRequest, SslRequest, Startup as StartupMessage},
};
use sql_error::{SqlError, SqlResult, SqlState};

use super::{DecodeError, Reader, request::decode_body};

/// Bytes of a packet's length field.
const LENGTH_BYTES: usize = 4;
/// Bytes of a packet's length field and protocol version.
const HEADER_BYTES: usize = 8;
/// Bytes of a name, as in PostgreSQL.
const NAME_BYTES_MAX: usize = 63;

/// The first packet of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Startup {
    /// Wants TLS.
    Tls,
    /// Wants GSSAPI encryption.
    Gss,
    /// Wants to cancel what another connection runs.
    Cancel {
        /// Process id told to that connection.
        pid: i32,
        /// Its secret, of four bytes or, since protocol 3.2, of eight.
        secret: i64,
    },
    /// Wants a session.
    Session(StartupParameters),
    /// A protocol other than version 3.
    Unsupported {
        /// Major version.
        major: u16,
        /// Minor version.
        minor: u16,
    },
}

/// What a client says of the session it wants.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StartupParameters {
    /// Minor version of protocol 3 it would like.
    pub minor: u16,
    /// Protocol options (`_pq_.…`), none of which is known here.
    pub protocol_options: Vec<String>,
    /// Role; empty if not given.
    pub user: String,
    /// Database; empty if not given.
    pub database: String,
    /// Wants a connection for logical replication.
    pub replication: bool,
    /// Wants one for physical replication.
    pub physical_replication: bool,
    /// Settings in order, those of `options` first.
    pub settings: Vec<(String, String)>,
}

impl Startup {
    /// Validates and decodes a packet that begins with its length field.
    pub fn decode(mut packet: BytesMut) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(&packet);
        reader.take(LENGTH_BYTES)?;
        let (major, minor) = (reader.u16()?, reader.u16()?);
        if SslRequest::is_ssl_request_packet(&packet) {
            return reader.finish().map(|()| Self::Tls);
        }
        if GssEncRequest::is_gss_enc_request_packet(&packet) {
            return reader.finish().map(|()| Self::Gss);
        }
        if CancelRequest::is_cancel_request_packet(&packet) {
            reader.i32()?;
            let is_long = reader.rest().len() == size_of::<i64>();
            reader.take(if is_long { size_of::<i64>() } else { size_of::<i32>() })?;
            reader.finish()?;
            packet.advance(LENGTH_BYTES);
            let request: CancelRequest = decode_body(&mut packet)?;
            let key = request.secret_key;
            let secret = key.as_i32().map_or_else(|| key.to_bytes().get_i64(), i64::from);
            return Ok(Self::Cancel { pid: request.pid, secret });
        }
        if major != StartupMessage::PG_PROTOCOL_LATEST {
            return Ok(Self::Unsupported { major, minor });
        }
        let names = validate_parameters(&mut packet[HEADER_BYTES..])?;
        packet.advance(LENGTH_BYTES);
        let message: StartupMessage = decode_body(&mut packet)?;
        StartupParameters::new(&message, names).map(Self::Session).map_err(DecodeError::Encoding)
    }
}

impl StartupParameters {
    fn new(message: &StartupMessage, names: Vec<String>) -> SqlResult<Self> {
        let mut parameters = Self { minor: message.protocol_number_minor, ..Self::default() };
        let mut settings = Vec::new();
        for name in names {
            let Some(value) = message.parameters.get(&name) else { continue };
            match name.as_str() {
                "user" => parameters.user = truncated(value),
                "database" => parameters.database = truncated(value),
                "replication" if value == "database" => parameters.replication = true,
                "replication" => parameters.physical_replication = ::settings::parse_bool(value) != Some(false),
                "options" => parameters.settings = options(value)?,
                _ if name.starts_with("_pq_.") => parameters.protocol_options.push(name),
                _ => settings.push((name, value.clone())),
            }
        }
        parameters.settings.append(&mut settings);
        Ok(parameters)
    }
}

/// Checks the layout and encoding of the name-value pairs and returns the names in order. `application_name` may be in
/// any encoding: its non-ASCII bytes become question marks, as in PostgreSQL.
fn validate_parameters(pairs: &mut [u8]) -> Result<Vec<String>, DecodeError> {
    const LAYOUT: DecodeError =
        DecodeError::Malformed("invalid startup packet layout: expected terminator as last byte");
    let mut names = Vec::new();
    let mut at = 0;
    loop {
        let mut reader = Reader::new(&pairs[at..]);
        let name = reader.text().map_err(|_| LAYOUT)?.to_owned();
        if name.is_empty() {
            reader.finish().map_err(|_| LAYOUT)?;
            return Ok(names);
        }
        let start = at + name.len() + 1;
        let end = start + reader.terminated().map_err(|_| LAYOUT)?.len();
        if name == "application_name" {
            pairs[start..end].iter_mut().filter(|byte| !byte.is_ascii()).for_each(|byte| *byte = b'?');
        }
        Reader::new(&pairs[start..]).text()?;
        names.push(name);
        at = end + 1;
    }
}

/// A name as SQL would shorten it.
fn truncated(name: &str) -> String {
    name[..name.floor_char_boundary(NAME_BYTES_MAX)].to_owned()
}

/// Settings from command-line options: `-c name=value`, `-cname=value`, `--name=value`.
fn options(text: &str) -> SqlResult<Vec<(String, String)>> {
    let mut settings = Vec::new();
    let mut words = split_words(text).into_iter();
    while let Some(word) = words.next() {
        let assignment = if word == "-c" {
            words.next()
        } else {
            word.strip_prefix("--").or_else(|| word.strip_prefix("-c")).map(str::to_owned)
        };
        let Some((name, value)) = assignment.as_deref().and_then(|assignment| assignment.split_once('=')) else {
            let message = format!("invalid command-line argument for server process: {word}");
            return Err(SqlError::new(SqlState::SyntaxError, message));
        };
        settings.push((name.replace('-', "_"), value.to_owned()));
    }
    Ok(settings)
}

/// Words between spaces; a backslash takes the next character as it is.
fn split_words(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        match c {
            _ if c.is_ascii_whitespace() => words.extend(word.take()),
            '\\' => word.get_or_insert_default().extend(chars.next()),
            _ => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    words
}

#[cfg(test)]
mod tests {
    use bytes::BufMut;

    use super::*;

    const CANCEL: u32 = (1234 << 16) | 5678;
    const TLS: u32 = (1234 << 16) | 5679;
    const GSS: u32 = (1234 << 16) | 5680;

    fn packet(version: u32, text: &[u8]) -> BytesMut {
        let mut packet = BytesMut::new();
        packet.put_u32((HEADER_BYTES + text.len()) as u32);
        packet.put_u32(version);
        packet.put_slice(text);
        packet
    }

    #[test]
    fn encryption_and_cancel_requests_are_recognized() {
        assert_eq!(Startup::decode(packet(TLS, b"")), Ok(Startup::Tls));
        assert_eq!(Startup::decode(packet(GSS, b"")), Ok(Startup::Gss));
        assert!(Startup::decode(packet(TLS, b"x")).is_err());
        let cancel = |secret: &[u8]| Startup::decode(packet(CANCEL, &[&7_i32.to_be_bytes()[..], secret].concat()));
        assert_eq!(cancel(&(-2_i32).to_be_bytes()), Ok(Startup::Cancel { pid: 7, secret: -2 }));
        assert_eq!(cancel(&i64::MIN.to_be_bytes()), Ok(Startup::Cancel { pid: 7, secret: i64::MIN }));
        assert!(cancel(b"12345").is_err());
    }

    #[test]
    fn settings_keep_the_order_of_the_packet() {
        let text = b"z\0x\0a\0\0m\0y\0\0";
        let Ok(Startup::Session(parameters)) = Startup::decode(packet(3 << 16, text)) else { panic!("a session") };
        let expected = [("z", "x"), ("a", ""), ("m", "y")];
        assert_eq!(parameters.settings, expected.map(|(name, value)| (name.to_owned(), value.to_owned())));
    }

    #[test]
    fn parameters_and_options_are_read() {
        let text = b"user\0me\0application_name\0x\0options\0-c a=b --work-mem=1\\ MB -cd=\0_pq_.foo\0bar\0\0";
        let Ok(Startup::Session(parameters)) = Startup::decode(packet(3 << 16, text)) else { panic!("a session") };
        assert_eq!((parameters.user.as_str(), parameters.database.as_str()), ("me", ""));
        let expected = [("a", "b"), ("work_mem", "1 MB"), ("d", ""), ("application_name", "x")];
        assert_eq!(parameters.settings, expected.map(|(name, value)| (name.to_owned(), value.to_owned())));
        assert_eq!(parameters.protocol_options, ["_pq_.foo"]);
    }

    #[test]
    fn programs_may_have_names_in_any_encoding() {
        let text = b"user\0me\0application_name\0caf\xe9\0\0";
        let Ok(Startup::Session(parameters)) = Startup::decode(packet(3 << 16, text)) else { panic!("a session") };
        assert_eq!(parameters.settings, [("application_name".to_owned(), "caf?".to_owned())]);
    }

    #[test]
    fn broken_packets_are_refused() {
        for text in [&b"user\0me\0"[..], b"user\0me", b"user\0", b"", b"user\0me\0\0x"] {
            assert!(matches!(Startup::decode(packet(3 << 16, text)), Err(DecodeError::Malformed(_))), "{text:?}");
        }
        assert!(Startup::decode(packet(3 << 16, b"options\0-x\0\0")).is_err());
        assert!(Startup::decode(packet(3 << 16, b"options\0-c\0\0")).is_err());
        assert!(Startup::decode(packet(CANCEL, b"1234")).is_err());
        assert_eq!(Startup::decode(packet(2 << 16, b"")), Ok(Startup::Unsupported { major: 2, minor: 0 }));
    }
}
