//! `/api/v1/kv/*`: the key-value store.

use actix_web::http::StatusCode;
use actix_web::http::header::{ETAG, HeaderName, IF_MATCH, IF_NONE_MATCH};
use actix_web::web::{Path, Payload};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::value::to_raw_value;

use super::answer::{RestError, RestResult, bare, no_store};
use super::body;
use super::kv_bodies::{KeyAndValue, Keys, SetValue};
use super::method_route::{self, MethodRoute};
use super::own_handler::{OwnHandler, own};
use super::request::RestRequest;
use crate::api::{
    self, Deleted, EmptyParams, Encoding, KvDeleteParams, KvDeleted, KvPage, KvScanParams, KvSetParams,
    KvWritten, OneKey,
};
use crate::gateway::validators;
use protocol::ErrorCode;
use session::dispatch::MethodError;

pub(super) const ROUTES: &[MethodRoute] = &[
    method_route::bare("list", "get", "/kv", api::KV_SCAN.name).handled_by(LIST),
    method_route::bare("get", "get", KEY, api::KV_GET.name).handled_by(GET),
    method_route::bare("set", "put", KEY, api::KV_SET.name).handled_by(SET),
    method_route::bare("post", "post", KEY, api::KV_SET.name).handled_by(SET),
    method_route::bare("delete", "delete", KEY, api::KV_DELETE.name).handled_by(DELETE),
];

/// A key may contain slashes.
const KEY: &str = "/kv/{key:.*}";

const PRECONDITIONS: &[(&str, &str, &str)] = &[
    ("header", "If-Match", "A version: only if the key has it; \"*\": only if the key exists"),
    (
        "header",
        "If-None-Match",
        "A version: only if the key has another one; \"*\": only if the key does not exist",
    ),
];
const OTHER_VERSION: &[(u16, &str)] = &[(412, "The key has another version")];

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct ListQuery {
    /// The prefix of the keys.
    prefix: Option<String>,
    /// The cursor of an earlier response.
    cursor: Option<String>,
    /// The maximum number of keys, up to 1000.
    limit: Option<usize>,
    /// Whether to omit the values.
    keys_only: Option<bool>,
}

const LIST: OwnHandler = own(|route| route.to(list), "Lists keys and values by prefix, in key order.")
    .taking::<ListQuery>()
    .answering::<Keys>();

async fn list(rest: RestRequest) -> RestResult {
    let ListQuery { prefix, cursor, limit, keys_only } = body::query(&rest.request)?;
    let (prefix, keys_only) = (prefix.unwrap_or_default(), keys_only.unwrap_or_default());
    let params = KvScanParams { prefix, cursor, limit, keys_only, universe: None };
    let KvPage { entries, cursor, .. } = rest.call(api::KV_SCAN.with(&params)).await?;
    Ok(bare(StatusCode::OK, &Keys { keys: entries.into_iter().map(Into::into).collect(), cursor }))
}

const GET: OwnHandler = own(|route| route.to(get), "Returns the value of a key.")
    .taking::<EmptyParams>()
    .answering::<KeyAndValue>()
    .reading(&[("header", "If-None-Match", "A version: 304 if the key still has it")])
    .statuses(&[(304, "The key still has this version")]);

async fn get(rest: RestRequest, key: Path<String>) -> RestResult {
    let key = checked_key(&rest, key)?;
    let found = rest.call(api::KV_GET.with(&OneKey { key, universe: None })).await?;
    let found =
        KeyAndValue::from(found.ok_or_else(|| RestError::plain(404, "NOT_FOUND", "There is no such key"))?);
    let tag = format!("\"{}\"", found.version);
    if validators::etag_matches(&rest.request, &tag) {
        return Ok(no_store(StatusCode::NOT_MODIFIED).insert_header((ETAG, tag)).finish());
    }
    Ok(no_store(StatusCode::OK).insert_header((ETAG, tag)).json(found))
}

const SET: OwnHandler = own(|route| route.to(set), "Sets the value of a key.")
    .taking::<SetValue>()
    .answering::<KeyAndValue>()
    .reading(PRECONDITIONS)
    .statuses(OTHER_VERSION);

async fn set(rest: RestRequest, key: Path<String>, payload: Payload) -> RestResult {
    let key = checked_key(&rest, key)?;
    rest.check(api::KV_SET.name)?;
    let precondition = Precondition::of(&rest)?;
    let SetValue { value, ttl } = body::read(&rest.request, payload).await?;
    let encoding = if value.is_string() { Encoding::Utf8 } else { Encoding::Json };
    let ttl_ms = ttl.map(|seconds| ttl_ms(&rest, seconds)).transpose()?;
    let mut params = KvSetParams { key, value, encoding, ttl_ms, ..Default::default() };
    let write = async |if_version| {
        params.if_version = if_version;
        let KvWritten { done, version } = rest.call(api::KV_SET.with(&params)).await?;
        Ok((done, version))
    };
    let (_, version) = change(&rest, precondition, write).await?;
    let (key, value, tag) = (params.key, to_raw_value(&params.value).ok(), format!("\"{version}\""));
    let response =
        KeyAndValue { key, ttl, key_base64: None, value, value_omitted: None, encoding: None, version };
    Ok(no_store(StatusCode::OK).insert_header((ETAG, tag)).json(response))
}

const DELETE: OwnHandler = own(|route| route.to(delete), "Deletes a key.")
    .taking::<EmptyParams>()
    .answering::<Deleted>()
    .reading(PRECONDITIONS)
    .statuses(OTHER_VERSION);

async fn delete(rest: RestRequest, key: Path<String>) -> RestResult {
    let precondition = Precondition::of(&rest)?;
    let key = checked_key(&rest, key)?;
    let delete = async |if_version| {
        let params = KvDeleteParams { key: key.clone(), if_version, universe: None };
        let KvDeleted { deleted, version } = rest.call(api::KV_DELETE.with(&params)).await?;
        Ok((deleted, version))
    };
    let (deleted, _) = change(&rest, precondition, delete).await?;
    Ok(bare(StatusCode::OK, &Deleted { deleted }))
}

fn checked_key(rest: &RestRequest, key: Path<String>) -> Result<String, RestError> {
    match key.into_inner() {
        key if key.is_empty() => {
            Err(rest.failure(&MethodError::invalid(["/key: is empty; /api/v1/kv lists keys"]), false))
        }
        // Invalid UTF-8 in the path has become this character; two such keys would look the same.
        key if key.contains(char::REPLACEMENT_CHARACTER) => {
            Err(rest.failure(&MethodError::invalid(["/key: is not UTF-8"]), false))
        }
        key => Ok(key),
    }
}

/// Converts a time to live from seconds to milliseconds.
fn ttl_ms(rest: &RestRequest, seconds: u64) -> Result<u64, RestError> {
    match seconds {
        0 => Err(rest.failure(&MethodError::invalid(["/ttl: must be at least 1"]), false)),
        seconds => Ok(seconds.saturating_mul(1_000)),
    }
}

/// A header that is a list, which may be spread over several lines.
fn header(rest: &RestRequest, name: &HeaderName) -> Option<String> {
    let lines = rest.request.headers().get_all(name).map(|line| line.to_str().unwrap_or_default().trim());
    Some(Vec::from_iter(lines)).filter(|lines| !lines.is_empty()).map(|lines| lines.join(","))
}

/// The precondition of a change (RFC 9110 §13.1): the key must have one of these versions
/// (`If-Match`) or none of them (`If-None-Match`). No list stands for "*": any existing version.
struct Precondition {
    one_of: bool,
    versions: Option<Vec<u64>>,
}

impl Precondition {
    fn of(rest: &RestRequest) -> Result<Option<Self>, RestError> {
        let wrong = |name: &str, text: &str| {
            Err(rest.failure(&MethodError::invalid([format!("{name}: {text}")]), false))
        };
        let (one_of, name, tags) = match (header(rest, &IF_MATCH), header(rest, &IF_NONE_MATCH)) {
            (None, None) => return Ok(None),
            (Some(_), Some(_)) => return wrong("If-Match", "contradicts If-None-Match"),
            (Some(tags), None) => (true, "If-Match", tags),
            (None, Some(tags)) => (false, "If-None-Match", tags),
        };
        if tags == "*" {
            return Ok(Some(Self { one_of, versions: None }));
        }
        // With If-Match, weak tags never match.
        let tags = tags.split(',').map(str::trim).filter(|tag| !(one_of && tag.starts_with("W/")));
        match tags.map(validators::version).collect::<Option<Vec<_>>>() {
            Some(versions) => Ok(Some(Self { one_of, versions: Some(versions) })),
            None => wrong(name, "is neither \"*\" nor versions, such as \"17\""),
        }
    }

    /// Whether a key with this version may be changed; 0 means that it does not exist.
    fn fits(&self, version: u64) -> bool {
        let listed = self.versions.as_ref().is_none_or(|all| all.contains(&version));
        (version > 0 && listed) == self.one_of
    }

    /// The version to try first.
    fn first(&self) -> u64 {
        let listed = self.versions.as_ref().and_then(|all| all.first()).copied();
        if self.one_of { listed.unwrap_or(u64::MAX) } else { 0 }
    }
}

/// How often a change is retried if others change the key at the same time.
const CAS_ATTEMPTS_MAX: usize = 8;

/// Changes a key by compare-and-swap, if the headers allow its version. `attempt` gets the version
/// that the key must have, and returns whether it was changed and the version that it has now.
async fn change(
    rest: &RestRequest,
    precondition: Option<Precondition>,
    mut attempt: impl AsyncFnMut(Option<u64>) -> Result<(bool, u64), RestError>,
) -> Result<(bool, u64), RestError> {
    let Some(precondition) = precondition else { return attempt(None).await };
    let mut version = precondition.first();
    for _ in 0..CAS_ATTEMPTS_MAX {
        let (changed, is) = attempt(Some(version)).await?;
        // The version matches and nothing was done: the key to delete does not exist, as required.
        if changed || is == version {
            return Ok((changed, is));
        }
        if !precondition.fits(is) {
            let text = match is {
                0 => "There is no such key".to_owned(),
                version => format!("The key has version {version}"),
            };
            return Err(RestError::plain(412, "PRECONDITION_FAILED", text));
        }
        version = is;
    }
    Err(rest.failure(&ErrorCode::Conflict.into(), false))
}
