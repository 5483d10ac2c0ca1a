//! The upgrade to a WebSocket: finds the protocol that a request is for. An accepted connection
//! leaves HTTP and becomes a connection actor.

use std::io;
use std::sync::Arc;

use actix_codec::Framed;
use actix_http::h1::Codec;
use actix_http::{Request, RequestHead, StatusCode};

use super::follower::Follower;
use super::handshake::{AcceptedHandshake, leave_http, negotiate};
use super::handshake_rejection::{HandshakeRejection, refuse};
use super::http_connections::HttpStream;
use super::other_protocol::Negotiated;
use super::read_barrier::ONLY_READS;
use super::state::GatewayState;
use super::{cluster_socket, graphql, observe, other_protocol, research_socket, socket_io};
use ::socket_io::SUBPROTOCOL_EVENTS;
use cluster::ForwardingNode;
use protocol::{RequestId, SUBPROTOCOL_MOVE};
use session::{Connection, MessageSocket, SocketStream};

/// Handles a request for an upgrade to a WebSocket.
pub(super) async fn upgrade<T: SocketStream>(
    gateway: GatewayState,
    request: Request,
    framed: Framed<HttpStream<T>, Codec>,
) -> Result<(), actix_http::Error> {
    let _work = framed.io_ref().socket.begin();
    let id = observe::request_id_from(request.head().headers());
    let done = if gateway.read_barrier.is_some() {
        let rejection = HandshakeRejection::new("path", StatusCode::NOT_FOUND, ONLY_READS);
        refuse(&gateway, framed, (rejection, id)).await
    } else if !framed.io_ref().socket.lend_to(request.head()) {
        let text = "too many handshakes and requests from this address: try again soon";
        let rejection = HandshakeRejection::new("address", StatusCode::SERVICE_UNAVAILABLE, text).retry(1);
        refuse(&gateway, framed, (rejection, id)).await
    } else {
        open(gateway, request, framed, id).await
    };
    if let Err(error) = done {
        tracing::debug!(%error, "a WebSocket handshake failed");
    }
    Ok(())
}

/// Checks the handshake, if it is for one of the protocols of plain messages.
async fn negotiate_messages(
    gateway: &GatewayState,
    head: &RequestHead,
    via: Option<ForwardingNode>,
) -> Option<Negotiated<MessageSocket>> {
    Some(if graphql::serves(gateway, head) {
        graphql::negotiate(gateway, head, via).await
    } else if research_socket::serves(gateway, head) {
        research_socket::negotiate(gateway, head, via).await
    } else if cluster_socket::serves(head) {
        cluster_socket::negotiate(gateway, head, via).await
    } else if gateway.socket_io.is_some() && other_protocol::offers(head, SUBPROTOCOL_EVENTS) {
        socket_io::negotiate_events(gateway, head, via).await
    } else {
        return None;
    })
}

async fn open<T: SocketStream>(
    gateway: GatewayState,
    request: Request,
    framed: Framed<HttpStream<T>, Codec>,
    id: RequestId,
) -> io::Result<()> {
    let (head, via) = (request.head(), framed.io_ref().via.clone());
    if socket_io::serves(&gateway, head) {
        return other_protocol::begin(&gateway, framed, id, socket_io::negotiate(&gateway, head, via).await)
            .await;
    }
    if let Some(negotiated) = negotiate_messages(&gateway, head, via.clone()).await {
        return other_protocol::begin(&gateway, framed, id, negotiated).await;
    }
    let AcceptedHandshake { response, session, address } = match negotiate(&gateway, request.head(), id).await
    {
        Ok(accepted) => accepted,
        Err(refused) => return refuse(&gateway, framed, (refused, id)).await,
    };
    match leave_http(&gateway, framed, response).await {
        Ok((io, early)) => {
            let shared = &gateway.shared;
            let link = Connection::start_on(
                (io, address),
                early,
                session,
                &shared.options.get(),
                &shared.connection_metrics,
            );
            if let Some(node) = via {
                link.set_forwarder(Box::new(Follower {
                    node,
                    metrics: Arc::clone(&shared.connection_metrics),
                }));
            }
            if other_protocol::offers(head, SUBPROTOCOL_MOVE) {
                link.set_can_move();
            }
            Ok(())
        }
        Err(error) => {
            session.abandon();
            Err(error)
        }
    }
}
