//! Objects in a bucket of a service that speaks S3.

use std::fmt;
use std::thread;
use std::time::Duration;

use rusty_s3::actions::ListObjectsV2;
use rusty_s3::{Bucket, Credentials, S3Action, UrlStyle};

use super::error::BackupError;
use super::options::S3Options;

/// How long a signed request is valid.
const VALID: Duration = Duration::from_secs(600);

/// How long a request may take: parts are large.
const TIMEOUT: Duration = Duration::from_secs(300);

/// The most attempts for a request, with exponential backoff.
const ATTEMPTS: u32 = 4;

pub(super) struct BucketClient {
    bucket: Bucket,
    credentials: Credentials,
    /// Before the names of all objects: empty, or with a slash at its end.
    prefix: String,
    agent: ureq::Agent,
}

type Answer = Result<ureq::http::Response<ureq::Body>, ureq::Error>;

impl BucketClient {
    pub(super) fn new((name, prefix): (&str, &str), options: &S3Options) -> Result<Self, BackupError> {
        let (endpoint, style) = match options.endpoint.as_str() {
            "" => (format!("https://s3.{}.amazonaws.com", options.region), UrlStyle::VirtualHost),
            endpoint => (endpoint.to_owned(), UrlStyle::Path),
        };
        let wrong = |error: &dyn fmt::Display| BackupError::Place(endpoint.clone(), error.to_string());
        let url = endpoint.parse().map_err(|error| wrong(&error))?;
        let bucket = Bucket::new(url, style, name.to_owned(), options.region.clone());
        let prefix = prefix.trim_matches('/');
        let prefix = if prefix.is_empty() { String::new() } else { format!("{prefix}/") };
        Ok(Self {
            bucket: bucket.map_err(|error| wrong(&error))?,
            credentials: Credentials::new(&*options.access_key, options.secret_key.reveal()),
            prefix,
            agent: ureq::Agent::config_builder()
                .tls_config(telemetry::system_tls())
                .timeout_global(Some(TIMEOUT))
                .http_status_as_error(false)
                .build()
                .into(),
        })
    }

    pub(super) fn put(&self, name: &str, bytes: &[u8]) -> Result<(), BackupError> {
        let object = format!("{}{name}", self.prefix);
        let url = || self.bucket.put_object(Some(&self.credentials), &object).sign(VALID);
        self.ask(name, || self.agent.put(url().as_str()).send(bytes)).map(drop)
    }

    pub(super) fn get(&self, name: &str) -> Result<Vec<u8>, BackupError> {
        let object = format!("{}{name}", self.prefix);
        let url = || self.bucket.get_object(Some(&self.credentials), &object).sign(VALID);
        self.ask(name, || self.agent.get(url().as_str()).call())
    }

    pub(super) fn delete(&self, name: &str) -> Result<(), BackupError> {
        let object = format!("{}{name}", self.prefix);
        let url = || self.bucket.delete_object(Some(&self.credentials), &object).sign(VALID);
        self.ask(name, || self.agent.delete(url().as_str()).call()).map(drop)
    }

    /// Returns the names of all objects that begin with a prefix, page by page.
    pub(super) fn list(&self, prefix: &str) -> Result<Vec<String>, BackupError> {
        let (mut found, mut next) = (Vec::new(), None::<String>);
        loop {
            let url = || {
                let mut action = self.bucket.list_objects_v2(Some(&self.credentials));
                // Otherwise the names come URL-encoded, and the library does not decode them.
                action.query_mut().remove("encoding-type");
                action.with_prefix(format!("{}{prefix}", self.prefix));
                if let Some(token) = &next {
                    action.with_continuation_token(token.clone());
                }
                action.sign(VALID)
            };
            let page = self.ask(prefix, || self.agent.get(url().as_str()).call())?;
            let page = ListObjectsV2::parse_response(&*String::from_utf8_lossy(&page)).map_err(|error| {
                BackupError::Bucket { object: "the list".into(), reason: error.to_string() }
            })?;
            let names = page.contents.iter().filter_map(|object| object.key.strip_prefix(&self.prefix));
            found.extend(names.map(str::to_owned));
            next = page.next_continuation_token;
            if next.is_none() {
                return Ok(found);
            }
        }
    }

    /// Sends a request, again if the service is at fault or away, and reads the answer.
    fn ask(&self, object: &str, send: impl Fn() -> Answer) -> Result<Vec<u8>, BackupError> {
        let mut attempt = 1;
        loop {
            let read = |mut answer: ureq::http::Response<ureq::Body>| {
                let body = answer.body_mut().with_config().limit(u64::MAX).read_to_vec();
                body.map(|body| (answer.status(), body))
            };
            let (reason, final_answer) = match send().and_then(read) {
                Ok((status, body)) if status.is_success() => return Ok(body),
                Ok((status, body)) => {
                    let is_temporary = matches!(status.as_u16(), 408 | 429 | 500..);
                    (reason(&body).unwrap_or(status.to_string()), !is_temporary)
                }
                Err(error) => (error.to_string(), false),
            };
            if attempt == ATTEMPTS || final_answer {
                let object = if object.is_empty() { "the list" } else { object };
                return Err(BackupError::Bucket { object: object.to_owned(), reason });
            }
            tracing::warn!(object, reason, attempt, "a request to the bucket has failed, and is retried");
            // Backups have a thread of their own.
            thread::park_timeout(Duration::from_millis(500) * (1 << attempt));
            attempt += 1;
        }
    }
}

/// The message in an error of the service, which is XML.
fn reason(body: &[u8]) -> Option<String> {
    let text = String::from_utf8_lossy(body);
    let (_, rest) = text.split_once("<Message>")?;
    Some(rest.split_once("</Message>")?.0.to_owned())
}

impl fmt::Debug for BucketClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "BucketClient({}/{})", self.bucket.name(), self.prefix)
    }
}

#[cfg(test)]
#[test]
fn a_throttled_request_is_retried_and_a_refused_one_is_not() {
    let bucket = BucketClient::new(("a", ""), &S3Options::default()).unwrap();
    for (first, succeeds) in [(429, true), (403, false)] {
        let status = std::cell::Cell::new(first);
        let answer = || ureq::http::Response::builder().status(status.replace(200));
        assert_eq!(bucket.ask("a", || Ok(answer().body(ureq::Body::builder().data(""))?)).is_ok(), succeeds);
    }
}
