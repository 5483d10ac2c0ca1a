//! Makes the certificates of a cluster: an authority of its own, and one for each node.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use thiserror::Error;

use crate::options::is_name;
use crate::tls::NODE_NAME;

/// The file, beside `ca.pem`, in which [`issue_certificates`] keeps the key of the authority.
pub const CA_KEY_FILE: &str = "ca-key.pem";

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
    /// The authority has been replaced, and its key has not.
    #[error("{} is not the key of an authority in ca.pem: nodes would refuse its certificates", .0.display())]
    OtherKey(PathBuf),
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
/// If a file cannot be written, a name is invalid, or the key is not that of the authority.
pub fn issue_certificates(directory: &Path, nodes: &[String]) -> Result<Vec<PathBuf>, CertificateError> {
    if let Some(wrong) = nodes.iter().find(|node| !is_name(node)) {
        return Err(CertificateError::Name(wrong.clone()));
    }
    fs::create_dir_all(directory).map_err(file(directory))?;
    let (certificate, key) = (directory.join("ca.pem"), directory.join(CA_KEY_FILE));
    let mut written = Vec::new();
    if !certificate.exists() && !key.exists() {
        write(&key, &KeyPair::generate()?.serialize_pem(), &mut written)?;
    }
    let signs = KeyPair::from_pem(&fs::read_to_string(&key).map_err(file(&key))?)?;
    if !certificate.exists() {
        write(&certificate, &authority().self_signed(&signs)?.pem(), &mut written)?;
    }
    if !has_key(&fs::read(&certificate).map_err(file(&certificate))?, &signs) {
        return Err(CertificateError::OtherKey(key));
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

/// Whether a certificate in a PEM file contains this public key.
fn has_key(pem: &[u8], pair: &KeyPair) -> bool {
    let public = pair.public_key_raw();
    CertificateDer::pem_slice_iter(pem).flatten().any(|der| der.windows(public.len()).any(|it| it == public))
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

#[cfg(test)]
#[test]
fn the_key_of_a_former_authority_signs_only_while_that_is_trusted() {
    let [old, new] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let issue = |directory: &Path| issue_certificates(directory, &["a".to_owned()]);
    let [former, next] = [old.path(), new.path()].map(|directory| {
        issue(directory).unwrap();
        fs::read_to_string(directory.join("ca.pem")).unwrap()
    });
    fs::write(old.path().join("ca.pem"), format!("{next}{former}")).unwrap();
    issue(old.path()).unwrap();
    fs::write(old.path().join("ca.pem"), next).unwrap();
    assert!(matches!(issue(old.path()), Err(CertificateError::OtherKey(_))));
}
