//! How the types of answers are written.

use serde::{Deserialize, Deserializer, Serialize};

/// Declares the objects of answers: members in snake case, which are camel case in JSON. `member?`
/// may be missing: it is an [`Option`]. Any other [`Option`] is always there and may be null.
/// Answers that the gateway or the command line read also derive `Deserialize`.
macro_rules! answers {
    ($($(#[$about:meta])* $name:ident {
        $($(#[$field:meta])* $member:ident $(? $($nothing:lifetime)?)?: $kind:ty,)*
    })*) => {
        $(
            #[derive(serde::Serialize, schemars::JsonSchema)]
            $(#[$about])*
            #[serde(rename_all = "camelCase")]
            #[schemars(deny_unknown_fields)]
            pub(crate) struct $name {
                $(
                    $(#[$field])*
                    $($($nothing)? #[serde(
                        default,
                        skip_serializing_if = "Option::is_none",
                        deserialize_with = "crate::api::shape::present"
                    )])?
                    pub(crate) $member: $kind,
                )*
            }
        )*
    };
}

/// Reads a member that is there. `null` is a value like any other, not `None`.
pub(super) fn present<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
    from: D,
) -> Result<Option<T>, D::Error> {
    T::deserialize(from).map(Some)
}

/// The length of a value as JSON, for answers that have to fit into a message.
pub(crate) fn json_bytes<T: Serialize>(value: &T) -> usize {
    serde_json::to_vec(value).map_or(0, |text| text.len())
}
