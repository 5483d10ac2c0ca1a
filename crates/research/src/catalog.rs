//! Algorithms as lists show them: those that can be run here, with what was measured, and sample
//! rows that were never measured and are marked so.

use std::sync::LazyLock;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Domain;

/// What an algorithm is compared as.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum AlgorithmType {
    /// A known method that others are compared with.
    Baseline,
    /// A method that is expected to be better.
    Novel,
    /// A combination of others.
    Ensemble,
}

/// A sample row.
#[derive(Clone, PartialEq, Debug)]
pub struct SampleAlgorithm {
    /// The text that names it.
    pub id: &'static str,
    /// Its name.
    pub name: &'static str,
    /// Its domain.
    pub domain: Domain,
    /// What it is compared as.
    pub kind: AlgorithmType,
    /// Numbers that somebody wrote down: quality, speed-up and tests. Nobody measured them.
    pub claimed: Option<(f64, f64, u64)>,
    /// Where the row comes from.
    pub provenance: &'static str,
}

const ROWS: &str = include_str!("catalog.txt");

/// All sample rows.
pub static SAMPLES: LazyLock<Vec<SampleAlgorithm>> = LazyLock::new(|| ROWS.lines().filter_map(row).collect());

fn row(line: &'static str) -> Option<SampleAlgorithm> {
    let [id, name, domain, kind, quality, speedup, tests, provenance] =
        line.split(" | ").collect::<Vec<_>>().try_into().ok()?;
    let kind = match kind {
        "baseline" => AlgorithmType::Baseline,
        "novel" => AlgorithmType::Novel,
        "ensemble" => AlgorithmType::Ensemble,
        _ => return None,
    };
    let claimed = quality.parse().ok().zip(speedup.parse().ok()).zip(tests.parse().ok());
    let claimed = claimed.map(|((quality, speedup), tests)| (quality, speedup, tests));
    Some(SampleAlgorithm { id, name, domain: domain.parse().ok()?, kind, claimed, provenance })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn there_are_sixty_four_samples() {
        let count = |kind| SAMPLES.iter().filter(|row| row.kind == kind).count();
        let counts = [AlgorithmType::Baseline, AlgorithmType::Novel, AlgorithmType::Ensemble].map(count);
        assert_eq!(counts, [21, 28, 15]);
        assert_eq!(SAMPLES.iter().map(|row| row.id).collect::<BTreeSet<_>>().len(), 64);
        let known = SAMPLES.iter().find(|row| row.id == "algo_123").unwrap();
        assert_eq!((known.name, known.claimed), ("Warm-Started VQE", Some((92.0, 3.2, 14))));
    }
}
