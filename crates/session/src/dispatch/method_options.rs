//! The rules of a method, which are given when it is registered.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde_json::Value;

use protocol::Raw;

/// Validates a payload before the handler gets it. Each error says what is wrong, and where.
pub type Validator = Arc<dyn Fn(Option<Raw<'_>>) -> Result<(), Vec<String>> + Send + Sync>;

/// The rules of one method. Unset ones follow the configuration.
#[derive(Clone, Default)]
pub struct MethodOptions {
    /// The time limit for an answer.
    pub timeout: Option<Duration>,
    /// The number of concurrent calls.
    pub concurrency: Option<usize>,
    /// The JSON Schema of the payload, which is validated and listed in `system:methods`.
    pub schema: Option<Value>,
    /// The JSON Schema of the answer, which is listed in `system:methods`. With the feature
    /// `testing`, answers are validated too.
    pub answer: Option<Value>,
    /// A validation that a schema cannot express.
    pub validator: Option<Validator>,
    /// The permission that callers need.
    pub permission: Option<String>,
    /// An alternative permission for callers that only access their own data; the method enforces
    /// that restriction.
    pub own_permission: Option<String>,
    /// The answer contains a secret that must not be written to disk.
    pub secret_answer: bool,
    /// The payload contains a secret, so validation errors do not quote its values.
    pub secret_payload: bool,
    /// The method concerns the session of the caller, so HTTP callers, which have none, cannot call
    /// it.
    pub needs_session: bool,
    /// Peers can neither list nor call it.
    pub private: bool,
    /// Repeating a call has no further effect, so clients may retry it. After a restart it may run
    /// again without the calls that followed it, so no method without this option should undo it.
    pub idempotent: bool,
    /// The method changes nothing. Its handler is dropped when the session ends, and its answer is
    /// withheld from a caller that has lost rights while it waited.
    pub read_only: bool,
    /// The handler is not cancellation-safe, for example because it commits and then publishes. At
    /// its time limit the caller gets `REQUEST_TIMEOUT`, but the handler goes on, unless 1,024
    /// others in the process already do. It still counts for `concurrency`; a shutdown does not
    /// wait for it.
    pub runs_to_completion: bool,
    /// The method renews something that would expire, so it still runs while the follower of its
    /// caller stops. Its answer may be lost then.
    pub keepalive: bool,
    /// The method reports on work that has begun, and begins none. So it still runs while a server
    /// that stops waits for other calls, unless an earlier request of its connection was refused.
    pub reports_work: bool,
    /// The handler validates the payload itself; the schema is only listed.
    pub validates_itself: bool,
    /// One sentence for people.
    pub description: String,
}

impl MethodOptions {
    /// Creates options with a description.
    pub fn described(description: impl Into<String>) -> Self {
        Self { description: description.into(), ..Self::default() }
    }

    /// Derives the schema from the type of the parameters.
    #[must_use]
    pub fn with_schema_of<P: JsonSchema>(mut self) -> Self {
        self.schema = Some(schemars::schema_for!(P).to_value());
        self
    }

    /// Derives the schema of the answer from its type. Any JSON value needs none.
    #[must_use]
    pub fn with_answer_of<R: JsonSchema>(mut self) -> Self {
        let is_anything = R::schema_id() == Value::schema_id();
        let describe =
            || SchemaSettings::default().for_serialize().into_generator().into_root_schema_for::<R>();
        self.answer = (!is_anything).then(|| describe().to_value());
        self
    }

    /// Sets the time limit for an answer.
    #[must_use]
    pub fn with_timeout(mut self, timeout: Duration) -> Self {
        self.timeout = Some(timeout);
        self
    }

    /// Marks the answer as secret: it is never written to disk.
    #[must_use]
    pub fn with_secret_answer(mut self) -> Self {
        self.secret_answer = true;
        self
    }

    /// Marks the payload as secret: validation errors do not quote it.
    #[must_use]
    pub fn with_secret_payload(mut self) -> Self {
        self.secret_payload = true;
        self
    }

    /// Sets the permission for callers that only access their own data. It has no effect without
    /// `permission`.
    #[must_use]
    pub fn or_own(mut self, permission: &str) -> Self {
        self.own_permission = Some(permission.to_owned());
        self
    }

    /// Requires a session, so that the method cannot be called over HTTP.
    #[must_use]
    pub fn with_session(mut self) -> Self {
        self.needs_session = true;
        self
    }

    /// Marks the method as one that changes nothing, and so is idempotent.
    #[must_use]
    pub fn read_only(mut self) -> Self {
        (self.read_only, self.idempotent) = (true, true);
        self
    }

    /// Lets the handler go on after its time limit.
    #[must_use]
    pub fn run_to_completion(mut self) -> Self {
        self.runs_to_completion = true;
        self
    }

    /// Marks the method as idempotent.
    #[must_use]
    pub fn idempotent(mut self) -> Self {
        self.idempotent = true;
        self
    }
}

impl fmt::Debug for MethodOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "MethodOptions({:?})", self.description)
    }
}
