//! Makes the certificates of a cluster: an authority of its own, and one for each node.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use thiserror::Error;

use crate::options::is_name;
use crate::tls::NODE_NAME;

/// Why certificates could not be made.
#[derive(Debug, Error)]
pub enum CertificateError {
    /// A file cannot be read or written.
    #[error("{} cannot be accessed", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// The error of the operating system.
        #[source]
        source: io::Error,
    },
    /// A text cannot name a node.
    #[error("\"{0}\" is not a name of letters, digits, - _ and .")]
    Name(String),
    /// An existing key is not usable.
    #[error(transparent)]
    Certificate(#[from] rcgen::Error),
}

fn file(path: &Path) -> impl FnOnce(io::Error) -> CertificateError {
    let path = path.to_owned();
    move |source| CertificateError::File { path, source }
}

/// Writes `ca.pem`, and for each node `NAME.pem` and `NAME-key.pem`, to a directory. An authority
/// that is there already signs the new certificates. Returns the files that were written.
///
/// # Errors
/// If a file cannot be written, or a name cannot be used in a certificate.
pub fn issue_certificates(directory: &Path, nodes: &[String]) -> Result<Vec<PathBuf>, CertificateError> {
    if let Some(wrong) = nodes.iter().find(|node| !is_name(node)) {
        return Err(CertificateError::Name(wrong.clone()));
    }
    fs::create_dir_all(directory).map_err(file(directory))?;
    let (certificate, key) = (directory.join("ca.pem"), directory.join("ca-key.pem"));
    let mut written = Vec::new();
    if !certificate.exists() && !key.exists() {
        write(&key, &KeyPair::generate()?.serialize_pem(), &mut written)?;
    }
    let signs = KeyPair::from_pem(&fs::read_to_string(&key).map_err(file(&key))?)?;
    if !certificate.exists() {
        write(&certificate, &authority().self_signed(&signs)?.pem(), &mut written)?;
    }
    let authority = Issuer::new(authority(), signs);
    for node in nodes {
        let pair = KeyPair::generate()?;
        let signed = node_certificate(node)?.signed_by(&pair, &authority)?;
        write(&directory.join(format!("{node}-key.pem")), &pair.serialize_pem(), &mut written)?;
        write(&directory.join(format!("{node}.pem")), &signed.pem(), &mut written)?;
    }
    Ok(written)
}

fn authority() -> CertificateParams {
    let mut authority = CertificateParams::default();
    authority.distinguished_name.push(DnType::CommonName, "Helios cluster");
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    authority.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::DigitalSignature];
    authority
}

fn node_certificate(name: &str) -> Result<CertificateParams, rcgen::Error> {
    let mut node = CertificateParams::new([name.to_owned(), NODE_NAME.to_owned()])?;
    node.distinguished_name.push(DnType::CommonName, name);
    node.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    Ok(node)
}

/// Writes a file that only its owner can read.
fn write(path: &Path, text: &str, written: &mut Vec<PathBuf>) -> Result<(), CertificateError> {
    store::disk::write_atomically(path, text.as_bytes()).map_err(file(path))?;
    written.push(path.to_owned());
    Ok(())
}
