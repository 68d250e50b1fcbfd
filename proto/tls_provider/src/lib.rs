//! The cryptography of every TLS connection that ShardDB makes or accepts.

use rustls::crypto::CryptoProvider;

/// The provider for a configuration of rustls.
#[expect(
    deprecated,
    reason = "it lacks post-quantum key exchange, as docs/security.md says; AWS-LC would lengthen the build"
)]
pub fn provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

/// Makes it the default of the process, for libraries that take no configuration. May be called again.
pub fn install() {
    let _installed_before = provider().install_default();
}
