//! Ranks recorded failures by their similarity to a new one.

use std::collections::BTreeSet;

use super::failures::{NewFailure, RecordedFailure, hash};
use super::similarity::{Corpus, jaccard, words};
use crate::id::RecordId;

/// The least similarity, and the most failures that are returned.
const SIMILAR: f64 = 0.3;
const SIMILAR_MAX: usize = 5;

/// The most similar failures, the best first, each with its similarity. Only the words of their
/// hypotheses are in memory together: whole records can be far larger.
pub(super) fn most_similar(
    to: &NewFailure,
    known: impl Iterator<Item = (RecordId<RecordedFailure>, RecordedFailure)>,
) -> impl Iterator<Item = (RecordId<RecordedFailure>, f64)> {
    let (hash, causes) = (hash(&to.hypothesis), BTreeSet::from_iter(words(&to.root_causes.join(" "))));
    let (mut texts, mut candidates) = (Vec::new(), Vec::new());
    for (id, failure) in known {
        let context = 0.5 * f64::from(u8::from(to.failure_type == failure.failure_type))
            + 0.2 * f64::from(u8::from(to.severity == failure.severity))
            + 0.3 * jaccard(&causes, &words(&failure.root_causes.join(" ")));
        texts.push(words(&failure.hypothesis));
        candidates.push((id, failure.similarity_hash == hash, context));
    }
    let (corpus, mine) = (Corpus::new(&texts), words(&to.hypothesis));
    let (weights, mine) = (corpus.weights(&mine), BTreeSet::from_iter(mine.iter().cloned()));
    let mut found = Vec::new();
    for ((id, is_same, context), text) in candidates.into_iter().zip(&texts) {
        let similarity = match is_same {
            true => 1.0,
            false => 0.5 * corpus.cosine(&weights, text) + 0.3 * jaccard(&mine, text) + 0.2 * context,
        };
        if similarity >= SIMILAR {
            found.push((id, (similarity * 1_000.0).round() / 1_000.0));
        }
    }
    found.sort_by(|a, b| b.1.total_cmp(&a.1));
    found.into_iter().take(SIMILAR_MAX)
}
