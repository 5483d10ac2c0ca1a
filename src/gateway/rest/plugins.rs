//! `/api/v1/plugins`: the plugins of the server, for administrators.

use super::method_route::{MethodRoute, route};
use crate::api;

/// The routes.
pub(super) const ROUTES: &[MethodRoute] = &[
    route("get", "/plugins", api::PLUGINS_LIST.name).list("plugins"),
    route("patch", "/plugins", api::PLUGINS_SET_EACH.name).list("plugins"),
    route("post", "/plugins/reload", api::PLUGINS_RELOAD.name).list("plugins"),
    route("get", "/plugins/{name}", api::PLUGINS_GET.name),
    route("patch", "/plugins/{name}", api::PLUGINS_SET.name),
    route("get", "/plugins/{name}/recorded", api::PLUGINS_RECORDED.name).list("entries"),
];
