//! Round robin as a list that is walked in circles: with weights, each backend is in it as often as
//! its weight says, evenly spread (smooth weighted round robin). A request costs one atomic
//! addition.

/// The order in which members take turns.
#[derive(Clone, Default, Debug)]
pub(super) struct Rotation(Vec<usize>);

/// The longest list. Beyond it, weights are rounded.
const LENGTH_MAX: u64 = 10_000;

impl Rotation {
    /// Each member with its weight.
    pub(super) fn new(members: &[(usize, u32)]) -> Self {
        let divisor =
            members.iter().fold(0, |divisor, (_, weight)| common_divisor(divisor, u64::from(*weight)));
        let sum: u64 = members.iter().map(|(_, weight)| u64::from(*weight)).sum::<u64>() / divisor.max(1);
        let scale = sum.div_ceil(LENGTH_MAX).max(1) * divisor.max(1);
        let mut due: Vec<(usize, i64, i64)> = members
            .iter()
            .map(|(member, weight)| (*member, (u64::from(*weight) / scale).max(1) as i64, 0))
            .collect();
        let length: i64 = due.iter().map(|(_, weight, _)| weight).sum();
        let mut order = Vec::with_capacity(length as usize);
        for _ in 0..length {
            due.iter_mut().for_each(|(_, weight, credit)| *credit += *weight);
            // The first of those with the most credit.
            let next = due.iter_mut().rev().max_by_key(|(_, _, credit)| *credit);
            if let Some((member, _, credit)) = next {
                *credit -= length;
                order.push(*member);
            }
        }
        Self(order)
    }

    /// The members from the `turn`th on, each of the list once.
    pub(super) fn from(&self, turn: u64) -> impl Iterator<Item = usize> {
        let start = (turn % self.0.len().max(1) as u64) as usize;
        let (before, after) = self.0.split_at(start);
        after.iter().chain(before).copied()
    }
}

fn common_divisor(one: u64, other: u64) -> u64 {
    if other == 0 { one } else { common_divisor(other, one % other) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weights_are_kept_exactly_and_spread_evenly() {
        assert_eq!(Rotation::new(&[(0, 5), (1, 1), (2, 1)]).0, [0, 0, 1, 0, 2, 0, 0]);
        assert_eq!(Rotation::new(&[(0, 200), (1, 100)]).0, [0, 1, 0], "only the ratio matters");
        assert_eq!(Rotation::new(&[]).from(7).next(), None);
    }

    #[test]
    fn large_weights_are_rounded() {
        let members: Vec<(usize, u32)> = (0..100).map(|member| (member, 991 + member as u32 % 9)).collect();
        let rotation = Rotation::new(&members);
        assert!(rotation.0.len() <= LENGTH_MAX as usize && rotation.0.len() >= 100);
    }
}
