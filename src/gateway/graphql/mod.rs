//! `/graphql`: GraphQL over HTTP, event streams and WebSockets, and GraphiQL to try it.

mod answer;
mod http;
mod page;

use std::sync::Arc;

use actix_http::{RequestHead, StatusCode};
use actix_web::middleware::from_fn;
use actix_web::web::{self, ServiceConfig};

use super::handshake_rejection::HandshakeRejection;
use super::other_protocol::{self, Negotiated};
use super::rest::limit;
use super::state::GatewayState;
use ::graphql::{SUBPROTOCOL, serve_socket};
use cluster::ForwardingNode;
use session::{Link, MessageSocket, SocketMessages};

const PATH: &str = "/graphql";

pub(super) fn routes(config: &mut ServiceConfig, gateway: &GatewayState) {
    if gateway.graphql.options.enabled {
        config
            .service(web::resource(PATH).wrap(from_fn(limit)).to(http::answer))
            .service(
                web::resource("/graphql/schema.graphql")
                    .wrap(from_fn(limit))
                    .route(web::get().to(http::definitions)),
            )
            .service(web::resource("/graphql/{name}").route(web::get().to(page::file)));
    }
}

/// Whether a WebSocket is one of GraphQL.
pub(super) fn serves(gateway: &GatewayState, request: &RequestHead) -> bool {
    gateway.graphql.options.enabled && request.uri.path() == PATH
}

/// Decides about the handshake of a WebSocket.
pub(super) async fn negotiate(
    gateway: &GatewayState,
    request: &RequestHead,
    via: Option<ForwardingNode>,
) -> Negotiated<MessageSocket> {
    let refused = |text: &str| HandshakeRejection::new("handshake", StatusCode::BAD_REQUEST, text);
    if !other_protocol::offers(request, SUBPROTOCOL) {
        return Err(refused("GraphQL needs the subprotocol graphql-transport-ws"));
    }
    let schema = gateway
        .graphql
        .schema(&gateway.shared.registry)
        .cloned()
        .ok_or_else(|| refused("there is no schema"))?;
    let (response, connection, address) =
        other_protocol::accept(gateway, request, via, Some(SUBPROTOCOL), other_protocol::EXTENDED).await?;
    let close_timeout = gateway.shared.options.get().close_timeout.get();
    let serve = move |link: Arc<Link>, messages: SocketMessages| {
        actix_rt::spawn(serve_socket(schema, link, messages, (connection, address), close_timeout));
    };
    Ok((response, MessageSocket::new(serve), address))
}
