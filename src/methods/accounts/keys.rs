//! `auth:keys`, `auth:createKey`, `auth:revokeKey`: the caller's own API keys.

use uuid::Uuid;

use super::{AccountDeps, AccountMethods, caller_of, login_of};
use crate::api::{self, ApiKeys, AuthCreateKeyParams, AuthRevokeKeyParams, EmptyParams, NewApiKey, Revoked};
use accounts::ApiKey;
use session::dispatch::{Context, MethodError, MethodOptions};

pub(super) fn add(to: &mut AccountMethods<'_>) {
    let about = MethodOptions::described;
    to.method(api::AUTH_KEYS, about("Lists the API keys of the caller.").read_only(), keys);
    let text = "Creates an API key. The key is returned only once.";
    to.method(api::AUTH_CREATE_KEY, about(text).with_secret_answer(), create_api_key);
    to.method(api::AUTH_REVOKE_KEY, about("Revokes an API key of the caller."), revoke_api_key);
}

async fn keys(ctx: Context, deps: AccountDeps, _: Option<EmptyParams>) -> Result<ApiKeys, MethodError> {
    let keys = deps.accounts.user_api_keys(login_of(&ctx)?.user)?;
    Ok(ApiKeys { keys: keys.iter().map(ApiKey::about).collect() })
}

async fn create_api_key(
    ctx: Context,
    deps: AccountDeps,
    params: AuthCreateKeyParams,
) -> Result<NewApiKey, MethodError> {
    let (accounts, user) = (deps.authorized(&ctx, [])?, login_of(&ctx)?.user);
    if params.ttl_ms == Some(0) {
        return Err(MethodError::invalid(["/ttlMs: must be more than 0"]));
    }
    let AuthCreateKeyParams { name, scopes, ttl_ms } = params;
    let (key, text) = accounts.create_api_key(&caller_of(&ctx), user, &name, scopes, ttl_ms).await?;
    Ok(NewApiKey { about: key.about(), key: text })
}

/// Parses the id of a key. Returns `None` for "*", which stands for all keys.
pub(super) fn key_id(text: &str) -> Result<Option<Uuid>, MethodError> {
    match text {
        "*" => Ok(None),
        text => {
            text.parse().map(Some).map_err(|_| MethodError::invalid(["/id: is not the id of an API key"]))
        }
    }
}

async fn revoke_api_key(
    ctx: Context,
    deps: AccountDeps,
    params: AuthRevokeKeyParams,
) -> Result<Revoked, MethodError> {
    let (accounts, user) = (deps.authorized(&ctx, [])?, login_of(&ctx)?.user);
    accounts.revoke_api_key(&caller_of(&ctx), user, key_id(&params.id)?).await?;
    Ok(Revoked { revoked: true })
}
