//! `helios sessions`: who is connected to a running server.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use serde_json::Value as Json;

use super::server::ServerArgs;
use super::typed::print_json_lines;
use crate::api::{
    self, SessionEntry, SessionsDisconnectParams, SessionsFramesParams, SessionsGetParams,
    SessionsListParams, SessionsNotifyParams,
};

/// Shows the sessions of a running server, and disconnects them. Needs the permission
/// admin:sessions.
#[derive(Args, Debug)]
pub(super) struct SessionsArgs {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Lists sessions, with their users and addresses.
    List {
        /// Only those of this user.
        #[arg(long, value_name = "NAME")]
        user: Option<String>,
        /// Only those from this address, or from addresses that begin with this text.
        #[arg(long)]
        address: Option<String>,
        /// Only those that follow this topic.
        #[arg(long)]
        topic: Option<String>,
        /// Prints the output as JSON.
        #[arg(long)]
        json: bool,
    },
    /// Prints a session with its subscriptions and what waits for it, as JSON.
    Get {
        /// Its id.
        session: String,
    },
    /// Closes the connection of a session. The client may come back and go on.
    Disconnect {
        /// Its id.
        session: String,
        /// Ends the session for good.
        #[arg(long)]
        end: bool,
    },
    /// Prints what a client and the server say to each other, without secrets, until the client is
    /// gone. Needs the permission admin:frames.
    Frames {
        /// The id of the session.
        session: String,
    },
    /// Sends a notification to a session.
    Notify {
        /// Its id.
        session: String,
        /// The topic, such as server:notice.
        topic: String,
        /// The data as JSON.
        #[arg(value_parser = str::parse::<Json>)]
        data: Json,
    },
}

pub(super) fn run(SessionsArgs { command, server }: SessionsArgs) -> anyhow::Result<ExitCode> {
    match command {
        Command::List { user, address, topic, json } => {
            let mut params =
                SessionsListParams { user, address, topic, limit: Some(1_000), ..Default::default() };
            loop {
                let page = server.call(api::SESSIONS_LIST.with(&params))?;
                if json {
                    print_json_lines(&page.sessions)?
                } else {
                    print(&page.sessions)?
                }
                params.cursor = page.cursor;
                if params.cursor.is_none() {
                    break;
                }
            }
        }
        Command::Get { session } => {
            return server.print(api::SESSIONS_GET.with(&SessionsGetParams { session }));
        }
        Command::Disconnect { session, end } => {
            server
                .call(api::SESSIONS_DISCONNECT.with(&SessionsDisconnectParams { session, end }).untyped())?;
            out!("{}", if end { "the session has ended" } else { "disconnected" });
        }
        Command::Frames { session } => {
            let request = api::SESSIONS_FRAMES.with(&SessionsFramesParams { session });
            return server.follow(request.untyped(), "sessions:frame");
        }
        Command::Notify { session, topic, data } => {
            server
                .call(api::SESSIONS_NOTIFY.with(&SessionsNotifyParams { session, topic, data }).untyped())?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn print(sessions: &[SessionEntry]) -> anyhow::Result<()> {
    for SessionEntry { id, username, connected, topics, address, .. } in sessions {
        let [username, address] = [username, address].map(|text| text.as_deref().unwrap_or("-"));
        let state = if *connected { "connected" } else { "away" };
        stream!("{id}  {username:16}  {state:9}  {topics:>4} topics  {address}");
    }
    Ok(())
}
