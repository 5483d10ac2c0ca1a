//! Timers: expires leases, makes delayed jobs ready, runs schedules and deletes the oldest
//! completed jobs.

use super::heads::Heads;
use super::job::Status;
use super::keys;
use super::step::{JobStep, read};
use store::View;

/// The highest number of jobs that one step handles; the next step handles the rest.
pub(super) const BATCH: usize = 500;

impl JobStep<'_> {
    /// Handles what is due, at most so many jobs. `room_bytes` are left in the store. Returns
    /// whether there may be more.
    pub(super) fn tick(&mut self, mut left: usize, room_bytes: usize, is_draining: bool) -> bool {
        self.expire_leases(&mut left, is_draining);
        self.promote_delayed(&mut left);
        self.fire_schedules(&mut left, room_bytes);
        self.forget_beyond(&mut left);
        left == 0 || self.is_full()
    }

    fn expire_leases(&mut self, left: &mut usize, is_draining: bool) {
        for key in self.due_in(keys::LEASED, left) {
            let job = keys::id_of(&key).and_then(|id| read(self.view, id));
            match job.filter(|job| job.status == Status::InProgress) {
                Some(job) if job.lease_until == job.deadline() => {
                    self.expire(job, "it took longer than its timeout")
                }
                // The server may have refused its renewal.
                Some(job) if is_draining => self.grant_grace(job.id),
                Some(job) => self.expire(job, "the lease has expired"),
                None => self.commands.push(store::Command::delete(key)),
            }
        }
    }

    /// Moves delayed jobs whose time has come to the ready jobs. Their records do not change.
    fn promote_delayed(&mut self, left: &mut usize) {
        for key in self.due_in(keys::DELAYED, left) {
            let job = keys::id_of(&key).and_then(|id| read(self.view, id));
            self.commands.push(store::Command::delete(key));
            if let Some(job) = job.filter(|job| job.status == Status::Pending) {
                self.put_index_key(keys::ready(&job), store::Expiry::Never);
            }
        }
    }

    /// Deletes the oldest completed jobs of each type that has too many.
    pub(super) fn forget_beyond(&mut self, left: &mut usize) {
        let (family, most) = (keys::DONE, self.options.retention_max);
        for kind in self.heads.types_beyond(self.view, most) {
            let beyond = self.count(family, &kind).saturating_sub(most).min(*left);
            let prefix = keys::type_prefix(family, &kind);
            let old: Vec<Vec<u8>> =
                self.view.prefix(prefix.as_bytes()).take(beyond).map(|(key, _)| key.to_vec()).collect();
            *left -= old.len();
            old.iter().for_each(|key| self.delete_finished(key));
        }
    }

    /// The index keys of a family whose time has come.
    fn due_in(&self, family: &str, left: &mut usize) -> Vec<Vec<u8>> {
        let (mut found, mut head) = (Vec::new(), None);
        while *left > found.len() {
            head = self.heads.next(self.view, family, head.as_ref());
            let due = |place: &[u8]| keys::time_in(place).is_none_or(|at| at <= self.now_ms);
            let Some((_, kind)) = head.as_ref().filter(|(place, _)| due(place)) else { break };
            let prefix = keys::type_prefix(family, kind);
            let keys = self.view.prefix(prefix.as_bytes()).map(|(key, _)| key);
            let keys = keys.take_while(|key| due(&key[prefix.len()..]));
            found.extend(keys.take(*left - found.len()).map(<[u8]>::to_vec));
        }
        *left -= found.len();
        found
    }
}

/// When something is due next, in milliseconds since the Unix epoch; `None` if nothing is. The
/// result may be too early, never too late.
pub(super) fn next_due(view: &View, heads: &Heads, retention_max: usize) -> Option<u64> {
    let schedule = view.prefix(keys::DUE.as_bytes()).next().and_then(|(key, _)| keys::due_of(key));
    let too_many = heads.too_many_done(view, retention_max).then_some(0);
    let first = |family| heads.first_time(family);
    [first(keys::LEASED), first(keys::DELAYED), schedule.map(|(at, _)| at), too_many]
        .into_iter()
        .flatten()
        .min()
}
