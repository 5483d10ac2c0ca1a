//! Static files of an application (`gateway.public_dir`), so that one binary serves all of it.
//!
//! Files have entity tags and ranges, and are sent compressed if `app.js.br` or `app.js.gz` lies
//! beside `app.js`. A page that does not exist is answered with `index.html`, because applications
//! of one page make up their paths themselves. Symbolic links and hidden files
//! other than `.well-known` are not served, nor are the server's own private files.

use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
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
    let base = root.clone();
    let files = Files::new("/", &root)
        .path_filter(move |path, _| !is_private(&base, path, &directory.private))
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

/// Whether `path`, below `root`, is, lies in or belongs to one of the `private` paths. Inodes are
/// compared, so links do not matter. `root` may itself lie in the data directory.
fn is_private(root: &Path, path: &Path, private: &[PathBuf]) -> bool {
    let inodes = Vec::from_iter(private.iter().filter_map(|path| inode(path)));
    // From the root down: the path of a request may have thousands of parts that do not exist.
    let parts = Vec::from_iter(path.ancestors());
    let mut existing = parts.into_iter().rev().map_while(|part| inode(&root.join(part)));
    let file = root.join(path);
    existing.any(|part| inodes.contains(&part)) || private.iter().any(|private| is_sibling(&file, private))
}

/// Whether a file beside a private one is as private by its name: a rotated log (`a.log.2.gz`,
/// `a.log-20270101`), an editor's backup (`a.toml~`), or the key of another node.
fn is_sibling(file: &Path, private: &Path) -> bool {
    let names =
        [file, private].map(|path| path.file_name().unwrap_or_default().as_bytes().to_ascii_lowercase());
    let suffix = names[0].strip_prefix(names[1].as_slice());
    let is_copy = matches!(suffix, Some([b'.' | b'-', b'0'..=b'9', ..] | b"~" | b".bak" | b".old"));
    let are_keys = names.iter().all(|name| name.ends_with(b"-key.pem"));
    (is_copy || are_keys)
        && !private.is_dir()
        && inode(&file.with_file_name(".")) == inode(&private.with_file_name("."))
}

fn inode(path: &Path) -> Option<(u64, u64)> {
    path.metadata().ok().map(|file| (file.dev(), file.ino()))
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
    absolute
        .ancestors()
        .find_map(|part| part.canonicalize().ok())
        .is_some_and(|part| part.starts_with(directory))
}
