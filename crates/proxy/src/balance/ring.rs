//! Consistent hashing: members own parts of a ring in proportion to their weights. When one leaves,
//! only its requests move.

use super::PoolMember;

/// Points on the ring for a member of average weight: shares are within about 10 %.
const POINTS: u64 = 160;

/// Points on the ring with the members that they belong to, in order.
#[derive(Clone, Default, Debug)]
pub(super) struct Ring(Vec<(u64, usize)>);

impl Ring {
    pub(super) fn new(members: &[PoolMember]) -> Self {
        Self::of(members.iter().map(|member| (&*member.endpoint.id, member.weight)))
    }

    fn of<'a>(members: impl Iterator<Item = (&'a str, u32)> + Clone) -> Self {
        let (count, sum) =
            members.clone().fold((0, 0), |sum, (_, weight)| (sum.0 + 1, sum.1 + u64::from(weight)));
        let points = members.enumerate().flat_map(|(index, (id, weight))| {
            let points = (POINTS * count * u64::from(weight)).div_ceil(sum);
            (0..points).map(move |point| (hash([id.as_bytes(), b"#", point.to_string().as_bytes()]), index))
        });
        let mut points: Vec<(u64, usize)> = points.collect();
        points.sort_unstable();
        Self(points)
    }

    /// The members in the order in which they come after a hash. They repeat.
    pub(super) fn from(&self, hash: u64) -> impl Iterator<Item = usize> {
        let start = self.0.partition_point(|(point, _)| *point < hash);
        let (before, after) = self.0.split_at(start);
        after.iter().chain(before).map(|(_, member)| *member)
    }
}

/// A hash that is the same in every process.
pub(crate) fn hash<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> u64 {
    let mut hasher = blake3::Hasher::new();
    parts.into_iter().for_each(|part| {
        hasher.update(part);
    });
    let mut first = [0; 8];
    first.copy_from_slice(&hasher.finalize().as_bytes()[..8]);
    u64::from_le_bytes(first)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_requests_of_a_lost_member_move() {
        let all = Ring::of([("a", 1), ("b", 1), ("c", 2)].into_iter());
        let keys = (0..10_000u32).map(|key| hash([&key.to_le_bytes()[..]]));
        let (mut shares, mut moved) = ([0; 3], 0);
        for key in keys {
            let owner = all.from(key).next().unwrap();
            shares[owner] += 1;
            let without_b = all.from(key).find(|member| *member != 1).unwrap();
            moved += u32::from(owner != 1 && owner != without_b);
        }
        assert_eq!(moved, 0);
        for (share, expected) in shares.iter().zip([2_500, 2_500, 5_000]) {
            assert!((expected * 4 / 5..=expected * 6 / 5).contains(share), "{shares:?}");
        }
    }
}
