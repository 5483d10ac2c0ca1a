//! Verification of the audit log: finds records that were changed, removed or added.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::chain::AuditLog;
use super::head::AuditHead;
use super::record::{AuditRecord, hash, no_hash};
use super::segments::Segments;
use super::{HEAD, LOG, key_of};
use store::{ArchiveFiles, View};

/// The result of a successful verification.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "AuditLog")]
pub struct AuditVerification {
    /// The number of records.
    pub records: u64,
    /// The number of the first record; earlier ones have expired.
    pub first: u64,
    /// The number of the last record.
    pub last: u64,
    /// The hash of the last record, in hexadecimal digits. A copy kept elsewhere proves later that
    /// nothing up to this record was changed.
    pub hash: String,
}

/// Why the verification failed.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum AuditVerifyError {
    /// The head is missing or unreadable.
    #[error("the head of the audit log (audit:head) is missing or unreadable")]
    Head,
    /// A record is missing.
    #[error("record {0} of the audit log is missing")]
    Missing(u64),
    /// A record is unreadable or has the wrong number.
    #[error("record {0} of the audit log is unreadable or has the wrong number")]
    Unreadable(u64),
    /// A record does not match the hash in the next one.
    #[error("record {0} of the audit log was changed: it does not match the hash in the next record")]
    Changed(u64),
    /// There is a record outside the range of the log.
    #[error("the audit log has a record outside its range: {0}")]
    Stray(String),
}

impl AuditLog {
    /// Verifies the hash chain of the whole log. Blocks.
    ///
    /// # Errors
    /// With the first inconsistency.
    pub fn verify(&self) -> Result<AuditVerification, AuditVerifyError> {
        let oldest = |view: &View| AuditHead::of(view).0.oldest();
        loop {
            let view = self.view();
            match verify(&view, &self.store().archive()) {
                // A segment has expired meanwhile.
                Err(_) if oldest(&self.view()) > oldest(&view) => {}
                verified => return verified,
            }
        }
    }
}

/// Verifies the log in a version of a store and in the segments of its archive. Blocks.
///
/// # Errors
/// With the first inconsistency.
pub fn verify(view: &View, archive: &ArchiveFiles) -> Result<AuditVerification, AuditVerifyError> {
    let mut keys = view.prefix(LOG).map(|(key, _)| key);
    if view.get(HEAD).is_none() && keys.next().is_none() {
        return Ok(AuditVerification { records: 0, first: 1, last: 0, hash: no_hash() });
    }
    let (head, version) = AuditHead::of(view);
    let ring = head.first > 0 && head.first <= head.number + 1;
    if version == 0 || head.number == 0 || !ring || head.oldest() > head.first {
        return Err(AuditVerifyError::Head);
    }
    let (first, last) = (key_of(head.first), key_of(head.number));
    let stray = view.prefix(LOG).map(|(key, _)| key).find(|key| **key < *first || **key > *last);
    if let Some(stray) = stray {
        return Err(AuditVerifyError::Stray(String::from_utf8_lossy(stray).into_owned()));
    }
    let oldest = head.oldest();
    let sealed = sealed(&Segments(archive.clone()), &head)?;
    if head.before.is_some() && sealed.is_some() && sealed != head.before {
        return Err(AuditVerifyError::Changed(head.first - 1));
    }
    let mut previous = head.before.clone().or_else(|| (head.first == 1).then(no_hash));
    for number in head.first..=head.number {
        let entry = view.get(&key_of(number)).ok_or(AuditVerifyError::Missing(number))?;
        let bytes = entry.value.as_bytes();
        let record: AuditRecord =
            serde_json::from_slice(bytes).map_err(|_| AuditVerifyError::Unreadable(number))?;
        if record.number != number {
            return Err(AuditVerifyError::Unreadable(number));
        }
        if previous.is_some_and(|previous| previous != record.previous) {
            return Err(AuditVerifyError::Changed(number.saturating_sub(1).max(1)));
        }
        previous = Some(hash(bytes));
    }
    if previous.as_deref() != Some(&head.hash) {
        return Err(AuditVerifyError::Changed(head.number));
    }
    let records = head.number - oldest + 1;
    Ok(AuditVerification { records, first: oldest, last: head.number, hash: head.hash })
}

/// Verifies the sealed segments. Returns the hash of their last record; `None` if there are none.
fn sealed(segments: &Segments, head: &AuditHead) -> Result<Option<String>, AuditVerifyError> {
    let (mut next, mut previous) = (head.oldest(), (head.oldest() == 1).then(no_hash));
    let found = segments.between(next, head.first).map_err(|_| AuditVerifyError::Missing(next))?;
    for segment in found {
        if segment.first != next {
            return Err(AuditVerifyError::Missing(next));
        }
        for (record, hash) in segments.read(segment)? {
            if previous.is_some_and(|previous| previous != record.previous) {
                return Err(AuditVerifyError::Changed(record.number.saturating_sub(1).max(1)));
            }
            previous = Some(hash);
        }
        next = segment.last + 1;
    }
    match next == head.first {
        true => Ok(previous.filter(|_| head.oldest() < head.first)),
        false => Err(AuditVerifyError::Missing(next)),
    }
}

#[cfg(test)]
#[path = "verify_tests.rs"]
mod tests;
