//! `/api/v1/research/{id}/stream`: a study as server-sent events.

use actix_web::HttpResponse;
use actix_web::web::{Bytes, Path};
use futures_util::stream;
use serde_json::json;

use super::answer::RestResult;
use super::body;
use super::own_handler::{OwnHandler, own};
use super::request::RestRequest;
use super::stream::{EVENTS, QUIET, ServerSentEvent, events};
use crate::api::{self, OneStudy};
use research::{Study, StudyStatus};

/// How often a study is looked at.
const LOOK: std::time::Duration = std::time::Duration::from_secs(1);

fn has_ended(study: &Study) -> bool {
    !matches!(study.status, StudyStatus::Queued | StudyStatus::Running)
}

/// How far a study is: the id of the event that says so.
fn place_of(study: &Study) -> String {
    format!("{}-{}", json!(study.status).as_str().unwrap_or_default(), json!(study.progress))
}

pub(super) const STREAM: OwnHandler = own(
    |route| route.to(study_stream),
    "Streams a study as server-sent events: `update` when it has changed, and `done` at its end. The id of each says how \
     far the study was; after a disconnect, only what is newer follows.",
)
.answering::<ServerSentEvent>()
.media_type(EVENTS)
.statuses(&[(204, "The client knows the end already")])
.waiting();

async fn study_stream(rest: RestRequest, id: Path<String>) -> RestResult {
    rest.check(api::RESEARCH_STUDY.name)?;
    let id = body::parse("id", id.into_inner())?;
    let request = move || api::RESEARCH_STUDY.with(&OneStudy { id });
    // Errors have their own status, before anything is streamed.
    let study = rest.call(request()).await?;
    let last = rest.request.headers().get("last-event-id").and_then(|it| it.to_str().ok()).map(str::to_owned);
    if has_ended(&study) && last.as_ref() == Some(&place_of(&study)) {
        // Browsers connect again after the end of a stream; this answer stops them.
        return Ok(HttpResponse::NoContent().finish());
    }
    let long_poll = rest.begin_long_poll()?;
    let begin = Bytes::from_static(b"retry: 2000\n\n");
    let state = (Some((rest, last.unwrap_or_default())), Some(begin), long_poll);
    Ok(events(stream::unfold(state, move |(state, first, long_poll)| async move {
        let (rest, mut seen) = state?;
        if let Some(first) = first {
            return Some((Ok(first), (Some((rest, seen)), None, long_poll)));
        }
        let mut quiet = std::time::Duration::ZERO;
        let (text, ends) = loop {
            let study = match rest.call_again(request()).await {
                Ok(study) => study,
                Err(error) => break (format!("event: error\ndata: {}\n\n", error.error_json()), true),
            };
            let (ends, now) = (has_ended(&study), place_of(&study));
            if now != seen || ends {
                let name = if ends { "done" } else { "update" };
                let data = rest.in_rest_shape(api::RESEARCH_STUDY.name, json!(study));
                let text = format!("id: {now}\nevent: {name}\ndata: {data}\n\n");
                seen = now;
                break (text, ends);
            }
            quiet += LOOK;
            if quiet >= QUIET {
                break (":\n\n".to_owned(), false);
            }
            tokio::select! {
                () = tokio::time::sleep(LOOK) => {}
                () = rest.disconnected() => return None,
            }
        };
        let state = (!ends).then_some((rest, seen));
        Some((Ok(Bytes::from(text)), (state, None, long_poll)))
    })))
}
