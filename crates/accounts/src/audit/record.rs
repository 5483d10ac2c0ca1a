//! The records of the audit log.

use std::borrow::Cow;
use std::net::IpAddr;

use data_encoding::HEXLOWER;
use ring::digest::{SHA256, digest};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::accounts::{is_active, is_administrator};
use base::UserId;
use identity::Principal;
use store::View;

/// Who performed an action, and from where.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AuditCaller {
    /// Its name; null if it has none.
    pub name: Option<String>,
    /// Its account.
    #[schemars(with = "Option<String>")]
    pub user: Option<UserId>,
    /// Its address.
    #[schemars(with = "Option<String>")]
    pub address: Option<IpAddr>,
    /// The transport: "socket", "rest", "demo", "cli" or "server".
    pub face: Cow<'static, str>,
    /// The id of the request.
    pub request_id: Option<String>,
}

impl AuditCaller {
    /// The command line on the server's own machine.
    pub fn cli() -> Self {
        Self { face: Cow::Borrowed("cli"), ..Self::default() }
    }

    /// The server itself.
    pub fn server() -> Self {
        Self { face: Cow::Borrowed("server"), ..Self::default() }
    }

    /// Whether it is the server, its command line, or a user with all permissions.
    pub(super) fn is_administrative(&self, view: &View) -> bool {
        matches!(&*self.face, "server" | "cli") || self.user.is_some_and(|user| is_administrator(view, user))
    }

    /// Whether its account was disabled or deleted, as of this version of the store.
    pub fn is_deactivated(&self, view: &View) -> bool {
        self.user.is_some_and(|user| !is_active(view, user))
    }

    /// The same caller, with the name and the account of the user who has just logged in.
    #[must_use]
    pub fn named(&self, name: &str, user: UserId) -> Self {
        Self { name: Some(name.to_owned()), user: Some(user), ..self.clone() }
    }

    /// A caller with the name and the account of a principal.
    #[must_use]
    pub fn of(principal: &Principal) -> Self {
        Self { name: principal.name().map(str::to_owned), user: principal.user(), ..Self::default() }
    }
}

/// An action to be recorded.
#[derive(Clone, PartialEq, Debug)]
pub struct AuditEntry {
    /// The action, such as "user.create".
    pub action: &'static str,
    /// Its target, such as "user:ann".
    pub target: String,
    /// The state before, without secrets.
    pub before: Option<Value>,
    /// The state after, without secrets.
    pub after: Option<Value>,
    /// Whether the action succeeded.
    pub done: bool,
}

impl AuditEntry {
    /// An action that succeeded.
    pub fn done(action: &'static str, target: impl Into<String>) -> Self {
        Self { action, target: target.into(), before: None, after: None, done: true }
    }

    /// An action that failed.
    pub fn failed(action: &'static str, target: impl Into<String>) -> Self {
        Self { done: false, ..Self::done(action, target) }
    }

    /// Adds the state before and after the action.
    #[must_use]
    pub fn with_change(self, before: Option<Value>, after: Option<Value>) -> Self {
        Self { before, after, ..self }
    }
}

/// A record as it is stored and returned.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct AuditRecord {
    /// Its number, counted from 1.
    pub number: u64,
    /// Time of the action, in milliseconds since the Unix epoch.
    pub at: u64,
    /// Who performed it.
    pub caller: AuditCaller,
    /// The action, such as "user.create".
    pub action: Cow<'static, str>,
    /// Its target, such as "user:ann".
    pub target: String,
    /// Whether the action succeeded.
    pub done: bool,
    /// The state before.
    pub before: Option<Value>,
    /// The state after.
    pub after: Option<Value>,
    /// The hash of the previous record, in hexadecimal digits; 64 zeros in the first one.
    pub previous: String,
}

/// The previous hash in the first record.
pub(super) fn no_hash() -> String {
    "0".repeat(64)
}

/// The SHA-256 hash of a record as it is stored.
pub(super) fn hash(bytes: &[u8]) -> String {
    HEXLOWER.encode(digest(&SHA256, bytes).as_ref())
}
