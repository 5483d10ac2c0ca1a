//! The activity of the last day, sampled at three resolutions, so that charts are there when
//! somebody looks.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use prometheus::core::Collector;

use crate::api::{ActivityHistory, ActivityPeriod, ActivitySample};
use base::Clock;
use hub::TopicMetrics;
use session::ConnectionMetrics;
use store::AtlasMetrics;
use telemetry::{Metrics, TimeBuckets};

/// The time between two samples of the finest resolution.
const STEP: Duration = Duration::from_secs(5);

/// The samples of all periods. Clones share them.
#[derive(Clone, Debug)]
pub(super) struct ActivitySamples(Arc<Mutex<[Samples; 3]>>);

#[derive(Debug)]
struct Samples {
    period: ActivityPeriod,
    /// Its step, as a multiple of [`STEP`].
    every: u64,
    kept_max: usize,
    kept: VecDeque<ActivitySample>,
    /// The totals at the end of the last step.
    before: Totals,
}

/// Counters since the start of the server.
#[derive(Clone, Debug)]
struct Totals {
    read_at: Instant,
    requests: u64,
    errors: f64,
    publications: u64,
    deliveries: u64,
    messages_in: u64,
    messages_out: u64,
    commits: u64,
    times: TimeBuckets,
}

impl ActivitySamples {
    /// Starts to sample, until the metrics are dropped.
    pub(super) fn start(metrics: &Arc<Metrics>, clock: &Clock) -> Self {
        let before = Totals::read(metrics);
        let samples = |period, every, kept_max| Samples {
            period,
            every,
            kept_max,
            kept: VecDeque::new(),
            before: before.clone(),
        };
        let all = [
            samples(ActivityPeriod::Minutes, 1, 60),
            samples(ActivityPeriod::Hour, 6, 120),
            samples(ActivityPeriod::Day, 120, 144),
        ];
        let activity = Self(Arc::new(Mutex::new(all)));
        actix_rt::spawn(activity.clone().run(Arc::downgrade(metrics), clock.clone()));
        activity
    }

    async fn run(self, metrics: Weak<Metrics>, clock: Clock) {
        for step in 1_u64.. {
            tokio::time::sleep(STEP).await;
            let Some(metrics) = metrics.upgrade() else { return };
            let now = Totals::read(&metrics);
            for samples in self.0.lock().iter_mut().filter(|samples| step % samples.every == 0) {
                samples.add(&now, &metrics, clock.now_ms());
            }
        }
    }

    pub(super) fn history(&self, period: ActivityPeriod) -> ActivityHistory {
        let all = self.0.lock();
        let samples = all.iter().find(|samples| samples.period == period).unwrap_or(&all[0]);
        let step = STEP.as_millis() as u64 * samples.every;
        ActivityHistory { step, samples: samples.kept.iter().cloned().collect() }
    }
}

impl Samples {
    fn add(&mut self, now: &Totals, metrics: &Metrics, at: u64) {
        let before = std::mem::replace(&mut self.before, now.clone());
        let seconds = now.read_at.duration_since(before.read_at).as_secs_f64().max(0.001);
        let rate = |now: u64, before: u64| now.saturating_sub(before) as f64 / seconds;
        self.kept.push_back(ActivitySample {
            at,
            connections: metrics.group::<ConnectionMetrics>().connections.get().max(0) as u64,
            requests: rate(now.requests, before.requests),
            errors: (now.errors - before.errors).max(0.0) / seconds,
            publications: rate(now.publications, before.publications),
            deliveries: rate(now.deliveries, before.deliveries),
            messages_in: rate(now.messages_in, before.messages_in),
            messages_out: rate(now.messages_out, before.messages_out),
            commits: rate(now.commits, before.commits),
            response_p99: now.times.since(&before.times).quantile(0.99) * 1_000.0,
            memory: telemetry::resident_memory().unwrap_or(0),
        });
        if self.kept.len() > self.kept_max {
            self.kept.pop_front();
        }
    }
}

impl Totals {
    fn read(metrics: &Metrics) -> Self {
        let topics = metrics.group::<TopicMetrics>();
        Self {
            read_at: Instant::now(),
            requests: metrics.request_totals().0,
            errors: errors_by_code(metrics).map(|(_, count)| count).sum(),
            publications: topics.publications.get(),
            deliveries: topics.deliveries.get(),
            messages_in: sum(&metrics.group::<ConnectionMetrics>().messages_received) as u64,
            messages_out: metrics.group::<ConnectionMetrics>().messages_sent.get(),
            commits: metrics.group::<AtlasMetrics>().commits.get(),
            times: metrics.request_times(),
        }
    }
}

/// The sum of a counter over all its labels.
fn sum(of: &impl Collector) -> f64 {
    let counted = of.collect().into_iter().flat_map(|mut family| family.take_metric());
    counted.map(|metric| metric.get_counter().get_value()).sum()
}

/// The errors sent to clients since the start, with their codes.
pub(super) fn errors_by_code(metrics: &Metrics) -> impl Iterator<Item = (String, f64)> {
    let counted = metrics.errors.collect().into_iter().flat_map(|mut family| family.take_metric());
    counted.map(|metric| {
        let code = metric.get_label().first().map(|label| label.value().to_owned());
        (code.unwrap_or_default(), metric.get_counter().get_value())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_period_keeps_its_newest_samples_and_no_more() {
        let metrics = Arc::default();
        let activity =
            actix_rt::System::new().block_on(async { ActivitySamples::start(&metrics, &Clock::default()) });
        let now = Totals::read(&metrics);
        for at in 1..=200 {
            activity.0.lock().iter_mut().for_each(|samples| samples.add(&now, &metrics, at));
        }
        for (period, seconds) in
            [(ActivityPeriod::Minutes, 300), (ActivityPeriod::Hour, 3_600), (ActivityPeriod::Day, 86_400)]
        {
            let ActivityHistory { step, samples } = activity.history(period);
            assert_eq!(step * samples.len() as u64, seconds * 1_000, "{period:?}");
            assert_eq!(samples.last().unwrap().at, 200);
        }
    }
}
