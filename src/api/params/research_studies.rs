//! The parameters of `research:*` about hypotheses, runs and studies.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use research::{Hypothesis, Mode, Project, RecordId, RecordedFailure, Run, Science, Strategy, Study};

/// Parameters of `research:examine`: a claim, and how to examine it.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct ResearchExamineParams {
    /// The claim: from 10 to 5000 characters.
    pub(crate) text: String,
    /// quantum, materials, optimization, ml, nas, synthesis or graph.
    pub(crate) domain: String,
    /// Words that describe it.
    #[serde(default)]
    pub(crate) keywords: Vec<String>,
    /// Where it comes from, and where it holds.
    #[serde(default)]
    pub(crate) context: String,
    /// Observations that support it.
    #[serde(default)]
    pub(crate) evidence: Vec<String>,
    /// What it takes for granted.
    #[serde(default)]
    pub(crate) assumptions: Vec<String>,
    /// What must be observed if it is true.
    #[serde(default)]
    pub(crate) predictions: Vec<String>,
    /// The project that it belongs to.
    #[serde(default)]
    pub(crate) project: Option<RecordId<Project>>,
    /// From 1 to 5, by default 3.
    #[serde(default)]
    pub(crate) depth: Option<u8>,
    /// The strategies to use, instead of those of the depth.
    #[serde(default)]
    pub(crate) strategies: Option<Vec<Strategy>>,
    /// "strict" reads whole words; "compat" gives the results of existing servers.
    #[serde(default)]
    pub(crate) mode: Mode,
    /// The science whose rules apply. By default it follows from the domain.
    #[serde(default)]
    pub(crate) science: Option<Science>,
}

/// Parameters of `research:validate`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct ResearchValidateParams {
    /// The hypothesis.
    pub(crate) id: RecordId<Hypothesis>,
    /// From 1 to 5, by default 3: contradictions, then also boundaries, counter-examples and
    /// analogies, mechanisms, and the evidence checklist.
    #[serde(default)]
    pub(crate) depth: Option<u8>,
    /// The strategies to use, instead of those of the depth.
    #[serde(default)]
    pub(crate) strategies: Option<Vec<Strategy>>,
    /// "strict" reads whole words; "compat" gives the results of existing servers.
    #[serde(default)]
    pub(crate) mode: Mode,
    /// The science whose rules apply. By default it follows from the domain.
    #[serde(default)]
    pub(crate) science: Option<Science>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct OneHypothesis {
    /// Its id.
    pub(crate) id: RecordId<Hypothesis>,
}

#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ResearchHypothesesParams {
    /// Only those of a domain.
    pub(crate) domain: Option<String>,
    /// Those of a project. By default those that belong to none.
    pub(crate) project: Option<RecordId<Project>>,
    /// How many to skip.
    pub(crate) offset: usize,
    /// How many to return, up to 1000; by default 100.
    pub(crate) limit: Option<usize>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct ResearchGenerateParams {
    /// What the hypotheses are for.
    #[schemars(length(min = 1, max = 200))]
    pub(crate) topic: String,
    /// quantum, materials, optimization, ml, nas, synthesis or graph.
    pub(crate) domain: String,
    /// How many: from 1 to 50; by default 5.
    #[serde(default)]
    pub(crate) num: Option<usize>,
    /// The same seed gives the same proposals. By default one is drawn.
    #[serde(default)]
    pub(crate) seed: Option<u64>,
}

#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ResearchRunsParams {
    /// Only those of an algorithm.
    pub(crate) algorithm: Option<String>,
    /// How many to skip.
    pub(crate) offset: usize,
    /// How many to return, up to 1000; by default 100.
    pub(crate) limit: Option<usize>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ResearchGetRunParams {
    /// Its id.
    pub(crate) id: RecordId<Run>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ResearchRemoveInstanceParams {
    /// Its name.
    pub(crate) name: String,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct OneStudy {
    /// Its id.
    pub(crate) id: RecordId<Study>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ResearchDeleteFailureParams {
    /// Its id.
    pub(crate) id: RecordId<RecordedFailure>,
}
