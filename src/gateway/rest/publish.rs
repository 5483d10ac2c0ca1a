//! `/api/v1/publish`: publishes messages for clients without a WebSocket.

use actix_web::HttpResponse;
use actix_web::web::{self, Payload, ServiceConfig};

use super::answer::{RestError, envelope};
use super::request::RestRequest;
use super::shapes::{Envelope, ErrorAnswer, PublicationBody};
use super::{at, body};
use crate::api::{self, TopicPublishParams};

pub(super) fn routes(config: &mut ServiceConfig) {
    config.service(at("/publish", "POST", [web::post().to(publish)]));
}

/// Publishes on a topic. Returns once the message is queued for every subscriber and, with a
/// durable history, is on disk.
#[utoipa::path(
    post, path = "/api/v1/publish", tag = "topics", request_body = PublicationBody,
    security(("bearer" = []), ("key" = [])),
    responses((status = 200, body = Envelope), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn publish(rest: RestRequest, payload: Payload) -> Result<HttpResponse, RestError> {
    rest.check(api::TOPIC_PUBLISH.name)?;
    // Limited like a WebSocket message: the permission depends on the topic, which is in the body.
    let longest = rest.gateway.shared.options.get().message_bytes_max.0;
    let PublicationBody { topic, data, tags } = body::read_up_to(&rest.request, payload, longest).await?;
    let params = TopicPublishParams::new(topic, data, tags.unwrap_or_default());
    let published = rest.call(api::TOPIC_PUBLISH.with(&params).untyped()).await?;
    Ok(envelope(&rest.request, published))
}
