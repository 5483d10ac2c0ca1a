//! Happy Eyeballs (RFC 8305): connects to a name with several addresses, without waiting for one
//! whose machine is dead. The caller brings the sockets and the timer.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::task::Poll;
use std::time::Duration;

/// How long an attempt runs alone.
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);

/// Starts attempts in order, the next one when one has failed or after 250 ms, and returns the
/// first success or the last failure; `None` without attempts. Those that still run are dropped.
pub async fn race_attempts<T, E, Timer: Future>(
    attempts: impl IntoIterator<Item = impl Future<Output = Result<T, E>>>,
    sleep: impl Fn(Duration) -> Timer,
) -> Option<Result<T, E>> {
    let (mut running, mut outcome) = (Vec::new(), None);
    for attempt in attempts {
        running.push(Box::pin(attempt));
        match next_outcome(&mut running, sleep(ATTEMPT_DELAY)).await {
            Some(Ok(won)) => return Some(Ok(won)),
            failure => outcome = failure,
        }
    }
    while !running.is_empty() && !matches!(outcome, Some(Ok(_))) {
        outcome = next_outcome(&mut running, std::future::pending::<()>()).await;
    }
    outcome
}

/// Takes out the next attempt that ends. `None` if `limit` comes first.
async fn next_outcome<A: Future>(running: &mut Vec<Pin<Box<A>>>, limit: impl Future) -> Option<A::Output> {
    let mut limit = pin!(limit);
    poll_fn(|context| {
        for index in 0..running.len() {
            if let Poll::Ready(outcome) = running[index].as_mut().poll(context) {
                running.remove(index);
                return Poll::Ready(Some(outcome));
            }
        }
        limit.as_mut().poll(context).map(|_| None)
    })
    .await
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::task::{Context, Waker};

    use super::*;

    type Outcome = Result<char, char>;

    /// Races attempts that end after some milliseconds. Returns the outcome and its time.
    fn race(attempts: &[(u64, Outcome)]) -> (Option<Outcome>, u64) {
        let now_ms = &Cell::new(0);
        let sleep = |time: Duration| {
            let end_ms = now_ms.get() + time.as_millis() as u64;
            poll_fn(move |_| if now_ms.get() >= end_ms { Poll::Ready(()) } else { Poll::Pending })
        };
        let attempt = async |(ms, outcome)| {
            sleep(Duration::from_millis(ms)).await;
            outcome
        };
        let mut race = pin!(race_attempts(attempts.iter().copied().map(attempt), sleep));
        loop {
            match race.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
                Poll::Ready(outcome) => return (outcome, now_ms.get()),
                Poll::Pending => now_ms.set(now_ms.get() + 1),
            }
        }
    }

    #[test]
    fn a_silent_address_costs_the_delay_and_a_refusal_nothing() {
        assert_eq!(race(&[(10, Ok('a')), (0, Ok('b'))]), (Some(Ok('a')), 10));
        assert_eq!(race(&[(9_000, Err('a')), (10, Ok('b'))]), (Some(Ok('b')), 260));
        assert_eq!(race(&[(1, Err('a')), (10, Ok('b'))]), (Some(Ok('b')), 11));
    }

    #[test]
    fn a_slow_address_can_still_win_and_otherwise_the_last_failure_counts() {
        assert_eq!(race(&[(900, Ok('a')), (1, Err('b')), (9_000, Ok('c'))]), (Some(Ok('a')), 900));
        assert_eq!(race(&[(900, Err('a')), (1, Err('b'))]), (Some(Err('a')), 900));
        assert_eq!(race(&[]), (None, 0));
    }
}
