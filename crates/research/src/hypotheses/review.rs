//! Lets plugins examine a hypothesis, after the rules of the server.

use serde_json::json;

use super::{Hypotheses, Hypothesis};
use crate::examination::{Examination, ExaminationVerdict};

impl Hypotheses {
    /// Adds what plugins find. Their findings do not change the scores, but one may refute.
    pub(super) async fn reviewed(&self, hypothesis: &Hypothesis, mut examined: Examination) -> Examination {
        let Some(plugins) = &self.plugins else { return examined };
        let claim = json!({
            "text": hypothesis.text, "context": hypothesis.context, "evidence": hypothesis.evidence,
            "assumptions": hypothesis.assumptions, "predictions": hypothesis.predictions, "domain": hypothesis.domain,
        });
        examined.plugins = plugins.validate(&claim).await;
        for finding in examined.plugins.iter().flat_map(|review| &review.findings) {
            examined.weaknesses.push(finding.problem.clone());
            if finding.refutes {
                (examined.refuted, examined.verdict) = (true, ExaminationVerdict::Reject);
            }
        }
        examined
    }
}
