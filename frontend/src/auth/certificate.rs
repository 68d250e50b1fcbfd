//! What authentication takes from certificates: whom that of a client names, and a hash of the server's.
//!
//! The hash binds a password's proof to its connection (`tls-server-end-point`, RFC 5929). Who stands between client and server
//! shows another certificate, and cannot pass the proof on.
//!
//! Does not: verify them; TLS has done that.

use sha2::{Digest, Sha256, Sha384, Sha512};

/// Object identifiers of signatures by RSA and ECDSA, but for their last number.
const RSA: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x01];
const ECDSA: &[u8] = &[0x2a, 0x86, 0x48, 0xce, 0x3d, 0x04, 0x03];

/// Object identifier of a common name.
const COMMON_NAME: &[u8] = &[0x55, 0x04, 0x03];
/// Tag of a certificate's version, which the first one may lack.
const VERSION: u8 = 0xa0;
/// What stands between the version and the subject (RFC 5280): serial number, algorithm, issuer, validity.
const BEFORE_SUBJECT: usize = 4;

/// The first common name of a certificate's (DER) subject. Empty without one that is UTF-8: no role has that name.
pub(super) fn common_name(certificate: &[u8]) -> String {
    let name = || {
        let (signed, _) = element(element(certificate)?.0)?;
        let subject = elements(signed).nth(BEFORE_SUBJECT + usize::from(signed.first() == Some(&VERSION)))?;
        let mut attributes = elements(subject).flat_map(elements).filter_map(element);
        let (_, value) = attributes.find(|(identifier, _)| *identifier == COMMON_NAME)?;
        std::str::from_utf8(element(value)?.0).ok()
    };
    name().unwrap_or_default().to_owned()
}

/// Whether a certificate (DER) is of X.509 version 1: it names no version.
pub(crate) fn is_version_1(certificate: &[u8]) -> bool {
    let signed = element(certificate).and_then(|(inside, _)| element(inside));
    signed.and_then(|(signed, _)| signed.first()).is_some_and(|tag| *tag != VERSION)
}

/// The hash of a certificate (DER) by the algorithm of its signature. `None` where the standard knows none.
pub(crate) fn end_point(certificate: &[u8]) -> Option<Vec<u8>> {
    let (inside, _) = element(certificate)?;
    let (_signed, rest) = element(inside)?;
    let (algorithm, _) = element(rest)?;
    let (identifier, _) = element(algorithm)?;
    let (last, family) = identifier.split_last()?;
    match (family, last) {
        // MD5 and SHA-1 count as SHA-256.
        (RSA, 4 | 5 | 11) | (ECDSA, 2) => Some(Sha256::digest(certificate).to_vec()),
        (RSA, 12) | (ECDSA, 3) => Some(Sha384::digest(certificate).to_vec()),
        (RSA, 13) | (ECDSA, 4) => Some(Sha512::digest(certificate).to_vec()),
        _ => None,
    }
}

/// Contents of the elements of some DER.
fn elements(der: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::successors(element(der), |(_, rest)| element(rest)).map(|(content, _)| content)
}

/// Content of the first element of some DER, and what follows it.
fn element(der: &[u8]) -> Option<(&[u8], &[u8])> {
    let (_tag, rest) = der.split_first()?;
    let (first, rest) = rest.split_first()?;
    let short = usize::from(first & 0x7f);
    if first & 0x80 == 0 {
        return rest.split_at_checked(short);
    }
    let (length, rest) = rest.split_at_checked(short).filter(|_| short <= 4)?;
    let length = length.iter().fold(0, |length, byte| (length << 8) | usize::from(*byte));
    rest.split_at_checked(length)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_signature_tells_the_hash() {
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P384_SHA384).expect("a key");
        let parameters = rcgen::CertificateParams::new(vec!["localhost".to_owned()]).expect("a name");
        let certificate = parameters.self_signed(&key).expect("a certificate");
        let found = end_point(certificate.der()).expect("a known signature");
        assert_eq!(found, Sha384::digest(certificate.der()).to_vec());
    }

    #[test]
    fn the_common_name_is_found_among_other_parts_of_the_subject() {
        let mut parameters = rcgen::CertificateParams::default();
        parameters.distinguished_name = rcgen::DistinguishedName::new();
        parameters.distinguished_name.push(rcgen::DnType::OrganizationName, "shop");
        let key = rcgen::KeyPair::generate().expect("a key");
        assert_eq!(common_name(parameters.self_signed(&key).expect("a certificate").der()), "");
        parameters.distinguished_name.push(rcgen::DnType::CommonName, "bért");
        assert_eq!(common_name(parameters.self_signed(&key).expect("a certificate").der()), "bért");
    }

    #[test]
    fn what_is_no_certificate_has_no_hash() {
        for bytes in [&b""[..], b"\x30", b"\x30\x84\xff\xff\xff\xff", b"\x30\x89\x01", b"\x30\x03\x30\x01\x05"] {
            assert_eq!((end_point(bytes), common_name(bytes)), (None, String::new()));
        }
    }
}
