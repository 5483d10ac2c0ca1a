//! Topics that this server shares with others, if it was built with the feature `nats`.

use std::sync::Arc;

use super::start::StartError;
use hub::{Hub, Outlet, TopicOptions};
use telemetry::Metrics;

/// The way to other servers, if the configuration names one.
#[derive(Debug, Default)]
pub(super) struct RemoteTopics(#[cfg(feature = "nats")] Option<Arc<nats::NatsBridge>>);

#[cfg(feature = "nats")]
impl RemoteTopics {
    /// Fails if an address of NATS is invalid, or its CA file is unreadable.
    pub(super) fn check(options: &TopicOptions) -> Result<(), StartError> {
        if !options.enabled || !options.nats.enabled() {
            return Ok(());
        }
        nats::check_options(&options.nats).map_err(|error| StartError::Nats(error.into()))
    }

    pub(super) async fn connect(options: &TopicOptions, metrics: &Metrics) -> Result<Self, StartError> {
        if options.nats.has_namespaces() && !options.nats.enabled() {
            tracing::warn!("topics.nats.export, import and mirror are ignored: set topics.nats.servers too");
        }
        if !options.enabled || !options.nats.enabled() {
            return Ok(Self::default());
        }
        let bridge = nats::NatsBridge::connect(&options.nats, metrics).await;
        Ok(Self(Some(Arc::new(bridge.map_err(|error| StartError::Nats(error.into()))?))))
    }

    pub(super) fn outlet(&self) -> Option<Arc<dyn Outlet>> {
        self.0.clone().map(|bridge| bridge as Arc<dyn Outlet>)
    }

    pub(super) fn start(&self, hub: &Hub) {
        self.0.iter().for_each(|bridge| bridge.start(hub));
    }

    pub(super) async fn close(&self) {
        if let Some(bridge) = &self.0 {
            bridge.close().await;
        }
    }
}

#[cfg(not(feature = "nats"))]
impl RemoteTopics {
    pub(super) fn check(options: &TopicOptions) -> Result<(), StartError> {
        match options.nats.enabled() {
            true => Err(StartError::Nats("this program was built without the feature \"nats\"".into())),
            false => Ok(()),
        }
    }

    pub(super) async fn connect(options: &TopicOptions, _: &Metrics) -> Result<Self, StartError> {
        Self::check(options).map(|()| Self::default())
    }

    pub(super) fn outlet(&self) -> Option<Arc<dyn Outlet>> {
        None
    }

    pub(super) fn start(&self, _: &Hub) {}

    pub(super) async fn close(&self) {}
}
