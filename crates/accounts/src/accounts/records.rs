//! The stored records of accounts: users, names, roles, logins and API keys. Store keys and field
//! names are those of existing servers, where these have them.

use std::fmt;
use std::net::IpAddr;

use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};
use uuid::Uuid;

use super::validation::fold_name;
use base::UserId;
use identity::AccountError;
use store::{Command, Condition, Expiry, Value, View};

/// A user, at `auth:user:{id}`.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct User {
    /// Its id.
    pub id: UserId,
    /// Its name, with the letter case of its registration.
    pub username: String,
    /// The bcrypt hash of the password.
    pub(super) password_hash: String,
    /// Always empty: the bcrypt hash contains the salt.
    #[serde(default)]
    pub(super) salt: String,
    /// Creation time, in milliseconds since the Unix epoch.
    pub created_at: u64,
    /// Data of the application.
    #[serde(default)]
    pub metadata: Map<String, Json>,
    /// The current token generation. Tokens of earlier ones are revoked.
    #[serde(default)]
    pub generation: u64,
    /// Whether the user cannot log in.
    #[serde(default)]
    pub disabled: bool,
}

impl User {
    /// Begins the next token generation. A counter would repeat one that a restore has lost.
    pub(super) fn revoke_tokens(&mut self, now_ms: u64) {
        self.generation = self.generation.saturating_add(1).max(now_ms);
    }
}

impl fmt::Debug for User {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("User").field("id", &self.id).field("username", &self.username).finish_non_exhaustive()
    }
}

/// A role, at `rbac:role:{name}`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Role {
    /// Its name.
    pub name: String,
    /// Its grants, such as `kv:get` or `kv:*`.
    pub permissions: Vec<String>,
    /// What the role is for.
    #[serde(default)]
    pub description: String,
}

/// A login, at `auth:refresh:{sid}`. Only the hash of its current refresh token is stored.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LoginRecord {
    pub(super) user: UserId,
    /// SHA-256 of the refresh token's secret, in hexadecimal digits.
    pub(super) hash: String,
    /// The key of the MAC in each refresh token of this login. It tells a replaced token from a
    /// forged one.
    pub(super) mac_key: String,
    pub(super) generation: u64,
    pub(super) created_at: u64,
    /// When its refresh token was replaced recently, in milliseconds since the Unix epoch, the
    /// latest time last; and from which network.
    #[serde(default)]
    pub(super) refreshed: Vec<u64>,
    #[serde(default)]
    pub(super) refreshed_from: Option<IpAddr>,
    /// SHA-256 of the idempotency key of the last refresh.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) idempotency_hash: Option<String>,
}

/// An API key, at `auth:key:{id}`. Only its hash is stored.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ApiKey {
    /// Its id.
    pub id: Uuid,
    /// Its owner.
    pub user: UserId,
    /// Its name, chosen by the owner.
    pub name: String,
    /// SHA-256 of its secret, in hexadecimal digits.
    pub(super) hash: String,
    /// Its scopes: they restrict the permissions of the owner and never add any.
    pub scopes: Vec<String>,
    /// Creation time, in milliseconds since the Unix epoch.
    pub created_at: u64,
    /// Expiry time, in milliseconds since the Unix epoch; 0 is never.
    pub expires_at: u64,
}

/// An API key, without its secret. Times are in milliseconds since the Unix epoch.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "ApiKey")]
pub struct ApiKeySummary {
    /// Its id.
    pub id: String,
    /// Its owner.
    #[schemars(with = "String")]
    pub user_id: UserId,
    /// Its name, chosen by the owner.
    pub name: String,
    /// Its scopes.
    pub scopes: Vec<String>,
    /// Creation time.
    pub created_at: u64,
    /// Expiry time; null is never.
    pub expires_at: Option<u64>,
}

impl ApiKey {
    /// Describes the key without its secret.
    pub fn about(&self) -> ApiKeySummary {
        ApiKeySummary {
            id: self.id.simple().to_string(),
            user_id: self.user,
            name: self.name.clone(),
            scopes: self.scopes.clone(),
            created_at: self.created_at,
            expires_at: Some(self.expires_at).filter(|at| *at != 0),
        }
    }
}

/// A user, without secrets.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "User")]
pub struct UserSummary {
    /// Its id.
    #[schemars(with = "String")]
    pub id: UserId,
    /// Its name.
    pub username: String,
    /// Its roles.
    pub roles: Vec<String>,
    /// Creation time, in milliseconds since the Unix epoch.
    pub created_at: u64,
    /// Whether the user cannot log in.
    pub disabled: bool,
    /// Data of the application.
    pub metadata: Map<String, Json>,
}

pub(super) fn user_key(id: UserId) -> Vec<u8> {
    format!("{USERS}{id}").into_bytes()
}

pub(super) fn username_key(name: &str) -> Vec<u8> {
    format!("auth:username:{}", fold_name(name)).into_bytes()
}

/// The store key that marks a name as used for the administrator of the configuration.
pub(super) fn bootstrap_key(name: &str) -> Vec<u8> {
    format!("auth:bootstrap:{}", fold_name(name)).into_bytes()
}

pub(super) fn networks_key(name: &str) -> Vec<u8> {
    format!("auth:networks:{}", fold_name(name)).into_bytes()
}

pub(super) fn roles_of_key(id: UserId) -> Vec<u8> {
    format!("{ROLES_OF}{id}").into_bytes()
}

pub(super) fn role_key(name: &str) -> Vec<u8> {
    format!("{ROLES}{name}").into_bytes()
}

pub(super) fn login_key(sid: Uuid) -> Vec<u8> {
    format!("auth:refresh:{}", sid.simple()).into_bytes()
}

pub(super) fn api_key_key(id: Uuid) -> Vec<u8> {
    format!("{API_KEYS}{}", id.simple()).into_bytes()
}

/// The key prefix of the list of a user's API keys; their ids follow.
pub(super) fn api_keys_of(user: UserId) -> String {
    format!("auth:keys-of:{user}:")
}

/// The store key that marks a token or a login as revoked.
pub(super) fn revoked_key(id: Uuid) -> Vec<u8> {
    format!("{REVOKED}{}", id.simple()).into_bytes()
}

pub(super) const USERS: &str = "auth:user:";
pub(super) const ROLES: &str = "rbac:role:";
pub(super) const ROLES_OF: &str = "rbac:user_roles:";
pub(super) const API_KEYS: &str = "auth:key:";
pub(super) const REVOKED: &str = "auth:revoked:";

/// Reads the record under a key, with its version; `None` and 0 if there is none.
pub(super) fn read<T: DeserializeOwned>(view: &View, key: &[u8]) -> Result<(Option<T>, u64), AccountError> {
    let Some(entry) = view.get(key) else { return Ok((None, 0)) };
    let damaged = |_| AccountError::Damaged(String::from_utf8_lossy(key).into_owned());
    Ok((Some(serde_json::from_slice(entry.value.as_bytes()).map_err(damaged)?), entry.version))
}

/// A command that writes a record.
pub(super) fn put<T: Serialize>(key: Vec<u8>, record: &T) -> Command {
    put_until(key, record, Expiry::Never)
}

/// A command that writes a record with an expiry time.
pub(super) fn put_until<T: Serialize>(key: Vec<u8>, record: &T, expiry: Expiry) -> Command {
    // These types can always be serialized.
    let value = Value::json(serde_json::to_vec(record).unwrap_or_default());
    Command::Set { key: key.into(), value, condition: Condition::Always, expiry }
}

/// Whether a user exists and is not disabled.
pub(crate) fn is_active(view: &View, user: UserId) -> bool {
    matches!(read::<User>(view, &user_key(user)), Ok((Some(user), _)) if !user.disabled)
}
