//! Batches of publications of one topic: encoded and joined once, for all subscribers that get the
//! whole batch.

use std::cell::OnceCell;
use std::sync::Arc;

use bytes::Bytes;

use super::HubDeps;
use super::listener::{Frame, FrameBatch};
use super::publication::{Publication, PublicationKind};
use protocol::Dialect;

/// The frames of a batch in one piece, for each dialect; `None` inside if one cannot be encoded.
pub(super) type JoinedFrames = [OnceCell<Option<Bytes>>; 4];

/// Consecutive publications of one topic.
pub(super) struct PublicationBatch<'a> {
    publications: &'a [Arc<Publication>],
    /// Whether all of them are application messages for every subscriber.
    messages: bool,
    joined: &'a JoinedFrames,
}

impl<'a> PublicationBatch<'a> {
    /// `joined` is empty, or was filled by an earlier batch of the same publications.
    pub(super) fn new(publications: &'a [Arc<Publication>], joined: &'a JoinedFrames) -> Self {
        let messages =
            publications.iter().all(|it| it.kind == PublicationKind::Message && it.about.except.is_none());
        Self { publications, messages, joined }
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
    pub(super) fn bundle(&self, dialect: Dialect, deps: &HubDeps) -> Option<FrameBatch<'a>> {
        let publications = self.publications;
        let join = || {
            let frames = publications.iter().map(|it| it.frame(dialect, deps).map(Frame::bytes));
            let length: Option<usize> = frames.clone().map(|frame| frame.map(Bytes::len)).sum();
            let mut bytes = Vec::with_capacity(length?);
            frames.flatten().for_each(|frame| bytes.extend_from_slice(frame));
            Some(bytes.into())
        };
        let bytes = self.joined[dialect.index()].get_or_init(join).as_ref()?;
        Some(FrameBatch { publications, dialect, bytes })
    }
}
