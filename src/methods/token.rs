//! `token:*`: the signing keys of state tokens and access tokens, for administrators.

use super::accounts::audit_afterwards;
use super::errors;
use super::namespace::MethodNamespace;
use crate::api::{self, EmptyParams, TokenKeys, TokenRotated};
use accounts::{Accounts, AuditEntry, KeyRing};
use identity::TokenKeySummary;
use session::dispatch::{Context, MethodError, MethodOptions, Peer, RegistryBuilder};

const PERMISSION: &str = "token:keys";

#[derive(Clone)]
struct TokenDeps {
    ring: KeyRing,
    accounts: Option<Accounts>,
}

pub(super) fn add(to: &mut RegistryBuilder, ring: &KeyRing, accounts: Option<&Accounts>) {
    let deps = TokenDeps { ring: ring.clone(), accounts: accounts.cloned() };
    let mut methods = MethodNamespace { to, deps: &deps, everyone: false };
    let about = "Lists the signing keys of tokens, the current one first. Secrets are not included.";
    methods.method(api::TOKEN_KEYS, PERMISSION, MethodOptions::described(about).read_only(), list);
    let about = "Rotates the signing key of tokens. Existing tokens stay valid until they expire.";
    methods.method(
        api::TOKEN_ROTATE,
        PERMISSION,
        MethodOptions::described(about).run_to_completion(),
        rotate,
    );
    let about = "Replaces all signing keys after a leak. All sessions end, and all access tokens are invalid; \
                 refresh tokens and API keys stay valid.";
    methods.method(
        api::TOKEN_REVOKE_KEYS,
        PERMISSION,
        MethodOptions::described(about).run_to_completion(),
        revoke,
    );
}

async fn list(_: Context, deps: TokenDeps, _: Option<EmptyParams>) -> Result<TokenKeys, MethodError> {
    Ok(TokenKeys { keys: deps.ring.about() })
}

async fn rotate(ctx: Context, deps: TokenDeps, _: Option<EmptyParams>) -> Result<TokenRotated, MethodError> {
    let key = deps.ring.rotate().await.map_err(|error| errors::key_ring(&error))?;
    Ok(audited(&ctx, &deps, "token.rotate", key).await)
}

async fn revoke(ctx: Context, deps: TokenDeps, _: Option<EmptyParams>) -> Result<TokenRotated, MethodError> {
    let key = deps.ring.revoke().await.map_err(|error| errors::key_ring(&error))?;
    end_sessions(&ctx);
    Ok(audited(&ctx, &deps, "token.revoke_keys", key).await)
}

/// Ends all sessions, that of the caller after its answer.
fn end_sessions(ctx: &Context) {
    for session in ctx.starling().server().sessions() {
        if session.id() != ctx.starling().id() {
            session.end_if_keys_revoked();
            continue;
        }
        let ctx = ctx.clone();
        actix_rt::spawn(async move {
            ctx.answer_sent().await;
            session.end_if_keys_revoked();
        });
    }
}

async fn audited(
    ctx: &Context,
    deps: &TokenDeps,
    action: &'static str,
    key: TokenKeySummary,
) -> TokenRotated {
    let entry = AuditEntry::done(action, format!("key:{}", key.kid));
    audit_afterwards(deps.accounts.as_ref(), ctx, entry).await;
    TokenRotated { key }
}
