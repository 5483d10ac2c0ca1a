//! `helios top`: what a server is doing, once a second.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::IsTerminal;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::Context;
use clap::Args;

use super::health::http_url;
use super::top_screen;

/// Shows connections, rates, and the methods that take the most time, from the metrics of a running
/// server.
#[derive(Args, Debug)]
pub(super) struct TopArgs {
    /// The URL of the server, or of its port for metrics.
    #[arg(long, value_name = "URL", default_value = "http://127.0.0.1:8080", env = "HELIOS_URL")]
    url: String,
    /// How many times to write it as text. 0 is a live view on a terminal, until q or Ctrl-C;
    /// elsewhere it writes text until it is stopped.
    #[arg(long, value_name = "NUMBER", default_value_t = 0)]
    count: usize,
}

/// Time between two looks.
const INTERVAL: Duration = Duration::from_secs(1);

/// How many methods are written as text.
const METHODS: usize = 15;

/// The values of a page of metrics, by name with labels.
type Page = BTreeMap<String, f64>;

/// The metrics at a moment.
#[derive(Clone, Debug)]
pub(super) struct MetricsReading {
    pub(super) page: Page,
    pub(super) at: Instant,
}

pub(super) fn run(args: &TopArgs) -> anyhow::Result<ExitCode> {
    let url = format!("{}/metrics", http_url(&args.url));
    let agent: ureq::Agent = ureq::Agent::config_builder()
        .tls_config(telemetry::system_tls())
        .timeout_global(Some(INTERVAL * 5))
        .build()
        .into();
    let read = || -> anyhow::Result<MetricsReading> {
        let text = agent.get(&url).call().and_then(|mut answer| answer.body_mut().read_to_string());
        Ok(MetricsReading {
            page: parse(&text.with_context(|| format!("{url} cannot be read"))?),
            at: Instant::now(),
        })
    };
    let first = read()?;
    match args.count == 0 && std::io::stdout().is_terminal() {
        true => top_screen::run(first, read, INTERVAL)?,
        false => print(first, read, args.count)?,
    }
    Ok(ExitCode::SUCCESS)
}

/// Writes what is new as text: for scripts, and where there is no terminal.
fn print(
    first: MetricsReading,
    read: impl Fn() -> anyhow::Result<MetricsReading>,
    count: usize,
) -> anyhow::Result<()> {
    let (mut before, mut shown) = (first, 0);
    while count == 0 || shown < count {
        std::thread::park_timeout(INTERVAL);
        let now = read()?;
        stream!("{}", render(&ServerActivity::between(&before, &now)));
        (before, shown) = (now, shown + 1);
    }
    Ok(())
}

fn parse(text: &str) -> Page {
    let values = text.lines().filter(|line| !line.starts_with('#')).filter_map(|line| line.rsplit_once(' '));
    values.filter_map(|(name, value)| Some((name.to_owned(), value.parse().ok()?))).collect()
}

/// The sum of all series of a metric.
fn sum(page: &Page, name: &str) -> f64 {
    let series = page.range(name.to_owned()..);
    let own = series.take_while(|(key, _)| key.starts_with(name));
    own.filter(|(key, _)| key.len() == name.len() || key.as_bytes()[name.len()] == b'{')
        .map(|(_, value)| value)
        .sum()
}

/// What a server does between two readings.
#[derive(Debug)]
pub(super) struct ServerActivity {
    /// Uptime, load and whether it can write.
    pub(super) summary: String,
    /// Names with values.
    pub(super) figures: Vec<(&'static str, f64)>,
    /// Endpoints with their calls per second and the time that they took in each: the busiest
    /// first.
    pub(super) methods: Vec<(String, f64, f64)>,
}

impl ServerActivity {
    pub(super) fn between(before: &MetricsReading, now: &MetricsReading) -> Self {
        let seconds = now.at.duration_since(before.at).as_secs_f64().max(0.001);
        let value = |name| sum(&now.page, name);
        let rate = |name| (value(name) - sum(&before.page, name)).max(0.0) / seconds;
        let summary = format!(
            "up {:.0} s   CPU {:.0} %   memory {:.0} MiB   {}",
            value("helios_uptime_seconds"),
            100.0 * rate("helios_cpu_seconds_total"),
            value("helios_memory_usage_bytes") / f64::from(1 << 20),
            if value("atlas_writable") == 1.0 { "writable" } else { "READ-ONLY" },
        );
        let figures = vec![
            ("requests/s", rate("helios_requests_total")),
            ("errors/s", rate("helios_errors_total")),
            ("connections", value("helios_connections")),
            ("sessions away", value("helios_sessions_disconnected")),
            ("publications/s", rate("helios_topic_publications_total")),
            ("deliveries/s", rate("helios_topic_deliveries_total")),
            ("commits/s", rate("atlas_commits_total")),
            ("keys", value("atlas_store_keys")),
            ("jobs/s", rate("worker_jobs_completed_total")),
            ("dead letters", value("worker_dlq_depth")),
            ("waiting KiB", value("helios_outbox_bytes") / 1_024.0),
            ("slow consumers", value("helios_slow_consumers_total")),
        ];
        Self { summary, figures, methods: busiest(&before.page, &now.page, seconds) }
    }
}

fn render(activity: &ServerActivity) -> String {
    let mut text = format!("{}\n\n", activity.summary);
    for pair in activity.figures.chunks(2) {
        for (name, value) in pair {
            let _ = write!(text, "{name:16}{value:>12.0}    ");
        }
        text.push('\n');
    }
    let _ = writeln!(text, "\n{:40}{:>10}{:>12}{:>10}", "METHOD OR ROUTE", "CALLS/S", "MEAN MS", "BUSY %");
    for (name, calls, busy) in activity.methods.iter().take(METHODS) {
        let _ =
            writeln!(text, "{name:40}{calls:>10.1}{:>12.3}{:>10.1}", 1_000.0 * busy / calls, 100.0 * busy);
    }
    text
}

/// The endpoints that were called, with their calls per second and the time that they took in each:
/// the busiest first.
fn busiest(before: &Page, now: &Page, seconds: f64) -> Vec<(String, f64, f64)> {
    const NAME: &str = "helios_request_duration_seconds";
    let delta = |key: &str| now.get(key).unwrap_or(&0.0) - before.get(key).unwrap_or(&0.0);
    let labels = now.keys().filter_map(|key| key.strip_prefix(NAME)?.strip_prefix("_count"));
    let mut found: Vec<_> = labels
        .filter_map(|labels| {
            let calls = delta(&format!("{NAME}_count{labels}")) / seconds;
            let busy = delta(&format!("{NAME}_sum{labels}")) / seconds;
            let endpoint = labels.split_once("endpoint=\"")?.1.split('"').next()?;
            (calls > 0.0).then(|| (endpoint.to_owned(), calls, busy))
        })
        .collect();
    found.sort_by(|a, b| b.2.total_cmp(&a.2));
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_differences_and_the_busiest_method_comes_first() {
        let page = |calls: f64| {
            let duration = |part: &str, endpoint: &str| {
                format!("helios_request_duration_seconds_{part}{{endpoint=\"{endpoint}\",method=\"WS\"}}")
            };
            Page::from([
                ("helios_requests_total{endpoint=\"a:b\"}".to_owned(), calls),
                ("helios_requests_total_other".to_owned(), 1e9),
                (duration("count", "a:b"), calls),
                (duration("sum", "a:b"), calls * 0.001),
                (duration("count", "a:slow"), calls / 10.0),
                (duration("sum", "a:slow"), calls),
                (duration("count", "a:idle"), 5.0),
            ])
        };
        let at = Instant::now();
        let before = MetricsReading { page: page(100.0), at };
        let now = MetricsReading { page: page(300.0), at: at + Duration::from_secs(2) };
        let text = render(&ServerActivity::between(&before, &now));
        assert!(text.contains("requests/s               100"), "{text}");
        let methods: Vec<_> = busiest(&page(100.0), &page(300.0), 2.0).into_iter().map(|it| it.0).collect();
        assert_eq!(methods, ["a:slow", "a:b"]);
    }
}
