//! What the resources of all HTTP APIs have in common: HEAD, OPTIONS, and 405 for other methods.

use actix_web::http::Method;
use actix_web::http::header::{ALLOW, HeaderValue};
use actix_web::{HttpRequest, HttpResponse, Resource, Route, guard, web};

/// Builds an error response in the format of an API, from its status, code and message.
pub(super) type ErrorFormat = fn(&HttpRequest, u16, &str, String) -> HttpResponse;

/// A resource with its routes. Answers OPTIONS, and refuses other methods than those `allowed`.
pub(super) fn resource(
    path: &str,
    allowed: &str,
    verbs: impl IntoIterator<Item = Route>,
    error: ErrorFormat,
) -> Resource {
    let allow = HeaderValue::from_str(allowed).expect("the names of methods are ASCII");
    let allowed = allowed.to_owned();
    let others = move |request: HttpRequest| {
        let mut answer = if request.method() == Method::OPTIONS {
            HttpResponse::NoContent().finish()
        } else {
            let text = format!("{} is not allowed at {}: use {allowed}", request.method(), request.path());
            error(&request, 405, "METHOD_NOT_ALLOWED", text)
        };
        answer.headers_mut().insert(ALLOW, allow.clone());
        std::future::ready(answer)
    };
    verbs.into_iter().fold(web::resource(path.to_owned()), Resource::route).default_service(web::to(others))
}

/// A route for GET and HEAD.
pub(super) fn get_or_head() -> Route {
    web::route().guard(guard::Any(guard::Get()).or(guard::Head()))
}
