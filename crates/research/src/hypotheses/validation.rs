//! What examinations leave for the statistics.

use serde::{Deserialize, Serialize};

use super::Hypothesis;
use crate::domains::Domain;
use crate::id::{Record, RecordId, Time};
use crate::records::{self, RecordStore};
use store::Command;

/// What is kept of an examination for statistics.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub(crate) struct Validation {
    pub(crate) at: Time,
    pub(crate) domain: Domain,
    /// The overall score, from 0 to 100.
    pub(crate) quality: f64,
    /// From 0.25 to 1.
    pub(crate) confidence: f64,
    pub(crate) refuted: bool,
    pub(crate) duration_us: u64,
}

impl Record for Validation {
    const KIND: &'static str = "validation";
    const PREFIX: &'static str = "val";
}

/// How long the statistics reach back: thirteen months.
const VALIDATIONS_KEPT_MS: u64 = 400 * 86_400_000;

/// The line of the statistics that an examination leaves.
pub(super) fn validation_of(records: &RecordStore, hypothesis: &Hypothesis) -> Option<Command> {
    let result = hypothesis.validation_result.as_ref()?;
    let at = Time(records.store.now_ms());
    let validation = Validation {
        at,
        domain: hypothesis.domain,
        quality: result.overall_score,
        confidence: result.confidence.fraction(),
        refuted: result.refuted,
        duration_us: result.duration_us,
    };
    let key = records::key(RecordId::<Validation>::generate());
    Some(records.put_until(key, &validation, at.0 + VALIDATIONS_KEPT_MS))
}
