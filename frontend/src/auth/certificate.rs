//! What authentication reads from X.509 certificates, with x509-parser: the subject's name, the version, the expiry and the
//! signature algorithm.
//!
//! Does not: verify them; TLS has done that.

use x509_parser::{
    asn1_rs::{Any, Class, FromDer},
    certificate::X509Certificate,
    parse_x509_certificate,
};

/// Signature algorithms whose hash function `tls-server-end-point` (RFC 5929) defines and clients agree on.
const BINDABLE_SIGNATURES: [&str; 8] = [
    "1.2.840.113549.1.1.4",  // md5WithRSAEncryption
    "1.2.840.113549.1.1.5",  // sha1WithRSAEncryption
    "1.2.840.113549.1.1.11", // sha256WithRSAEncryption
    "1.2.840.113549.1.1.12", // sha384WithRSAEncryption
    "1.2.840.113549.1.1.13", // sha512WithRSAEncryption
    "1.2.840.10045.4.3.2",   // ecdsa-with-SHA256
    "1.2.840.10045.4.3.3",   // ecdsa-with-SHA384
    "1.2.840.10045.4.3.4",   // ecdsa-with-SHA512
];

fn parse(der: &[u8]) -> Option<X509Certificate<'_>> {
    parse_x509_certificate(der).ok().map(|(_, certificate)| certificate)
}

/// The first common name of a certificate's (DER) subject. Empty without one that is UTF-8: no role has that name.
pub(super) fn common_name(der: &[u8]) -> String {
    let Some(certificate) = parse(der) else { return String::new() };
    let name = certificate.subject().iter_common_name().next();
    // The raw bytes, as in PostgreSQL: `as_str` refuses string types such as TeletexString.
    name.and_then(|name| std::str::from_utf8(name.as_slice()).ok()).unwrap_or_default().to_owned()
}

/// When a certificate (DER) expires, in seconds since 1970.
pub(crate) fn expiry(der: &[u8]) -> Option<i64> {
    Some(parse(der)?.validity().not_after.timestamp())
}

/// Whether a certificate (DER) is of X.509 version 1: its signed part does not begin with the tagged version field. The
/// rest is not parsed, so the remedy is named whatever else is wrong with the certificate.
pub(crate) fn is_version_1(der: &[u8]) -> bool {
    let signed = first_element(der).and_then(|certificate| first_element(certificate.data));
    signed.and_then(|signed| first_element(signed.data)).is_some_and(|field| field.class() != Class::ContextSpecific)
}

fn first_element(der: &[u8]) -> Option<Any<'_>> {
    <Any<'_> as FromDer<'_>>::from_der(der).ok().map(|(_, element)| element)
}

/// Whether channel binding is defined for the signature algorithm of a certificate (DER).
pub(super) fn is_bindable(der: &[u8]) -> bool {
    let Some(certificate) = parse(der) else { return false };
    let algorithm = certificate.signature_algorithm.algorithm.to_id_string();
    BINDABLE_SIGNATURES.contains(&algorithm.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_signature_tells_whether_binding_is_defined() {
        for (algorithm, bindable) in [(&rcgen::PKCS_ECDSA_P384_SHA384, true), (&rcgen::PKCS_ED25519, false)] {
            let key = rcgen::KeyPair::generate_for(algorithm).expect("a key");
            let certificate = rcgen::CertificateParams::default().self_signed(&key).expect("a certificate");
            assert_eq!(is_bindable(certificate.der()), bindable);
            assert!(!is_version_1(certificate.der()));
        }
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
            assert_eq!((is_bindable(bytes), common_name(bytes)), (false, String::new()));
        }
    }
}
