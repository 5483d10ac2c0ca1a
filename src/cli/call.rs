//! `helios call`: calls any method.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, bail};
use clap::Args;
use serde_json::Value;

use super::login_renewal::LoginRenewal;
use super::server::ServerArgs;
use crate::gateway::ThreadRuntime;
use base::DurationOption;
use client::{ClientOptions, Received};
use protocol::is_method_name;

/// Calls a method of a running server and prints the result.
///
/// Progress and other notifications are printed to standard error. The exit code is 1 if the method
/// fails.
#[derive(Args, Debug)]
pub(super) struct CallArgs {
    /// The name of the method, such as demo:echo.
    method: String,
    /// The payload as JSON.
    payload: Option<String>,
    #[command(flatten)]
    server: ServerArgs,
    /// The longest wait for the next message from the server.
    #[arg(long, value_name = "SPAN", default_value = "30s")]
    timeout: DurationOption,
    /// Uses MessagePack instead of JSON on the connection.
    #[arg(long)]
    msgpack: bool,
}

pub(super) fn run(args: &CallArgs) -> anyhow::Result<ExitCode> {
    if !is_method_name(&args.method) {
        bail!("\"{}\" is not a method name: write namespace:action", args.method);
    }
    let read = |text: &String| serde_json::from_str(text).context("the payload is not JSON");
    let payload: Option<Value> = args.payload.as_ref().map(read).transpose()?;
    ThreadRuntime::block_on(call(args, payload))?
}

async fn call(args: &CallArgs, payload: Option<Value>) -> anyhow::Result<ExitCode> {
    let options = args.server.anonymous_options(args.timeout.get());
    let mut peer = args.server.connect_with(ClientOptions { msgpack: args.msgpack, ..options }).await?;
    let mut renewal = LoginRenewal::new(&args.server).await;
    let asked = peer.send_request(&args.method, payload.as_ref()).await?.to_string();
    let code = loop {
        match renewal.receive(&mut peer).await? {
            Received::Response { id, result: Ok(data), .. } if id == asked => {
                out!("{}", serde_json::to_string_pretty(&data)?);
                break ExitCode::SUCCESS;
            }
            Received::Response { id, result: Err(failure), .. } if id == asked => {
                err!("error: {failure}");
                break ExitCode::FAILURE;
            }
            Received::Notification { topic, data, .. } if topic != "hello" => err!("{topic} {data}"),
            Received::Error(failure) => bail!("the server refused the message: {failure}"),
            _ => {}
        }
    };
    // The result is already printed: a server that does not complete the close handshake is no
    // failure.
    let _ = tokio::time::timeout(Duration::from_secs(1), peer.close()).await;
    Ok(code)
}
