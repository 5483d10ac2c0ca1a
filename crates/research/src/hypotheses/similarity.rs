//! How similar two texts are: by their words, rare ones counting more (TF-IDF).

use std::collections::{BTreeMap, BTreeSet};

/// The words of a text, without the shortest.
pub(super) fn words(text: &str) -> Vec<String> {
    let lower = text.to_lowercase();
    let words = lower.split(|it: char| !it.is_alphanumeric()).filter(|word| word.chars().count() > 2);
    words.map(str::to_owned).collect()
}

/// The texts that others are compared with.
#[derive(Debug)]
pub(super) struct Corpus {
    /// In how many texts each word stands.
    texts_with: BTreeMap<String, usize>,
    texts: usize,
}

impl Corpus {
    pub(super) fn new<'a>(texts: impl IntoIterator<Item = &'a Vec<String>>) -> Self {
        let mut corpus = Self { texts_with: BTreeMap::new(), texts: 0 };
        for text in texts {
            corpus.texts += 1;
            for word in text.iter().collect::<BTreeSet<_>>() {
                *corpus.texts_with.entry(word.clone()).or_default() += 1;
            }
        }
        corpus
    }

    /// Each word with how often it stands in a text, less the more texts have it.
    pub(super) fn weights<'a>(&self, text: &'a [String]) -> BTreeMap<&'a str, f64> {
        let mut weights = BTreeMap::new();
        for word in text {
            let known = self.texts_with.get(word).copied().unwrap_or(0);
            let rarity = ((1 + self.texts) as f64 / (1 + known) as f64).ln() + 1.0;
            *weights.entry(word.as_str()).or_insert(0.0) += rarity;
        }
        weights
    }

    /// The cosine of the angle between two texts: from 0 for no common word to 1. One of them is
    /// weighed already.
    pub(super) fn cosine(&self, one: &BTreeMap<&str, f64>, other: &[String]) -> f64 {
        let other = self.weights(other);
        let length = |of: &BTreeMap<&str, f64>| of.values().map(|weight| weight * weight).sum::<f64>().sqrt();
        let common: f64 = one.iter().filter_map(|(word, weight)| Some(weight * other.get(word)?)).sum();
        common / (length(one) * length(&other)).max(f64::MIN_POSITIVE)
    }
}

/// The share of words that stand in both texts (Jaccard).
pub(super) fn jaccard(one: &BTreeSet<String>, other: &[String]) -> f64 {
    let other: BTreeSet<_> = other.iter().collect();
    let both = other.iter().filter(|word| one.contains(**word)).count();
    both as f64 / (one.len() + other.len() - both).max(1) as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rare_words_make_texts_similar() {
        let texts = ["the search found the optimum", "the search was slow", "the ants found food"].map(words);
        let corpus = Corpus::new(&texts);
        assert!((corpus.cosine(&corpus.weights(&texts[0]), &texts[0]) - 1.0).abs() < 1e-9);
        let of = |text: &str| corpus.cosine(&corpus.weights(&words(text)), &texts[0]);
        assert!(of("an optimum") > of("the search") * 0.5 && of("nothing here") == 0.0);
        assert_eq!(jaccard(&words("one two two").into_iter().collect(), &words("two six")), 1.0 / 3.0);
    }
}
