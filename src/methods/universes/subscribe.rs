//! `universes:subscribe`: subscriptions to the events of universes.

use super::super::errors;
use super::super::topics::{confirm_after_answer, session_of};
use super::{UniverseDeps, events, id};
use crate::api::{Ended, SubscribedTopics, UniverseEventsParams};
use crate::methods::sessions::save_session;
use session::dispatch::{Context, MethodError};

impl UniverseEventsParams {
    fn topics(&self) -> Result<Vec<String>, MethodError> {
        Ok(match &self.universe {
            Some(text) => vec![events::topic_of(id("universe", text)?)],
            None => vec![events::CREATED.to_owned(), events::OPERATION.to_owned()],
        })
    }
}

pub(super) async fn subscribe(
    ctx: Context,
    _: UniverseDeps,
    params: Option<UniverseEventsParams>,
) -> Result<SubscribedTopics, MethodError> {
    let topics = params.unwrap_or_default().topics()?;
    let session = session_of(&ctx)?;
    let mut all = Vec::new();
    for topic in &topics {
        let subscribed = session.ensure_subscribed(topic);
        all.push((topic.clone(), subscribed.map_err(|error| errors::unsubscribed(&error))?.number));
    }
    // A loss of the permission since the call was admitted has not found these subscriptions.
    if let Err(error) = ctx.recheck_permission() {
        topics.iter().for_each(|topic| _ = session.unsubscribe(topic));
        return Err(error);
    }
    confirm_after_answer(ctx.clone(), session, all);
    save_session(ctx.starling()).await;
    Ok(SubscribedTopics { topics })
}

pub(super) async fn unsubscribe(
    ctx: Context,
    _: UniverseDeps,
    params: Option<UniverseEventsParams>,
) -> Result<Ended, MethodError> {
    let session = session_of(&ctx)?;
    let topics = params.unwrap_or_default().topics()?;
    let ended = topics.iter().filter(|topic| session.unsubscribe(topic)).count();
    save_session(ctx.starling()).await;
    Ok(Ended { ended: ended > 0 })
}
