//! RPC dispatch, from a request to its answer: the registry of methods, the context that a handler
//! gets, rate limits, and the one path on which every call is checked, run, timed and counted,
//! whatever its transport.
//!
//! Not here on purpose: frames and sockets. A caller is anything that implements [`Peer`].

mod account_error;
mod call;
mod calling_client;
mod context;
mod dynamic_methods;
mod error;
mod error_cost;
mod events;
mod extensions;
mod handler;
mod handler_future;
mod limits;
mod method;
mod method_options;
mod options;
mod payload_schema;
mod peer;
mod reauthorization;
mod registry;
mod reply;
mod running_calls;
mod schema_graph;
mod send_error;
mod session_data;
mod starling;
mod topic_handlers;
mod turn;

pub use call::{Call, CallRejected, MethodResult};
pub use context::{Cancelled, Context};
pub use dynamic_methods::DynamicMethods;
pub use error::MethodError;
pub use extensions::Extensions;
pub use handler::{AlreadyAnswered, NoParams, Responder};
pub use limits::{
    BucketState, ChangedBucket, InvalidRateLimitKey, LimitBy, LimitOptions, PolicyOptions, RateLimitCharge,
    RateLimitExceeded, RateLimitKey, RateLimitResult, RateLimitStatus, RateLimiter, Transport,
};
pub use method::{Method, MethodDescription};
pub use method_options::{MethodOptions, Validator};
pub use options::MethodDefaults;
pub use peer::{CallListener, Peer, PeerCall, PublishResult, SessionPeer, TokenRequest};
pub use registry::{Registry, RegistryBuilder, RegistryError};
pub use reply::{IntoReply, Reply};
pub use running_calls::{RunningCall, RunningCalls};
pub use send_error::{CallError, SendError};
pub use session_data::{DataError, SessionData};
pub use starling::Starling;
pub use topic_handlers::{TopicEvent, TopicHandler, TopicHandlers};
pub(crate) use turn::{Turn, TurnQueue};

use std::future::Future;
use std::pin::Pin;

/// A boxed future, so that handlers of different types fit into one registry.
pub type BoxFuture<T> = Pin<Box<dyn Future<Output = T> + Send + 'static>>;
