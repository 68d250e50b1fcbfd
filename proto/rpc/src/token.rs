//! The join token: a secret that all nodes of a cluster share, by which those without certificates authenticate each other.
//!
//! The handshake is a mutual challenge-response with HMAC-SHA-256. A proof covers a nonce of each side and what its message
//! claims, so it serves neither on another connection nor for another message.
//!
//! Does not: encrypt, or protect what follows the handshake from somebody on the path. Certificates do that.

use std::fmt;

use bytes::Bytes;
use hmac::{Hmac, KeyInit, Mac};
use proto::{
    NodeId,
    rpc::{Hello, JoinRequest, Place},
};
use sha2::Sha256;

/// Shortest token: 128 bits in hexadecimal. Any caller gets a proof to test guesses against.
const TOKEN_BYTES_MIN: usize = 32;

/// Longest token; it travels in a greeting's answer.
const TOKEN_BYTES_MAX: usize = 256;

/// A cluster's shared secret.
#[derive(Clone)]
pub struct JoinToken(String);

impl fmt::Debug for JoinToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JoinToken(…)")
    }
}

/// The nonces of one handshake.
#[derive(Clone, Debug)]
pub(crate) struct Challenge {
    pub(crate) caller: Bytes,
    pub(crate) listener: Bytes,
}

/// What a proof vouches for.
#[derive(Clone, Copy)]
pub(crate) enum Claim<'a> {
    /// The listener is this node.
    Listener(NodeId),
    Hello(&'a Hello),
    Join(&'a JoinRequest),
    Places(&'a [Place]),
}

pub(crate) fn nonce() -> Bytes {
    Bytes::copy_from_slice(&rand::random::<[u8; 16]>())
}

impl JoinToken {
    /// A new random token.
    pub fn generate() -> Self {
        Self(format!("{:032x}{:032x}", rand::random::<u128>(), rand::random::<u128>()))
    }

    /// Reads a token as it stands in its file; `None` if the text is not one word of 32 to 256 ASCII characters.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        let fits = (TOKEN_BYTES_MIN..=TOKEN_BYTES_MAX).contains(&text.len());
        (fits && text.bytes().all(|byte| byte.is_ascii_graphic())).then(|| Self(text.to_owned()))
    }

    /// The secret itself.
    pub fn reveal(&self) -> &str {
        &self.0
    }

    pub(crate) fn prove(&self, challenge: &Challenge, claim: Claim<'_>) -> Bytes {
        Bytes::copy_from_slice(&self.mac(challenge, claim).finalize().into_bytes())
    }

    /// Checks a proof, in constant time.
    pub(crate) fn accepts(&self, challenge: &Challenge, claim: Claim<'_>, proof: &[u8]) -> bool {
        self.mac(challenge, claim).verify_slice(proof).is_ok()
    }

    fn mac(&self, challenge: &Challenge, claim: Claim<'_>) -> Hmac<Sha256> {
        let mut mac = Hmac::<Sha256>::new_from_slice(self.0.as_bytes()).expect("HMAC takes keys of any length");
        let mut add = |part: &[u8]| {
            mac.update(&(part.len() as u64).to_le_bytes());
            mac.update(part);
        };
        add(&challenge.caller);
        add(&challenge.listener);
        match claim {
            Claim::Listener(node) => add(format!("listener {}", node.0).as_bytes()),
            Claim::Hello(Hello { node, incarnation, to, rpc_addr, .. }) => {
                add(format!("hello {node} {incarnation} {to} {rpc_addr}").as_bytes());
            }
            Claim::Join(request) => {
                add(b"join");
                request
                    .node
                    .iter()
                    .flat_map(|node| [&node.store, &node.rpc_addr])
                    .for_each(|part| add(part.as_bytes()));
            }
            Claim::Places(places) => {
                add(b"places");
                for Place { node, incarnation, rpc_addr, .. } in places {
                    add(format!("{node} {incarnation} {rpc_addr}").as_bytes());
                }
            }
        }
        mac
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proof_serves_for_one_token_one_connection_and_one_claim() {
        let (token, challenge) = (JoinToken::generate(), Challenge { caller: nonce(), listener: nonce() });
        let hello = Hello { node: 1, to: 2, ..Hello::default() };
        let proof = token.prove(&challenge, Claim::Hello(&hello));
        assert!(token.accepts(&challenge, Claim::Hello(&hello), &proof));
        assert!(!JoinToken::generate().accepts(&challenge, Claim::Hello(&hello), &proof));
        assert!(!token.accepts(&Challenge { listener: nonce(), ..challenge.clone() }, Claim::Hello(&hello), &proof));
        assert!(!token.accepts(&challenge, Claim::Hello(&Hello { to: 3, ..hello.clone() }), &proof));
        assert!(!token.accepts(&challenge, Claim::Listener(NodeId(2)), &proof));
        assert!(!token.accepts(&challenge, Claim::Hello(&hello), b""));
    }

    #[test]
    fn a_token_is_one_long_word() {
        let token = JoinToken::generate();
        let read = JoinToken::parse(&format!("{}\n", token.reveal())).expect("a token");
        assert_eq!(read.reveal(), token.reveal());
        assert!(!format!("{token:?}").contains(token.reveal()));
        assert!(["", "short", &"a b".repeat(20), &"a".repeat(300)].iter().all(|text| JoinToken::parse(text).is_none()));
    }
}
