//! `sessions:*`: sessions, for administrators.

use std::sync::Arc;

use serde_json::json;

use super::accounts::audit;
use super::namespace::Register;
use crate::api::{
    self, DONE, SessionCall, SessionDetails, SessionDisconnected, SessionEntry, SessionList,
    SessionsDisconnectParams, SessionsGetParams, SessionsListParams, SessionsNotifyParams,
};
use crate::methods::sessions::save_session;
use accounts::{Accounts, AuditEntry};
use base::StarlingId;
use protocol::{CloseCode, ErrorCode, TopicPattern};
use session::Session;
use session::dispatch::{
    Context, MethodError, MethodOptions, Peer, RegistryBuilder, RunningCall, SessionPeer,
};

/// The default and the maximum number of entries per page.
const LIMIT: usize = 100;
const LIMIT_MAX: usize = 1_000;

pub(super) fn add(to: &mut RegistryBuilder, accounts: Option<&Accounts>) {
    let accounts = accounts.cloned();
    let options = |about: &str, permission: &str| MethodOptions {
        permission: Some(permission.into()),
        ..MethodOptions::described(about)
    };
    let about = options("Lists sessions, connected or not, ordered by id.", "admin:sessions").read_only();
    to.handle(
        api::SESSIONS_LIST,
        about.with_schema_of::<Option<SessionsListParams>>(),
        move |ctx: Context, params: Option<SessionsListParams>| {
            let listed = list(&ctx, params.unwrap_or_default());
            async move { listed }
        },
    );
    let about = options("Returns a session with its subscriptions and what waits for it.", "admin:sessions");
    let about = about.read_only().with_schema_of::<SessionsGetParams>();
    to.handle(api::SESSIONS_GET, about, move |ctx: Context, params: SessionsGetParams| {
        let found = named(&ctx, &params.session).map(|session| details(&session));
        async move { found }
    });
    let about = options("Sends a notification to one session.", "admin:sessions")
        .with_schema_of::<SessionsNotifyParams>();
    let noted = accounts.clone();
    to.handle(api::SESSIONS_NOTIFY, about, move |ctx: Context, params: SessionsNotifyParams| {
        let accounts = noted.clone();
        async move {
            let session = named(&ctx, &params.session)?;
            let entry = AuditEntry::done("session.notify", format!("session:{}", params.session));
            audit(accounts.as_ref(), &ctx, entry).await?;
            session.starling().notify(&params.topic, &params.data)?;
            // For a caller without a token, nothing else persists the message before the answer.
            save_session(&session.starling()).await;
            Ok::<_, MethodError>(DONE)
        }
    });
    let about =
        options("Closes the connection of a session, or ends the session for good.", "admin:sessions");
    let about = about.with_schema_of::<SessionsDisconnectParams>().run_to_completion();
    to.handle(api::SESSIONS_DISCONNECT, about, move |ctx: Context, params: SessionsDisconnectParams| {
        let audited = accounts.clone();
        async move {
            let entry = AuditEntry::done("session.disconnect", format!("session:{}", params.session));
            let session = named(&ctx, &params.session)?;
            // Recorded first, so that nothing happens without an entry in the audit log.
            let change = json!({ "ended": params.end });
            audit(audited.as_ref(), &ctx, entry.with_change(None, Some(change))).await?;
            disconnect(&session, params.end);
            // The revocation must hold even if the server is killed now.
            let starling = session.starling();
            if params.end && starling.is_persisted() && !starling.saved().await {
                return Err(ErrorCode::StoreUnavailable.into());
            }
            Ok::<_, MethodError>(SessionDisconnected { disconnected: true, ended: params.end })
        }
    });
}

fn list(ctx: &Context, params: SessionsListParams) -> Result<SessionList, MethodError> {
    let after = params.cursor.as_deref().map(str::parse::<StarlingId>).transpose();
    let after = after.map_err(|_| MethodError::invalid(["/cursor: is not a cursor of an earlier answer"]))?;
    let limit = params.limit.unwrap_or(LIMIT).clamp(1, LIMIT_MAX);
    let mut found = ctx.starling().server().sessions();
    found.retain(|session| after.is_none_or(|after| session.id() > after));
    if let Some(name) = &params.user {
        found.retain(|session| session.principal().name() == Some(name));
    }
    if let Some(start) = &params.address {
        found.retain(|session| {
            session.address().is_some_and(|address| address.to_string().starts_with(start.as_str()))
        });
    }
    if let Some(topic) = &params.topic {
        let fits = |pattern: &String| {
            pattern == topic || TopicPattern::new(pattern).is_ok_and(|pattern| pattern.matches(topic))
        };
        found.retain(|session| session.subscriptions().iter().any(fits));
    }
    if let Some(connected) = params.connected {
        found.retain(|session| session.is_connected() == connected);
    }
    found.sort_unstable_by_key(|session| session.id());
    let more = found.len() > limit;
    found.truncate(limit);
    let cursor = found.last().filter(|_| more).map(|session| session.id().to_string());
    Ok(SessionList { sessions: found.iter().map(|session| about(session)).collect(), cursor })
}

fn about(session: &Session) -> SessionEntry {
    let principal = session.principal();
    SessionEntry {
        id: session.id().to_string(),
        username: principal.name().map(str::to_owned),
        user_id: principal.user().map(|user| user.to_string()),
        connected: session.is_connected(),
        address: session.address().map(|address| address.to_string()),
        created_at: session.created_at(),
        topics: session.subscriptions().len() as u64,
    }
}

fn details(session: &Arc<Session>) -> SessionDetails {
    let mut subscriptions = session.subscriptions();
    subscriptions.sort_unstable();
    let load = session.load();
    SessionDetails {
        session: about(session),
        subscriptions,
        in_flight: load.requests,
        running: session.running_calls().list().into_iter().take(LIMIT).map(running).collect(),
        waiting_bytes: load.waiting_bytes,
        values: session.starling().data().all(),
    }
}

fn running(call: RunningCall) -> SessionCall {
    SessionCall {
        id: call.id.to_string(),
        method: call.method.name().to_owned(),
        since: call.started.elapsed().as_millis() as u64,
    }
}

pub(super) fn named(ctx: &Context, text: &str) -> Result<Arc<Session>, MethodError> {
    let no_session = || {
        MethodError::of(ErrorCode::NotFound, "There is no such session")
            .with_details(&json!({ "what": "session" }))
    };
    let id = text.parse().map_err(|_| no_session())?;
    ctx.starling().server().session(id).ok_or_else(no_session)
}

fn disconnect(session: &Session, end: bool) {
    match end {
        true => session.close(CloseCode::Policy, "an administrator has ended the session"),
        false => session.close_link(CloseCode::Restart, "an administrator has closed the connection"),
    }
}
