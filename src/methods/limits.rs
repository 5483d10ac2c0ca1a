//! `limits:*`: reads and resets the token buckets of rate limits, for administrators.

use serde_json::json;

use super::accounts::audit;
use super::namespace::Register;
use crate::api::{self, LimitBucket, LimitReset};
use accounts::{Accounts, AuditEntry};
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError, MethodOptions, RateLimitKey, RateLimiter, RegistryBuilder};

const PERMISSION: &str = "admin:limits";

impl LimitBucket {
    fn client(&self) -> Result<RateLimitKey, MethodError> {
        self.client.parse().map_err(|error| MethodError::invalid([format!("/client: {error}")]))
    }
}

pub(super) fn add(to: &mut RegistryBuilder, limits: &RateLimiter, accounts: Option<&Accounts>) {
    let options = |about: &str| MethodOptions {
        permission: Some(PERMISSION.into()),
        ..MethodOptions::described(about).idempotent().with_schema_of::<LimitBucket>()
    };
    let mine = limits.clone();
    let about = "Returns the token bucket of a client for a rate limit policy.";
    to.handle(api::LIMITS_GET, options(about).read_only(), move |_: Context, params: LimitBucket| {
        let state = params
            .client()
            .and_then(|client| mine.state(&params.policy, &client).ok_or_else(|| no_policy(&params.policy)));
        async move { state }
    });
    let about = "Refills the token bucket of a client for a rate limit policy.";
    let (mine, accounts) = (limits.clone(), accounts.cloned());
    to.handle(api::LIMITS_RESET, options(about), move |ctx: Context, params: LimitBucket| {
        let (mine, accounts) = (mine.clone(), accounts.clone());
        async move {
            let client = params.client()?;
            if mine.state(&params.policy, &client).is_none() {
                return Err(no_policy(&params.policy));
            }
            // Recorded first, so that nothing happens without an entry in the audit log.
            let entry = AuditEntry::done("limit.reset", format!("{} {}", params.policy, params.client));
            audit(accounts.as_ref(), &ctx, entry).await?;
            mine.reset(&params.policy, &client);
            Ok::<_, MethodError>(LimitReset { reset: true })
        }
    });
}

fn no_policy(name: &str) -> MethodError {
    MethodError::of(ErrorCode::NotFound, format!("There is no rate limit policy \"{name}\""))
        .with_details(&json!({ "what": "policy" }))
}
