//! Which members of a pool get requests at the moment.

use super::PoolMember;
use super::rotation::Rotation;
use crate::config::BalancingAlgorithm;
use crate::health::Availability;

#[derive(Debug)]
pub(super) struct Selection {
    /// The state of all backends that it was made from.
    pub(super) generation: u64,
    /// The available members, in ascending order.
    pub(super) available: Vec<usize>,
    /// The others whose checks pass, such as those of other zones.
    pub(super) reserve: Vec<usize>,
    /// Whether none of them is known to work. Then all are tried.
    pub(super) desperate: bool,
    /// The sum of their weights.
    pub(super) weight: u32,
    pub(super) rotation: Rotation,
}

impl Selection {
    pub(super) fn new(members: &[PoolMember], algorithm: BalancingAlgorithm, generation: u64) -> Self {
        let states: Vec<Option<Availability>> =
            members.iter().map(|member| (!member.draining).then(|| member.endpoint.availability())).collect();
        let local: Vec<bool> = members.iter().map(|member| member.local).collect();
        let (available, desperate) = select(&states, &local);
        let is_up = |index: &usize| states[*index].is_some_and(|state| state != Availability::Down);
        let reserve = (0..members.len())
            .filter(|index| is_up(index) && available.binary_search(index).is_err())
            .collect();
        let weight_of = |index: &usize| match algorithm {
            BalancingAlgorithm::RoundRobin => 1,
            _ => members[*index].weight,
        };
        let weighted: Vec<(usize, u32)> = available.iter().map(|index| (*index, weight_of(index))).collect();
        let weight = weighted.iter().map(|(_, weight)| weight).sum();
        Self { generation, rotation: Rotation::new(&weighted), available, reserve, desperate, weight }
    }
}

/// Selects members by their state (`None` is draining) and by whether they are in the local zone.
/// Also returns whether none of them is known to work.
fn select(states: &[Option<Availability>], local: &[bool]) -> (Vec<usize>, bool) {
    use Availability::{Ejected, Open, Ready, Trial};
    let of = |wanted: &[Availability]| -> Vec<usize> {
        let fits = |index: &usize| states[*index].is_some_and(|state| wanted.contains(&state));
        (0..states.len()).filter(fits).collect()
    };
    // Panic threshold: if most were ejected, the rest would not carry the load, and the fault is
    // probably not theirs. If nobody is left, those whose health checks pass are better than
    // nobody.
    let desperate = of(&[Ready, Ejected]).is_empty();
    let (mut available, with_ejected) = (of(&[Ready, Trial]), of(&[Ready, Trial, Ejected]));
    if desperate {
        available = of(&[Trial, Open]);
    } else if available.len() * 2 < with_ejected.len() {
        available = with_ejected;
    }
    let near: Vec<usize> = available.iter().copied().filter(|index| local[*index]).collect();
    let all_near = (0..states.len()).filter(|index| local[*index] && states[*index].is_some()).count();
    (if near.is_empty() || near.len() * 2 < all_near { available } else { near }, desperate)
}

/// Why no member is available.
pub(super) fn explain(members: &[PoolMember]) -> String {
    let draining = members.iter().filter(|member| member.draining).count();
    let states = [(draining, "draining"), (members.len() - draining, "failing health checks")];
    let counts = states.iter().filter(|(count, _)| *count > 0).map(|(count, text)| format!("{count} {text}"));
    format!("of {} backends, {}", members.len(), counts.collect::<Vec<_>>().join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use Availability::{Down, Ejected, Open, Ready, Trial};

    #[test]
    fn who_gets_requests() {
        let near = [true, true, false, false];
        for (states, local, expected) in [
            ([Some(Ready), Some(Down), Some(Trial), Some(Open)], [false; 4], &[0, 2][..]),
            ([Some(Ready), None, Some(Down), Some(Down)], [false; 4], &[0]),
            ([Some(Ready), Some(Ejected), Some(Ready), Some(Ready)], [false; 4], &[0, 2, 3]),
            ([Some(Ready), Some(Ejected), Some(Ejected), Some(Ejected)], [false; 4], &[0, 1, 2, 3]),
            ([Some(Down), Some(Down), Some(Trial), Some(Open)], [false; 4], &[2, 3]),
            ([Some(Down), Some(Down), Some(Down), None], [false; 4], &[]),
            ([Some(Ready); 4], near, &[0, 1]),
            ([Some(Down), Some(Ready), Some(Ready), Some(Ready)], near, &[1]),
            ([Some(Down), Some(Down), Some(Ready), Some(Ready)], near, &[2, 3]),
        ] {
            assert_eq!(select(&states, &local).0, expected, "{states:?} {local:?}");
        }
    }
}
