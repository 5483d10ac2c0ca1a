//! A subscription that is made again if NATS refuses it. NATS itself never grants one that it has
//! refused, even if the permissions change.

use std::time::Duration;

use async_nats::{Message, Subscriber};
use futures_util::StreamExt;
use tokio::time::timeout;

use crate::connection::NatsConnection;

/// How long a new subscription may wait for room on the connection: timeouts must go on.
const SUBSCRIBE_WAIT: Duration = Duration::from_millis(50);

pub(crate) struct NatsSubscription {
    connection: NatsConnection,
    subject: String,
    subscriber: Subscriber,
    is_denied: bool,
}

impl NatsSubscription {
    /// `None` if the client has ended.
    pub(crate) async fn open(connection: &NatsConnection, subject: String) -> Option<Self> {
        connection.denials.watch(&subject);
        let subscriber = connection.subscribe(subject.clone()).await?;
        Some(Self { connection: connection.clone(), subject, subscriber, is_denied: false })
    }

    /// The next message. Cancel safe.
    pub(crate) async fn next(&mut self) -> Option<Message> {
        self.subscriber.next().await
    }

    /// Subscribes again if NATS has refused or ended the subscription. Returns whether it had.
    pub(crate) async fn retry_if_denied(&mut self) -> bool {
        self.is_denied |= self.connection.denials.take(&self.subject);
        if !self.is_denied {
            return false;
        }
        if let Ok(Some(new)) = timeout(SUBSCRIBE_WAIT, self.connection.subscribe(self.subject.clone())).await
        {
            (self.subscriber, self.is_denied) = (new, false);
        }
        true
    }
}
