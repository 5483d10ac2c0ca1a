//! A table benchmark: the accuracy of every configuration is known, so that searches can be
//! compared without training anything.

use base::Random;

use super::InvalidSolution;

/// The accuracy of each configuration. A solution is one choice for each parameter.
#[derive(Clone, Debug)]
pub(crate) struct AccuracyTable {
    /// How many choices each parameter has.
    pub(crate) choices: Vec<u32>,
    values: Vec<f64>,
}

impl AccuracyTable {
    /// Makes a table in which most parameters matter by themselves, some only together, and each
    /// value has a little noise.
    pub(crate) fn generated(seed: u64, choices: &[u32]) -> Self {
        let mut random = Random::seeded(seed);
        let mut fraction = || (random.next_u64() >> 11) as f64 / (1_u64 << 53) as f64;
        let alone: Vec<Vec<f64>> =
            choices.iter().map(|count| (0..*count).map(|_| fraction()).collect()).collect();
        let pairs: Vec<Vec<f64>> = choices
            .windows(2)
            .map(|pair| (0..pair[0] * pair[1]).map(|_| fraction() * fraction()).collect())
            .collect();
        let len: u32 = choices.iter().product();
        let mut table = Self { choices: choices.to_vec(), values: Vec::with_capacity(len as usize) };
        for number in 0..len {
            let chosen = table.chosen(number);
            let single: f64 = chosen.iter().zip(&alone).map(|(choice, of)| of[*choice as usize]).sum();
            let both: f64 = (0..pairs.len())
                .map(|at| pairs[at][(chosen[at] * choices[at + 1] + chosen[at + 1]) as usize])
                .sum();
            let share = (single + 1.5 * both) / (2.5 * choices.len() as f64);
            table.values.push(60.0 + 35.0 * share + 0.5 * fraction());
        }
        table
    }

    pub(crate) fn len(&self) -> usize {
        self.values.len()
    }

    /// The configuration with a number.
    pub(crate) fn chosen(&self, mut number: u32) -> Vec<u32> {
        let mut chosen = Vec::with_capacity(self.choices.len());
        for count in &self.choices {
            chosen.push(number % count);
            number /= count;
        }
        chosen
    }

    /// The best value of all.
    pub(crate) fn best(&self) -> f64 {
        self.values.iter().copied().fold(0.0, f64::max)
    }

    /// The value of a configuration that has as many choices as there are parameters.
    pub(crate) fn value(&self, chosen: &[u32]) -> f64 {
        let number =
            chosen.iter().zip(&self.choices).rev().fold(0, |sum, (choice, count)| sum * count + choice);
        self.values[number as usize]
    }

    pub(super) fn value_of(&self, chosen: &[u32]) -> Result<f64, InvalidSolution> {
        let fits = chosen.iter().zip(&self.choices).all(|(choice, count)| choice < count);
        match chosen.len() == self.choices.len() && fits {
            true => Ok(self.value(chosen)),
            false => Err(InvalidSolution("it is no configuration of the table".to_owned())),
        }
    }

    pub(super) fn write(&self, to: &mut dyn FnMut(&[u8])) {
        self.values.iter().for_each(|value| to(&value.to_le_bytes()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_configuration_has_its_value() {
        let table = AccuracyTable::generated(3, &[3, 4, 5]);
        assert_eq!(table.len(), 60);
        for number in 0..60 {
            assert_eq!(table.value_of(&table.chosen(number)), Ok(table.values[number as usize]));
        }
        assert!(
            table.best() <= 100.0 && table.value_of(&[3, 0, 0]).is_err() && table.value_of(&[0]).is_err()
        );
    }
}
