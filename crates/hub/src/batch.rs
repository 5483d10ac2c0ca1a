//! Batches of publications of one topic: encoded and joined once, for all subscribers that get the
//! whole batch.

use std::cell::OnceCell;
use std::sync::Arc;

use bytes::Bytes;

use super::HubDeps;
use super::listener::FrameBatch;
use super::publication::{Publication, PublicationKind};
use protocol::Dialect;

/// The frames of a batch in one piece, for each dialect.
pub(super) type JoinedFrames = [OnceCell<Bytes>; 4];

/// Consecutive publications of one topic.
pub(super) struct PublicationBatch<'a> {
    publications: &'a [Arc<Publication>],
    /// Whether all of them are application messages for every subscriber.
    messages: bool,
    joined: &'a JoinedFrames,
    bundles: [OnceCell<Option<FrameBatch<'a>>>; 4],
}

impl<'a> PublicationBatch<'a> {
    /// `joined` is empty, or was filled by an earlier batch of the same publications.
    pub(super) fn new(publications: &'a [Arc<Publication>], joined: &'a JoinedFrames) -> Self {
        let messages =
            publications.iter().all(|it| it.kind == PublicationKind::Message && it.about.except.is_none());
        Self { publications, messages, joined, bundles: Default::default() }
    }

    pub(super) fn publications(&self) -> &'a [Arc<Publication>] {
        self.publications
    }

    /// Whether a subscriber that wants everything after `sequence` gets the whole batch.
    pub(super) fn is_whole_after(&self, sequence: u64) -> bool {
        let begins = self.publications.first().is_some_and(|first| first.sequence > sequence);
        self.publications.len() > 1 && self.messages && begins
    }

    /// Returns all publications joined for a dialect; `None` if one of them cannot be encoded.
    pub(super) fn bundle(&self, dialect: Dialect, deps: &HubDeps) -> Option<&FrameBatch<'a>> {
        let join = || {
            let frames: Option<Vec<_>> = self.publications.iter().map(|it| it.frame(dialect, deps)).collect();
            let frames = frames?;
            let bytes = self.joined[dialect.index()].get_or_init(|| {
                let mut bytes = Vec::with_capacity(frames.iter().map(|frame| frame.bytes().len()).sum());
                frames.iter().for_each(|frame| bytes.extend_from_slice(frame.bytes()));
                bytes.into()
            });
            Some(FrameBatch { frames, bytes: bytes.clone() })
        };
        self.bundles[dialect.index()].get_or_init(join).as_ref()
    }
}
