//! `system:*`: information about the server.

use std::sync::Arc;

use super::namespace::Register;
use crate::api::{self, AnyParams, MethodList, Pong};
use base::Clock;
use session::Capabilities;
use session::dispatch::{Context, MethodError, MethodOptions, RegistryBuilder};
use telemetry::Metrics;

pub(super) fn add(to: &mut RegistryBuilder, clock: &Clock, metrics: &Arc<Metrics>) {
    let (time, counted) = (clock.clone(), Arc::clone(metrics));
    let options = MethodOptions::described("Returns the time and the uptime of the server.").read_only();
    to.handle(api::SYSTEM_PING, options, move |_: Context, _: AnyParams| {
        let answer = Pong { timestamp: time.now_ms(), uptime: counted.uptime().as_secs_f64() };
        async move { Ok::<_, MethodError>(answer) }
    });

    let time = clock.clone();
    let options =
        MethodOptions::described("Returns the protocol version and the features of this server.").read_only();
    to.handle(api::SYSTEM_CAPABILITIES, options, move |ctx: Context, _: AnyParams| {
        let forwards = ctx.starling().server().hooks.proxy.is_some();
        let answer = Capabilities::new(time.now_ms(), forwards);
        async move { Ok::<_, MethodError>(answer) }
    });

    let dynamic = to.dynamic().clone();
    let options = MethodOptions::described("Lists all methods with their options and schemas.").read_only();
    to.handle(api::SYSTEM_METHODS, options, move |ctx: Context, _: AnyParams| {
        let mut methods = ctx.starling().server().registry.describe();
        methods.extend(dynamic.describe());
        async move { Ok::<_, MethodError>(MethodList { methods }) }
    });
}
