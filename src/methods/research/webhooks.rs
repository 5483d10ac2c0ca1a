//! Webhooks: applications that are called for events.

use super::super::errors;
use super::{Methods, READ, ResearchDeps, WRITE, actor_of, page, reads, writes};
use crate::api::{
    self, DONE, Done, EmptyParams, ResearchCreateWebhookParams, ResearchDeleteWebhookParams,
    ResearchDeliveries, ResearchDeliveriesParams, ResearchRedeliverParams, ResearchRedelivery,
    ResearchUpdateWebhookParams, ResearchWebhooks,
};
use research::Webhook;
use session::dispatch::{Context, MethodError};

pub(super) fn add(to: &mut Methods<'_>) {
    let text = "Creates a webhook. Its secret is in this answer alone.";
    to.method(api::RESEARCH_CREATE_WEBHOOK, WRITE, writes(text).with_secret_answer(), create);
    to.method(api::RESEARCH_WEBHOOKS, WRITE, reads("Lists one's webhooks, without their secrets."), list);
    let text = "Enables or disables a webhook, or replaces its secret.";
    to.method(api::RESEARCH_UPDATE_WEBHOOK, WRITE, writes(text).with_secret_answer(), update);
    to.method(api::RESEARCH_DELETE_WEBHOOK, WRITE, writes("Deletes a webhook."), delete);
    let text = "Calls a webhook with a test event, or once more for an earlier delivery.";
    to.method(api::RESEARCH_REDELIVER, WRITE, writes(text), redeliver);
    to.method(
        api::RESEARCH_DELIVERIES,
        WRITE,
        reads("Lists the deliveries of a webhook, newest first."),
        deliveries,
    );
}

/// Requires `research:read`, because the deliveries of a webhook contain private events.
fn check_reader(ctx: &Context, deps: &ResearchDeps) -> Result<(), MethodError> {
    match deps.everyone || ctx.principal().has_permission(READ) {
        true => Ok(()),
        false => Err(MethodError::permission(READ)),
    }
}

async fn create(
    ctx: Context,
    deps: ResearchDeps,
    it: ResearchCreateWebhookParams,
) -> Result<Webhook, MethodError> {
    check_reader(&ctx, &deps)?;
    let created = deps.research.webhooks.create(&actor_of(&ctx), it.url, it.events).await;
    created.map_err(|error| errors::research(&error))
}

async fn list(
    ctx: Context,
    deps: ResearchDeps,
    _: Option<EmptyParams>,
) -> Result<ResearchWebhooks, MethodError> {
    Ok(ResearchWebhooks { webhooks: deps.research.webhooks.list(&actor_of(&ctx)) })
}

async fn update(
    ctx: Context,
    deps: ResearchDeps,
    it: ResearchUpdateWebhookParams,
) -> Result<Webhook, MethodError> {
    check_reader(&ctx, &deps)?;
    let changed = deps.research.webhooks.update(&actor_of(&ctx), it.id, (it.enabled, it.new_secret)).await;
    changed.map_err(|error| errors::research(&error))
}

async fn delete(
    ctx: Context,
    deps: ResearchDeps,
    it: ResearchDeleteWebhookParams,
) -> Result<Done, MethodError> {
    let deleted = deps.research.webhooks.delete(&actor_of(&ctx), it.id).await;
    deleted.map(|()| DONE).map_err(|error| errors::research(&error))
}

async fn redeliver(
    ctx: Context,
    deps: ResearchDeps,
    it: ResearchRedeliverParams,
) -> Result<ResearchRedelivery, MethodError> {
    check_reader(&ctx, &deps)?;
    let sent = deps.research.webhooks.redeliver(&actor_of(&ctx), it.id, it.delivery).await;
    Ok(ResearchRedelivery { delivery: sent.map_err(|error| errors::research(&error))?.to_string() })
}

async fn deliveries(
    ctx: Context,
    deps: ResearchDeps,
    it: ResearchDeliveriesParams,
) -> Result<ResearchDeliveries, MethodError> {
    check_reader(&ctx, &deps)?;
    let found = deps.research.webhooks.deliveries(&actor_of(&ctx), it.id, page(it.offset, it.limit));
    let (deliveries, total) = found.map_err(|error| errors::research(&error))?;
    Ok(ResearchDeliveries { deliveries, total })
}
