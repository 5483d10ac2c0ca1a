//! `helios pub`: publishes on a topic.

use std::io::{self, BufRead};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use clap::Args;
use serde_json::Value;
use tokio::sync::mpsc;

use super::call_errors::is_permanent;
use super::login_renewal::LoginRenewal;
use super::server::{RECONNECT_AFTER, ServerArgs};
use super::topics::tag;
use super::typed::TypedCalls;
use crate::api::{self, TopicPublishParams};
use crate::gateway::ThreadRuntime;
use base::DurationOption;
use client::{Client, ClientError, Received};
use protocol::{ErrorCode, TOPIC_DRAINING};

/// The delay between attempts to reconnect.
const RETRY: Duration = Duration::from_millis(250);

/// Publishes on a topic of a running server. Prints its position and the number of subscribers it
/// was queued for.
///
/// It reconnects between lines. If the connection is lost while a line has no answer, it fails and
/// names that line, rather than publish it twice.
#[derive(Args, Debug)]
pub(super) struct PubArgs {
    /// The topic.
    topic: String,
    /// The data as JSON. Without it, each line of standard input is published.
    data: Option<String>,
    /// A tag that subscribers can filter by. Can be given several times.
    #[arg(long = "tag", value_name = "NAME=TEXT", value_parser = tag)]
    tags: Vec<(String, String)>,
    /// The longest wait for an answer, and for a new connection.
    #[arg(long, value_name = "SPAN", default_value = "30s")]
    timeout: DurationOption,
    #[command(flatten)]
    server: ServerArgs,
}

pub(super) fn run(args: &PubArgs) -> anyhow::Result<ExitCode> {
    if args.topic.contains('*') {
        bail!("\"{}\" is a pattern: publish on a single topic", args.topic);
    }
    let data = args.data.as_deref().map(read).transpose()?;
    ThreadRuntime::block_on(publish(args, data))?
}

fn read(text: &str) -> anyhow::Result<Value> {
    serde_json::from_str(text).with_context(|| format!("not JSON: {text}"))
}

async fn publish(args: &PubArgs, data: Option<Value>) -> anyhow::Result<ExitCode> {
    let mut publisher = LinePublisher { args, connection: None };
    publisher.connection().await?;
    if let Some(data) = data {
        out!("{}", publisher.publish(data).await?);
        return Ok(ExitCode::SUCCESS);
    }
    let (sender, mut lines) = mpsc::channel(1);
    std::thread::spawn(move || {
        let mut lines = (1_u64..).zip(io::stdin().lock().lines());
        lines.try_for_each(|line| sender.blocking_send(line).map_err(drop))
    });
    while let Some((number, line)) = publisher.next(&mut lines).await {
        let line = line.context("standard input cannot be read")?;
        if !line.trim().is_empty() {
            let published = async { publisher.publish(read(&line)?).await };
            out!("{}", published.await.with_context(|| format!("line {number}"))?);
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Publishes each line at most once, and replaces a lost connection.
struct LinePublisher<'a> {
    args: &'a PubArgs,
    connection: Option<(Client, LoginRenewal)>,
}

impl LinePublisher<'_> {
    async fn connection(&mut self) -> anyhow::Result<&mut Client> {
        let connection = match self.connection.take() {
            Some(connection) => connection,
            None => {
                let mut peer = self.args.server.connect(self.args.timeout.get()).await?;
                peer.start_heartbeat(self.args.timeout.get().max(RECONNECT_AFTER));
                (peer, LoginRenewal::new(&self.args.server).await)
            }
        };
        Ok(&mut self.connection.insert(connection).0)
    }

    /// Waits for input, and meanwhile keeps the connection alive. Gives it up if it is lost, or its
    /// server is about to stop: the next line could cross the close frame.
    async fn next<T>(&mut self, input: &mut mpsc::Receiver<T>) -> Option<T> {
        while let Some((peer, renewal)) = &mut self.connection {
            tokio::select! {
                biased;
                received = peer.receive() => match received {
                    Ok(Received::Notification { topic, .. }) if topic == TOPIC_DRAINING => self.connection = None,
                    Ok(_) => {}
                    Err(_) => self.connection = None,
                },
                () = renewal.due() => renewal.renew(peer).await,
                line = input.recv() => return line,
            }
        }
        input.recv().await
    }

    /// Returns the server's answer. Retries only what was certainly not published.
    async fn publish(&mut self, data: Value) -> anyhow::Result<Value> {
        let PubArgs { topic, tags, timeout, .. } = self.args;
        let params = TopicPublishParams::new(topic.clone(), data, tags.iter().cloned().collect());
        let began = Instant::now();
        loop {
            let error = match self.connection().await {
                Ok(peer) => match call_within(timeout.get(), peer, &params).await {
                    Ok(answer) => return Ok(answer),
                    Err(error) if is_draining(&error) => error.into(),
                    Err(error @ ClientError::Failed(_)) => return Err(error.into()),
                    Err(error) => return Err(error).context("it may or may not have been published"),
                },
                Err(error) => error,
            };
            if is_permanent(&error) || began.elapsed() >= timeout.get() {
                return Err(error);
            }
            self.connection = None;
            tokio::time::sleep(RETRY).await;
        }
    }
}

/// Publishes with a timeout: a client with a heartbeat has none while the server answers pings.
async fn call_within(
    limit: Duration,
    peer: &mut Client,
    params: &TopicPublishParams,
) -> Result<Value, ClientError> {
    let answer = peer.call(api::TOPIC_PUBLISH.with(params).untyped());
    tokio::time::timeout(limit, answer).await.unwrap_or(Err(ClientError::Timeout(limit)))
}

fn is_draining(error: &ClientError) -> bool {
    matches!(error, ClientError::Failed(failure) if failure.code == ErrorCode::ServerDraining.as_str())
}
