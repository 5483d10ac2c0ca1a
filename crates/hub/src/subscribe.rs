//! Subscribing to topics and patterns: from now on, or resuming from a position with a replay.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use thiserror::Error;

use super::Hub;
use super::filter::Filter;
use super::listener::Listener;
use super::member_description::MemberDescription;
use super::patterns::PatternCreator;
use super::position::Position;
use super::presence::Presence;
use super::read_through::Replay;
use super::shard::Shard;
use super::subscriber::{Membership, Subscriber};
use super::subscription::Subscription;
use super::topic::{Topic, TopicState};
use base::StarlingId;
use protocol::{Dialect, InvalidPattern, TOPIC_NAME_RULE, TopicPattern, is_topic_name};

/// A request to subscribe.
pub struct SubscribeRequest<'a> {
    /// The topic, or a pattern.
    pub topic: &'a str,
    /// The session that subscribes, which is present then. A reader without one is not.
    pub session: Option<StarlingId>,
    /// The user name of the session, if it has one.
    pub user: Option<&'a str>,
    /// The encoding of its messages.
    pub dialect: Dialect,
    /// Receives the publications.
    pub listener: Arc<dyn Listener>,
    /// The position of the last publication that the client has; without it, the subscription
    /// starts now.
    pub since: Option<Position>,
    /// Which publications are wanted; all of them without a filter.
    pub filter: Option<Filter>,
    /// Whether to send presence diffs.
    pub presence: bool,
    /// What the session says about itself to other members.
    pub about: Option<Arc<MemberDescription>>,
}

/// A new subscription. It sends nothing before [`Subscription::release`].
#[derive(Debug)]
pub struct StartedSubscription {
    /// The subscription, which ends when it is dropped.
    pub subscription: Subscription,
    /// The position at which it starts, before any replay.
    pub position: Position,
    /// If a position was given: the number of replayed publications, or why there is no replay.
    pub replay: Option<Result<usize, PositionLost>>,
}

/// Why publications after a position cannot be replayed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum PositionLost {
    /// The history does not reach back that far.
    #[error("the history does not reach back to this position")]
    Expired,
    /// The position is from another history: the server was restarted without its previous state.
    #[error("the position belongs to another history")]
    OtherHistory,
    /// The position is ahead of the topic.
    #[error("the position is ahead of the topic")]
    Ahead,
    /// The client did not send a position.
    #[error("the client did not send a position")]
    NoPosition,
    /// A pattern has no history of its own.
    #[error("a pattern has no history, so it has no position")]
    Pattern,
}

impl PositionLost {
    /// Returns the reason as on the wire and in metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Expired => "history_expired",
            Self::OtherHistory => "other_history",
            Self::Ahead => "position_ahead",
            Self::NoPosition => "no_position",
            Self::Pattern => "pattern",
        }
    }
}

/// Why a topic is not available.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum SubscribeError {
    /// The name is neither a topic nor a pattern.
    #[error(transparent)]
    Name(#[from] InvalidPattern),
    /// The name is a pattern or malformed.
    #[error("\"{0}\" is not a topic name: {TOPIC_NAME_RULE}")]
    NoTopic(String),
    /// The name is too long.
    #[error("the name of a topic may have at most {limit} characters, not {length}")]
    Length {
        /// Its length.
        length: usize,
        /// The limit.
        limit: usize,
    },
    /// The namespace is not configured.
    #[error("the namespace of \"{0}\" is not configured")]
    UnknownNamespace(String),
    /// The namespace does not allow patterns.
    #[error("the namespace of \"{0}\" does not allow patterns")]
    Patterns(String),
    /// The limit of topics or patterns is reached.
    #[error("the server has reached its limit of topics or patterns")]
    TooMany,
    /// A mirror cannot ask its owner for a history.
    #[error("the server that exports this mirrored topic does not answer; try again")]
    OwnerUnreachable,
}

impl Hub {
    /// Subscribes to a topic or a pattern. Call it on the thread of the subscriber's connection.
    ///
    /// # Errors
    /// If the name is invalid, its namespace is not configured, or there are too many topics.
    pub fn subscribe(&self, request: SubscribeRequest<'_>) -> Result<StartedSubscription, SubscribeError> {
        let shard = self.shard_of_thread();
        loop {
            let topic = self.topic_or_pattern(&request)?;
            let mut state = topic.state.lock();
            if state.gone {
                continue;
            }
            self.load(&topic, &mut state);
            return Ok(self.enter(&topic, &mut state, &shard, request));
        }
    }

    fn enter(
        &self,
        topic: &Arc<Topic>,
        state: &mut TopicState,
        shard: &Arc<Shard>,
        request: SubscribeRequest<'_>,
    ) -> StartedSubscription {
        // The subscriber gets a position, also if nothing is ever published.
        self.mark_observed(topic, state);
        let replay =
            request.since.map(|since| self.replay(topic, state, since, request.listener.backlog_bytes()));
        let now = topic.position(state.history.offset());
        let position = request.since.filter(|_| matches!(replay, Some(Ok(_)))).unwrap_or(now);
        let mut sub = Subscriber {
            listener: request.listener,
            session: request.session,
            dialect: request.dialect,
            presence: request.presence,
            after: self.0.sequence.load(Ordering::SeqCst),
            filter: request.filter.filter(|filter| !filter.is_empty()).map(Arc::new),
            backlog: None,
            // Groups rely on sequence numbers that grow, and those of several topics may not.
            membership: if topic.pattern.is_some() { Membership::Never } else { Membership::Candidate },
        };
        let replay = replay.map(|replay| replay.map(|missed| sub.hold(missed)));
        if !matches!(replay, Some(Ok(_))) {
            sub.hold(Replay::default());
        }
        match &replay {
            Some(replay) => self.count_replay(replay),
            // Only then: a client may answer each gap by subscribing from the end of the history.
            None => self.note_unreachable_owner(topic, state, &mut sub),
        }
        let slot = shard.insert(topic, sub);
        state.enter(shard);
        state.used = state.used.wrapping_add(1);
        let present = topic.pattern.is_none() && topic.namespace.options().presence;
        if let Some(session) = request.session.filter(|_| present) {
            let now_ms = self.0.deps.clock.now_ms();
            let here = state.presence.get_or_insert_default().join(
                session,
                request.user,
                request.about.as_ref(),
                now_ms,
            );
            self.schedule_presence_diff(topic, state, here);
        }
        self.0.deps.metrics.subscribers.inc();
        let (hub, shard, topic) = (self.clone(), Arc::clone(shard), Arc::clone(topic));
        let SubscribeRequest { session, about, .. } = request;
        let subscription = Subscription { hub, topic, shard, slot, session, about };
        StartedSubscription { subscription, position, replay }
    }

    fn count_replay(&self, replay: &Result<usize, PositionLost>) {
        let outcome = replay.err().map_or("recovered", PositionLost::as_str);
        self.0.deps.metrics.recoveries.with_label_values(&[outcome]).inc();
    }

    /// Checks whether a subscription to a topic or pattern is possible, apart from the limit of
    /// topics.
    ///
    /// # Errors
    /// As [`Hub::subscribe`].
    pub fn check_subscribe(&self, name: &str) -> Result<(), SubscribeError> {
        if is_topic_name(name) {
            self.require_namespace(name).map(drop)
        } else {
            self.pattern(name).map(drop)
        }
    }

    /// Parses a pattern and checks that its namespace allows patterns.
    fn pattern(&self, name: &str) -> Result<(TopicPattern, &Arc<super::TopicNamespace>), SubscribeError> {
        let pattern = TopicPattern::new(name)?;
        let namespace = self.require_namespace(name)?;
        if !namespace.options().patterns {
            return Err(SubscribeError::Patterns(name.to_owned()));
        }
        Ok((pattern, namespace))
    }

    /// Returns the topic or pattern of a request, or creates it.
    fn topic_or_pattern(&self, request: &SubscribeRequest<'_>) -> Result<Arc<Topic>, SubscribeError> {
        let name = request.topic;
        if is_topic_name(name) {
            return self.topic(name);
        }
        let (pattern, namespace) = self.pattern(name)?;
        let max = self.0.options.patterns_max;
        let creator = request
            .user
            .map_or(PatternCreator::Anonymous(request.session), |name| PatternCreator::User(name.into()));
        namespace
            .patterns
            .get_or_make(name, (pattern, creator), namespace, (&self.0.table, max))
            .ok_or(SubscribeError::TooMany)
    }

    /// Returns the topic with a name, or creates it.
    pub(super) fn topic(&self, name: &str) -> Result<Arc<Topic>, SubscribeError> {
        if let Some(topic) = self.0.table.get(name) {
            return Ok(topic);
        }
        if !is_topic_name(name) {
            return Err(SubscribeError::NoTopic(name.to_owned()));
        }
        let namespace = self.require_namespace(name)?;
        loop {
            if let Ok(topic) = self.0.table.get_or_make(name, namespace, self.0.options.topics_max) {
                self.0.deps.metrics.topics.set(self.0.table.count() as i64);
                return Ok(topic);
            }
            self.evict_idle_topic().then_some(()).ok_or(SubscribeError::TooMany)?;
        }
    }

    /// Returns the topic with a name if it is in memory or may have a durable history.
    pub(super) fn find_topic(&self, name: &str) -> Result<Option<Arc<Topic>>, SubscribeError> {
        if let Some(topic) = self.0.table.get(name) {
            return Ok(Some(topic));
        }
        if !is_topic_name(name) {
            return Err(SubscribeError::NoTopic(name.to_owned()));
        }
        // Creating the topic loads its durable history.
        let durable = self.require_namespace(name)?.options().durable;
        durable.then(|| self.topic(name)).transpose()
    }

    pub(super) fn require_namespace(
        &self,
        name: &str,
    ) -> Result<&Arc<super::TopicNamespace>, SubscribeError> {
        let limit = self.0.options.name_max;
        if name.len() > limit {
            return Err(SubscribeError::Length { length: name.len(), limit });
        }
        self.namespace(name).ok_or_else(|| SubscribeError::UnknownNamespace(name.to_owned()))
    }

    /// Restores the presence of a session from before a restart. It counts as present until it
    /// reconnects or its grace period ends, of which `away_ms` have passed.
    pub fn restore_presence(
        &self,
        topic: &str,
        session: StarlingId,
        user: Option<&str>,
        about: Option<&Arc<MemberDescription>>,
        away_ms: u64,
    ) {
        let present = self.namespace(topic).is_some_and(|namespace| namespace.options().presence);
        if !present || !is_topic_name(topic) {
            return;
        }
        let Ok(topic) = self.topic(topic) else { return };
        let mut state = topic.state.lock();
        if state.gone {
            return;
        }
        let here: &mut Presence = state.presence.get_or_insert_default();
        here.join(session, user, about, self.0.deps.clock.now_ms());
        let left_ms = topic.namespace.options().presence_grace.as_ms().checked_sub(away_ms);
        match here.mark_away(session).zip(left_ms) {
            Some((absence, left_ms)) => self.schedule_departure(&topic, session, absence, left_ms),
            None => _ = here.leave(session),
        }
        here.forget_changes();
        self.schedule_idle_check(&topic, &mut state);
    }

    /// Marks a session as disconnected and starts its grace period.
    pub(super) fn mark_away(&self, topic: &Arc<Topic>, session: StarlingId) {
        let mut state = topic.state.lock();
        let Some(absence) = state.presence.as_mut().and_then(|here| here.mark_away(session)) else { return };
        self.schedule_departure(topic, session, absence, topic.namespace.options().presence_grace.as_ms());
    }
}
