//! Errors of tokens, credentials and accounts.

use thiserror::Error;

/// Why a token was rejected. Clients receive [`TokenError::reason`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum TokenError {
    /// It is malformed, its signature is wrong, or it uses another algorithm.
    #[error("the token is malformed or its signature is wrong")]
    Invalid,
    /// It has expired.
    #[error("the token has expired")]
    Expired,
    /// The key that signed it is unknown or has expired.
    #[error("the token is signed with an unknown or expired key")]
    UnknownKey,
}

impl TokenError {
    /// The reason code on the wire and in metrics.
    pub fn reason(self) -> &'static str {
        match self {
            Self::Invalid => "invalid",
            Self::Expired => "expired",
            Self::UnknownKey => "unknown_key",
        }
    }
}

/// Why a token cannot be issued.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum TokenIssueError {
    /// It would be too long.
    #[error("the token would be {bytes} bytes long; tokens.bytes_max allows {limit}")]
    TooLarge {
        /// Its length, in bytes.
        bytes: usize,
        /// The limit, in bytes.
        limit: usize,
    },
    /// An application claim has a reserved name.
    #[error("the claim name \"{0}\" is reserved")]
    Reserved(String),
    /// There is no signing key, or the operating system returns no random bytes.
    #[error("the token cannot be signed")]
    Unsigned,
}

/// Why an account operation failed.
#[derive(Debug, Error)]
pub enum AccountError {
    /// A value is invalid: the name of the field, and why. Never quotes a secret.
    #[error("{0}: {1}")]
    Invalid(&'static str, String),
    /// The name is taken. Names are compared regardless of case.
    #[error("the name is taken")]
    NameTaken,
    /// The name or the password is wrong. The error does not say which.
    #[error("the name or the password is wrong")]
    WrongCredentials,
    /// There were too many failed logins.
    #[error("there were too many failed logins; try again later")]
    Throttled {
        /// Milliseconds until the next attempt is allowed.
        retry_after_ms: u64,
        /// The number of attempts that are allowed in a row.
        limit: u64,
    },
    /// Users cannot register themselves.
    #[error("registration is closed")]
    RegistrationClosed,
    /// The token or the API key is invalid.
    #[error("{0}")]
    Refused(AuthenticationError),
    /// The caller lacks this permission.
    #[error("the permission {0} is missing")]
    PermissionDenied(String),
    /// There is no such user, role or key.
    #[error("there is no such {0}")]
    NotFound(&'static str),
    /// The operation conflicts with the current state.
    #[error("{0}")]
    Conflict(&'static str),
    /// The user or the role has reached a limit.
    #[error("at most {limit} {what} are allowed")]
    TooMany {
        /// What the limit counts.
        what: &'static str,
        /// The limit.
        limit: usize,
    },
    /// The queue of passwords to be hashed is full, or a refresh kept conflicting.
    #[error("too many logins are waiting; try again in a moment")]
    Busy,
    /// The disk is full.
    #[error("the disk is full")]
    DiskFull,
    /// The rest of the disk is reserved. The text says what to do.
    #[error("{0}")]
    DiskNearlyFull(String),
    /// The disk has failed or the leader has changed before the change was confirmed.
    #[error("the outcome is unknown: the change may have been made")]
    OutcomeUnknown,
    /// The store failed to write the change.
    #[error("the store failed to write the change")]
    Store(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// The change exceeds a limit of the store.
    #[error("the store refused the change: {0}")]
    Limit(String),
    /// A stored record is unreadable.
    #[error("the stored record {0} is unreadable")]
    Damaged(String),
    /// A token cannot be signed, or a password cannot be hashed.
    #[error("a token cannot be signed, or a password cannot be hashed")]
    Internal,
}

/// Why a caller could not be authenticated.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum AuthenticationError {
    /// The token is invalid or has expired.
    #[error("{0}")]
    Token(TokenError),
    /// It was revoked: by a logout, a new password, or an administrator.
    #[error("the login was revoked")]
    Revoked,
    /// The refresh token was used before. Its login is revoked now.
    #[error("the refresh token was used before, so its login is revoked")]
    Reused,
    /// The API key is invalid or has expired.
    #[error("the API key is unknown, revoked or expired")]
    Key,
    /// The header contains no credential in the form `Bearer <token>`.
    #[error("the Authorization header must have the form \"Bearer <token>\"")]
    Header,
}

impl AuthenticationError {
    /// The reason code on the wire and in metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Token(refusal) => refusal.reason(),
            Self::Revoked => "revoked",
            Self::Reused => "reused",
            Self::Key => "invalid_key",
            Self::Header => "invalid_header",
        }
    }
}

impl From<AuthenticationError> for AccountError {
    fn from(refusal: AuthenticationError) -> Self {
        Self::Refused(refusal)
    }
}
