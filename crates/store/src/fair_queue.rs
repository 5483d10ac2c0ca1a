//! Self-clocked fair queueing between users: the items of each stay in order, and all who wait are
//! served the same weight, however much they have queued. Pure.

use std::collections::{BTreeMap, HashMap};

use base::UserId;

/// A queue for each user who has items. Items without a user are one flow.
#[derive(Debug)]
pub(super) struct FairQueue<T> {
    flows: HashMap<Option<UserId>, Flow<T>>,
    /// The flows by the turn of their first item. Later items have no turn yet, so those that are
    /// removed cost their user nothing.
    turns: BTreeMap<FlowTurn, Option<UserId>>,
    /// The virtual time: the weight that a flow has been served if it was never empty.
    now: u64,
    arrivals: u64,
}

/// Names an item.
#[derive(Clone, Copy, Debug)]
pub(super) struct FairQueueTicket {
    user: Option<UserId>,
    arrival: u64,
}

#[derive(Debug)]
struct Flow<T> {
    /// The virtual time since which it has not been served.
    start: u64,
    /// Weights and items, by their arrival.
    items: BTreeMap<u64, (usize, T)>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct FlowTurn {
    finish: u64,
    arrival: u64,
}

impl<T> Flow<T> {
    fn turn(&self) -> Option<FlowTurn> {
        let (&arrival, (weight, _)) = self.items.first_key_value()?;
        Some(FlowTurn { finish: self.start + *weight as u64, arrival })
    }
}

impl<T> Default for FairQueue<T> {
    fn default() -> Self {
        Self { flows: HashMap::new(), turns: BTreeMap::new(), now: 0, arrivals: 0 }
    }
}

impl<T> FairQueue<T> {
    pub(super) fn is_empty(&self) -> bool {
        self.turns.is_empty()
    }

    pub(super) fn push(&mut self, user: Option<UserId>, weight: usize, item: T) -> FairQueueTicket {
        self.arrivals += 1;
        let arrival = self.arrivals;
        self.edit(user, |flow| flow.items.insert(arrival, (weight, item)));
        FairQueueTicket { user, arrival }
    }

    /// Takes the next item if it `fits`. Its turn has come either way: later items do not pass it,
    /// so heavy ones do not starve.
    pub(super) fn pop_if(&mut self, fits: impl FnOnce(&T) -> bool) -> Option<T> {
        let (&FlowTurn { finish, arrival }, &user) = self.turns.first_key_value()?;
        self.now = self.now.max(finish);
        self.flows.get(&user)?.items.get(&arrival).filter(|(_, item)| fits(item))?;
        self.edit(user, |flow| {
            flow.start = finish;
            flow.items.remove(&arrival).map(|(_, item)| item)
        })
    }

    /// Takes an item out of turn. `None` if it was served.
    pub(super) fn remove(&mut self, FairQueueTicket { user, arrival }: FairQueueTicket) -> Option<T> {
        self.edit(user, |flow| flow.items.remove(&arrival).map(|(_, item)| item))
    }

    /// Changes a flow, and keeps its turn right.
    fn edit<R>(&mut self, user: Option<UserId>, change: impl FnOnce(&mut Flow<T>) -> R) -> R {
        let flow = self.flows.entry(user).or_insert(Flow { start: self.now, items: BTreeMap::new() });
        if let Some(turn) = flow.turn() {
            self.turns.remove(&turn);
        }
        let result = change(flow);
        match flow.turn() {
            Some(turn) => _ = self.turns.insert(turn, user),
            None => _ = self.flows.remove(&user),
        }
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn serve(queue: &mut FairQueue<char>, count: usize) -> String {
        std::iter::from_fn(|| queue.pop_if(|_| true)).take(count).collect()
    }

    #[test]
    fn users_are_served_the_same_weight_from_their_arrival_on() {
        let (mut queue, [ann, bob]) = (FairQueue::default(), [(); 2].map(|()| Some(UserId::generate())));
        "ABCDE".chars().for_each(|item| _ = queue.push(ann, 3, item));
        assert_eq!(serve(&mut queue, 2), "AB");
        "abcdefg".chars().for_each(|item| _ = queue.push(bob, 1, item));
        assert_eq!(serve(&mut queue, 99), "abCcdeDfgE");
        assert!(queue.flows.is_empty());
    }

    #[test]
    fn a_stream_of_new_users_does_not_starve_a_heavy_item() {
        let mut queue = FairQueue::default();
        queue.push(None, 4, 'H');
        let round = |_| {
            queue.push(Some(UserId::generate()), 1, 'l');
            serve(&mut queue, 1)
        };
        assert_eq!((0..5).map(round).collect::<String>(), "lllHl");
    }

    #[test]
    fn later_items_do_not_pass_one_that_waits_for_room() {
        let mut queue = FairQueue::default();
        queue.push(None, 10_000, 'H');
        assert_eq!(queue.pop_if(|_| false), None);
        queue.push(Some(UserId::generate()), 1, 'l');
        assert_eq!(serve(&mut queue, 2), "Hl");
    }

    #[test]
    fn a_removed_item_costs_its_user_no_turn() {
        let mut queue = FairQueue::default();
        let [first, second] = ['a', 'b'].map(|item| queue.push(None, 10, item));
        assert_eq!(queue.remove(second), Some('b'));
        queue.push(None, 1, 'c');
        queue.push(Some(UserId::generate()), 12, 'D');
        assert_eq!((serve(&mut queue, 9).as_str(), queue.remove(first)), ("acD", None));
    }
}
