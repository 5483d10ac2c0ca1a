//! Routes that another version has stored. One that cannot be used fails closed: if it were left
//! out, its requests would go to other routes, past its access rules.

use http::HeaderValue;
use serde_json::{Map, Value};

use super::Route;

/// The settings that select the requests of a route, and `backend_pool`, which must not be empty.
const MATCHING: [&str; 6] = ["host_match", "path_match", "methods", "headers", "priority", "backend_pool"];

/// All IPv4 and IPv6 addresses.
const ALL_ADDRESSES: [&str; 2] = ["0.0.0.0/0", "::/0"];

impl Route {
    /// Whether no request gets as far as its backends.
    pub(super) fn denies_all(&self) -> bool {
        self.deny == ALL_ADDRESSES
    }

    /// Parses a stored route. If it has unknown settings or a header that no request can have, the
    /// result matches its requests and denies them all.
    ///
    /// # Errors
    /// If the settings that select its requests, or its backends, cannot be read either.
    pub fn from_stored(id: &str, record: &[u8]) -> serde_json::Result<Self> {
        let is_valid = |value: &String| HeaderValue::from_str(value).is_ok();
        let error = match serde_json::from_slice::<Self>(record) {
            Ok(route) if route.headers.values().all(is_valid) => return Ok(route),
            Ok(_) => "a value in headers has invalid characters".to_owned(),
            Err(error) => error.to_string(),
        };
        let mut members: Map<String, Value> = serde_json::from_slice(record)?;
        members.retain(|name, _| MATCHING.contains(&name.as_str()));
        let mut route: Self = serde_json::from_value(members.into())?;
        if route.backend_pool.is_empty() {
            return Err(serde::de::Error::missing_field("backend_pool"));
        }
        route.headers.retain(|_, value| is_valid(value));
        tracing::error!(route = id, error, "a stored route denies all requests until it is replaced");
        Ok(Self { deny: ALL_ADDRESSES.map(str::to_owned).into(), ..route })
    }
}
