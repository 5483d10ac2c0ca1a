//! Formats an error with its causes (its source chain).

use std::error::Error;
use std::iter::successors;

/// Joins an error and its causes with colons, each cause once: many errors already end with theirs.
pub fn with_causes(error: &dyn Error) -> String {
    let causes = successors(error.source(), |cause| (*cause).source()).map(ToString::to_string);
    causes.fold(
        error.to_string(),
        |text, cause| {
            if text.ends_with(&cause) { text } else { format!("{text}: {cause}") }
        },
    )
}
