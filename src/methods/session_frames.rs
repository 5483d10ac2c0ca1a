//! `sessions:frames`: shows an administrator what a client and the server say to each other.

use accounts::{Accounts, AuditEntry};
use serde_json::json;
use tokio_util::sync::CancellationToken;

use super::accounts::audit;
use super::namespace::Register;
use super::sessions_admin::named;
use crate::api::{self, EmptyParams, Ended, SessionFrames, SessionsFramesParams};
use protocol::{ErrorCode, msgpack};
use session::WatchedFrame;
use session::dispatch::{Context, MethodError, MethodOptions, Peer, RegistryBuilder, Starling};
use tokio::sync::mpsc;

const PERMISSION: &str = "admin:frames";

/// The topic of the notifications.
const FRAME: &str = "sessions:frame";

/// What a session watches: one other session at a time.
#[derive(Default)]
struct Watching(Option<CancellationToken>);

pub(super) fn add(to: &mut RegistryBuilder, accounts: Option<&Accounts>) {
    let options = |about: &str| MethodOptions {
        permission: Some(PERMISSION.into()),
        ..MethodOptions::described(about).with_session()
    };
    let text = "Notifies the caller of each frame of another session's connection, until that ends. Frames with secrets are left out.";
    let accounts = accounts.cloned();
    to.handle(
        api::SESSIONS_FRAMES,
        options(text).with_schema_of::<SessionsFramesParams>(),
        move |ctx: Context, params: SessionsFramesParams| {
            let accounts = accounts.clone();
            async move { watch(&ctx, accounts.as_ref(), params).await }
        },
    );
    let text = "Ends the notifications of sessions:frames.";
    to.handle(
        api::SESSIONS_END_FRAMES,
        options(text).idempotent(),
        |ctx: Context, _: Option<EmptyParams>| {
            let ended = replace(ctx.starling(), None);
            async move { Ok::<_, MethodError>(Ended { ended }) }
        },
    );
}

/// Ends what the caller watches. Returns whether there was anything.
fn replace(watcher: &Starling, by: Option<CancellationToken>) -> bool {
    let before = watcher.extensions().with(|watching: &mut Watching| std::mem::replace(&mut watching.0, by));
    before.is_some_and(|before| {
        before.cancel();
        true
    })
}

async fn watch(
    ctx: &Context,
    accounts: Option<&Accounts>,
    params: SessionsFramesParams,
) -> Result<SessionFrames, MethodError> {
    let session = named(ctx, &params.session)?;
    if session.id() == ctx.starling().id() {
        // Each notification would be a frame that is notified.
        return Err(MethodError::invalid(["/session: is your own"]));
    }
    audit(accounts, ctx, AuditEntry::done("session.frames", format!("session:{}", params.session))).await?;
    let away = || MethodError::of(ErrorCode::Conflict, "The client of this session is not connected");
    let frames = session.watch_frames().ok_or_else(away)?;
    let ended = ctx.starling().page_ended().child_token();
    replace(ctx.starling(), Some(ended.clone()));
    actix_rt::spawn(forward_frames(ctx.clone(), params.session, frames, ended));
    Ok(SessionFrames { watching: true })
}

/// Notifies the watcher of each frame, until either side ends or the watcher loses its permission.
async fn forward_frames(
    ctx: Context,
    session: String,
    mut frames: mpsc::Receiver<WatchedFrame>,
    ended: CancellationToken,
) {
    let watcher = ctx.starling();
    loop {
        let next = tokio::select! {
            () = ended.cancelled() => return,
            next = frames.recv() => next,
        };
        let Some(frame) = next.filter(|_| ctx.recheck_permission().is_ok()) else {
            // A disconnected watcher needs no notification.
            let _ = watcher.notify(FRAME, &json!({ "session": session, "ended": true }));
            return;
        };
        let text = decoded(&frame);
        let hidden = text.as_deref().is_some_and(has_secret);
        let about = json!({
            "session": session, "direction": if frame.inbound { "in" } else { "out" }, "binary": frame.binary,
            "bytes": frame.bytes, "missed": frame.missed, "hidden": hidden, "text": text.filter(|_| !hidden),
        });
        if watcher.notify(FRAME, &about).is_err() {
            return;
        }
    }
}

/// Words of frames that have passwords, tokens or keys.
const SECRETS: [&str; 9] =
    ["\"auth:", "assword", "oken\"", "ecret", "apiKey", "starling:resume", "starling:state", "hk_", "hrt_"];

/// Whether a text has a secret. A watcher must not be able to log in as somebody else.
fn has_secret(text: &str) -> bool {
    SECRETS.iter().any(|word| text.contains(word))
}

/// The text of a frame, in JSON also if it is MessagePack. `None` for binary ones that are
/// something else, or that are too long to be watched as a whole.
fn decoded(frame: &WatchedFrame) -> Option<String> {
    if !frame.binary {
        return Some(String::from_utf8_lossy(&frame.content).into_owned());
    }
    let is_whole = frame.content.len() == frame.bytes;
    Some(is_whole.then(|| msgpack::to_json(&frame.content))??.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::{Codec, Outgoing, Payload, RequestId};

    #[test]
    fn messages_are_read_and_their_secrets_found_in_both_codecs() {
        let id = RequestId::generate();
        for codec in [Codec::Json, Codec::MsgPack] {
            let answer = |data: serde_json::Value| {
                let (data, mut content) = (Payload::write(codec, &data).unwrap(), Vec::new());
                let message = Outgoing::Response { id: &id, result: Ok(Some(data.as_raw())), peer: None };
                codec.encode(&message, 0, &mut content).unwrap();
                let (binary, bytes) = (codec == Codec::MsgPack, content.len());
                decoded(&WatchedFrame { inbound: false, binary, bytes, content, missed: 0 }).unwrap()
            };
            assert!(has_secret(&answer(json!({ "accessToken": "eyJ" }))), "{codec:?}");
            let text = answer(json!({ "key": "a" }));
            assert!(
                text.contains(id.as_str()) && text.contains(r#"{"key":"a"}"#) && !has_secret(&text),
                "{text}"
            );
        }
        let cut = WatchedFrame { bytes: 9_000, binary: true, inbound: true, content: vec![0xa1], missed: 0 };
        assert_eq!(decoded(&cut), None);
    }
}
