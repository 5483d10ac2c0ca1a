//! Prints an error with its causes.

/// Like `{error:#}`, but with each cause once.
pub(super) fn with_causes(error: &anyhow::Error) -> String {
    ::telemetry::with_causes(error.as_ref())
}
