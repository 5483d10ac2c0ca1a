//! Static files of an application (`gateway.public_dir`), so that one binary serves all of it.
//!
//! Files have entity tags and ranges, and are sent compressed if `app.js.br` or `app.js.gz` lies
//! beside `app.js`. A page that does not exist is answered with `index.html`, because applications
//! of one page make up their paths themselves. Symbolic links and hidden files
//! other than `.well-known` are not served, nor are the server's own private files.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use actix_files::{Files, NamedFile};
use actix_web::dev::{
    AppService, HttpServiceFactory, ResourceDef, Service, ServiceFactory, ServiceRequest, ServiceResponse,
    fn_service,
};
use actix_web::error::ErrorInternalServerError;
use actix_web::http::header::{ACCEPT, CACHE_CONTROL, CONTENT_SECURITY_POLICY, LOCATION};
use actix_web::middleware::DefaultHeaders;
use actix_web::{HttpRequest, guard, web};

use super::problems;

const INDEX: &str = "index.html";

/// Applications bring scripts of their own, also inline ones. A page can restrict itself further.
const RULES: &str = "object-src 'none'; base-uri 'self'; frame-ancestors 'self'";

/// Serves a directory below `/`. To be registered last: it takes every path that is left.
pub(super) fn files(directory: &Path, private: &Arc<[PathBuf]>) -> impl HttpServiceFactory + use<> {
    // Browsers ask each time whether a file has changed; the answer is short if it has not.
    let headers =
        DefaultHeaders::new().add((CACHE_CONTROL, "no-cache")).add((CONTENT_SECURITY_POLICY, RULES));
    web::scope("")
        .wrap(headers)
        .service(PublicDirectory { path: directory.into(), private: Arc::clone(private) })
}

/// Resolved for each request, because a deployment may swap a symbolic link to it.
#[derive(Clone)]
struct PublicDirectory {
    path: Arc<Path>,
    private: Arc<[PathBuf]>,
}

impl HttpServiceFactory for PublicDirectory {
    fn register(self, app: &mut AppService) {
        let reads = Box::new(guard::Any(guard::Get()).or(guard::Head()));
        let service = fn_service(move |request| serve(request, self.clone()));
        app.register_service(ResourceDef::prefix(""), Some(vec![reads]), service, None);
    }
}

async fn serve(request: ServiceRequest, directory: PublicDirectory) -> actix_web::Result<ServiceResponse> {
    let Ok(root) = directory.path.canonicalize() else {
        let response = problems::not_found(request.request());
        return Ok(request.into_response(response));
    };
    // The public directory may itself lie in the data directory.
    let private = Vec::from_iter(directory.private.iter().filter(|path| lies_in(path, &root)).cloned());
    let base = root.clone();
    let files = Files::new("/", &root)
        .path_filter(move |path, _| !private.iter().any(|private| lies_in(&base.join(path), private)))
        .index_file(INDEX)
        .redirect_to_slash_directory()
        .prefer_utf8(true)
        .disable_content_disposition()
        .follow_symlinks(false)
        .try_compressed()
        .default_handler(fn_service(move |request| std::future::ready(Ok(missing(request, &root)))));
    let service = files.new_service(()).await.map_err(|()| ErrorInternalServerError("no file service"))?;
    let mut response = service.call(request).await?;
    if response.headers().contains_key(LOCATION) {
        let location = directory_url(response.request()).parse().map_err(ErrorInternalServerError)?;
        response.headers_mut().insert(LOCATION, location);
    }
    Ok(response)
}

/// Where `/help?a` is redirected. `Files` drops the query, and makes a host name of `//help`.
fn directory_url(request: &HttpRequest) -> String {
    let query = request.uri().query().map(|query| format!("?{query}")).unwrap_or_default();
    format!("/{}/{query}", request.path().trim_start_matches(['/', '\\']))
}

/// Answers a request for a file that does not exist.
fn missing(request: ServiceRequest, root: &Path) -> ServiceResponse {
    let index = root.join(INDEX);
    let (request, _) = request.into_parts();
    let response = match is_page(&request) && lies_in(&index, root) {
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

/// Whether a path lies in a directory, also by links. The path itself may not exist yet.
pub(crate) fn lies_in(path: &Path, directory: &Path) -> bool {
    let Ok(directory) = directory.canonicalize() else { return false };
    let absolute = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    // From the root down: the path of a request may have thousands of parts that do not exist.
    let parts = Vec::from_iter(absolute.ancestors());
    let existing = parts.into_iter().rev().take_while(|part| part.exists()).last();
    existing.and_then(|part| part.canonicalize().ok()).is_some_and(|part| part.starts_with(directory))
}
