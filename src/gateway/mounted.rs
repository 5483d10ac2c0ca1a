//! The routes of this server in an actix-web application of the embedding program.

use std::fmt;
use std::io;

use actix_http::body::BodyStream;
use actix_web::dev::{AppService, HttpServiceFactory};
use actix_web::http::header::UPGRADE;
use actix_web::middleware::from_fn;
use actix_web::web::{self, Data, Payload};
use actix_web::{HttpRequest, HttpResponse, guard};
use bytes::BytesMut;
use futures_util::TryStreamExt;
use tokio_util::io::{ReaderStream, StreamReader};

use super::handshake::{AcceptedHandshake, negotiate};
use super::problems::not_found;
use super::state::GatewayState;
use super::{compress, http_connections, observe, routes, same_origin};
use session::Connection;
use store::deliver_replies;

/// Bytes of WebSocket messages that wait for a slow client, besides its outbox.
const BUFFER_BYTES: usize = 64 * 1024;

/// All routes of a running server, for `App::service`: `/ws`, `/api/v1`, `/helios.js` and the
/// others. They take every path, so register them last; those before them come first.
///
/// The application has the connections, so their limits are its own (`HttpServer::max_connections`,
/// `client_request_timeout`): those of `gateway` for HTTP connections only hold for the server's
/// own port.
///
/// ```no_run
/// use actix_web::{App, HttpServer, web};
///
/// # async fn run(helios: helios::app::RunningServer) -> std::io::Result<()> {
/// let routes = helios.routes();
/// let server = HttpServer::new(move || {
///     App::new().route("/", web::get().to(async || "my page")).service(routes.clone())
/// });
/// server.bind(("127.0.0.1", 3000))?.run().await
/// # }
/// ```
#[derive(Clone)]
pub struct MountedRoutes(pub(crate) GatewayState);

impl fmt::Debug for MountedRoutes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("MountedRoutes")
    }
}

impl HttpServiceFactory for MountedRoutes {
    fn register(self, config: &mut AppService) {
        // Once for each worker thread of the application.
        actix_rt::spawn(deliver_replies());
        let is_websocket = guard::fn_guard(|request| {
            let upgrade = request.head().headers().get(UPGRADE);
            upgrade.is_some_and(|name| name.as_bytes().eq_ignore_ascii_case(b"websocket"))
        });
        web::scope("")
            .app_data(Data::new(self.0.clone()))
            .service(web::resource("/{path:.*}").guard(is_websocket).to(upgrade))
            .configure(|config| routes::routes(config, &self.0))
            .default_service(web::to(async |request: HttpRequest| not_found(&request)))
            .wrap(from_fn(compress::compress))
            .wrap(from_fn(same_origin::check))
            .wrap(from_fn(http_connections::shed_load))
            .wrap(from_fn(observe::observe))
            .register(config);
    }
}

/// Opens a WebSocket. The application has the socket, so bytes pass through the bodies of request
/// and response.
async fn upgrade(request: HttpRequest, payload: Payload, gateway: Data<GatewayState>) -> HttpResponse {
    let id = observe::request_id_from(request.headers());
    let AcceptedHandshake { response, session, address } = match negotiate(&gateway, request.head(), id).await
    {
        Ok(accepted) => accepted,
        Err(refused) => {
            let text = refused.text.clone() + "\n";
            return HttpResponse::from(refused.count(&gateway).response(id).set_body(text))
                .map_into_boxed_body();
        }
    };
    // Dropping either end tells the other one: a connection that ends without a closing frame ends
    // the body.
    let (writer, body) = tokio::io::duplex(BUFFER_BYTES);
    let reader = StreamReader::new(payload.map_err(io::Error::other));
    let socket = (tokio::io::join(reader, writer), address);
    Connection::start_on(
        socket,
        BytesMut::new(),
        session,
        &gateway.shared.options.get(),
        &gateway.shared.connection_metrics,
    );
    HttpResponse::from(response.set_body(BodyStream::new(ReaderStream::new(body)))).map_into_boxed_body()
}
