//! The state of a client connection, and the commands that change it.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::MutexGuard;
use tokio_util::sync::CancellationToken;

use super::answer::ResponseBuffer;
use super::authentication::is_allowed_before_auth;
use super::batch::ResponseBatch;
use super::client_list::{ClientActivity, Listed};
use super::commands::{self, COMMANDS, CommandKind, SessionCommand, config, introspection};
use super::http;
use super::login::AccountLogin;
use super::port::PortState;
use super::request::{Args, OwnedArgs};
use super::subscriptions::{ChannelSubscriptions, PendingUnsubscribe};
use super::transaction::QueuedTransaction;
use store::{Check, Keyspace, Store, is_reserved};

/// The error for a reserved key, like that of Redis for a key outside a user's ACL.
const RESERVED_KEY: &str = "NOPERM this key is the server's own: only an account with the permission atlas:access \
    may access it (AUTH name key, with atlas.accounts)";

/// The error for a client that has not authenticated, or has lost its access.
pub(super) const NOAUTH: &str = "NOAUTH Authentication required.";

/// The state of a connection.
#[derive(Debug)]
pub(super) struct RedisSession {
    pub(super) port: Arc<PortState>,
    pub(super) id: u64,
    pub(super) address: SocketAddr,
    listed: Listed,
    pub(super) subscriptions: Option<Box<ChannelSubscriptions>>,
    pub(super) unsubscribe: Option<Box<PendingUnsubscribe>>,
    pub(super) authenticated: bool,
    /// The account of the client, if it has authenticated with one.
    pub(super) login: Option<AccountLogin>,
    /// Whether the connection closes once its responses are sent.
    pub(super) closing: bool,
    /// Whether the client has sent a known Redis command.
    pub(super) speaks_redis: bool,
    pub(super) transaction: Option<QueuedTransaction>,
    pub(super) watched: Vec<Check>,
    /// The peak memory of the request buffer since it was last empty. Only then is it freed.
    pub(super) request_bytes: usize,
    /// The last command, by its place in the table.
    last_command: Option<usize>,
}

impl RedisSession {
    pub(super) fn new(
        port: &Arc<PortState>,
        id: u64,
        address: SocketAddr,
        closing: CancellationToken,
    ) -> Self {
        Self {
            authenticated: !port.options.requires_auth(),
            login: None,
            port: Arc::clone(port),
            id,
            address,
            listed: Listed::new(port, id, address, closing),
            subscriptions: None,
            unsubscribe: None,
            closing: false,
            speaks_redis: false,
            transaction: None,
            watched: Vec::new(),
            request_bytes: 0,
            last_command: None,
        }
    }

    /// The name that the client has given itself.
    pub(super) fn name(&self) -> MutexGuard<'_, String> {
        self.listed.entry.name.lock()
    }

    /// The connection, as CLIENT LIST shows it.
    pub(super) fn line(&self) -> String {
        self.listed.entry.line()
    }

    /// Shows the others what this connection is doing.
    pub(super) fn show_activity(&self, resp3: bool) {
        let (channels, patterns) = self.subscriptions.as_ref().map_or((0, 0), |all| all.counts());
        self.listed.entry.show(ClientActivity {
            at: Instant::now(),
            command: self.last_command,
            channels,
            patterns,
            queued: self.transaction.as_ref().map(QueuedTransaction::len),
            version: if resp3 { 3 } else { 2 },
            user: self.login.as_ref().and_then(AccountLogin::name).map(str::to_owned),
        });
    }

    /// Ends the connection.
    pub(super) fn closing_token(&self) -> &CancellationToken {
        &self.listed.entry.closing
    }

    pub(super) fn port(&self) -> Arc<PortState> {
        Arc::clone(&self.port)
    }

    pub(super) fn store(&self) -> &Store {
        &self.port.store
    }

    /// Which keys the client sees: the application's, unless its account may access everything.
    pub(super) fn keyspace(&self) -> Keyspace {
        if self.login.is_some() { Keyspace::Everything } else { self.port.keyspace }
    }

    /// Processes one command.
    pub(super) async fn command(&mut self, args: Args<'_>, batch: &mut ResponseBatch) {
        if http::is_http(args) {
            return self.close_http(args);
        }
        let Some(command) = commands::find(args.get(0)) else {
            return self.refuse(COMMANDS.len(), &introspection::unknown(args), batch);
        };
        (self.speaks_redis, self.last_command) = (true, Some(command));
        let spec = &COMMANDS[command];
        if !spec.takes(args.len()) {
            let text = format!("ERR wrong number of arguments for '{}' command", spec.name);
            return self.refuse(command, &text, batch);
        }
        self.recheck_permission();
        if !self.authenticated && !is_allowed_before_auth(spec.kind) {
            return self.refuse(command, NOAUTH, batch);
        }
        batch.keyspace = self.keyspace();
        if batch.keyspace == Keyspace::Application && spec.keys(args).any(is_reserved) {
            return self.refuse(command, RESERVED_KEY, batch);
        }
        if spec.keys(args).any(<[u8]>::is_empty) {
            return self.refuse(command, "ERR the key is empty", batch);
        }
        if self.only_subscribes(batch.answers.resp3) && !spec.kind.is_allowed_while_subscribed() {
            let text = format!(
                "ERR Can't execute '{}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context",
                spec.name
            );
            return self.refuse(command, &text, batch);
        }
        let replaced = match self.ask_plugins(command, args, batch).await {
            Ok(replaced) => replaced,
            Err(text) => return self.refuse(command, &text, batch),
        };
        let args = replaced.as_ref().map_or(args, OwnedArgs::as_args);
        if self.transaction.is_some() && self.queue(command, spec.kind, args, batch) {
            return;
        }
        if let Some(writes) = spec.kind.writes()
            && self.port.client_list.is_paused()
            && !self.wait_for_unpause(command, writes, batch).await
        {
            return;
        }
        match spec.kind {
            CommandKind::Read(run) => {
                if let Err(error) = batch.confirm().await {
                    return batch.answer(command, |to| to.store_error(&error));
                }
                if batch.should_finish_first(spec.is_wide()) {
                    batch.finish().await;
                }
                batch.read(command, run, args);
                if spec.is_slow() {
                    tokio::task::yield_now().await;
                }
            }
            CommandKind::Write(plan) => match plan(args, self.store().now_ms()) {
                Ok(planned) => {
                    batch.weigh_write(command, args, &planned);
                    batch.plan(command, planned);
                }
                Err(text) => batch.answer(command, |to| to.error(&text)),
            },
            CommandKind::Flush => match commands::flush(args) {
                Ok(planned) => {
                    batch.plan(command, planned(&self.port));
                    batch.seal();
                }
                Err(text) => batch.answer(command, |to| to.error(&text)),
            },
            CommandKind::Session(local) => self.local(command, local, args, batch).await,
        }
    }

    /// Closes a connection that speaks HTTP: most likely a web page made a browser send it. Nothing
    /// more is read, and nothing is answered.
    pub(super) fn close_http(&mut self, args: Args<'_>) {
        self.closing = true;
        http::report(&self.port, self.address, args);
    }

    /// Responds with an error, and aborts a transaction that is being queued.
    pub(super) fn refuse(&mut self, command: usize, text: &str, batch: &mut ResponseBatch) {
        if let Some(transaction) = &mut self.transaction {
            transaction.abort();
        }
        batch.answer(command, |to| to.error(text));
    }

    async fn local(
        &mut self,
        command: usize,
        local: SessionCommand,
        args: Args<'_>,
        batch: &mut ResponseBatch,
    ) {
        match local {
            SessionCommand::Ping if args.len() > 2 => {
                batch.answer(command, |to| to.error("ERR wrong number of arguments for 'ping' command"));
            }
            SessionCommand::Ping if self.only_subscribes(batch.answers.resp3) => {
                batch.answer(command, |to| {
                    to.array(2);
                    to.bulk(b"pong");
                    to.bulk(args.get(1));
                })
            }
            SessionCommand::Ping if args.len() == 2 => batch.answer(command, |to| to.bulk(args.get(1))),
            SessionCommand::Ping => batch.answer(command, |to| to.simple("PONG")),
            SessionCommand::Echo => batch.answer(command, |to| to.bulk(args.get(1))),
            SessionCommand::Hello => {
                // Pending responses are written in the protocol version of their requests.
                batch.finish().await;
                self.hello(command, args, batch);
            }
            SessionCommand::Auth => self.auth(command, args, batch),
            SessionCommand::Select => batch.answer(command, |to| match args.get(1) {
                b"0" => to.ok(),
                _ => to.error("ERR DB index is out of range"),
            }),
            SessionCommand::Quit => {
                self.closing = true;
                batch.answer(command, ResponseBuffer::ok);
            }
            SessionCommand::Reset => {
                batch.finish().await;
                (self.transaction, self.watched, self.subscriptions) = (None, Vec::new(), None);
                self.name().clear();
                (self.authenticated, self.login) = (!self.port.options.requires_auth(), None);
                (batch.answers.resp3, batch.local) = (false, false);
                batch.answer(command, |to| to.simple("RESET"));
            }
            SessionCommand::Command => batch.answer(command, |to| introspection::describe(args, to)),
            SessionCommand::Config => {
                // It may change what is published, beginning with the next command.
                batch.finish().await;
                batch.answer(command, |to| config::config(&self.port, args, to));
            }
            SessionCommand::Shutdown => self.shutdown(command, args, batch).await,
            SessionCommand::Client => self.client(command, args, batch),
            SessionCommand::Multi => self.multi(command, batch),
            SessionCommand::Exec => self.exec(command, batch),
            SessionCommand::Discard => self.discard(command, batch),
            SessionCommand::Watch => self.watch(command, args, batch).await,
            SessionCommand::Unwatch => {
                self.watched.clear();
                batch.answer(command, ResponseBuffer::ok);
            }
            SessionCommand::ReadOnly | SessionCommand::ReadWrite => {
                batch.local = local == SessionCommand::ReadOnly;
                batch.answer(command, ResponseBuffer::ok);
            }
            SessionCommand::Subscribe
            | SessionCommand::Unsubscribe
            | SessionCommand::PSubscribe
            | SessionCommand::PUnsubscribe => {
                // Earlier publications go to the subscriptions as they were.
                batch.finish().await;
                self.subscribe(command, local, args, batch);
            }
            SessionCommand::Publish => batch.publish(command, args).await,
            SessionCommand::Wait => {
                batch.finish().await;
                let replicas = self.port.replicas().await;
                batch.answer(command, |to| to.integer(replicas));
            }
            SessionCommand::Save => {
                // Earlier writes belong in the snapshot.
                batch.finish().await;
                let saved = self.closing_token().run_until_cancelled(self.store().snapshot()).await;
                self.closing |= saved.is_none();
                batch.answer(command, |to| match saved {
                    Some(Ok(_)) => to.ok(),
                    Some(Err(error)) => to.store_error(&error),
                    None => to.error("ERR the connection is closed before the snapshot is complete"),
                });
            }
            SessionCommand::BgSave => {
                batch.finish().await;
                let started = self.port.save_in_background();
                batch.answer(command, |to| match started {
                    Ok(()) => to.simple("Background saving started"),
                    Err(error) => to.error(&error),
                });
            }
        }
    }
}
