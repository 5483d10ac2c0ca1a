//! GraphiQL: writes and runs requests in a browser, with the documentation of the schema. It needs
//! nothing from other servers.

use actix_web::http::header::{CACHE_CONTROL, CONTENT_ENCODING, CONTENT_SECURITY_POLICY, CONTENT_TYPE};
use actix_web::{HttpRequest, HttpResponse};

const PAGE: &str = include_str!("../../../assets/graphiql/index.html");
const SCRIPT: &[u8] = include_bytes!("../../../assets/graphiql/graphiql.js.gz");
const STYLE: &[u8] = include_bytes!("../../../assets/graphiql/graphiql.css.gz");

/// The editor sets styles itself, and has its icons in them.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src data:; \
    connect-src 'self' ws: wss:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

pub(super) fn page() -> HttpResponse {
    HttpResponse::Ok()
        .insert_header((CONTENT_TYPE, "text/html; charset=utf-8"))
        .insert_header((CACHE_CONTROL, "no-cache"))
        .insert_header((CONTENT_SECURITY_POLICY, POLICY))
        .body(PAGE)
}

/// `GET /graphql/{name}`: the script and the style of the page.
pub(super) async fn file(request: HttpRequest) -> HttpResponse {
    let (kind, bytes) = match request.match_info().query("name") {
        "graphiql.js" => ("text/javascript; charset=utf-8", SCRIPT),
        "graphiql.css" => ("text/css; charset=utf-8", STYLE),
        _ => return crate::gateway::problems::not_found(&request),
    };
    HttpResponse::Ok()
        .insert_header((CONTENT_TYPE, kind))
        .insert_header((CONTENT_ENCODING, "gzip"))
        .insert_header((CACHE_CONTROL, "max-age=86400"))
        .body(bytes)
}
