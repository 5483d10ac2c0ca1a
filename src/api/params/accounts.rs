//! The parameters of `auth:*`, `users:*`, `roles:*`, `audit:*` and `limits:*`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Parameters of `users:list`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UsersListParams {
    /// The cursor from the previous page.
    pub(crate) cursor: Option<String>,
    /// The maximum number of users to return, at most 1000.
    pub(crate) limit: Option<usize>,
    /// Only users with this text in their name.
    #[serde(default)]
    pub(crate) search: String,
}

/// Parameters of methods about one user.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct OneUser {
    /// The user, by id or name.
    pub(crate) user: String,
}

/// Parameters of `users:create`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UsersCreateParams {
    /// The username: 3 to 64 letters, digits, ".", "_" and "-".
    pub(crate) username: String,
    /// The password: 8 to 72 bytes.
    pub(crate) password: String,
    /// The roles; without them, the user gets the default role for registrations.
    pub(crate) roles: Option<Vec<String>>,
}

/// Parameters of `users:setPassword`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UsersSetPasswordParams {
    /// The user, by id or name.
    pub(crate) user: String,
    /// The password: 8 to 72 bytes.
    pub(crate) password: String,
}

/// Parameters of `users:update`. Omitted fields are not changed.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UsersUpdateParams {
    /// The user, by id or name.
    pub(crate) user: String,
    /// Whether the account is disabled.
    pub(crate) disabled: Option<bool>,
    /// A new password: 8 to 72 bytes. Ends all logins of the user.
    pub(crate) password: Option<String>,
}

/// Parameters of `users:revokeToken`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UsersRevokeTokenParams {
    /// The user, by id or name.
    pub(crate) user: String,
    /// The `jti` of the access token.
    pub(crate) jti: String,
}

/// Parameters of `users:revokeKey`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UsersRevokeKeyParams {
    /// The user, by id or name.
    pub(crate) user: String,
    /// The id of the key.
    pub(crate) id: String,
}

/// Parameters of `users:assignRole` and `users:unassignRole`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UserAndRole {
    /// The user, by id or name.
    pub(crate) user: String,
    /// The name of the role.
    pub(crate) role: String,
}

/// Parameters of `audit:list`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct AuditListParams {
    /// The value of `before` from the previous page: only records before this number.
    pub(crate) before: Option<u64>,
    /// The maximum number of records to return, at most 1000.
    pub(crate) limit: Option<usize>,
    /// Only this action, such as "auth.login", actions that begin with this text, or all that end
    /// with it, such as "create".
    pub(crate) action: Option<String>,
    /// Only actions of the user with this name or id.
    pub(crate) user: Option<String>,
    /// Only actions on this target, such as "user:ann", or on targets that begin with this text.
    pub(crate) target: Option<String>,
    /// Only records from this time on, such as "2026-12-24T00:00:00Z".
    pub(crate) since: Option<String>,
    /// Only records before this time.
    pub(crate) until: Option<String>,
}

/// Parameters of `auth:register` and `auth:login`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Credentials {
    /// The username: 3 to 64 letters, digits, ".", "_" and "-". Case-insensitive.
    pub(crate) username: String,
    /// The password: 8 to 72 bytes.
    pub(crate) password: String,
}

/// Parameters of `auth:setup`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct AuthSetupParams {
    /// The code that the server has printed. It works once.
    pub(crate) code: String,
    /// The username: 3 to 64 letters, digits, ".", "_" and "-".
    pub(crate) username: String,
    /// The password: 8 to 72 bytes.
    pub(crate) password: String,
}

/// Parameters of `auth:refresh`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct AuthRefreshParams {
    /// The refresh token of the last login or refresh.
    pub(crate) refresh_token: String,
    /// A random secret, new for each refresh token. With it, a refresh whose answer was lost can be
    /// repeated at any time and from any network.
    #[schemars(length(min = 16, max = 128))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) idempotency_key: Option<String>,
}

/// Parameters of `auth:revoke`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct AuthRevokeParams {
    /// Any refresh token of the login, or an access token that has not expired.
    pub(crate) token: String,
}

/// Parameters of `auth:authenticate`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct AuthAuthenticateParams {
    /// An access token.
    pub(crate) access_token: Option<String>,
    /// An API key.
    pub(crate) api_key: Option<String>,
}

/// Parameters of `auth:changePassword`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct AuthChangePasswordParams {
    /// The current password.
    pub(crate) current_password: String,
    /// The new password: 8 to 72 bytes, and not the username.
    pub(crate) new_password: String,
}

/// Parameters of `auth:explain`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct AuthExplainParams {
    /// The name of the method.
    pub(crate) method: String,
    /// The user, by id or name; the caller by default. Other users need the permission admin:users.
    pub(crate) user: Option<String>,
}

/// Parameters of `auth:createKey`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct AuthCreateKeyParams {
    /// A name that says what the key is for.
    pub(crate) name: String,
    /// The scopes of the key: permissions such as "kv:get" or "kv:*"; "*" stands for all
    /// permissions of the caller.
    pub(crate) scopes: Vec<String>,
    /// How long the key is valid, in milliseconds. Without it, the key is valid until it is
    /// revoked.
    pub(crate) ttl_ms: Option<u64>,
}

/// Parameters of `auth:revokeKey`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct AuthRevokeKeyParams {
    /// The id of the key, or "*" for all keys.
    pub(crate) id: String,
}

/// Parameters of `roles:get` and `roles:delete`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct OneRole {
    /// The name of the role.
    pub(crate) name: String,
}

/// Parameters of `roles:set`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RolesSetParams {
    /// The name of the role: letters, digits, "_" and "-".
    pub(crate) name: String,
    /// The permissions that the role grants, such as "kv:get", "kv:*", "topic:publish:chat".
    pub(crate) permissions: Vec<String>,
    /// A description of the role.
    pub(crate) description: Option<String>,
}

/// Parameters of `limits:get` and `limits:reset`: a token bucket.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct LimitBucket {
    /// The name of the rate limit policy.
    pub(crate) policy: String,
    /// The client that the bucket belongs to: "user:ID", "user:ID@ADDRESS", "name:NAME",
    /// "address:ADDRESS" or "all".
    pub(crate) client: String,
}
