//! Reads the files of a universe in many requests, and makes sure that they are of one state.

use anyhow::ensure;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value as Json;

use super::retrying_client::RetryingClient;
use crate::api::{self, UniverseFilesParams, UniverseGetParams, UniverseReadParams};

pub(super) struct StateReader<'a> {
    peer: &'a mut RetryingClient,
    universe: String,
    at: Option<String>,
    /// The hash of the files in the first answer.
    files_id: Option<String>,
}

impl<'a> StateReader<'a> {
    pub(super) fn new(peer: &'a mut RetryingClient, universe: &str, at: Option<String>) -> Self {
        Self { peer, universe: universe.to_owned(), at, files_id: None }
    }

    /// Reads the JSON state; `None` if it is empty.
    pub(super) async fn json(&mut self) -> anyhow::Result<Option<Json>> {
        let (universe, at) = (self.universe.clone(), self.at.clone());
        let params = UniverseGetParams { universe, at, ..Default::default() };
        let state = self.peer.call_idempotent(api::UNIVERSE_GET.with(&params)).await?.state;
        Ok(state.filter(|state| state.as_object().is_some_and(|members| !members.is_empty())))
    }

    /// Lists the paths of all files.
    pub(super) async fn paths(&mut self) -> anyhow::Result<Vec<String>> {
        let (universe, at) = (self.universe.clone(), self.at.clone());
        let mut params = UniverseFilesParams { universe, at, limit: Some(1_000), ..Default::default() };
        let mut all = Vec::new();
        loop {
            let page = self.peer.call_idempotent(api::UNIVERSE_FILES.with(&params)).await?;
            self.check_unchanged(&page.files_id)?;
            all.extend(page.files.into_iter().map(|file| file.path));
            let Some(after) = page.after else { return Ok(all) };
            params.after = after;
        }
    }

    /// Reads the content of a file, piece by piece.
    pub(super) async fn file(&mut self, path: &str) -> anyhow::Result<Vec<u8>> {
        let (universe, path, at) = (self.universe.clone(), path.to_owned(), self.at.clone());
        let (mut content, mut params) = (Vec::new(), UniverseReadParams { universe, path, at, offset: 0 });
        loop {
            let part = self.peer.call_idempotent(api::UNIVERSE_READ.with(&params)).await?;
            self.check_unchanged(&part.files_id)?;
            match part.base64 {
                Some(base64) => content.extend(STANDARD.decode(base64)?),
                None => content.extend(part.text.unwrap_or_default().into_bytes()),
            }
            let Some(next) = part.next else { return Ok(content) };
            params.offset = next.try_into()?;
        }
    }

    fn check_unchanged(&mut self, files_id: &str) -> anyhow::Result<()> {
        ensure!(
            self.files_id.get_or_insert_with(|| files_id.to_owned()) == files_id,
            "the files changed while they were read: try again, or name a commit with --at"
        );
        Ok(())
    }
}
