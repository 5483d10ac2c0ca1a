//! Accounts in the store: users, roles and API keys, the signing keys of tokens, and the
//! tamper-evident audit log. What a caller is, and the tokens themselves, are in [`identity`]. This
//! crate opens no sockets and does not know what a session consists of.

mod accounts;
mod audit;
mod error;
mod options;
mod ring;

pub use accounts::{
    AccountOptions, Accounts, ApiKey, ApiKeySummary, GrantedBy, LoginResult, NewUser, OpenAccountsError,
    PermissionExplanation, Requirement, Role, User, UserSummary,
};
pub use audit::{
    AuditCaller, AuditEntry, AuditLog, AuditRecord, AuditVerification, AuditVerifyError,
    verify as verify_audit,
};
pub use error::{KeyRingError, StoreFailure};
pub use options::TokenOptions;
pub use ring::KeyRing;
