//! The rules of a namespace, resolved once for each topic.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use foldhash::fast::RandomState;

use super::durable_history::HistoryStore;
use super::mirror::SyncRequests;
use super::options::{NamespaceOptions, TopicOptions};
use super::patterns::Patterns;

/// A namespace: the first segment of topic names, and the rules of these topics.
#[derive(Debug)]
pub struct TopicNamespace {
    name: Box<str>,
    options: NamespaceOptions,
    /// Identifies the current history; positions of another epoch are not comparable.
    epoch: AtomicU32,
    /// The highest offset of any topic that was evicted. New topics start here, so that offsets
    /// never repeat.
    pub(super) floor: AtomicU64,
    /// Whether the subscribers of an evicted topic may have the floor as their position.
    pub(super) floor_is_known: AtomicBool,
    /// Whether a standby gets its topics.
    pub(super) replicated: AtomicBool,
    /// Set if another server owns its topics.
    pub(super) mirror: OnceLock<SyncRequests>,
    pub(super) owner_unreachable: AtomicBool,
    /// Patterns that have subscribers.
    pub(super) patterns: Patterns,
}

impl TopicNamespace {
    /// Returns the name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the rules.
    pub fn options(&self) -> &NamespaceOptions {
        &self.options
    }

    /// Whether it is a read-only mirror of the namespace on another server.
    pub fn is_mirror(&self) -> bool {
        self.mirror.get().is_some()
    }

    /// Whether it is a mirror that has given up waiting for its owner.
    pub(super) fn is_owner_unreachable(&self) -> bool {
        self.owner_unreachable.load(Ordering::SeqCst)
    }

    /// Returns the epoch of its histories.
    pub(super) fn epoch(&self) -> u32 {
        self.epoch.load(Ordering::Relaxed)
    }

    /// Starts a new epoch: all earlier positions become invalid.
    pub(super) fn start_epoch(&self, epoch: u32) {
        self.epoch.store(epoch, Ordering::Relaxed);
    }

    pub(super) fn is_replicated(&self) -> bool {
        self.replicated.load(Ordering::Relaxed)
    }

    /// Whether topics of this namespace have a history.
    pub(super) fn has_history(&self) -> bool {
        self.options.history_size > 0 && !self.options.history_age.is_zero()
    }
}

/// All configured namespaces.
#[derive(Debug)]
pub(super) struct Namespaces(HashMap<Box<str>, Arc<TopicNamespace>, RandomState>);

impl Namespaces {
    pub(super) fn new(options: &TopicOptions, epoch: u32, histories: Option<&dyn HistoryStore>) -> Self {
        let namespace = |(name, options): (&String, &NamespaceOptions)| {
            let stored = histories.filter(|_| options.durable);
            let namespace = TopicNamespace {
                name: name.as_str().into(),
                options: options.clone(),
                epoch: AtomicU32::new(stored.map_or(epoch, |histories| histories.epoch(name))),
                floor: AtomicU64::new(0),
                floor_is_known: AtomicBool::new(false),
                replicated: AtomicBool::new(false),
                mirror: OnceLock::new(),
                owner_unreachable: AtomicBool::new(false),
                patterns: Patterns::default(),
            };
            (name.as_str().into(), Arc::new(namespace))
        };
        Self(options.namespaces.iter().map(namespace).collect())
    }

    /// Iterates over all namespaces.
    pub(super) fn all(&self) -> impl Iterator<Item = &Arc<TopicNamespace>> {
        self.0.values()
    }

    /// Returns the namespace of a topic.
    pub(super) fn of(&self, topic: &str) -> Option<&Arc<TopicNamespace>> {
        let end = topic.bytes().position(|byte| byte == b':');
        self.0.get(&topic[..end.unwrap_or(topic.len())])
    }
}
