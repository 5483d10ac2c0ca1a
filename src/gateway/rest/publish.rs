//! `/api/v1/publish`: publishes messages for clients without a WebSocket.

use actix_web::web::Payload;

use super::answer::{RestResult, envelope};
use super::body;
use super::method_route::{AnswerForm, MethodRoute, bare};
use super::own_handler::{OwnHandler, own};
use super::request::RestRequest;
use crate::api;

pub(super) const ROUTES: &[MethodRoute] = &[bare("publish", "post", "/publish", api::TOPIC_PUBLISH.name)
    .form(AnswerForm::Envelope)
    .handled_by(PUBLISH)];

const PUBLISH: OwnHandler = own(
    |route| route.to(publish),
    "Publishes on a topic. Returns once the message is queued for every subscriber and, with a durable history, is on disk.",
);

async fn publish(rest: RestRequest, payload: Payload) -> RestResult {
    rest.check(api::TOPIC_PUBLISH.name)?;
    // Limited like a WebSocket message: the permission depends on the topic, which is in the body.
    let longest = rest.gateway.shared.options.get().message_bytes_max.0;
    let mut params = body::json_up_to(&rest.request, payload, longest).await?;
    if let Some(members) = params.as_object_mut() {
        members.retain(|name, value| name == "data" || !value.is_null());
    }
    let published = rest.call(api::TOPIC_PUBLISH.with_json(params).untyped()).await?;
    Ok(envelope(&rest.request, published))
}
