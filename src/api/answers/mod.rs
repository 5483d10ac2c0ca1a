//! The answers of the built-in methods. Where a crate has the type already, the handler returns
//! that one.

mod accounts;
mod backups;
mod common;
mod config;
mod job;
mod jobs;
mod keys;
mod overview;
mod plugins;
mod proxy;
mod research;
mod services;
mod sessions;
mod topics;
mod universe_analysis;
mod universe_benchmark;
mod universe_operations;
mod universes;

pub(crate) use self::accounts::*;
pub(crate) use self::backups::*;
pub(crate) use self::common::*;
pub(crate) use self::config::*;
pub use self::config::{ConfigVersion, OptionChange, OptionDescription};
pub(crate) use self::job::*;
pub(crate) use self::jobs::*;
pub(crate) use self::keys::*;
pub(crate) use self::overview::*;
pub(crate) use self::plugins::*;
pub(crate) use self::proxy::*;
pub(crate) use self::research::*;
pub(crate) use self::services::*;
pub(crate) use self::sessions::*;
pub(crate) use self::topics::*;
pub(crate) use self::universe_analysis::*;
pub(crate) use self::universe_benchmark::*;
pub(crate) use self::universe_operations::*;
pub(crate) use self::universes::*;
