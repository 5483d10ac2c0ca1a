//! GraphQL over WebSocket, with the protocol `graphql-transport-ws`.

use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_graphql::dynamic::Schema;
use async_graphql::http::{WebSocket, WebSocketProtocols, WsMessage};
use async_graphql::{Data, Error};
use futures_util::{StreamExt, stream};
use serde_json::{Value, json};

use super::memory_budget::ClientNetwork;
use super::operations::Operations;
use super::schema::error;
use base::TimeSlice;
use protocol::CloseCode;
use session::websocket::Opcode;
use session::{Caller, Link, SessionCaller, SocketMessages, VirtualConnection};

/// The name of the subprotocol.
pub const SUBPROTOCOL: &str = "graphql-transport-ws";

/// How long a client may take until it begins.
const INIT_TIMEOUT: Duration = Duration::from_secs(10);

/// Serves a client until its socket or its session ends. When the server stops, the client has
/// `close_timeout` to read the results that are finished.
pub async fn serve_socket(
    schema: Schema,
    link: Arc<Link>,
    messages: SocketMessages,
    (connection, client): (VirtualConnection, Option<IpAddr>),
    close_timeout: Duration,
) {
    link.set_owner(connection.owner());
    let (caller, commands) = Caller::new();
    let (started, refused) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicBool::new(false)));
    let operations = Operations::new(Arc::clone(&link), connection.compound_requests(), connection.charge(0));
    let reader = Arc::clone(&operations);
    let mut data = Data::default();
    data.insert(caller.clone());
    data.insert(connection.charge(0));
    data.insert(ClientNetwork::of(client));
    let texts = stream::unfold(messages, async |messages| {
        // Between two requests, other clients of the thread go on.
        tokio::task::yield_now().await;
        messages.next().await.map(|text| (text, messages))
    });
    let (has_started, is_refused) = (Arc::clone(&started), Arc::clone(&refused));
    let mut replies = Box::pin(
        WebSocket::from_message_stream(
            schema,
            Box::pin(texts.filter_map(move |text| Arc::clone(&reader).read(text))),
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
    let mut serving = pin!(async {
        let mut slice = TimeSlice::begin();
        while let Some(reply) = replies.next().await {
            match reply {
                // If the client does not read, the link closes itself.
                WsMessage::Text(text) if operations.passes(&text) => {
                    let _ = link.send_in_turn(Opcode::Text, text.as_bytes(), || true).await;
                }
                WsMessage::Text(_) => {}
                WsMessage::Close(code, reason) => {
                    if let Some((code, reason)) = operations.refusal() {
                        link.close_with(code, reason.into());
                        continue;
                    }
                    let code = if refused.load(Ordering::Relaxed) { FORBIDDEN } else { close_code(code) };
                    link.close_with(code, reason.into());
                }
            }
            if operations.are_drained() {
                return;
            }
            slice.yield_if_used().await;
        }
    });
    let late = async {
        tokio::time::sleep(INIT_TIMEOUT).await;
        if started.load(Ordering::Relaxed) {
            std::future::pending::<()>().await;
        }
    };
    let end = tokio::select! {
        () = &mut serving => return,
        () = late => return link.close_with(INIT_TIMED_OUT, "Connection initialisation timeout".into()),
        Some(end) = SessionCaller::run(connection, commands) => end,
    };
    if end.code == CloseCode::Restart.code() && operations.begin_drain() {
        let _late = tokio::time::timeout(close_timeout, serving).await;
    }
    link.close_with(end.code, end.reason.into());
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
