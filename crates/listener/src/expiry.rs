//! Certificate expiry: a server works with an expired certificate, and only its clients notice.

use std::fmt;
use std::time::Duration;

use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::UnixTime;
use rustls::server::ParsedCertificate;
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, Error, RootCertStore};

const DAY_S: u64 = 86_400;

/// When a certificate expires (`notAfter`), in whole days from now.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CertificateExpiry {
    /// It is valid for so many more days.
    In(u64),
    /// It has been expired for so many days.
    Since(u64),
}

impl CertificateExpiry {
    /// Reads the first certificate of a chain. `None` if it cannot be parsed.
    pub fn of(key: &CertifiedKey) -> Option<Self> {
        let certificate = key.end_entity_cert().and_then(ParsedCertificate::try_from).ok()?;
        // rustls exposes `notAfter` only in the error for an expired certificate.
        let (roots, never) = (RootCertStore::empty(), UnixTime::since_unix_epoch(Duration::MAX));
        let verified = verify_server_cert_signed_by_trust_anchor(&certificate, &roots, &[], never, &[]);
        let Err(Error::InvalidCertificate(CertificateError::ExpiredContext { not_after, .. })) = verified
        else {
            return None;
        };
        let (end_s, now_s) = (not_after.as_secs(), UnixTime::now().as_secs());
        let days = end_s.abs_diff(now_s) / DAY_S;
        Some(if end_s < now_s { Self::Since(days) } else { Self::In(days) })
    }
}

impl fmt::Display for CertificateExpiry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::In(0..2) => f.write_str("expires in less than 2 days"),
            Self::In(days) => write!(f, "expires in {days} days"),
            Self::Since(0..2) => f.write_str("has expired"),
            Self::Since(days) => write!(f, "expired {days} days ago"),
        }
    }
}
