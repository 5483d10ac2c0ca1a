//! The traits by which sockets and HTTP use accounts and token keys.

use std::fmt::Debug;
use std::future::Future;
use std::pin::Pin;

use super::error::{AccountError, TokenError, TokenIssueError};
use super::keys::KeyEpoch;
use super::principal::Principal;
use super::state_token::{IssuedToken, StateClaims, StateToken};
use base::UserId;

/// A future that runs on the thread that created it.
pub type LocalBoxFuture<T> = Pin<Box<dyn Future<Output = T>>>;

/// Authenticates callers.
pub trait Authenticator: Send + Sync + Debug {
    /// The principal of callers without a credential.
    fn anonymous(&self) -> Principal;

    /// Authenticates an access token.
    ///
    /// # Errors
    /// If it is invalid, was revoked or has expired.
    fn authenticate_token(&self, token: &str) -> Result<Principal, AccountError>;

    /// Authenticates an API key.
    ///
    /// # Errors
    /// If it is invalid, was revoked or has expired.
    fn authenticate_api_key(&self, key: &str) -> Result<Principal, AccountError>;

    /// Checks a principal again and returns it with its current permissions. Its credential may
    /// have expired within the grace period.
    ///
    /// # Errors
    /// If its credential is no longer valid.
    fn revalidate(&self, principal: &Principal) -> Result<Principal, AccountError>;

    /// Like [`Authenticator::revalidate`], but accepts a credential that has expired.
    ///
    /// # Errors
    /// If its credential was revoked.
    fn revalidate_expired(&self, principal: &Principal) -> Result<Principal, AccountError>;

    /// Whether an account exists and is not disabled.
    fn is_active(&self, user: UserId) -> bool;

    /// How long a connection stays open after its access token has expired, in milliseconds.
    fn grace_ms(&self) -> u64;

    /// Calls `notify` for each change that may affect open sessions, until the server stops.
    /// Equal changes that happen while it runs are reported once.
    fn watch_changes(&self, notify: Box<dyn Fn(AccountChange) -> LocalBoxFuture<()>>) -> LocalBoxFuture<()>;
}

/// A change that may affect what open sessions are allowed to do.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum AccountChange {
    /// A user has changed, or its roles, API keys or revoked tokens.
    User(UserId),
    /// The grants of a role have changed.
    Role(String),
    /// Anything may have changed.
    All,
}

/// Issues and verifies state tokens.
pub trait StateTokens: Send + Sync + Debug {
    /// Issues a state token.
    ///
    /// # Errors
    /// If it would be too long, or an application claim has a reserved name.
    fn issue(&self, token: &StateToken) -> Result<IssuedToken, TokenIssueError>;

    /// Verifies a state token and returns its claims.
    ///
    /// # Errors
    /// If it is invalid or has expired.
    fn verify(&self, token: &str) -> Result<StateClaims, TokenError>;

    /// The lifetime of a state token, in milliseconds.
    fn lifetime_ms(&self) -> u64;

    /// The epoch of the signing keys.
    fn key_epoch(&self) -> KeyEpoch;
}
