//! A connection that speaks JSON lines.

use std::time::{Duration, Instant};

use serde_json::{Value as Json, json};
use tokio::io::{AsyncRead, AsyncWrite};

use super::commands::COMMANDS;
use super::connection::{RedisConnection, UNAUTHENTICATED_LIMITS};
use super::line_needs::ReadRequirement;
use super::lines::{self, LINE_BYTES_MAX};
use super::relay::PeerRequest;
use super::request;

/// How long a read waits until the node has a revision.
const REVISION_WAIT: Duration = Duration::from_secs(5);

impl<S: AsyncRead + AsyncWrite + Unpin> RedisConnection<S> {
    /// Processes one JSON line. Returns `false` if none is complete.
    pub(super) async fn line(&mut self) -> bool {
        let limit = if self.session.authenticated { LINE_BYTES_MAX } else { UNAUTHENTICATED_LIMITS.bytes };
        let Some(end) = memchr::memchr(b'\n', &self.buffer[self.searched..]) else {
            self.searched = self.buffer.len();
            if self.buffer.len() > limit {
                self.refused("line");
                let text = format!("a line has at most {limit} bytes");
                self.batch.answer(COMMANDS.len(), |to| lines::error(&text, &mut to.bytes));
                self.session.closing = true;
            }
            return false;
        };
        let end = self.searched + end;
        self.searched = 0;
        if self.port.client_list.is_paused() {
            // The lines before it were authorized, and must not wait with it.
            self.batch.finish().await;
        }
        if let Some(text) = size_problem(&self.buffer[..end], limit) {
            self.refused("line");
            self.batch.answer(COMMANDS.len(), |to| lines::error(&text, &mut to.bytes));
        } else if self.session.is_unpaused(true, &mut self.batch).await {
            self.execute_line(end).await;
        } else {
            self.session.closing = true;
        }
        request::consume(&mut self.buffer, end + 1);
        true
    }

    /// Executes the line that ends at a position of the buffer.
    async fn execute_line(&mut self, end: usize) {
        let mut ready = self.port.relay.is_none();
        let replaced = match self.session.ask_plugins_about_line(&self.buffer[..end], &mut self.batch).await {
            Ok(replaced) => replaced,
            Err(text) => return self.batch.answer(COMMANDS.len(), |to| lines::error(&text, &mut to.bytes)),
        };
        loop {
            let line = replaced.as_deref().unwrap_or(&self.buffer[..end]);
            let Some(needs) = lines::line(line, &mut self.session, &mut self.batch, ready) else { return };
            let Some(answer) = self.prepare(needs).await.transpose() else {
                ready = true;
                continue;
            };
            return self.batch.answer(COMMANDS.len(), |to| match answer {
                Ok(answer) => lines::write(&answer, &mut to.bytes),
                Err(text) => lines::error(&text, &mut to.bytes),
            });
        }
    }

    /// Does what a line needs. Returns its answer, if that is all.
    async fn prepare(&mut self, needs: ReadRequirement) -> Result<Option<Json>, String> {
        match needs {
            ReadRequirement::Confirmation => self.confirm().await?,
            ReadRequirement::Revision { wanted, confirmed } => {
                self.batch.finish().await;
                let began = Instant::now();
                while self.port.store.view().revision() < wanted {
                    if began.elapsed() >= REVISION_WAIT || self.closing.is_cancelled() {
                        // Further lines would wait as long.
                        self.session.closing = true;
                        return Err(format!("this node does not have revision {wanted} yet"));
                    }
                    tokio::time::sleep(Duration::from_millis(5)).await;
                }
                if confirmed {
                    self.confirm().await?;
                }
            }
            ReadRequirement::Peers(request) => {
                self.batch.finish().await;
                let peers = match &self.port.relay {
                    Some(relay) => relay.peers(request).await?,
                    None if request == PeerRequest::List => json!({}),
                    None => return Err("this server is not part of a cluster".to_owned()),
                };
                return Ok(Some(json!({ "ok": true, "extra": { "peers": peers } })));
            }
        }
        Ok(None)
    }

    async fn confirm(&mut self) -> Result<(), String> {
        self.batch.confirm().await.map_err(|error| {
            self.session.closing = true;
            error.to_string()
        })
    }
}

/// Why a line is too large to be parsed.
fn size_problem(line: &[u8], bytes_max: usize) -> Option<String> {
    if line.len() > bytes_max {
        return Some(format!("a line has at most {bytes_max} bytes"));
    }
    let text = "the line has too many objects and items (over 256 MiB in memory): send it in parts";
    base::exceeds_when_parsed(line, base::PARSED_BYTES_MAX).then(|| text.to_owned())
}
