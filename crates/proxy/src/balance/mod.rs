//! Load balancing: which backend of a pool gets a request.

mod ring;
mod rotation;
mod selection;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arc_swap::ArcSwap;

use self::ring::Ring;
pub(crate) use self::ring::hash;
use self::selection::Selection;
use crate::config::BalancingAlgorithm;
use crate::endpoint::{BackendEndpoint, Generation, Permit};
use crate::health::Availability;
use base::Random;

/// Consistent hashing with bounded loads: a backend is skipped once it has this many running
/// requests more than 1.25 times its share. Without the slack, the second request of a client
/// would go to another backend in a quiet pool.
const HASH_LOAD_SLACK: f64 = 100.0;

/// The backends of a route.
#[derive(Debug)]
pub(crate) struct Pool {
    members: Vec<PoolMember>,
    algorithm: BalancingAlgorithm,
    ring: Ring,
    /// Those that get requests now.
    selection: ArcSwap<Selection>,
    generation: Generation,
    turn: AtomicU64,
}

/// A backend in a pool.
#[derive(Clone, Debug)]
pub(crate) struct PoolMember {
    pub(crate) endpoint: Arc<BackendEndpoint>,
    pub(crate) weight: u32,
    /// Whether it is in the zone of the proxy.
    pub(crate) local: bool,
    pub(crate) draining: bool,
}

/// What matters for the choice of a backend.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Choice<'a> {
    /// For "consistent-hash".
    pub(crate) hash: u64,
    /// The backend that a cookie names.
    pub(crate) sticky: Option<&'a str>,
    /// The backends that have failed this request before.
    pub(crate) failed: &'a [Arc<BackendEndpoint>],
}

impl Choice<'_> {
    fn excludes(&self, member: &PoolMember) -> bool {
        self.failed.iter().any(|failed| Arc::ptr_eq(failed, &member.endpoint))
    }
}

impl Pool {
    pub(crate) fn new(
        members: Vec<PoolMember>,
        algorithm: BalancingAlgorithm,
        generation: &Generation,
    ) -> Self {
        let hashed = algorithm == BalancingAlgorithm::ConsistentHash;
        let ring = if hashed { Ring::new(&members) } else { Ring::default() };
        let now = generation.load(Ordering::Acquire);
        let selection = ArcSwap::from_pointee(Selection::new(&members, algorithm, now));
        Self {
            members,
            algorithm,
            ring,
            selection,
            generation: Arc::clone(generation),
            turn: AtomicU64::new(0),
        }
    }

    pub(crate) fn members(&self) -> &[PoolMember] {
        &self.members
    }

    /// Chooses a backend and returns the index of its member. `None` if none is available.
    pub(crate) fn choose(&self, choice: Choice<'_>) -> Option<(usize, Permit)> {
        let selection = self.selection();
        let turn = self.turn.fetch_add(1, Ordering::Relaxed);
        if let Some(kept) = choice.sticky.and_then(|tag| self.tagged(&selection, tag))
            && !choice.excludes(&self.members[kept])
            && let Some(permit) = self.members[kept].endpoint.admit(selection.desperate)
        {
            return Some((kept, permit));
        }
        let (mut refused, mut passed_by): (Vec<usize>, Vec<usize>) = Default::default();
        if !choice.failed.is_empty() {
            refused.extend(selection.available.iter().filter(|it| choice.excludes(&self.members[**it])));
        }
        loop {
            let Some(index) = self.candidate(&selection, turn, choice.hash, &refused) else {
                // Nobody else takes it.
                let admit =
                    |index: usize| Some((index, self.members[index].endpoint.admit(selection.desperate)?));
                let others = passed_by.into_iter().chain(self.reserve(&selection, choice)).find_map(admit);
                return others.or_else(|| self.recovering(choice));
            };
            let endpoint = &self.members[index].endpoint;
            // Slow start: most requests pass by one that has just come back, if others are further.
            let share = endpoint.share();
            let most = || {
                let free = selection.available.iter().filter(|it| !refused.contains(it));
                free.map(|it| self.members[*it].endpoint.share()).max().unwrap_or(share)
            };
            if share < 1_000 && draw(turn, 2) % u64::from(most()) >= u64::from(share) {
                passed_by.push(index);
            } else if let Some(permit) = endpoint.admit(selection.desperate) {
                return Some((index, permit));
            }
            refused.push(index);
        }
    }

    /// The members to try if no available one takes a request, the best first.
    fn reserve(&self, selection: &Selection, choice: Choice<'_>) -> Vec<usize> {
        let endpoint = |index: &usize| &self.members[*index].endpoint;
        let mut reserve = selection.reserve.clone();
        reserve.retain(|it| !choice.excludes(&self.members[*it]));
        reserve.sort_by_cached_key(|it| {
            (endpoint(it).availability() != Availability::Ready, endpoint(it).running())
        });
        reserve
    }

    /// The last resort: a member that is down, but whose last check has passed. In a rolling
    /// restart, the last backend may stop before the others have passed enough of them.
    fn recovering(&self, choice: Choice<'_>) -> Option<(usize, Permit)> {
        let fits =
            |it: &PoolMember| !it.draining && !choice.excludes(it) && it.endpoint.condition().is_recovering();
        let recovering = self.members.iter().enumerate().filter(|(_, member)| fits(member));
        let (index, member) = recovering.min_by_key(|(_, member)| member.endpoint.running())?;
        Some((index, member.endpoint.admit(true)?))
    }

    fn candidate(&self, selection: &Selection, turn: u64, hash: u64, refused: &[usize]) -> Option<usize> {
        let free = |index: &usize| !refused.contains(index);
        match self.algorithm {
            BalancingAlgorithm::RoundRobin | BalancingAlgorithm::Weighted => {
                selection.rotation.from(turn).find(free)
            }
            BalancingAlgorithm::LeastConn => {
                let free = selection.available.iter().copied().filter(free);
                free.min_by(|one, other| self.load(*one).total_cmp(&self.load(*other)))
            }
            BalancingAlgorithm::PowerOfTwo => {
                self.better_of_two(selection, turn, refused, |index| self.load(index))
            }
            BalancingAlgorithm::PeakEwma => self.better_of_two(selection, turn, refused, |index| {
                let endpoint = &self.members[index].endpoint;
                (endpoint.expected_latency() + 1.0) * (self.load(index) + 1.0)
            }),
            BalancingAlgorithm::ConsistentHash => {
                let running: u32 =
                    selection.available.iter().map(|index| self.members[*index].endpoint.running()).sum();
                let roomy = |index: &usize| {
                    let member = &self.members[*index];
                    let share = f64::from(member.weight) / f64::from(selection.weight);
                    f64::from(member.endpoint.running()) < 1.25 * f64::from(running) * share + HASH_LOAD_SLACK
                };
                let usable = |index: &usize| free(index) && selection.available.contains(index);
                let mut near = self.ring.from(hash).filter(usable);
                let nearest = near.next()?;
                Some(std::iter::once(nearest).chain(near).find(roomy).unwrap_or(nearest))
            }
        }
    }

    /// Running requests for each unit of weight.
    fn load(&self, index: usize) -> f32 {
        let member = &self.members[index];
        member.endpoint.running() as f32 / member.weight as f32
    }

    fn better_of_two(
        &self,
        selection: &Selection,
        turn: u64,
        refused: &[usize],
        cost: impl Fn(usize) -> f32,
    ) -> Option<usize> {
        let free: Vec<usize> =
            selection.available.iter().copied().filter(|it| !refused.contains(it)).collect();
        let one = *free.get(draw(turn, 0) as usize % free.len().max(1))?;
        if free.len() == 1 {
            return Some(one);
        }
        let others: Vec<usize> = free.into_iter().filter(|it| *it != one).collect();
        let other = others[draw(turn, 1) as usize % others.len()];
        Some(if cost(other) < cost(one) { other } else { one })
    }

    /// The member that a sticky cookie names, if it is available here or ready in another zone.
    fn tagged(&self, selection: &Selection, tag: &str) -> Option<usize> {
        let endpoint = |index: usize| &self.members[index].endpoint;
        let ready =
            selection.reserve.iter().filter(|it| endpoint(**it).availability() == Availability::Ready);
        selection.available.iter().chain(ready).copied().find(|index| sticky_tag(&endpoint(*index).id) == tag)
    }

    /// Those that get requests now; computed again when the availability of a backend has changed.
    fn selection(&self) -> arc_swap::Guard<Arc<Selection>> {
        let selection = self.selection.load();
        let now = self.generation.load(Ordering::Acquire);
        if selection.generation == now {
            return selection;
        }
        self.selection.store(Arc::new(Selection::new(&self.members, self.algorithm, now)));
        self.selection.load()
    }

    /// Why no backend is available, for people.
    pub(crate) fn explain(&self) -> String {
        selection::explain(&self.members)
    }
}

/// A random number for a turn: several different ones if needed.
fn draw(turn: u64, nth: u64) -> u64 {
    Random::seeded(turn.wrapping_mul(4).wrapping_add(nth)).next_u64()
}

/// What a sticky cookie says about a backend: not its address, and not its id either.
pub(crate) fn sticky_tag(id: &str) -> String {
    blake3::hash(id.as_bytes()).to_hex()[..16].to_owned()
}
