//! The routes of the read port (`cluster.read_listen`): follower reads of universes.

use actix_http::ConnectionType;
use actix_web::Error;
use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::middleware::{Next, from_fn};
use actix_web::web::{self, Data, ServiceConfig};

use super::resource::get_or_head;
use super::state::GatewayState;
use super::{demo_api, health, rest};
use session::DrainPhase;

pub(super) fn routes(config: &mut ServiceConfig) {
    config.default_service(web::to(rest::not_on_read_port)).service(
        web::scope("")
            .wrap(from_fn(close_when_draining))
            .service(web::resource(["/ready", "/readyz"]).route(get_or_head().to(health::ready)))
            .configure(rest::read_routes)
            .configure(demo_api::read_routes),
    );
}

/// A busy keep-alive connection would delay the stop.
async fn close_when_draining<B: MessageBody + 'static>(
    gateway: Data<GatewayState>,
    request: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse<BoxBody>, Error> {
    let mut response = next.call(request).await?.map_into_boxed_body();
    if gateway.shared.drain_phase() != DrainPhase::Running {
        response.response_mut().head_mut().set_connection_type(ConnectionType::Close);
    }
    Ok(response)
}
