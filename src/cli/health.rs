//! `helios health`: asks a running server whether it is ready, for containers and scripts.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use clap::Args;

use super::serve::{ServeArgs, ServeProfile};
use crate::config::Config;

/// Asks a server whether it accepts requests. The exit code is 0 if it does, otherwise 1.
#[derive(Args, Debug)]
pub(super) struct HealthArgs {
    /// The URL of the server, or of its port for metrics [default: that of the configuration, on
    /// this machine; telemetry.listen for --live and for a node of a cluster].
    #[arg(long, value_name = "URL", env = "HELIOS_URL")]
    url: Option<String>,
    /// The configuration file of the server.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Asks only whether the process answers, as a container's supervisor wants to know: it also
    /// does with a full disk.
    #[arg(long)]
    live: bool,
    /// The longest wait for an answer, in seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 3)]
    timeout: u32,
    /// How long to wait until it does, in seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 0)]
    wait: u32,
}

/// Time between two questions.
const INTERVAL: Duration = Duration::from_millis(200);

pub(super) fn run(args: &HealthArgs) -> anyhow::Result<ExitCode> {
    let end = Instant::now() + Duration::from_secs(args.wait.into());
    let own = || {
        Ok(probe_url(
            &ServeArgs::with_file(args.config.clone()).sources(ServeProfile::Production).load()?,
            args.live,
        ))
    };
    let (is_own, url) =
        (args.url.is_none(), args.url.as_deref().map_or_else(own, |url| anyhow::Ok(http_url(url)))?);
    let url = format!("{url}/{}", if args.live { "livez" } else { "ready" });
    loop {
        match ask((&url, is_own), Duration::from_secs(args.timeout.into())) {
            Err(_) if Instant::now() < end => std::thread::park_timeout(INTERVAL),
            answer => return answer.map(|()| ExitCode::SUCCESS),
        }
    }
}

fn ask((url, is_own): (&str, bool), timeout: Duration) -> anyhow::Result<()> {
    let mut answer = agent(is_own, timeout).get(url).call().with_context(|| format!("cannot reach {url}"))?;
    let text = answer.body_mut().read_to_string().unwrap_or_default();
    if !answer.status().is_success() {
        bail!("{url} answers {}: {text}", answer.status());
    }
    out!("{text}");
    Ok(())
}

/// Asks a server. The certificate of the one that the configuration is for is not checked: it has
/// the name that others call it by.
pub(super) fn agent(is_own: bool, timeout: Duration) -> ureq::Agent {
    let tls = match is_own {
        true => ureq::tls::TlsConfig::builder().disable_verification(true).build(),
        false => telemetry::system_tls(),
    };
    let config = ureq::Agent::config_builder().timeout_global(Some(timeout)).http_status_as_error(false);
    config.tls_config(tls).build().into()
}

/// The URL of the server with this configuration, for clients on the same machine.
pub(super) fn own_url(config: &Config) -> String {
    local_url(if config.gateway.tls.enabled() { "https" } else { "http" }, config.gateway.listen)
}

/// The URL that tells about this process. The gateway of a node leads to the leader.
fn probe_url(config: &Config, is_liveness: bool) -> String {
    // A server may also be a node by its flags, which are not known here.
    let telemetry = config.telemetry.address().filter(|_| is_liveness || config.cluster.raft);
    telemetry.map_or_else(|| own_url(config), |address| local_url("http", address))
}

fn local_url(scheme: &str, mut address: SocketAddr) -> String {
    match address.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => address.set_ip(Ipv4Addr::LOCALHOST.into()),
        IpAddr::V6(ip) if ip.is_unspecified() => address.set_ip(Ipv6Addr::LOCALHOST.into()),
        _ => {}
    }
    format!("{scheme}://{address}")
}

/// The HTTP address for a URL that may be that of WebSockets: HELIOS_URL is the same for all
/// commands.
pub(super) fn http_url(url: &str) -> String {
    let url = super::urls::first(url).trim_end_matches('/').trim_end_matches("/ws");
    match url.strip_prefix("ws") {
        Some(rest) => format!("http{rest}"),
        None => url.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::{Config, http_url, own_url};

    #[test]
    fn a_server_that_listens_everywhere_is_asked_on_this_machine() {
        let mut config = Config::default();
        config.gateway.listen = "0.0.0.0:3000".parse().unwrap();
        assert_eq!(own_url(&config), "http://127.0.0.1:3000");
        config.gateway.listen = "[::]:3000".parse().unwrap();
        assert_eq!(own_url(&config), "http://[::1]:3000");
    }

    #[test]
    fn the_url_of_websockets_will_do() {
        assert_eq!(http_url("ws://127.0.0.1:8080/ws"), "http://127.0.0.1:8080");
        assert_eq!(http_url("ws://a/ws,ws://b/ws"), "http://a");
        assert_eq!(http_url("wss://a.example/ws"), "https://a.example");
        assert_eq!(http_url("http://127.0.0.1:9100/"), "http://127.0.0.1:9100");
    }
}
