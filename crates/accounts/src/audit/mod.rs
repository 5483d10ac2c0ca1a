//! The audit log: who changed what, in a hash chain that reveals any later modification.
//!
//! A record is stored under `audit:log:` and its number, and contains the SHA-256 of the bytes of
//! the one before. `audit:head` has the last number and hash. A record is written in the same
//! commit as the change that it describes, so neither exists without the other. Records contain no
//! secrets: callers choose what is recorded.
//!
//! The store holds the latest records. Older ones are in sealed segments, files of the store's
//! archive, and are deleted by age alone, however many records are written. The hash chain covers
//! both.

mod chain;
mod config_change;
mod head;
mod lock;
mod maintenance;
mod record;
mod rollback;
mod segments;
mod verify;

pub use chain::AuditLog;
pub(crate) use lock::LockMode;
pub use record::{AuditCaller, AuditEntry, AuditRecord};
pub use verify::{AuditVerification, AuditVerifyError, verify};

/// The key prefix of records; their number follows in 20 digits.
const LOG: &[u8] = b"audit:log:";
/// The key of the head: the last number and its hash, and where store and segments begin.
const HEAD: &[u8] = b"audit:head";

/// The store key of a record.
fn key_of(number: u64) -> Vec<u8> {
    [LOG, format!("{number:020}").as_bytes()].concat()
}
