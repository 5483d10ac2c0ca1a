//! The tables of routes that a server has. The router and the OpenAPI document are both made from
//! them.

use super::method_route::MethodRoute;
use super::{
    admin, admin_accounts, admin_cluster, admin_proxy, auth, jobs, kv, plugins, publish, research,
    topic_stream,
};
use crate::api;
use session::dispatch::Registry;

pub(super) const API: &str = "/api/v1";
pub(super) const ADMIN: &str = "/admin";

/// Each table with the path that it is below, and the method of its feature if that can be
/// disabled.
const TABLES: [(&str, &[MethodRoute], Option<&str>); 11] = [
    (API, auth::ROUTES, Some(api::AUTH_LOGIN.name)),
    (API, kv::ROUTES, None),
    (API, jobs::ROUTES, Some(api::JOBS_ENQUEUE.name)),
    (API, research::ROUTES, Some(api::RESEARCH_DOMAINS.name)),
    (API, plugins::ROUTES, None),
    (API, publish::ROUTES, None),
    (API, topic_stream::ROUTES, None),
    (ADMIN, admin_accounts::ROUTES, Some(api::USERS_LIST.name)),
    (ADMIN, admin_proxy::ROUTES, Some(api::PROXY_STATUS.name)),
    (ADMIN, admin_cluster::ROUTES, None),
    (ADMIN, admin::ROUTES, None),
];

/// The tables of the enabled features below a path.
pub(super) fn below(prefix: &str, registry: &Registry) -> impl Iterator<Item = &'static [MethodRoute]> {
    let is_enabled = |method: Option<&str>| method.is_none_or(|method| registry.get(method).is_some());
    TABLES
        .into_iter()
        .filter(move |(at, _, method)| *at == prefix && is_enabled(*method))
        .map(|(_, routes, _)| routes)
}
