//! SCRAM-SHA-256 and SCRAM-SHA-256-PLUS (RFC 5802, RFC 7677), the server's side, on pgwire's state machine.
//!
//! Pure: messages in, messages out. pgwire parses the messages, makes the nonce, hashes the server's certificate and
//! verifies the proof. This module adds what it lacks:
//! * parsing PostgreSQL's stored verifiers, and a mock verifier with a stable salt for unknown users;
//! * the checks that the channel binding flag agrees with the chosen mechanism and that the nonce is printable;
//! * no channel binding for signature algorithms that define no hash, such as Ed25519: pgwire would assume SHA-256,
//!   and libpq would fail to connect.

use base64::{Engine, engine::general_purpose::STANDARD as BASE64};
use hmac::{Hmac, KeyInit, Mac};
use pgwire::{
    api::auth::sasl::scram::{SCRAM_ITERATIONS, ScramSecret, ScramServerAuth, ScramServerAuthWaitingForClientFinal},
    error::PgWireError,
};
use sha2::Sha256;

use super::certificate::is_bindable;

/// The flag of a client that binds its proof to the server's certificate.
const BINDING: &str = "p=tls-server-end-point";
/// pgwire tells a failed channel binding from a malformed message by this text only; a test pins it.
const BINDING_MISMATCH: &str = "Channel binding mismatch";

type Key = [u8; 32];
type HmacSha256 = Hmac<Sha256>;

/// Bytes of salt told to users that do not exist: PostgreSQL's length.
const MOCK_SALT_BYTES: usize = 16;

/// What the server knows of a password.
#[derive(Clone, Debug)]
pub(super) struct Verifier {
    iterations: usize,
    salt: Vec<u8>,
    stored_key: Key,
    server_key: Key,
    /// Belongs to no password.
    mock: bool,
}

impl Verifier {
    /// Reads `SCRAM-SHA-256$<iterations>:<salt>$<stored key>:<server key>`.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let rest = text.strip_prefix("SCRAM-SHA-256$")?;
        let (head, keys) = rest.split_once('$')?;
        let (iterations, salt) = head.split_once(':')?;
        let (stored_key, server_key) = keys.split_once(':')?;
        let key = |text: &str| BASE64.decode(text).ok().and_then(|bytes| Key::try_from(bytes).ok());
        Some(Self {
            iterations: iterations.parse().ok()?,
            salt: BASE64.decode(salt).ok()?,
            stored_key: key(stored_key)?,
            server_key: key(server_key)?,
            mock: false,
        })
    }

    /// A verifier that no proof satisfies, the same each time for a user.
    pub(super) fn mock(user: &str, secret: &[u8]) -> Self {
        let salt = hmac(secret, &[user.as_bytes()])[..MOCK_SALT_BYTES].to_vec();
        Self { iterations: SCRAM_ITERATIONS, salt, stored_key: [0; 32], server_key: [0; 32], mock: true }
    }

    fn secret(&self) -> ScramSecret {
        ScramSecret::Verifier {
            salt: self.salt.clone(),
            iterations: self.iterations,
            stored_key: self.stored_key.to_vec(),
            server_key: self.server_key.to_vec(),
        }
    }
}

/// The hash of the server's certificate, to which a client binds its proof (`tls-server-end-point`, RFC 5929). A man in
/// the middle presents another certificate and therefore cannot relay the proof.
#[derive(Clone, Debug)]
pub(crate) struct ChannelBinding(ScramServerAuth);

impl ChannelBinding {
    /// The binding to a certificate (DER); `None` if there is none for its signature algorithm.
    pub(crate) fn new(certificate: &[u8]) -> Option<Self> {
        if !is_bindable(certificate) {
            return None;
        }
        let pem = format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", BASE64.encode(certificate));
        let mut server = ScramServerAuth::new();
        if let Err(error) = server.configure_certificate(pem.as_bytes()) {
            tracing::warn!(%error, "SCRAM channel binding is not offered with this certificate");
            return None;
        }
        Some(Self(server))
    }
}

/// Why an exchange fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Failure {
    /// The client does not follow the protocol.
    Malformed,
    /// The client does not know the password.
    WrongProof,
    /// The client would bind its proof to the connection, and was told that the server cannot.
    Downgraded,
    /// The client has another connection than the server.
    OtherChannel,
}

/// One authentication.
pub(super) struct Exchange {
    verifier: Verifier,
    server: ScramServerAuth,
    /// The client has chosen channel binding.
    binds: bool,
    /// Set by the client's first message.
    waiting: Option<ScramServerAuthWaitingForClientFinal>,
}

impl Exchange {
    pub(super) fn new(verifier: Verifier, binding: Option<ChannelBinding>) -> Self {
        let server = binding.map(|binding| binding.0).unwrap_or_default();
        Self { verifier, server, binds: false, waiting: None }
    }

    /// Whether the client may bind its proof to the connection.
    pub(super) fn can_bind(&self) -> bool {
        self.server.supports_channel_binding()
    }

    /// Answers the client's first message: `n,,n=user,r=nonce`. `binds` tells that the client has chosen channel binding.
    /// The user's name is that of the startup packet, whatever stands here.
    pub(super) fn client_first(&mut self, message: &[u8], binds: bool) -> Result<String, Failure> {
        let text = std::str::from_utf8(message).map_err(|_| Failure::Malformed)?;
        let mut attributes = text.split(',');
        // `n` is a client without channel binding, `y` one that was not offered any.
        match (attributes.next(), binds) {
            (Some(BINDING), true) | (Some("n"), false) => {}
            (Some("y"), false) if !self.can_bind() => {}
            (Some("y"), false) => return Err(Failure::Downgraded),
            _ => return Err(Failure::Malformed),
        }
        let nonce = attributes.find_map(|attribute| attribute.strip_prefix("r=")).unwrap_or_default();
        if nonce.is_empty() || !nonce.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(Failure::Malformed);
        }
        let started = self.server.on_client_first_message_with_secret(message, self.verifier.secret());
        let (server_first, waiting) = started.map_err(|_| Failure::Malformed)?;
        self.binds = binds;
        self.waiting = Some(waiting);
        Ok(server_first)
    }

    /// Checks the client's proof: `c=binding,r=nonce,p=proof`.
    pub(super) fn client_final(&self, message: &[u8]) -> Result<String, Failure> {
        match self.waiting.as_ref().ok_or(Failure::Malformed)?.on_client_final_message(message) {
            Ok(server_final) if !self.verifier.mock => Ok(server_final),
            Ok(_) | Err(PgWireError::InvalidPassword(_)) => Err(Failure::WrongProof),
            Err(PgWireError::InvalidScramMessage(reason)) if self.binds && reason == BINDING_MISMATCH => {
                Err(Failure::OtherChannel)
            }
            Err(_) => Err(Failure::Malformed),
        }
    }
}

fn hmac(key: &[u8], parts: &[&[u8]]) -> Key {
    let mut mac = HmacSha256::new_from_slice(key).expect("a key of any length will do");
    parts.iter().for_each(|part| mac.update(part));
    mac.finalize().into_bytes().into()
}

#[cfg(test)]
mod tests {
    use pgwire::api::auth::sasl::scram::gen_salted_password;
    use sha2::{Digest, Sha384};

    use super::*;

    /// The example of RFC 7677: user "user", password "pencil".
    const SALT: &str = "W22ZaJ0SNY7soEsUEjb6gQ==";
    const FIRST: &[u8] = b"n,,n=user,r=rOprNGfwEbeRWgbNEkqO";
    const FIRST_BARE: &str = "n=user,r=rOprNGfwEbeRWgbNEkqO";

    /// ClientKey, StoredKey and ServerKey.
    fn keys(password: &str) -> (Key, Key, Key) {
        let salted = gen_salted_password(password, &BASE64.decode(SALT).expect("base64"), 4096).expect("a hash");
        let client_key = hmac(&salted, &[b"Client Key"]);
        (client_key, Sha256::digest(client_key).into(), hmac(&salted, &[b"Server Key"]))
    }

    fn example(binding: Option<ChannelBinding>) -> Exchange {
        let (_, stored_key, server_key) = keys("pencil");
        let text = format!("SCRAM-SHA-256$4096:{SALT}${}:{}", BASE64.encode(stored_key), BASE64.encode(server_key));
        Exchange::new(Verifier::parse(&text).expect("a verifier"), binding)
    }

    /// A client's final message, and the answer that it expects.
    fn client(password: &str, channel: &[u8], server_first: &str) -> (String, String) {
        let (mut proof, stored_key, server_key) = keys(password);
        let nonce = server_first.split(',').next().expect("a nonce");
        let without_proof = format!("c={},{nonce}", BASE64.encode(channel));
        let signed = format!("{FIRST_BARE},{server_first},{without_proof}");
        proof.iter_mut().zip(hmac(&stored_key, &[signed.as_bytes()])).for_each(|(byte, mask)| *byte ^= mask);
        let signature = hmac(&server_key, &[signed.as_bytes()]);
        (format!("{without_proof},p={}", BASE64.encode(proof)), format!("v={}", BASE64.encode(signature)))
    }

    #[test]
    fn the_example_of_the_standard_is_accepted() {
        // The server's nonce is random, so the standard's messages check the client, and the client checks the server.
        let nonce = "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
        let (last, expected) = client("pencil", b"n,,", &format!("{nonce},s={SALT},i=4096"));
        assert_eq!(last, format!("c=biws,{nonce},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="));
        assert_eq!(expected, "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");

        let mut exchange = example(None);
        let first = exchange.client_first(FIRST, false).expect("a good message");
        let server_nonce = first.strip_prefix("r=rOprNGfwEbeRWgbNEkqO").expect("the client's nonce");
        let server_nonce = server_nonce.strip_suffix(",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096").expect("salt and rounds");
        assert_eq!(BASE64.decode(server_nonce).expect("base64").len(), 18);
        let (last, expected) = client("pencil", b"n,,", &first);
        assert_eq!(exchange.client_final(last.as_bytes()), Ok(expected));
    }

    #[test]
    fn another_password_or_nonce_is_refused() {
        let mut exchange = example(None);
        let first = exchange.client_first(FIRST, false).expect("a good message");
        let (proof, _) = client("pen", b"n,,", &first);
        assert_eq!(exchange.client_final(proof.as_bytes()), Err(Failure::WrongProof));
        let (last, _) = client("pencil", b"n,,", &first);
        let nonce = last.replace("r=rOpr", "r=xOpr");
        assert_eq!(exchange.client_final(nonce.as_bytes()), Err(Failure::Malformed));
        let binding = last.replace("c=biws", "c=eSws");
        assert_eq!(exchange.client_final(binding.as_bytes()), Err(Failure::Malformed));
    }

    #[test]
    fn a_proof_can_be_bound_to_the_certificate() {
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P384_SHA384).expect("a key");
        let parameters = rcgen::CertificateParams::new(vec!["localhost".to_owned()]).expect("a name");
        let certificate = parameters.self_signed(&key).expect("a certificate");
        let bound = || example(ChannelBinding::new(certificate.der()));
        let first = |binding: &str| format!("{binding},,{FIRST_BARE}").into_bytes();
        assert_eq!(bound().client_first(&first(BINDING), false), Err(Failure::Malformed));
        assert_eq!(bound().client_first(&first("n"), true), Err(Failure::Malformed));
        assert_eq!(bound().client_first(&first("y"), false), Err(Failure::Downgraded));

        let mut exchange = bound();
        let server_first = exchange.client_first(&first(BINDING), true).expect("a good message");
        let last = |password: &str, hash: &[u8]| {
            let channel = [BINDING.as_bytes(), &b",,"[..], hash].concat();
            exchange.client_final(client(password, &channel, &server_first).0.as_bytes())
        };
        // The certificate's signature algorithm selects the hash function.
        let hash = Sha384::digest(certificate.der()).to_vec();
        assert_eq!(last("pencil", b"other"), Err(Failure::OtherChannel));
        assert_eq!(last("pen", &hash), Err(Failure::WrongProof), "the channel is the right one");
        assert!(last("pencil", &hash).is_ok());
    }

    #[test]
    fn a_made_up_verifier_is_stable_and_never_satisfied() {
        let salt = |user| Verifier::mock(user, b"secret").salt;
        assert_eq!(salt("a"), salt("a"));
        assert_ne!(salt("a"), salt("b"));
        let mut exchange = Exchange::new(Verifier::mock("a", b"secret"), None);
        let first = exchange.client_first(FIRST, false).expect("a good message");
        let nonce = first.split(',').next().expect("a nonce");
        let message = format!("c=biws,{nonce},p={}", BASE64.encode([0_u8; 32]));
        assert_eq!(exchange.client_final(message.as_bytes()), Err(Failure::WrongProof));
    }

    #[test]
    fn malformed_messages_are_refused() {
        for message in
            [&b""[..], b"n", b"n,,", b"p=tls-unique,,n=,r=x", b"n,,r=x", b"n,,n=,r=", b"n,,m=x,n=,r=x", &[0xff]]
        {
            assert_eq!(example(None).client_first(message, false).err(), Some(Failure::Malformed), "{message:?}");
        }
        let mut exchange = example(None);
        exchange.client_first(FIRST, false).expect("a good message");
        for message in [&b""[..], b"c=biws", b"c=biws,r=,p=!", b",p=AAAA", &[0xff]] {
            assert_eq!(exchange.client_final(message).err(), Some(Failure::Malformed), "{message:?}");
        }
    }
}
