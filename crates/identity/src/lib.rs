//! Identity: who a caller is, what it may do, and the tokens that prove it. Pure: keys and times
//! are arguments, and nothing is stored.
//!
//! `principal` is the authenticated caller, `permission` matches permissions against grants. `keys`
//! and `signing` are the signing keys of tokens and their use; `state_token` is the token for
//! session resumption, `access_token` the one that identifies a user. `authenticator` is what the
//! wire side needs of accounts and keys.

mod access_token;
mod authenticator;
mod error;
mod keys;
mod permission;
mod principal;
mod signing;
mod state_token;
mod token_header;

pub use access_token::{AccessClaims, is_access_token};
pub use authenticator::{AccountChange, Authenticator, LocalBoxFuture, StateTokens};
pub use error::{AccountError, AuthenticationError, TokenError, TokenIssueError};
pub use keys::{KeyEpoch, TokenKey, TokenKeySet, TokenKeySummary};
pub use permission::{EVERYTHING, grants, is_grant};
pub use principal::{Account, Principal, Proof};
pub use signing::install as install_signatures;
pub use state_token::{IssuedToken, StateClaims, StateToken};
