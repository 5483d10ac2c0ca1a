//! `token:*`: the signing keys of state tokens, for administrators.

use super::accounts::audit_afterwards;
use super::errors;
use super::namespace::Register;
use crate::api::{self, AnyParams, TokenKeys, TokenRotated};
use accounts::{Accounts, AuditEntry, KeyRing, KeyRingError};
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError, MethodOptions, RegistryBuilder};

const PERMISSION: &str = "token:keys";

pub(super) fn add(to: &mut RegistryBuilder, ring: &KeyRing, accounts: Option<&Accounts>) {
    let options = |about: &str| MethodOptions {
        permission: Some(PERMISSION.into()),
        ..MethodOptions::described(about)
    };
    let keys = ring.clone();
    let about = "Lists the signing keys of state tokens, the current one first. Secrets are not included.";
    to.handle(api::TOKEN_KEYS, options(about).read_only(), move |_: Context, _: AnyParams| {
        let answer = TokenKeys { keys: keys.about() };
        async move { Ok::<_, MethodError>(answer) }
    });
    let (keys, accounts) = (ring.clone(), accounts.cloned());
    let about = "Rotates the signing key of state tokens. Existing tokens stay valid until they expire.";
    to.handle(api::TOKEN_ROTATE, options(about).run_to_completion(), move |ctx: Context, _: AnyParams| {
        let (keys, accounts) = (keys.clone(), accounts.clone());
        async move {
            match keys.rotate().await {
                Ok(key) => {
                    let entry = AuditEntry::done("token.rotate", format!("key:{}", key.kid));
                    audit_afterwards(accounts.as_ref(), &ctx, entry).await;
                    Ok(TokenRotated { key })
                }
                Err(error) => {
                    tracing::error!(%error, "cannot rotate the signing key of tokens");
                    Err(match error {
                        KeyRingError::Store(error) => errors::store(&error),
                        _ => ErrorCode::StoreUnavailable.into(),
                    })
                }
            }
        }
    });
}
