//! Options of traces.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use base::Secret;

/// Traces.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct TraceOptions {
    /// Where spans are sent: an OpenTelemetry collector (OTLP over HTTP) such as
    /// "http://127.0.0.1:4318", or a file such as "file:traces.jsonl"; "" disables traces.
    pub endpoint: String,
    /// The encoding for the collector: "protobuf" or "json".
    pub protocol: TraceProtocol,
    /// The sampling ratio: the share of new traces that is recorded, from 0 to 1. Requests with a
    /// `traceparent` follow the decision of their caller, and failures of the server are always
    /// recorded.
    pub ratio: f64,
    /// A header for the collector, such as "authorization: Bearer …".
    pub header: Secret,
    /// The name of this service in traces.
    pub service: String,
}

/// The encoding of spans.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum TraceProtocol {
    /// Protocol Buffers.
    Protobuf,
    /// JSON.
    Json,
}

impl Default for TraceOptions {
    fn default() -> Self {
        Self {
            endpoint: String::new(),
            protocol: TraceProtocol::Protobuf,
            ratio: 1.0,
            header: Secret::default(),
            service: "helios".into(),
        }
    }
}

impl TraceOptions {
    /// The file for spans, if the endpoint is one.
    pub fn file(&self) -> Option<&str> {
        self.endpoint.strip_prefix("file:")
    }

    /// The URL for spans. The path is that of the standard if the endpoint has none.
    pub(super) fn url(&self) -> String {
        let (scheme, rest) = self.endpoint.split_once("://").unwrap_or_default();
        match rest.trim_end_matches('/').contains('/') {
            true => self.endpoint.clone(),
            false => format!("{scheme}://{}/v1/traces", rest.trim_end_matches('/')),
        }
    }

    /// The name and the value of the header.
    pub(super) fn header_parts(&self) -> Option<(&str, &str)> {
        let (name, value) = self.header.reveal().split_once(':')?;
        Some((name.trim(), value.trim()))
    }

    /// The invalid options: the key of each and what is wrong with its value.
    pub(crate) fn problems(&self) -> Vec<(&'static str, String)> {
        let web = ["http://", "https://"].iter().any(|scheme| self.endpoint.starts_with(scheme));
        let endpoint = (!self.endpoint.is_empty() && !web && self.file().is_none_or(str::is_empty))
            .then(|| format!("\"{}\" is neither a URL nor file: with a path", self.endpoint));
        let ratio = (!(0.0..=1.0).contains(&self.ratio)).then(|| "must be from 0 to 1".to_owned());
        let header = (!self.header.reveal().is_empty() && self.header_parts().is_none())
            .then(|| "must be a name and a value, separated by a colon".to_owned());
        let all = [("traces.endpoint", endpoint), ("traces.ratio", ratio), ("traces.header", header)];
        all.into_iter().filter_map(|(key, text)| Some((key, text?))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_standard_path_is_added_where_none_is_given() {
        let url = |endpoint: &str| TraceOptions { endpoint: endpoint.into(), ..Default::default() }.url();
        assert_eq!(url("http://localhost:4318"), "http://localhost:4318/v1/traces");
        assert_eq!(url("http://localhost:4318/"), "http://localhost:4318/v1/traces");
        assert_eq!(url("https://a.example/otlp/traces"), "https://a.example/otlp/traces");
    }
}
