//! Concurrent workers: requests share a flush or not, and their answers arrive in any order, as on
//! several threads. Each occupied slot has a lease, and no worker idles while a job waits.

use std::cell::RefCell;
use std::collections::HashMap;
use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Waker};
use std::time::Duration;

use tracing_subscriber::layer::SubscriberExt;

use super::super::*;
use super::run::{KINDS, Run};
use store::ReadOp;

/// A request whose answer is still to come.
type Underway = Pin<Box<dyn Future<Output = ()>>>;

const WORKERS: u64 = 8;

struct Office {
    run: Run,
    queue: JobQueue,
    /// Sessions are kept, because a dropped one would unregister its worker.
    sessions: Rc<RefCell<Vec<WorkerSession>>>,
    underway: Vec<Underway>,
}

async fn give_all(queue: JobQueue) {
    if let Ok(given) = queue.lease_for(queue.demands()).await {
        queue.hand_over(given).await;
    }
}

impl Office {
    fn chance(&mut self, of: u64) -> u64 {
        self.run.random.next_u64() % of
    }

    fn ask<T>(&mut self, asked: impl Future<Output = T> + 'static) {
        let mut asked: Underway = Box::pin(async move { drop(asked.await) });
        if asked.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending() {
            self.underway.push(asked);
        }
    }

    fn ask_something(&mut self) {
        let queue = self.queue.clone();
        match self.chance(12) {
            0..4 => {
                let kind = match self.chance(2) {
                    0 => KINDS[self.chance(3) as usize].to_owned(),
                    _ => format!("t{}", self.chance(500)),
                };
                self.ask(async move { queue.enqueue(any_job(&kind)).await });
            }
            4 | 5 => self.ask(give_all(queue)),
            6 => {
                let by = self.chance(3_000);
                self.run.clock.advance_ms(by);
                self.ask(async move {
                    queue.transact(|step| Ok(step.tick(tick::BATCH, usize::MAX, false))).await
                });
            }
            7 => {
                let worker = self.chance(WORKERS);
                self.register(worker);
            }
            _ => self.end_some_lease(queue),
        }
    }

    /// A worker that was killed registers again, and has forgotten all of its leases or none.
    fn register(&mut self, worker: u64) {
        let (queue, sessions, name) = (self.queue.clone(), Rc::clone(&self.sessions), format!("w{worker}"));
        let mut held = Vec::new();
        if let Some((_, entry)) = queue.0.workers.table.lock().find_by_name_mut(&name) {
            entry.away = true;
            held.extend(entry.held.iter().map(|(token, slot)| (slot.job, *token)));
        }
        if self.chance(2) == 0 {
            held.clear();
        }
        let request = WorkerRegistration { concurrency: 2, held, ..request(&name) };
        self.ask(async move {
            match queue.register_worker(request).await {
                // A later registration has overtaken it.
                Err(QueueError::WorkerSuperseded(_)) => {}
                session => sessions.borrow_mut().push(session.unwrap()),
            }
        });
    }

    /// Ends a random lease. Two requests may end the same one at once.
    fn end_some_lease(&mut self, queue: JobQueue) {
        let mut taken = queue.0.workers.taken();
        taken.sort_unstable_by_key(|(id, _)| *id);
        if taken.is_empty() {
            return;
        }
        let (id, token) = taken[self.chance(taken.len() as u64) as usize];
        match self.chance(6) {
            0 => {
                self.ask(async move { queue.ack(Ack { id, token, result: None, effects: Vec::new() }).await })
            }
            1 => self.ask(async move { queue.release(id, token).await }),
            2 => self.ask(async move { queue.cancel(id, None).await }),
            _ => self.ask(async move { queue.nack(id, token, None, false, Some(0)).await }),
        }
    }

    fn hear_all(&mut self) {
        while !self.underway.is_empty() {
            // The store answers in order: with this answer all earlier ones have arrived.
            let last = Command::Read(ReadOp::new(|_| Vec::new()));
            self.run.rt.block_on(self.queue.store().run(last)).unwrap().unwrap();
            let mut turns = std::mem::take(&mut self.underway);
            while !turns.is_empty() {
                let mut next = turns.swap_remove(self.chance(turns.len() as u64) as usize);
                if next.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending() {
                    self.underway.push(next);
                }
            }
        }
        // To test unresponsive workers:
        // `self.sessions.borrow().iter().for_each(WorkerSession::record_heartbeat);`
    }

    fn check(&self) {
        let (seed, slots) = (self.run.seed, self.queue.0.workers.taken().len());
        let stale = self.queue.stale_slots();
        assert!(stale.is_empty(), "seed {seed}: slots of leases that are over: {stale:?}");
        let leases = self.queue.store().view().count(keys::LEASED.as_bytes());
        assert_eq!(leases, slots, "seed {seed}: each lease that was given is in a slot");
    }

    /// No worker has a free slot while a job waits that no limit holds back.
    fn check_idle(&mut self) {
        loop {
            let before = self.queue.0.workers.taken().len();
            self.ask(give_all(self.queue.clone()));
            self.hear_all();
            if self.queue.0.workers.taken().len() == before {
                break;
            }
        }
        let view = self.queue.store().view();
        let limited = view.count(keys::type_prefix(keys::READY, &"a".parse().unwrap()).as_bytes());
        let waits = view.count(keys::READY.as_bytes()) - limited;
        let idle = self.queue.demands().len();
        assert!(waits == 0 || idle == 0, "seed {}: {idle} idle, {waits} wait", self.run.seed);
    }
}

#[test]
fn slots_are_leases_and_nobody_idles_whatever_is_heard_of_first() {
    let runs = std::env::var("HELIOS_RUNS").ok().and_then(|runs| runs.parse().ok()).unwrap_or(8);
    let first: u64 = std::env::var("HELIOS_SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or(1);
    for seed in first..first + runs {
        println!("seed {seed}");
        let mut run = Run::new(seed);
        let queue = run.open();
        let runtime = run.rt.handle().clone();
        let _runtime = runtime.enter();
        let mut office = Office { run, queue, sessions: Rc::default(), underway: Vec::new() };
        (0..WORKERS).for_each(|worker| office.register(worker));
        office.hear_all();
        for _ in 0..60 {
            for _ in 0..2 + office.chance(12) {
                office.ask_something();
            }
            office.hear_all();
            office.check();
        }
        office.check_idle();
    }
}

fn request(worker: &str) -> WorkerRegistration {
    WorkerRegistration { worker: worker.to_owned(), concurrency: 1, ..WorkerRegistration::default() }
}

fn any_job(kind: &str) -> NewJob {
    let new = NewJob::new(kind.parse().unwrap(), RawValue::from_string("1".into()).unwrap());
    NewJob { max_attempts: Some(1_000), visibility_timeout: Some(5), ..new }
}

fn running(queue: &JobQueue) -> Vec<usize> {
    queue.workers().iter().map(|worker| worker.running).collect()
}

#[test]
fn a_job_that_is_refused_and_leased_to_another_in_one_flush_frees_its_slot() {
    let mut run = Run::new(1);
    let queue = run.open();
    run.rt.block_on(async {
        let mut first = queue.register_worker(request("first")).await.unwrap();
        queue.enqueue(any_job("t")).await.unwrap();
        queue.hand_over(queue.lease_for(queue.demands()).await.unwrap()).await;
        let Some(WorkerMessage::Lease(lease)) = first.try_next() else { panic!("it has a lease") };
        let _second = queue.register_worker(request("second")).await.unwrap();
        let (id, token, demands) = (lease.job.id, lease.token, queue.demands());
        let (nack, refused) = queue.transaction(0, move |step| step.nack(id, token, None, false, Some(0)));
        let (next, leased) = queue.transaction(0, move |step| Ok(step.lease(demands, &HashMap::new())));
        let mut done = queue.run(vec![nack, next]).await.into_iter();
        let (_, refused) = refused.resolve(done.next().unwrap()).unwrap();
        let (given, leased) = leased.resolve(done.next().unwrap()).unwrap();
        // The new holder of the job is notified first.
        queue.hand_over(given).await;
        queue.handle_events(leased).await;
        queue.handle_events(refused).await;
        assert_eq!(running(&queue), [0, 1], "the first has room again");
    });
}

#[test]
fn a_job_that_is_called_off_before_its_lease_is_handed_over_takes_no_slot() {
    let mut run = Run::new(1);
    let queue = run.open();
    run.rt.block_on(async {
        let mut session = queue.register_worker(request("w")).await.unwrap();
        let made = queue.enqueue(any_job("t")).await.unwrap();
        let given = queue.lease_for(queue.demands()).await.unwrap();
        queue.cancel(made.id, None).await.unwrap();
        queue.hand_over(given).await;
        assert_eq!((running(&queue), session.try_next().is_none()), (vec![0], true));
    });
}

#[test]
fn a_lease_that_ends_during_a_takeover_is_reported_as_lost() {
    let mut run = Run::new(1);
    let queue = run.open();
    run.rt.block_on(async {
        let id = queue.enqueue(any_job("t")).await.unwrap().id;
        let held = vec![(id, queue.lease(request("w"), Duration::ZERO).await.unwrap()[0].token)];
        let mut takeover = Box::pin(queue.register_worker(WorkerRegistration { held, ..request("w") }));
        // Holds the writer, so that the takeover has to wait.
        let (release, released) = std::sync::mpsc::channel::<()>();
        let hold = ReadOp::new(move |_| released.recv().map(|()| Vec::new()).unwrap_or_default());
        let mut hold = Box::pin(queue.store().run(Command::Read(hold)));
        let cx = &mut Context::from_waker(Waker::noop());
        assert!(hold.as_mut().poll(cx).is_pending() && takeover.as_mut().poll(cx).is_pending());
        drop(release);
        queue.cancel(id, None).await.unwrap();
        assert_eq!(takeover.await.unwrap().lost(), [id]);
    });
}

struct Errors(Arc<AtomicUsize>);

impl<S: tracing::Subscriber> tracing_subscriber::Layer<S> for Errors {
    fn on_event(&self, event: &tracing::Event<'_>, _: tracing_subscriber::layer::Context<'_, S>) {
        self.0.fetch_add(usize::from(*event.metadata().level() == tracing::Level::ERROR), Ordering::Relaxed);
    }
}

#[test]
fn a_disk_that_is_full_is_said_once() {
    let (mut run, lines) = (Run::new(1), Arc::new(AtomicUsize::new(0)));
    let queue = run.open();
    run.rt.block_on(queue.enqueue(NewJob { delay_ms: Some(5), ..any_job("t") })).unwrap();
    run.disk.set_capacity(Some(run.disk.used()));
    run.clock.advance_ms(10);
    let counting = tracing_subscriber::registry().with(Errors(Arc::clone(&lines)));
    tracing::subscriber::with_default(counting, || {
        let half_a_second = Duration::from_millis(500);
        let maintenance =
            async { tokio::time::timeout(half_a_second, queue.clone().run_maintenance()).await };
        assert!(run.rt.block_on(maintenance).is_err());
    });
    assert!((1..4).contains(&lines.load(Ordering::Relaxed)), "{lines:?} lines");
}

#[test]
fn a_name_is_of_one_user_also_when_two_ask_at_once() {
    let mut run = Run::new(1);
    let queue = run.open();
    let of = |by: &str| WorkerRegistration { by: Some(by.to_owned()), ..request("w") };
    let both = async { tokio::join!(queue.register_worker(of("ann")), queue.register_worker(of("bob"))) };
    let (ann, bob) = run.rt.block_on(both);
    assert!(ann.is_ok() != bob.is_ok(), "one of them: {ann:?} {bob:?}");
}
