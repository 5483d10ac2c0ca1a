//! Prints an error with its causes.

/// Like `{error:#}`, but with each cause once: many errors already end with their cause.
pub(super) fn with_causes(error: &anyhow::Error) -> String {
    error.chain().skip(1).map(ToString::to_string).fold(error.to_string(), |text, cause| {
        if text.ends_with(&cause) { text } else { format!("{text}: {cause}") }
    })
}
