//! The answer of a method as a response.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::{AGE, CACHE_CONTROL, ETAG, HeaderName, HeaderValue};
use serde_json::{Value as Json, json};

use super::answer::{bare, meta, no_store};
use super::method_route::{AnswerForm, MethodRoute};
use super::request::RestRequest;
use crate::gateway::validators;

/// Builds the response of a route from the answer of its method, which has the REST shape.
pub(super) fn respond(route: &MethodRoute, rest: &RestRequest, mut answer: Json) -> HttpResponse {
    let status = status_of(route);
    match route.form {
        AnswerForm::Envelope | AnswerForm::List(_) => envelope(route, rest, answer),
        AnswerForm::Cached => fresh(route, rest, answer),
        AnswerForm::Bare => bare(status, &answer),
        AnswerForm::Created(name) => {
            rename(&mut answer, "id", Some(name));
            bare(if answer["duplicate"] == true { StatusCode::OK } else { status }, &answer)
        }
        AnswerForm::Login => {
            rename(&mut answer, "access_token", Some("token"));
            answer["token_type"] = "Bearer".into();
            bare(status, &answer)
        }
        AnswerForm::Part(members) => {
            let part: Json = members.iter().map(|(theirs, ours)| (*theirs, answer[*ours].take())).collect();
            bare(status, &part)
        }
        AnswerForm::Without(members) => {
            members.iter().for_each(|name| rename(&mut answer, name, None));
            bare(status, &answer)
        }
    }
}

fn status_of(route: &MethodRoute) -> StatusCode {
    StatusCode::from_u16(route.status).unwrap_or(StatusCode::OK)
}

/// Gives a member of an object another name, or removes it.
pub(super) fn rename(object: &mut Json, name: &str, to: Option<&str>) {
    if let Some(members) = object.as_object_mut() {
        let member = members.remove(name);
        members.extend(to.map(str::to_owned).zip(member));
    }
}

/// An answer that clients may keep and ask about again: with an entity tag, its age, and whether it
/// was computed for this request.
fn fresh(route: &MethodRoute, rest: &RestRequest, mut answer: Json) -> HttpResponse {
    let mut taken =
        |name: &str| answer.as_object_mut().and_then(|answer| answer.remove(name)).unwrap_or_default();
    let (cached, made_at) = (taken("cached") == true, taken("made_at"));
    let made_at: Option<jiff::Timestamp> = made_at.as_str().and_then(|text| text.parse().ok());
    let now = i64::try_from(rest.gateway.shared.clock.now_ms()).unwrap_or(i64::MAX);
    let age = made_at.map_or(0, |made_at| (now - made_at.as_millisecond()).max(0) / 1_000);
    let tag = format!("\"{}\"", &blake3::hash(answer.to_string().as_bytes()).to_hex()[..16]);
    let mut response = match validators::etag_matches(&rest.request, &tag) {
        true => HttpResponse::NotModified().finish(),
        false => envelope(route, rest, answer),
    };
    for (name, value) in [
        (ETAG, tag),
        // What somebody may see depends on who asks.
        (CACHE_CONTROL, "private, no-cache".to_owned()),
        (AGE, age.to_string()),
        (HeaderName::from_static("x-cache"), if cached { "HIT" } else { "MISS" }.to_owned()),
    ] {
        if let Ok(value) = HeaderValue::from_str(&value) {
            response.headers_mut().insert(name, value);
        }
    }
    response
}

/// How many items a page has if nothing else was asked for, and at most.
const LIMIT: u64 = 100;
const LIMIT_MAX: u64 = 1_000;

/// The page of a list: its limit, the `cursor` of the next one, and how many items there are in
/// all.
fn page(rest: &RestRequest, items: &Json, total: Option<&Json>) -> Option<Json> {
    let (shown, total) = (items.as_array()?.len() as u64, total?.as_u64()?);
    let query = form_urlencoded::parse(rest.request.query_string().as_bytes()).collect::<Vec<_>>();
    let number = |names: &[&str]| -> Option<u64> {
        query.iter().find(|(name, _)| names.contains(&&**name))?.1.parse().ok()
    };
    let next = number(&["cursor", "offset"]).unwrap_or(0) + shown;
    let next_cursor = (shown > 0 && next < total).then(|| next.to_string());
    let limit = number(&["limit"]).map_or(LIMIT, |asked| asked.clamp(1, LIMIT_MAX));
    Some(json!({ "limit": limit, "next_cursor": next_cursor, "total": total }))
}

/// The answer of a method as a response: `{status, data, meta}`.
fn envelope(route: &MethodRoute, rest: &RestRequest, mut answer: Json) -> HttpResponse {
    let mut meta = meta(&rest.request);
    if let AnswerForm::List(member) = route.form
        && let Json::Object(mut members) = answer
    {
        answer = members.remove(member).unwrap_or_default();
        if let Some(page) = page(rest, &answer, members.get("total")) {
            members.insert("page".to_owned(), page);
        }
        meta.as_object_mut().into_iter().for_each(|meta| meta.extend(std::mem::take(&mut members)));
    }
    no_store(status_of(route)).json(json!({ "status": "success", "data": answer, "meta": meta }))
}
