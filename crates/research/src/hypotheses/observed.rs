//! Examinations, as operators see them: lines in the log, metrics and events.

use serde_json::json;

use super::{ExaminationOptions, Hypotheses, Hypothesis};
use crate::actor::Actor;
use crate::error::ResearchError;
use crate::events::ResearchEvent;
use crate::examination::Examination;

impl Hypotheses {
    /// Examines a hypothesis, with its lines in the log.
    pub(super) fn examined(
        &self,
        actor: &Actor,
        hypothesis: &Hypothesis,
        by: &ExaminationOptions,
    ) -> Result<Examination, ResearchError> {
        let (hypothesis_id, domain, user_id) = (hypothesis.id, hypothesis.domain.as_str(), &actor.subject);
        tracing::info!(%hypothesis_id, domain, user_id, "validation started");
        hypothesis.examine(by, self.now()).inspect_err(|error| {
            // The options are invalid: nothing else can be wrong.
            let error_code = "VALIDATION_ERROR";
            tracing::warn!(%hypothesis_id, domain, user_id, error_code, error_message = %error, "validation failed");
        })
    }

    /// Writes the log line of an examination whose result could not be kept.
    pub(super) fn not_kept(actor: &Actor, hypothesis: &Hypothesis, error: &ResearchError) {
        if hypothesis.validation_result.is_some() {
            let (hypothesis_id, domain, user_id) =
                (hypothesis.id, hypothesis.domain.as_str(), &actor.subject);
            tracing::warn!(%hypothesis_id, domain, user_id, error_message = %error, "validation failed");
        }
    }

    /// Moves the metrics and writes the log line.
    pub(super) fn completed(&self, actor: &Actor, hypothesis: &Hypothesis) {
        let Some(result) = &hypothesis.validation_result else { return };
        let domain = hypothesis.domain.as_str();
        let outcome = outcome(result);
        self.metrics.validations.with_label_values(&[domain, outcome]).inc();
        let seconds = result.duration_us as f64 / 1e6;
        self.metrics.validation_duration.with_label_values(&[domain]).observe(seconds);
        self.metrics.validation_score.with_label_values(&[domain]).observe(result.overall_score);
        tracing::info!(
            hypothesis_id = %hypothesis.id, domain, user_id = actor.subject, result = outcome,
            score = result.overall_score, duration_us = result.duration_us, "validation completed"
        );
    }
}

/// The event of the last examination of a hypothesis.
pub(super) fn validation_event(hypothesis: &Hypothesis) -> Option<ResearchEvent> {
    let result = hypothesis.validation_result.as_ref()?;
    let data = json!({
        "id": hypothesis.id, "domain": hypothesis.domain.as_str(), "score": result.overall_score,
        "status": outcome(result), "result": result,
    });
    Some(ResearchEvent::new("validation.completed", data, hypothesis.project))
}

fn outcome(result: &Examination) -> &'static str {
    if result.refuted { "refuted" } else { "passed" }
}
