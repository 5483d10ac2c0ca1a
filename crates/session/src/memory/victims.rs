//! Which connections give up their memory: the largest ones of the network that has the most, and
//! there of the user who has the most. Many small connections are thus no way to evict others.

use std::hash::Hash;
use std::net::IpAddr;

use foldhash::HashMap;

use super::Footprint;

/// The indices of the connections that hold `excess` bytes or more together.
pub(super) fn choose(footprints: &[Footprint], excess: usize) -> Vec<usize> {
    let network = |it: &Footprint| -> Option<IpAddr> { it.address.map(base::network) };
    let mut order: Vec<usize> = (0..footprints.len()).collect();
    order.sort_by_key(|at| footprints[*at].bytes);
    sort_by_running_total(&mut order, footprints, |it| (network(it), it.user));
    sort_by_running_total(&mut order, footprints, network);
    let mut freed = 0;
    let is_needed = |at: &usize| {
        freed += footprints[*at].bytes;
        freed - footprints[*at].bytes < excess
    };
    order.into_iter().rev().take_while(is_needed).collect()
}

/// Sorts by what the group of each has up to it. The last one is then always of the largest group.
fn sort_by_running_total<G: Hash + Eq>(
    order: &mut Vec<usize>,
    footprints: &[Footprint],
    group: impl Fn(&Footprint) -> G,
) {
    let mut totals = HashMap::<G, usize>::default();
    let with_total = |at: usize| {
        let total = totals.entry(group(&footprints[at])).or_default();
        *total += footprints[at].bytes;
        (*total, at)
    };
    let mut ranked: Vec<_> = order.drain(..).map(with_total).collect();
    ranked.sort_unstable();
    order.extend(ranked.into_iter().map(|(_, at)| at));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::user_shares::UserKey;

    fn of(address: &str, user: u64, bytes: usize) -> Footprint {
        Footprint { user: UserKey(user), address: address.parse().ok(), bytes, ..Footprint::default() }
    }

    #[test]
    fn the_largest_connections_of_one_client_go_first() {
        let all = [of("::1", 0, 20), of("::1", 0, 30), of("::1", 0, 10)];
        assert_eq!([0, 30, 31].map(|excess| choose(&all, excess)), [vec![], vec![1], vec![1, 0]]);
    }

    #[test]
    fn many_users_and_addresses_of_one_network_do_not_evict_a_larger_connection() {
        let mut all = vec![of("10.0.0.1", 0, 45)];
        all.extend((1..=10).map(|number| of(&format!("2001:db8::{number}"), number, 10)));
        assert!(!choose(&all, 60).contains(&0));
        assert!(choose(&all, 61).contains(&0), "now it has the most");
    }

    #[test]
    fn behind_one_address_the_user_with_the_most_goes_first() {
        let mut all = vec![of("10.0.0.1", 1, 45)];
        all.extend((0..10).map(|_| of("10.0.0.1", 2, 10)));
        assert!(!choose(&all, 60).contains(&0));
    }
}
