//! The answers of `auth:*`, `users:*`, `roles:*`, `audit:*`, `token:*` and `limits:*`. Users,
//! roles, keys and records of the audit log are types of the accounts.

use serde::Deserialize;

use accounts::{ApiKeySummary, AuditRecord, AuditVerification, PermissionExplanation, Role, UserSummary};
use identity::TokenKeySummary;

answers! {
    /// An account that was registered.
    #[derive(Deserialize)]
    Registered {
        user_id: String,
        username: String,
    }
    /// A login with its tokens. Lifetimes are in seconds.
    #[derive(Deserialize)]
    Tokens {
        user_id: String,
        username: String,
        roles: Vec<String>,
        access_token: String,
        expires_in: u64,
        refresh_token: String,
        refresh_expires_in: u64,
    }
    /// The caller.
    #[derive(Deserialize)]
    Me {
        user_id: String,
        username: String,
        roles: Vec<String>,
        permissions: Vec<String>,
        /// What an API key restricts them to; null without one.
        scopes: Option<Vec<String>>,
        /// When the credential expires, in milliseconds since the Unix epoch; null is never.
        expires_at: Option<u64>,
    }
    /// A new API key.
    NewApiKey {
        #[serde(flatten)]
        about: ApiKeySummary,
        /// The secret. It is shown only here.
        key: String,
    }
    ApiKeys {
        keys: Vec<ApiKeySummary>,
    }
    Revoked {
        revoked: bool,
    }
    /// Why a user may call a method, or not.
    #[derive(Deserialize)]
    Explanation {
        user: String,
        method: String,
        #[serde(flatten)]
        why: PermissionExplanation,
    }
    #[derive(Deserialize)]
    Users {
        users: Vec<UserSummary>,
        cursor: Option<String>,
    }
    UserRoles {
        roles: Vec<String>,
    }
    #[derive(Deserialize)]
    Roles {
        roles: Vec<Role>,
    }
    #[derive(Deserialize)]
    AuditRecords {
        records: Vec<AuditRecord>,
        /// `before` of the next page; null at the end.
        before: Option<u64>,
    }
    #[derive(Deserialize)]
    AuditVerified {
        intact: bool,
        log?: Option<AuditVerification>,
        problem?: Option<String>,
    }
    #[derive(Deserialize)]
    TokenKeys {
        keys: Vec<TokenKeySummary>,
    }
    #[derive(Deserialize)]
    TokenRotated {
        key: TokenKeySummary,
    }
    LimitReset {
        reset: bool,
    }
}

impl<E: std::fmt::Display> From<Result<AuditVerification, E>> for AuditVerified {
    fn from(verified: Result<AuditVerification, E>) -> Self {
        match verified {
            Ok(log) => Self { intact: true, log: Some(log), problem: None },
            Err(error) => Self { intact: false, log: None, problem: Some(error.to_string()) },
        }
    }
}
