//! `starling:*`: methods of the caller's own session.

use serde_json::json;

use super::namespace::Register;
use crate::api::{
    self, AnyParams, ConnectionState, Ended, SessionSaved, SessionToken, SessionValues, StarlingGetParams,
    StarlingSetParams, StarlingStateParams,
};
use protocol::ErrorCode;
use session::dispatch::{
    Context, DataError, MethodError, MethodOptions, RegistryBuilder, Starling, TokenRequest,
};

pub(super) fn add(to: &mut RegistryBuilder) {
    let options =
        MethodOptions::described("Returns a state token, with which the client can resume this session.")
            .idempotent()
            .with_session();
    to.handle(api::STARLING_STATE, options, state);
    let options = MethodOptions::described("An older name of starling:state.").read_only().with_session();
    to.handle(api::STARLING_GET_TOKEN, options, state);
    let options = MethodOptions::described("Stores a value in the session.").idempotent();
    to.handle(api::STARLING_SET, options.with_session().with_schema_of::<StarlingSetParams>(), set);
    let options = MethodOptions::described("Returns one value of the session, or all of them.").idempotent();
    to.handle(api::STARLING_GET, options.with_session().with_schema_of::<Option<StarlingGetParams>>(), get);
    let options = MethodOptions::described(
        "Revokes the state tokens of the session, so that it ends with its connection.",
    );
    to.handle(api::STARLING_END, options.with_session().idempotent(), end);
}

async fn state(ctx: Context, asked: StarlingStateParams) -> Result<SessionToken, MethodError> {
    let client = match &asked {
        StarlingStateParams::By { instance } => Some(instance.clone()),
        StarlingStateParams::With(_) => None,
    };
    let issued = ctx.state_token_with(TokenRequest { client, ..TokenRequest::default() }).await?;
    let state = ConnectionState { connectd: true, connected: true, last_connected: None };
    Ok(SessionToken { token: issued.token, expires_in: issued.expires_in_s, state })
}

async fn set(ctx: Context, params: StarlingSetParams) -> Result<SessionSaved, MethodError> {
    let StarlingSetParams { name, value } = params;
    if value.is_null() {
        ctx.starling().unset(&name);
    } else {
        ctx.starling().set(&name, &value).map_err(|error| data_error(&error))?;
    }
    // Parsed, it may take a hundred times the memory of its text.
    drop(value);
    Ok(SessionSaved { saved: ctx.starling().saved().await })
}

async fn get(ctx: Context, params: Option<StarlingGetParams>) -> Result<SessionValues, MethodError> {
    let data = ctx.starling().data();
    Ok(match params.unwrap_or_default().name {
        Some(name) => SessionValues { value: Some(data.get(&name).unwrap_or_default()), values: None },
        None => SessionValues { value: None, values: Some(data.all()) },
    })
}

async fn end(ctx: Context, _: AnyParams) -> Result<Ended, MethodError> {
    let starling = ctx.starling();
    starling.revoke();
    // The revocation must be on disk, so that it holds even if the server is killed now.
    if starling.is_persisted() && !starling.saved().await {
        return Err(ErrorCode::StoreUnavailable.into());
    }
    Ok(Ended { ended: true })
}

/// Waits until a session that survives restarts is on disk. If that fails, it goes on in memory.
pub(super) async fn save_session(starling: &Starling) {
    if starling.is_persisted() && !starling.saved().await {
        tracing::warn!(starling = %starling.id(), "cannot save a session");
    }
}

fn data_error(error: &DataError) -> MethodError {
    match error {
        DataError::TooLarge { bytes, limit } => MethodError::of(ErrorCode::QuotaExceeded, error.to_string())
            .with_details(&json!({ "bytes": bytes, "limit": limit })),
        DataError::Quota => MethodError::of(ErrorCode::QuotaExceeded, error.to_string()),
        DataError::Name(_) | DataError::ReservedName => MethodError::invalid([format!("/name: {error}")]),
        DataError::Json(_) => MethodError::invalid([format!("/value: {error}")]),
    }
}
