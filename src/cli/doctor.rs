//! `helios doctor`: checks this machine and a configuration for problems.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Args;
use listener::{CertificateExpiry, TlsOptions};
use rustix::process::{Resource, getrlimit};
use serde::Serialize;

use super::health::{agent, http_url, own_url};
use super::serve::{ServeArgs, ServeProfile};
use crate::config::Config;

/// Checks this machine and a configuration: limits, memory, the disk and its speed, the clock,
/// certificates, and whether a server runs and which version it has. The exit code is 1 if
/// something has to change.
#[derive(Args, Debug)]
pub(super) struct DoctorArgs {
    /// The configuration file of the server.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The URL of the server, if it runs.
    #[arg(long, value_name = "URL", env = "HELIOS_URL")]
    url: Option<String>,
    /// Prints the output as JSON.
    #[arg(long)]
    json: bool,
}

/// What a check has found.
#[derive(Clone, PartialEq, Debug, Serialize)]
struct Finding {
    /// "ok", "warning" if it may be as wanted, or "error".
    result: &'static str,
    check: &'static str,
    text: String,
}

fn ok(check: &'static str, text: impl Into<String>) -> Finding {
    Finding { result: "ok", check, text: text.into() }
}

fn warning(check: &'static str, text: impl Into<String>) -> Finding {
    Finding { result: "warning", check, text: text.into() }
}

fn error(check: &'static str, text: impl Into<String>) -> Finding {
    Finding { result: "error", check, text: text.into() }
}

pub(super) fn run(args: &DoctorArgs) -> anyhow::Result<ExitCode> {
    let mut findings = Vec::new();
    let config = ServeArgs::with_file(args.config.clone()).sources(ServeProfile::Production).load();
    let config = config.unwrap_or_else(|problems| {
        findings.push(error("configuration", problems.to_string()));
        Config::default()
    });
    if findings.is_empty() {
        let text = match &args.config {
            Some(file) => format!("{} is valid", file.display()),
            None => "the defaults and the environment are valid; --config FILE checks a file".to_owned(),
        };
        findings.push(ok("configuration", text));
    }
    findings.extend([files(&config), memory(), clock()]);
    findings.extend(config.certificates().map(|tls| certificate(&tls)));
    findings.extend(authority(&config));
    if !config.store.in_memory {
        findings.extend(disk(&config.store.data_dir));
    }
    let url = args.url.as_deref().map_or_else(|| own_url(&config), http_url);
    findings.push(server(&url, args.url.is_none()));
    if args.json {
        out!("{}", serde_json::to_string_pretty(&findings)?);
    } else {
        for Finding { result, check, text } in &findings {
            out!("{result:7}  {check:13}  {text}");
        }
    }
    let is_wrong = findings.iter().any(|finding| finding.result == "error");
    Ok(if is_wrong { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

/// Files and sockets that a process may have: the hard limit, up to which the server raises its
/// own.
fn files(config: &Config) -> Finding {
    const CHECK: &str = "open files";
    let Some(hard) = getrlimit(Resource::Nofile).maximum else { return ok(CHECK, "there is no limit") };
    let wanted = config.connections.max as u64;
    match hard > wanted {
        true => ok(CHECK, format!("{hard} are allowed")),
        false => warning(
            CHECK,
            format!(
                "{hard} are allowed, but connections.max is {wanted}: raise ulimit -Hn, or LimitNOFILE of the service"
            ),
        ),
    }
}

fn memory() -> Finding {
    const CHECK: &str = "memory";
    match telemetry::available_memory() {
        Some(bytes) if bytes >= 512 << 20 => ok(CHECK, format!("{} MiB may be used", bytes >> 20)),
        Some(bytes) => {
            warning(CHECK, format!("only {} MiB may be used: all keys are in memory", bytes >> 20))
        }
        None => warning(CHECK, "its size is unknown here"),
    }
}

/// Nodes of a cluster, tokens and schedules rely on the clock.
fn clock() -> Finding {
    const CHECK: &str = "clock";
    let synchronized = ["/run/systemd/timesync/synchronized", "/run/chrony", "/run/ntpd.pid"];
    match synchronized.iter().any(|path| Path::new(path).exists()) {
        true => ok(CHECK, "is synchronized"),
        false => {
            warning(CHECK, "nothing seems to synchronize it (NTP): tokens, schedules and clusters rely on it")
        }
    }
}

/// A certificate should be renewed so many days before it expires.
const RENEWAL_DAYS: u64 = 14;

fn certificate(tls: &TlsOptions) -> Finding {
    const CHECK: &str = "certificate";
    let file = tls.cert.display();
    match tls.certified_key().map(|key| CertificateExpiry::of(&key)) {
        Ok(Some(expiry @ CertificateExpiry::In(RENEWAL_DAYS..))) => ok(CHECK, format!("{file} {expiry}")),
        Ok(Some(expiry @ CertificateExpiry::In(_))) => warning(CHECK, format!("{file} {expiry}: renew it")),
        Ok(Some(expiry)) => error(CHECK, format!("{file} {expiry}: renew it")),
        Ok(None) => warning(CHECK, format!("the expiry date of {file} cannot be read")),
        Err(problem) => error(CHECK, format!("{file} cannot be used: {:#}", anyhow::Error::new(problem))),
    }
}

/// Whether other nodes would accept the certificate of this one.
fn authority(config: &Config) -> Option<Finding> {
    const CHECK: &str = "authority";
    let tls = &config.cluster.tls;
    tls.enabled().then(|| match tls.verify() {
        Ok(()) => ok(CHECK, format!("{} verifies {}", tls.ca.display(), tls.cert.display())),
        Err(problem) => error(CHECK, format!("{:#}", anyhow::Error::new(problem))),
    })
}

/// How many flushes are timed.
const FLUSHES: usize = 30;

fn disk(data_dir: &Path) -> Vec<Finding> {
    const CHECK: &str = "disk";
    let existing = data_dir.ancestors().find(|path| path.is_dir()).unwrap_or(Path::new("."));
    let mut findings = Vec::new();
    if let Ok(disk) = rustix::fs::statvfs(existing) {
        let free = disk.f_bavail * disk.f_frsize;
        findings.push(match free >> 30 {
            0 => error(CHECK, format!("only {} MiB are free for {}", free >> 20, data_dir.display())),
            gib => ok(CHECK, format!("{gib} GiB are free for {}", data_dir.display())),
        });
    }
    let path = existing.join(format!(".helios-doctor-{}", std::process::id()));
    let measured = time_flushes(&path);
    let _ = fs::remove_file(&path);
    findings.push(match measured {
        Err(reason) => error("flush", format!("{} cannot be written: {reason}", data_dir.display())),
        Ok((median, longest)) => {
            let text =
                format!("{median:.1?} usually, {longest:.1?} at most: each durable write waits for one");
            match median.as_micros() {
                // The file system is in memory, or the disk answers before it has written.
                0..20 => warning("flush", format!("{text}; so fast that it may not be on the disk")),
                20..20_000 => ok("flush", text),
                _ => warning("flush", format!("{text}; a faster disk makes writes faster")),
            }
        }
    });
    findings
}

fn time_flushes(path: &Path) -> std::io::Result<(Duration, Duration)> {
    let mut file = File::create(path)?;
    let mut times = Vec::new();
    for _ in 0..FLUSHES {
        let started = Instant::now();
        file.write_all(&[0; 512])?;
        file.sync_data()?;
        times.push(started.elapsed());
    }
    times.sort_unstable();
    Ok((times[FLUSHES / 2], times[FLUSHES - 1]))
}

fn server(url: &str, is_own: bool) -> Finding {
    const CHECK: &str = "server";
    // A node waits 5 s for a leader before it says that it has none.
    let answer = agent(is_own, Duration::from_secs(10)).get(format!("{url}/health")).call();
    let answer = answer.and_then(|mut answer| answer.body_mut().read_to_string());
    let health: serde_json::Value = match answer.map(|text| serde_json::from_str(&text)) {
        Ok(Ok(health)) => health,
        Err(reason) if !is_own => return error(CHECK, format!("{url} does not answer: {reason}")),
        _ => return warning(CHECK, format!("no server answers at {url}")),
    };
    if let Some(refusal) = health["error"]["message"].as_str() {
        return error(CHECK, format!("{url} refuses requests: {refusal}"));
    }
    let (own, version) = (env!("CARGO_PKG_VERSION"), health["version"].as_str().unwrap_or("unknown"));
    let text = format!("{} at {url}, version {version}", health["status"].as_str().unwrap_or("unknown"));
    match (version == own, health["status"] == "healthy") {
        (_, false) => match health["components"]["store"]["reason"].as_str() {
            Some(reason) => error(CHECK, format!("{text}: {reason}")),
            None => error(CHECK, text),
        },
        (false, _) => warning(CHECK, format!("{text}; this program has {own}")),
        (true, true) => ok(CHECK, text),
    }
}
