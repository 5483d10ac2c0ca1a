//! Errors of the key ring, and of the store below accounts.

use thiserror::Error;

use identity::AccountError;
use store::{CommandError, StoreError};

/// Why the token keys cannot be read or changed.
#[derive(Debug, Error)]
pub enum KeyRingError {
    /// The stored keys cannot be parsed.
    #[error("the stored token keys are damaged")]
    Damaged(#[source] serde_json::Error),
    /// The store failed to write the keys.
    #[error("the token keys cannot be written")]
    Store(#[from] StoreError),
    /// The store refused the commit, or concurrent rotations kept conflicting.
    #[error("the token keys cannot be written: {0}")]
    Refused(String),
    /// The signing key comes from `tokens.key`.
    #[error("the signing key is set by the configuration: change tokens.key and restart the server")]
    Configured,
    /// The operating system returns no random bytes.
    #[error("the operating system returned no random bytes for a new key")]
    Random,
}

/// A failure of the store, on its way to the error of an operation.
#[derive(Debug)]
pub struct StoreFailure(pub StoreError);

impl From<StoreFailure> for AccountError {
    fn from(StoreFailure(error): StoreFailure) -> Self {
        match error {
            StoreError::DiskFull(_) => Self::DiskFull,
            StoreError::Refused(full @ CommandError::DiskNearlyFull) => {
                Self::DiskNearlyFull(full.to_string())
            }
            StoreError::OutcomeUnknown => Self::OutcomeUnknown,
            StoreError::Refused(refusal) => Self::Limit(refusal.to_string()),
            other => Self::Store(Box::new(other)),
        }
    }
}

impl From<StoreFailure> for StoreError {
    fn from(StoreFailure(error): StoreFailure) -> Self {
        error
    }
}
