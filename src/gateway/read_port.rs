//! The routes of the read port (`cluster.read_listen`): follower reads of universes.

use actix_web::web::{self, ServiceConfig};

use super::resource::get_or_head;
use super::{demo_api, health, rest};

pub(super) fn routes(config: &mut ServiceConfig) {
    config
        .default_service(web::to(rest::not_on_read_port))
        .service(web::resource(["/ready", "/readyz"]).route(get_or_head().to(health::ready)))
        .configure(rest::read_routes)
        .configure(demo_api::read_routes);
}
