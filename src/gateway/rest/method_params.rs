//! The parameters of a method, collected from the body, the query and the path of a request.

use actix_web::web::Payload;
use percent_encoding::percent_decode_str;
use serde_json::{Map, Value as Json};

use super::answer::RestError;
use super::body;
use super::method_route::{MethodRoute, RouteInput};
use super::request::RestRequest;
use super::rest_shape::{RestShape, camel_case, snake_case};
use crate::gateway::authentication::is_credential_member;

/// Names that existing clients use, and those of ours. A parameter of that name comes first.
const ALIASES: [(&str, &str); 5] = [
    ("cursor", "offset"),
    ("hypothesis", "text"),
    ("hypothesisText", "text"),
    ("validationDepth", "depth"),
    ("numHypotheses", "num"),
];

/// The names in a request, each with that of its parameter.
#[derive(Debug, Default)]
pub(super) struct SentNames(Vec<(String, String)>);

impl SentNames {
    /// The name that the client has for a parameter, for errors.
    pub(super) fn sent_for(&self, ours: &str) -> String {
        let sent = self.0.iter().find(|(_, name)| name == ours);
        sent.map_or_else(|| snake_case(ours), |(theirs, _)| theirs.clone())
    }
}

/// Collects the parameters of a route's method.
pub(super) async fn collect(
    route: &MethodRoute,
    rest: &RestRequest,
    payload: Payload,
) -> Result<(Json, SentNames), RestError> {
    let method = rest.gateway.shared.registry.get(route.method);
    let shape = RestShape::of(
        method.as_ref().and_then(|method| method.options().schema.as_ref()).unwrap_or(&Json::Null),
    );
    let names =
        SentNames(route.renamed.iter().map(|it| (it.theirs.to_owned(), it.ours.to_owned())).collect());
    let mut collected = CollectedParams { route, shape, params: Map::new(), names };
    // A bare route reads its body or its query, and neither if the path has all parameters.
    let wants_more = !route.is_bare() || shape.members() > route.in_path().count();
    match route.input {
        RouteInput::Body if wants_more => collected.add_body(body::json(&rest.request, payload).await?)?,
        RouteInput::ShortBody => collected.add_body(body::short_json(&rest.request, payload).await?)?,
        RouteInput::BodyAs(name) => {
            collected.params.insert(name.to_owned(), body::json(&rest.request, payload).await?);
        }
        RouteInput::Body | RouteInput::Query => {}
    }
    let query = form_urlencoded::parse(rest.request.query_string().as_bytes());
    let has_query = wants_more && !(route.has_body() && route.is_bare());
    for (name, text) in query.filter(|(name, text)| has_query && !is_credential_member(name, text)) {
        collected.add_query(&name, &text);
    }
    for name in route.in_path() {
        // The router has left some characters encoded.
        let text = percent_decode_str(rest.request.match_info().query(name)).decode_utf8_lossy();
        let name = collected.parameter(name);
        collected.params.insert(name, text.into());
    }
    Ok(collected.finish())
}

struct CollectedParams<'a> {
    route: &'a MethodRoute,
    shape: RestShape<'a>,
    params: Map<String, Json>,
    names: SentNames,
}

impl CollectedParams<'_> {
    fn add_body(&mut self, body: Json) -> Result<(), RestError> {
        let members = match body {
            // A change without a body would succeed, and change nothing.
            Json::Null if self.route.verb != "patch" => return Ok(()),
            Json::Object(members) => members,
            _ => return Err(RestError::plain(400, "VALIDATION_ERROR", "the body must be a JSON object")),
        };
        for (sent, value) in
            members.into_iter().filter(|(name, _)| !self.route.ignored.contains(&name.as_str()))
        {
            let name = self.parameter(&sent);
            let value = match self.shape.member(&name) {
                // Clients of these routes send null for what they do not set.
                Some(_) if value.is_null() && self.route.is_bare() && !self.route.keeps_names => continue,
                Some(member) => member.read(value),
                None => value,
            };
            self.params.insert(name, self.in_our_unit(&sent, value));
        }
        Ok(())
    }

    fn add_query(&mut self, sent: &str, text: &str) {
        let name = self.parameter(sent);
        let value = typed(self.shape.member(&name), text);
        match (self.params.get_mut(&name), value) {
            // The same name again adds to a list.
            (Some(Json::Array(all)), Json::Array(more)) => all.extend(more),
            (_, value) => drop(self.params.insert(name, value)),
        }
    }

    /// The name of the parameter that a client means.
    fn parameter(&mut self, sent: &str) -> String {
        if let Some(renamed) = self.route.renamed.iter().find(|it| it.theirs == sent) {
            return renamed.ours.to_owned();
        }
        let (name, has) = (camel_case(sent), |name: &str| self.shape.member(name).is_some());
        let alias = ALIASES.iter().find(|(theirs, ours)| *theirs == name && !has(theirs) && has(ours));
        let name = alias.map_or(name, |(_, ours)| (*ours).to_owned());
        self.names.0.push((sent.to_owned(), name.clone()));
        name
    }

    /// Converts seconds to milliseconds. What is no duration stays, and the method refuses it.
    fn in_our_unit(&self, sent: &str, value: Json) -> Json {
        let is_seconds = self.route.renamed.iter().any(|it| it.theirs == sent && it.seconds.is_some());
        let seconds = value.as_f64().filter(|seconds| is_seconds && *seconds >= 0.0);
        seconds.map_or(value, |seconds| ((seconds * 1_000.0).round() as u64).into())
    }

    fn finish(self) -> (Json, SentNames) {
        let Self { route, shape, mut params, names } = self;
        params.extend(route.fixed.map(|(name, text)| (name.to_owned(), typed(shape.member(name), text))));
        if let Some((name, make)) = route.default.filter(|(name, _)| !params.contains_key(*name)) {
            params.insert(name.to_owned(), make(&params));
        }
        (if params.is_empty() && shape.accepts("null") { Json::Null } else { params.into() }, names)
    }
}

/// The value of a text in a query, as the parameter wants it. One that does not fit stays a text,
/// which the method refuses.
fn typed(shape: Option<RestShape<'_>>, text: &str) -> Json {
    let is = |kind: &str| shape.is_some_and(|shape| shape.accepts(kind));
    if is("array") {
        return text.split(',').filter(|item| !item.is_empty()).collect();
    }
    let is_plain = is("integer") || is("number") || is("boolean");
    let read = protocol::parse_json::<Json>(text).ok().filter(|read| is_plain && !read.is_null());
    read.unwrap_or_else(|| text.into())
}
