//! Static files of an application (`gateway.public_dir`), so that one binary serves all of it.
//!
//! Files have entity tags and ranges, and are sent compressed if `app.js.br` or `app.js.gz` lies
//! beside `app.js`. A page that does not exist is answered with `index.html`, because applications
//! of one page make up their paths themselves. Symbolic links and hidden files
//! other than `.well-known` are not served.

use std::path::{Path, PathBuf};

use actix_files::{Files, NamedFile};
use actix_web::dev::{
    HttpServiceFactory, Service, ServiceFactory, ServiceRequest, ServiceResponse, fn_service,
};
use actix_web::error::ErrorInternalServerError;
use actix_web::http::header::{ACCEPT, CACHE_CONTROL, CONTENT_SECURITY_POLICY};
use actix_web::middleware::DefaultHeaders;
use actix_web::{HttpRequest, guard, web};

use super::problems;

const INDEX: &str = "index.html";

/// Applications bring scripts of their own, also inline ones. A page can restrict itself further.
const RULES: &str = "object-src 'none'; base-uri 'self'; frame-ancestors 'self'";

/// Serves a directory below `/`. To be registered last: it takes every path that is left.
pub(super) fn files(directory: &Path) -> impl HttpServiceFactory + use<> {
    let directory = directory.to_owned();
    // Browsers ask each time whether a file has changed; the answer is short if it has not.
    let headers =
        DefaultHeaders::new().add((CACHE_CONTROL, "no-cache")).add((CONTENT_SECURITY_POLICY, RULES));
    web::scope("")
        .guard(guard::Any(guard::Get()).or(guard::Head()))
        .wrap(headers)
        .default_service(fn_service(move |request| serve(request, directory.clone())))
}

/// `Files` resolves its directory once, and a deployment may swap a symbolic link to it. So each
/// request gets its own.
async fn serve(request: ServiceRequest, directory: PathBuf) -> actix_web::Result<ServiceResponse> {
    let index = directory.join(INDEX);
    if !directory.is_dir() {
        return Ok(missing(request, &index));
    }
    let files = Files::new("/", directory)
        .index_file(INDEX)
        .redirect_to_slash_directory()
        .prefer_utf8(true)
        .disable_content_disposition()
        .follow_symlinks(false)
        .try_compressed()
        .default_handler(fn_service(move |request: ServiceRequest| {
            let index = index.clone();
            async move { Ok(missing(request, &index)) }
        }));
    let service = files.new_service(()).await.map_err(|()| ErrorInternalServerError("no file service"))?;
    service.call(request).await
}

/// Answers a request for a file that does not exist.
fn missing(request: ServiceRequest, index: &Path) -> ServiceResponse {
    let (request, _) = request.into_parts();
    let response = match is_page(&request) {
        true => match NamedFile::open(index) {
            Ok(file) => file.disable_content_disposition().into_response(&request),
            Err(_) => problems::not_found(&request),
        },
        false => problems::not_found(&request),
    };
    ServiceResponse::new(request, response)
}

/// Whether somebody opens a page: a browser that wants HTML, at a path that names no file.
fn is_page(request: &HttpRequest) -> bool {
    let path = request.path();
    let accepts = request.headers().get(ACCEPT).and_then(|accept| accept.to_str().ok());
    let names_file = path.rsplit('/').next().is_some_and(|last| last.contains('.'));
    let of_server = ["/api/", "/admin/"].iter().any(|start| path.starts_with(start));
    accepts.is_some_and(|accept| accept.contains("text/html")) && !names_file && !of_server
}
