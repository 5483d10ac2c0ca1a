//! GraphQL over WebSocket, with the protocol `graphql-transport-ws`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_graphql::dynamic::Schema;
use async_graphql::http::{WebSocket, WebSocketProtocols, WsMessage};
use async_graphql::{Data, Error};
use futures_util::{StreamExt, stream};
use serde_json::{Value, json};

use super::operations::Operations;
use super::schema::error;
use base::TimeSlice;
use session::websocket::Opcode;
use session::{Caller, Link, SessionCaller, SocketMessages, VirtualConnection};

/// The name of the subprotocol.
pub const SUBPROTOCOL: &str = "graphql-transport-ws";

/// How long a client may take until it begins.
const INIT_TIMEOUT: Duration = Duration::from_secs(10);

/// Serves a client until its socket or its session ends.
pub async fn serve_socket(
    schema: Schema,
    link: Arc<Link>,
    messages: SocketMessages,
    connection: VirtualConnection,
) {
    let (caller, commands) = Caller::new();
    let (started, refused) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicBool::new(false)));
    let operations = Operations::default();
    let reader = operations.clone();
    let mut data = Data::default();
    data.insert(caller.clone());
    let texts = stream::unfold(messages, async |messages| {
        // Between two requests, other clients of the thread go on.
        tokio::task::yield_now().await;
        messages.next().await.map(|text| (text, messages))
    });
    let (has_started, is_refused) = (Arc::clone(&started), Arc::clone(&refused));
    let mut replies = Box::pin(
        WebSocket::from_message_stream(
            schema,
            Box::pin(texts.map(move |text| reader.read(&text))),
            WebSocketProtocols::GraphQLWS,
        )
        .connection_data(data)
        .on_connection_init(move |parameters| async move {
            has_started.store(true, Ordering::Relaxed);
            let admitted = authenticate(&caller, &parameters).await;
            is_refused.store(admitted.is_err(), Ordering::Relaxed);
            admitted
        }),
    );
    let serving = async {
        let mut slice = TimeSlice::begin();
        while let Some(reply) = replies.next().await {
            match reply {
                // If the client does not read, the link closes itself.
                WsMessage::Text(text) => {
                    operations.sent(&text);
                    let _ = link.send_in_turn(Opcode::Text, text.as_bytes(), || true).await;
                }
                WsMessage::Close(code, reason) => {
                    if let Some((code, reason)) = operations.refusal() {
                        link.close_with(code, reason.into());
                        continue;
                    }
                    let code = if refused.load(Ordering::Relaxed) { FORBIDDEN } else { close_code(code) };
                    link.close_with(code, reason.into());
                }
            }
            slice.yield_if_used().await;
        }
    };
    let late = async {
        tokio::time::sleep(INIT_TIMEOUT).await;
        if started.load(Ordering::Relaxed) {
            std::future::pending::<()>().await;
        }
    };
    tokio::select! {
        () = serving => {}
        () = late => link.close_with(INIT_TIMED_OUT, "Connection initialisation timeout".into()),
        Some((code, reason)) = SessionCaller::run(connection, commands) => link.close_with(code, reason.into()),
    }
}

/// Close codes of the protocol.
const INVALID_MESSAGE: u16 = 4400;
const UNAUTHORIZED: u16 = 4401;
const FORBIDDEN: u16 = 4403;
const INIT_TIMED_OUT: u16 = 4408;

/// The code of the protocol for one of the library.
fn close_code(code: u16) -> u16 {
    match code {
        1002 => INVALID_MESSAGE,
        1011 => UNAUTHORIZED,
        other => other,
    }
}

/// Logs a client in that sends credentials when it begins: browsers cannot send headers.
async fn authenticate(caller: &Caller, parameters: &Value) -> Result<Data, Error> {
    let text = |name: &str| parameters[name].as_str().filter(|text| !text.is_empty());
    let bearer = text("Authorization").or(text("authorization")).and_then(|it| it.strip_prefix("Bearer "));
    if let Some(token) = bearer.or(text("token")) {
        let name = if token.starts_with("hk_") { "apiKey" } else { "accessToken" };
        caller.call("auth:authenticate", Some(json!({ name: token }))).await.map_err(error)?;
    }
    Ok(Data::default())
}
