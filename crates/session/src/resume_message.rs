//! `starling:resume`, the first message of a peer that has announced a token.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::connection_session::BufferedFrame;
use super::recovery::ResumeRequest;
use super::session::INSTANCE_MAX;
use protocol::{Decoded, Dialect, Incoming, TOPIC_RESUME};

/// The data of the first message, `starling:resume`.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct ResumeData {
    #[serde(default)]
    token: String,
    #[serde(default)]
    position: Option<u64>,
    #[serde(default)]
    instance: Option<String>,
    #[serde(default)]
    attempt: u64,
    #[serde(default)]
    topics: Option<BTreeMap<String, String>>,
    #[serde(default)]
    only: bool,
    #[serde(default)]
    access_token: Option<String>,
}

/// The resume request in the first message, if it is one.
pub(super) fn parse_resume_request(dialect: Dialect, frame: &BufferedFrame) -> Option<ResumeRequest> {
    let decoded = match frame {
        BufferedFrame::Text(text) => dialect.decode_text(text),
        BufferedFrame::Binary(bytes) => dialect.decode_binary(bytes),
        BufferedFrame::TooLong(..) => return None,
    };
    let Decoded::Message(Incoming::Notification(notification)) = decoded else { return None };
    if notification.topic != TOPIC_RESUME {
        return None;
    }
    // Unreadable data counts as an invalid token: the peer gets a new session and the reason.
    let resume = notification.data.and_then(|data| data.read::<ResumeData>().ok());
    let ResumeData { token, position, instance, attempt, topics, only, access_token } =
        resume.unwrap_or_default();
    let instance = instance.map(|name| name.chars().take(INSTANCE_MAX).collect());
    Some(ResumeRequest { token, position, instance, attempt, topics, only_topics: only, access_token })
}
