//! A webhook: its address, its secret and how its deliveries end.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::error::ResearchError;
use crate::id::{Record, RecordId, Time};

/// Deliveries in a row that may fail.
const FAILURES_MAX: u32 = 20;

/// A webhook.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Webhook {
    /// Its id.
    pub id: RecordId<Self>,
    /// The address that is called.
    pub url: String,
    /// The events that it is called for.
    pub events: Vec<String>,
    /// What signs the calls: "whsec_" and base64. Shown once, when it is created or replaced.
    pub secret: Option<String>,
    /// The secrets before, and until when calls are signed with each too. Never shown.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(skip)]
    pub(crate) old_secrets: Vec<(String, Time)>,
    /// Whether it is called. It ends after 20 failed deliveries in a row.
    pub enabled: bool,
    /// Failed deliveries in a row.
    pub failures: u32,
    /// When it was created.
    pub created_at: Time,
    /// The account that it belongs to.
    pub user_id: Option<String>,
    /// The API key that has created it, if any. It ends with that key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_id: Option<String>,
}

impl Record for Webhook {
    const KIND: &'static str = "webhook";
    const PREFIX: &'static str = "hook";
    const SEALED: bool = true;
}

/// Makes a secret of 24 random bytes.
pub(super) fn new_secret() -> String {
    let random = [uuid::Uuid::new_v4(), uuid::Uuid::new_v4()];
    let bytes = random.iter().flat_map(|it| it.into_bytes()).take(24).collect::<Vec<u8>>();
    format!("whsec_{}", STANDARD.encode(bytes))
}

pub(super) fn check_url(url: &str) -> Result<(), ResearchError> {
    let parsed: Option<ureq::http::Uri> = url.parse().ok().filter(|_| url.len() <= 2_000);
    let is_http = parsed.as_ref().is_some_and(|url| matches!(url.scheme_str(), Some("http" | "https")));
    match is_http && parsed.is_some_and(|url| url.host().is_some_and(|host| !host.is_empty())) {
        true => Ok(()),
        false => Err(ResearchError::invalid("url", "must begin with https:// or http:// and a host")),
    }
}

impl Webhook {
    /// Counts how a delivery has ended. Returns whether it has just been disabled.
    pub(super) fn count(&mut self, delivered: bool) -> bool {
        self.failures = if delivered { 0 } else { self.failures.saturating_add(1) };
        let ends = self.enabled && self.failures >= FAILURES_MAX;
        self.enabled &= !ends;
        ends
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_webhook_ends_after_twenty_failures_in_a_row() {
        let mut webhook = Webhook {
            old_secrets: Vec::new(),
            id: RecordId::generate(),
            url: String::new(),
            events: Vec::new(),
            secret: None,
            enabled: true,
            failures: 0,
            created_at: Time(0),
            user_id: None,
            key_id: None,
        };
        assert!((1..FAILURES_MAX).all(|_| !webhook.count(false)));
        assert!(!webhook.count(true) && webhook.failures == 0, "a success begins anew");
        assert!((1..FAILURES_MAX).all(|_| !webhook.count(false)) && webhook.enabled);
        assert!(webhook.count(false) && !webhook.enabled);
        assert!(!webhook.count(false), "it is told once");
    }
}
