//! A registered method: its name, its rules, and its handler.

use std::fmt;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use super::BoxFuture;
use super::context::Context;
use super::error::MethodError;
use super::limits::MethodPolicies;
use super::method_options::MethodOptions;
use super::options::MethodDefaults;
use super::payload_schema::PayloadSchema;
use super::registry::RegistryError;
use super::reply::Reply;
use super::schema_graph::SchemaGraph;
use identity::Principal;
use protocol::{Codec, ErrorCode, MethodName, Raw};
use telemetry::CallMetrics;

/// The payload is lent: most handlers decode it before they first wait, and need no copy. The
/// value is that of a MessagePack payload, if it was parsed for its schema.
pub(super) type Handler = Box<
    dyn Fn(Context, Option<Raw<'_>>, &mut Option<Value>) -> BoxFuture<Result<Reply, MethodError>>
        + Send
        + Sync,
>;

/// A method, as `system:methods` lists it.
#[derive(Clone, PartialEq, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "MethodEntry")]
pub struct MethodDescription {
    /// Its name.
    pub name: String,
    /// What it does.
    pub description: String,
    /// The time limit for an answer.
    pub timeout_ms: u64,
    /// Repeating a call has no further effect.
    pub idempotent: bool,
    /// The JSON Schema of its parameters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schema: Option<Value>,
    /// The JSON Schema of its answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub answer: Option<Value>,
    /// It cannot be called over HTTP.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub needs_session: Option<bool>,
    /// The permission that callers need.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub permission: Option<String>,
    /// The permission that suffices for the caller's own data.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub own_permission: Option<String>,
}

/// A method that can be called.
pub struct Method {
    name: MethodName,
    options: MethodOptions,
    timeout: Duration,
    concurrency: usize,
    running: AtomicUsize,
    /// Schemas are compiled when they are first needed: those of all methods would delay each
    /// start.
    schema: OnceLock<Result<PayloadSchema, String>>,
    #[cfg(feature = "testing")]
    answer: OnceLock<Option<jsonschema::Validator>>,
    handler: Handler,
    pub(super) metrics: CallMetrics,
    pub(super) limits: MethodPolicies,
}

/// Comes before the compiler, because that follows references too.
fn check_limits(schema: &Value) -> Result<(), String> {
    SchemaGraph::of(schema).map_err(|error| error.to_string())?.check_limits()
}

/// Checks a schema as [`Method::compile_untrusted`] does.
pub(super) fn check_untrusted(schema: &Value) -> Result<(), String> {
    check_limits(schema).and_then(|()| PayloadSchema::new(schema).map(drop))
}

impl Method {
    /// Creates a method.
    pub(super) fn new(
        name: MethodName,
        options: MethodOptions,
        defaults: &MethodDefaults,
        handler: Handler,
        metrics: CallMetrics,
    ) -> Self {
        Self {
            timeout: options.timeout.unwrap_or(defaults.timeout.get()),
            concurrency: match options.concurrency.unwrap_or(defaults.concurrency) {
                0 => usize::MAX,
                limit => limit,
            },
            running: AtomicUsize::new(0),
            #[cfg(feature = "testing")]
            answer: OnceLock::new(),
            schema: OnceLock::new(),
            limits: MethodPolicies::default(),
            name,
            options,
            handler,
            metrics,
        }
    }

    /// Compiles the schema of the parameters now, for a method whose schema may be invalid.
    pub(super) fn compile(&self) -> Result<(), RegistryError> {
        self.validator().map(drop).map_err(|problem| self.invalid_schema(problem))
    }

    /// Compiles a schema that may come from a client, and so must be within the limits.
    pub(super) fn compile_untrusted(&self) -> Result<(), RegistryError> {
        let checked = self.options.schema.as_ref().map_or(Ok(()), check_limits);
        checked.map_err(|problem| self.invalid_schema(&problem))?;
        self.compile()
    }

    fn invalid_schema(&self, problem: &str) -> RegistryError {
        RegistryError::Schema { method: self.name.clone(), problem: problem.to_owned() }
    }

    fn validator(&self) -> Result<Option<&PayloadSchema>, &String> {
        self.options
            .schema
            .as_ref()
            .map(|schema| self.schema.get_or_init(|| PayloadSchema::new(schema)).as_ref())
            .transpose()
    }

    /// Returns the name.
    pub fn name(&self) -> &str {
        self.name.as_str()
    }

    /// Returns the rules.
    pub fn options(&self) -> &MethodOptions {
        &self.options
    }

    /// Returns the time limit for an answer.
    pub fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Checks that a caller has the required permission.
    ///
    /// # Errors
    /// If the permission is missing; the error names it.
    pub fn admits(&self, principal: &Principal) -> Result<(), MethodError> {
        let Some(permission) = &self.options.permission else { return Ok(()) };
        let own = self.options.own_permission.as_ref();
        match principal.has_permission(permission) || own.is_some_and(|own| principal.has_permission(own)) {
            true => Ok(()),
            false => Err(MethodError::permission(permission)),
        }
    }

    /// Describes the method for peers.
    pub fn describe(&self) -> MethodDescription {
        let options = &self.options;
        let permission = options.permission.clone();
        MethodDescription {
            name: self.name().to_owned(),
            description: options.description.clone(),
            timeout_ms: self.timeout.as_millis() as u64,
            idempotent: options.idempotent,
            schema: options.schema.clone(),
            answer: options.answer.clone(),
            needs_session: options.needs_session.then_some(true),
            own_permission: options.own_permission.clone().filter(|_| permission.is_some()),
            permission,
        }
    }

    /// Reserves a slot for one more concurrent call; [`Method::leave`] releases it.
    pub(super) fn enter(&self) -> Result<(), MethodError> {
        // Calls are only counted if there is a limit.
        if self.concurrency == usize::MAX || self.running.fetch_add(1, Ordering::Relaxed) < self.concurrency {
            return Ok(());
        }
        self.leave();
        Err(ErrorCode::MethodBusy.into())
    }

    pub(super) fn leave(&self) {
        if self.concurrency != usize::MAX {
            self.running.fetch_sub(1, Ordering::Relaxed);
        }
    }

    /// Validates a payload, and calls the handler.
    pub(super) fn call(
        &self,
        context: &Context,
        payload: Option<Raw<'_>>,
    ) -> Result<BoxFuture<Result<Reply, MethodError>>, MethodError> {
        let mut validated = None;
        if !self.options.validates_itself
            && let Some(schema) = self.validator().map_err(|_| ErrorCode::InternalError)?
        {
            let value: Value = match payload.map(Raw::read).transpose() {
                Ok(value) => value.unwrap_or(Value::Null),
                Err(error) => return Err(MethodError::invalid([error])),
            };
            schema.check(&value, self.options.secret_payload).map_err(MethodError::invalid)?;
            if matches!(payload, Some(Raw { codec: Codec::MsgPack, .. })) {
                validated = Some(value);
            }
        }
        if let Some(validator) = &self.options.validator {
            validator(payload).map_err(MethodError::invalid)?;
        }
        Ok((self.handler)(context.clone(), payload, &mut validated))
    }

    /// Fails a call whose answer is not as it is described.
    #[cfg(feature = "testing")]
    pub(super) fn check_answer(&self, answer: super::MethodResult) -> super::MethodResult {
        let compile = || jsonschema::validator_for(self.options.answer.as_ref()?).ok();
        let (Some(schema), Ok(reply)) = (self.answer.get_or_init(compile), &answer) else { return answer };
        let payload = reply.clone().into_payload();
        let value = payload.and_then(|payload| payload.as_raw().read::<Value>().ok()).unwrap_or_default();
        match schema.iter_errors(&value).next() {
            None => answer,
            Some(error) => {
                let (name, at) = (self.name(), error.instance_path());
                let text = format!("the answer of {name} is not as described: {at}: {error} in {value}");
                Err(MethodError::of(ErrorCode::InternalError, text))
            }
        }
    }
}

impl fmt::Debug for Method {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Method({})", self.name)
    }
}
