//! What the resources of all HTTP APIs have in common: HEAD, OPTIONS, and 405 for other methods.

use actix_web::http::Method;
use actix_web::http::header::{ALLOW, HeaderValue};
use actix_web::{HttpRequest, HttpResponse, Resource, Route, guard, web};

/// Builds an error response in the format of an API, from its status, code and message.
pub(super) type ErrorFormat = fn(&HttpRequest, u16, &str, String) -> HttpResponse;

/// A resource with its routes. Answers OPTIONS, and refuses other methods than those `allowed`.
pub(super) fn resource(
    path: &str,
    allowed: &'static str,
    verbs: impl IntoIterator<Item = Route>,
    error: ErrorFormat,
) -> Resource {
    let preflight = move || async move { HttpResponse::NoContent().insert_header((ALLOW, allowed)).finish() };
    let refused = move |request: HttpRequest| async move {
        let text = format!("{} is not allowed at {}: use {allowed}", request.method(), request.path());
        let mut answer = error(&request, 405, "METHOD_NOT_ALLOWED", text);
        answer.headers_mut().insert(ALLOW, HeaderValue::from_static(allowed));
        answer
    };
    let resource = verbs.into_iter().fold(web::resource(path.to_owned()), Resource::route);
    resource.route(web::method(Method::OPTIONS).to(preflight)).default_service(web::to(refused))
}

/// A route for GET and HEAD.
pub(super) fn get_or_head() -> Route {
    web::route().guard(guard::Any(guard::Get()).or(guard::Head()))
}
