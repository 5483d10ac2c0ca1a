//! The parameters of the built-in methods. Their doc comments are the descriptions in the schemas.

mod accounts;
mod backups;
mod cluster;
mod common;
mod config;
mod job_workers;
mod jobs;
mod keys;
mod overview;
mod plugins;
mod proxy;
mod research;
mod research_projects;
mod research_studies;
mod services;
mod sessions;
mod topics;
mod universe_history;
mod universes;

pub(crate) use self::accounts::*;
pub(crate) use self::backups::*;
pub(crate) use self::cluster::*;
pub(crate) use self::common::*;
pub(crate) use self::config::*;
pub(crate) use self::job_workers::*;
pub(crate) use self::jobs::*;
pub(crate) use self::keys::*;
pub(crate) use self::overview::*;
pub(crate) use self::plugins::*;
pub(crate) use self::proxy::*;
pub(crate) use self::research::*;
pub(crate) use self::research_projects::*;
pub(crate) use self::research_studies::*;
pub(crate) use self::services::*;
pub(crate) use self::sessions::*;
pub(crate) use self::topics::*;
pub(crate) use self::universe_history::*;
pub(crate) use self::universes::*;

const fn yes() -> bool {
    true
}
