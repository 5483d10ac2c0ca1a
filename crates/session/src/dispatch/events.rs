//! Logs and counts failures of method handlers, in one place.

use tracing::{error, warn};

use super::context::Context;
use super::error::MethodError;

/// Records a second answer, or one after the deadline.
pub(super) fn late_answer(context: &Context) {
    context.starling().server().connection_metrics.late_answers.inc();
    warn!(method = context.method(), request_id = %context.request_id(), "late or duplicate answer dropped");
}

/// Records a panic of a handler. The panic hook has logged its location.
pub(super) fn panicked(context: &Context) {
    context.starling().server().connection_metrics.handler_panics.inc();
    error!(method = context.method(), request_id = %context.request_id(), "a method handler panicked");
}

/// Records an error answer.
pub(super) fn failed(context: &Context, error: &MethodError) {
    tracing::debug!(
        method = context.method(),
        request_id = %context.request_id(),
        code = error.code(),
        "a request failed"
    );
}
