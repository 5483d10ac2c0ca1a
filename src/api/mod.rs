//! Typed methods: each built-in method has one type for its parameters and one for its answer, and
//! `methods` is the table that ties them to its name. Handlers, REST routes and the command line
//! are checked against it. From the same types come validation, the schemas in `system:methods`,
//! OpenAPI and the types of the JavaScript client.

#[macro_use]
mod shape;
#[macro_use]
mod signature;
mod answers;
mod methods;
mod params;

pub(crate) use self::answers::*;
pub use self::answers::{ConfigVersion, OptionChange, OptionDescription};
pub(crate) use self::methods::*;
pub(crate) use self::params::*;
pub(crate) use self::shape::json_bytes;
pub(crate) use self::signature::{MethodRequest, Signature};
