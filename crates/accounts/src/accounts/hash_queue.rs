//! The passwords that wait to be hashed: a bounded queue with fair queueing between the networks of
//! their callers, so that the logins of one neither refuse nor delay those of others.

use std::collections::{HashMap, VecDeque};
use std::net::IpAddr;

pub(super) struct HashJob {
    pub(super) network: Option<IpAddr>,
    pub(super) run: Box<dyn FnOnce() + Send>,
    pub(super) is_wanted: Box<dyn Fn() -> bool + Send>,
}

#[derive(Default)]
pub(super) struct HashQueue {
    jobs: VecDeque<HashJob>,
    pub(super) limit: usize,
}

impl HashQueue {
    /// Adds a job. Beyond the limit, the network with the most jobs loses its newest.
    pub(super) fn push(&mut self, job: HashJob) {
        if self.jobs.len() >= self.limit {
            self.jobs.retain(|job| (job.is_wanted)());
        }
        self.jobs.push_back(job);
        if self.jobs.len() > self.limit {
            let mut counts = HashMap::<_, usize>::new();
            self.jobs.iter().for_each(|job| *counts.entry(job.network).or_default() += 1);
            // Of equal ones, `max_by_key` takes the last.
            let newest = (0..self.jobs.len()).max_by_key(|at| counts[&self.jobs[*at].network]);
            self.jobs.remove(newest.unwrap_or_default());
        }
    }

    /// Takes the next job. The others of its network go behind those of all other networks.
    pub(super) fn pop(&mut self) -> Option<HashJob> {
        let next = self.jobs.pop_front()?;
        self.jobs.make_contiguous().sort_by_key(|job| job.network == next.network);
        Some(next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The order in which jobs of these networks are served, from a queue for five.
    fn served(networks: &[u8]) -> Vec<u8> {
        let mut queue = HashQueue { limit: 5, ..HashQueue::default() };
        let address = |host: u8| Some(IpAddr::from([10, 0, 0, host]));
        for host in networks {
            queue.push(HashJob {
                network: address(*host),
                run: Box::new(|| ()),
                is_wanted: Box::new(|| true),
            });
        }
        let host = |job: HashJob| (0..10).find(|host| address(*host) == job.network).unwrap();
        std::iter::from_fn(|| queue.pop()).map(host).collect()
    }

    #[test]
    fn a_flood_neither_refuses_nor_delays_other_networks() {
        assert_eq!(served(&[1, 1, 1, 1, 1, 1, 2, 3, 1, 2]), [1, 2, 3, 1, 2]);
    }

    #[test]
    fn among_equals_the_newcomer_is_refused() {
        assert_eq!(served(&[1, 2, 3, 4, 5, 6]), [1, 2, 3, 4, 5]);
    }
}
