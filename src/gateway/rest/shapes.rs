//! Request and response bodies, with the names and units of existing servers, as described by the
//! OpenAPI document.

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use utoipa::ToSchema;

use crate::api::Encoding;

/// An error response, the same for all routes.
#[derive(Serialize, ToSchema)]
pub(super) struct ErrorAnswer {
    /// Always "error".
    status: String,
    error: ErrorBody,
    meta: Meta,
}

/// The error.
#[derive(Serialize, ToSchema)]
pub(super) struct ErrorBody {
    /// A code of the error table, such as PERMISSION_DENIED.
    code: String,
    /// A message for people.
    message: String,
    /// Details for programs: an object, or for VALIDATION_ERROR a list of `{field, message}`.
    details: Option<Json>,
}

/// Metadata of a response.
#[derive(Serialize, ToSchema)]
pub(super) struct Meta {
    /// When the response was written.
    #[schema(format = DateTime)]
    timestamp: String,
    /// The id of the request, as in X-Request-Id.
    request_id: String,
    /// The version of the envelope.
    version: String,
    /// Where a page of a list ends.
    page: Option<PageInfo>,
}

/// A page of a list.
#[derive(Serialize, ToSchema)]
pub(super) struct PageInfo {
    /// The most items that were asked for; null for the default.
    limit: Option<u64>,
    /// The parameter `cursor` for the next page; null after the last one.
    next_cursor: Option<String>,
    /// How many items there are in all.
    total: u64,
}

/// A successful response in an envelope.
#[derive(Serialize, ToSchema)]
pub(super) struct Envelope {
    /// Always "success".
    status: String,
    /// The result of the method.
    data: Json,
    meta: Meta,
}

/// User name and password.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = Credentials)]
pub(super) struct CredentialsBody {
    /// 3 to 64 letters, digits, ".", "_" and "-". Upper and lower case are the same.
    pub(super) username: String,
    /// 8 to 72 bytes, and not the user name.
    #[schema(format = Password)]
    pub(super) password: String,
}

/// The new account.
#[derive(Serialize, ToSchema)]
#[schema(as = Registered)]
pub(super) struct RegisteredBody {
    pub(super) user_id: String,
    pub(super) username: String,
}

/// The tokens of a new login.
#[derive(Serialize, ToSchema)]
pub(super) struct LoggedIn {
    /// The access token: `Authorization: Bearer <token>`.
    pub(super) token: String,
    /// Always "Bearer".
    pub(super) token_type: &'static str,
    /// Lifetime of the access token in seconds.
    pub(super) expires_in: u64,
    /// Refresh token, which can be exchanged once for new tokens.
    pub(super) refresh_token: String,
    /// Lifetime of the refresh token in seconds.
    pub(super) refresh_expires_in: u64,
    pub(super) user_id: String,
    pub(super) username: String,
    pub(super) roles: Vec<String>,
}

/// A refresh token.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Refresh {
    pub(super) refresh_token: String,
}

/// The current and the new password.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Passwords {
    #[schema(format = Password)]
    pub(super) current_password: String,
    /// 8 to 72 bytes, and not the user name.
    #[schema(format = Password)]
    pub(super) new_password: String,
}

/// The caller.
#[derive(Serialize, ToSchema)]
#[schema(as = Me)]
pub(super) struct MeBody {
    pub(super) user_id: String,
    pub(super) username: String,
    pub(super) roles: Vec<String>,
    /// Permissions, such as "kv:get", "kv:*".
    pub(super) permissions: Vec<String>,
    /// The scopes of the API key, which restrict the permissions; null without a key.
    pub(super) scopes: Option<Vec<String>>,
}

/// An API key to create.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct NewKey {
    /// What the key is for.
    pub(super) name: String,
    /// The permissions that the key may use: "kv:get", "kv:*"; "*" is all that you have.
    pub(super) scopes: Vec<String>,
    /// Lifetime in seconds; by default, the key is valid until it is revoked.
    #[schema(minimum = 1)]
    pub(super) ttl: Option<u64>,
}

/// Confirms that an operation was done.
#[derive(Serialize, ToSchema)]
#[schema(as = Done)]
pub(super) struct DoneBody {
    pub(super) ok: bool,
}

/// A value to set.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct SetValue {
    /// Any JSON. A string is stored as plain text, so that other clients of the store read it as
    /// text.
    pub(super) value: Json,
    /// Time to live in seconds; by default, the key does not expire.
    #[schema(minimum = 1)]
    pub(super) ttl: Option<u64>,
}

/// A key and its value.
#[derive(Serialize, ToSchema)]
pub(super) struct KeyAndValue {
    pub(super) key: String,
    /// The key in base64, if it is binary.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) key_base64: Option<String>,
    /// The value: JSON or text, or base64 if `encoding` says so. Missing if only keys were
    /// requested.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Json, required = false)]
    pub(super) value: Option<Json>,
    /// Whether the value was omitted because it is too long for a page; request it by its key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) value_omitted: Option<bool>,
    /// Seconds until the key expires; null if it does not.
    pub(super) ttl: Option<u64>,
    /// The version of the key, as in ETag.
    pub(super) version: u64,
    /// json, utf8 or base64.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub(super) encoding: Option<Encoding>,
}

/// A page of keys.
#[derive(Serialize, ToSchema)]
pub(super) struct Keys {
    pub(super) keys: Vec<KeyAndValue>,
    /// The cursor of the next page; null on the last one.
    pub(super) cursor: Option<String>,
}

/// The result of deleting a key.
#[derive(Serialize, ToSchema)]
#[schema(as = Deleted)]
pub(super) struct DeletedBody {
    pub(super) deleted: bool,
}

/// A message to publish.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = Publication)]
pub(super) struct PublicationBody {
    /// The topic, such as "room:1".
    pub(super) topic: String,
    /// Any JSON.
    pub(super) data: Json,
    /// Tags by which subscribers can filter messages.
    pub(super) tags: Option<std::collections::BTreeMap<String, String>>,
}
