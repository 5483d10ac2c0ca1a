//! Static files embedded in the binary: the JavaScript client and the console. They are compressed
//! once, as well as possible, when they are first asked for.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::{Arc, LazyLock};

use actix_web::http::header::{
    CACHE_CONTROL, CONTENT_ENCODING, CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG, HeaderValue, LOCATION, VARY,
};
use actix_web::{HttpRequest, HttpResponse};
use bytes::Bytes;
use data_encoding::HEXLOWER;
use parking_lot::Mutex;
use rust_embed::{EmbeddedFile, RustEmbed};

use super::compress::Coding;
use super::origin_policy::authority;
use super::validators;

#[derive(RustEmbed)]
#[folder = "client-js/dist/"]
struct Client;

#[derive(RustEmbed)]
#[folder = "console/dist/"]
struct Console;

/// The paths of the client's bundles: `/helios.js`, `/helios-core.js` and others.
pub(super) fn bundles() -> impl Iterator<Item = String> {
    Client::iter().filter(|name| name.ends_with(".js")).map(|name| format!("/{name}"))
}

/// Whether a path is that of a bundle.
pub(super) fn is_bundle(path: &str) -> bool {
    path.ends_with(".js") && path.strip_prefix('/').is_some_and(|name| Client::get(name).is_some())
}

/// `GET` of a bundle of the client.
pub(super) async fn client(request: HttpRequest) -> HttpResponse {
    let name = request.path().trim_start_matches('/');
    file(&request, Client::get(name), "text/javascript; charset=utf-8").await
}

/// Leads to a view of the console.
pub(super) async fn to_console(view: &str) -> HttpResponse {
    HttpResponse::Found().insert_header((LOCATION, format!("console#/{view}"))).finish()
}

/// `GET /console`: the console.
pub(super) async fn console(request: HttpRequest) -> HttpResponse {
    let mut page = file(&request, Console::get("index.html"), "text/html; charset=utf-8").await;
    // It talks to this server alone. Not every browser counts its sockets as `'self'`.
    let host = authority(request.uri(), request.headers()).unwrap_or_default();
    let policy = format!(
        "default-src 'self'; connect-src 'self' ws://{host} wss://{host}; img-src 'self' data:; object-src 'none'; \
         base-uri 'none'; form-action 'self'; frame-ancestors 'self'"
    );
    if let Ok(policy) = HeaderValue::from_str(&policy) {
        page.headers_mut().insert(CONTENT_SECURITY_POLICY, policy);
    }
    page
}

/// `GET /console/{name}`: its scripts, styles and images. The page itself has no slash at its end:
/// its links are relative, so that they also work behind a path prefix of a proxy.
pub(super) async fn console_file(request: HttpRequest) -> HttpResponse {
    match request.match_info().query("name") {
        "" => HttpResponse::Found().insert_header((LOCATION, "../console")).finish(),
        name => file(&request, Console::get(name), kind(name)).await,
    }
}

fn kind(name: &str) -> &'static str {
    match name.rsplit('.').next() {
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        _ => "application/octet-stream",
    }
}

async fn file(request: &HttpRequest, found: Option<EmbeddedFile>, kind: &'static str) -> HttpResponse {
    let Some(file) = found else { return super::problems::not_found(request) };
    let hash = file.metadata.sha256_hash();
    let coding = Coding::of(request.headers());
    let name = HEXLOWER.encode(&hash[..8]);
    let tag = match coding {
        Some(coding) => format!("\"{name}-{}\"", coding.name()),
        None => format!("\"{name}\""),
    };
    let known = validators::etag_matches(request, &tag);
    let mut answer = if known { HttpResponse::NotModified() } else { HttpResponse::Ok() };
    answer.insert_header((ETAG, tag)).insert_header((CACHE_CONTROL, "no-cache"));
    answer.insert_header((VARY, "accept-encoding"));
    if known {
        return answer.finish();
    }
    // Embedded data is not copied for each request.
    let data = match file.data {
        Cow::Borrowed(data) => Bytes::from_static(data),
        Cow::Owned(data) => data.into(),
    };
    answer.insert_header((CONTENT_TYPE, kind));
    match coding {
        Some(coding) => {
            answer.insert_header((CONTENT_ENCODING, coding.name()));
            let body = compressed(hash, coding, data).await;
            body.map_or_else(|| HttpResponse::ServiceUnavailable().finish(), |body| answer.body(body))
        }
        None => answer.body(data),
    }
}

/// A file in one coding. Whoever compresses it has the lock (single flight).
type Compressed = Arc<tokio::sync::Mutex<Option<Bytes>>>;

/// Returns the compressed data of a file. The first time it is compressed on the blocking thread
/// pool, for that takes a tenth of a second, and kept even if that client has left.
async fn compressed(hash: [u8; 32], coding: Coding, data: Bytes) -> Option<Bytes> {
    type Cache = HashMap<([u8; 32], Coding), Compressed>;
    static CACHE: LazyLock<Mutex<Cache>> = LazyLock::new(Mutex::default);
    let entry = Arc::clone(CACHE.lock().entry((hash, coding)).or_default());
    let mut known = entry.lock_owned().await;
    if known.is_some() {
        return known.clone();
    }
    let compress = move || Some(known.insert(coding.encode_best(&data).ok()?.into()).clone());
    tokio::task::spawn_blocking(compress).await.ok()?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn requests_that_come_together_share_one_compression() {
        let request = || compressed([0; 32], Coding::Brotli, vec![7; 100_000].into());
        let (one, other) = tokio::join!(request(), request());
        assert_eq!(one.unwrap().as_ptr(), other.unwrap().as_ptr());
    }
}
