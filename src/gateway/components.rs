//! The parts of the server in `/health`: whether each works, and if not, why. Without names or
//! data, because everybody may read them.

use serde_json::{Map, Value as Json, json};

use super::state::GatewayState;
use super::status;
use hub::TopicMetrics;
use jobs::JobMetrics;
use plugins::PluginState;
use session::DrainPhase;
use universes::UniverseMetrics;

/// Describes them, but for the store, which each port of the process describes.
pub(super) fn components(gateway: &GatewayState) -> Map<String, Json> {
    let metrics = &gateway.shared.metrics;
    let draining = gateway.shared.drain_phase() != DrainPhase::Running;
    let topics = metrics.group::<TopicMetrics>();
    let mut all = Map::new();
    let mut add = |name: &str, reason: Option<String>, mut about: Json| {
        about["status"] = json!(if reason.is_some() { "degraded" } else { "ok" });
        about["reason"] = json!(reason);
        all.insert(name.to_owned(), about);
    };
    let stops = draining.then(|| "the server is stopping".to_owned());
    add("sockets", stops, json!({ "connections": gateway.starlings.count() }));
    add("topics", None, json!({ "topics": topics.topics.get(), "subscribers": topics.subscribers.get() }));
    let dead = metrics.group::<JobMetrics>().dead_letters.get();
    let failed = (dead > 0).then(|| format!("{dead} jobs have failed for good"));
    add("jobs", failed, json!({ "deadLetters": dead }));
    if gateway.universes_max.is_some() {
        let issue = status::issues(status::health(gateway)).first().map(|issue| (*issue).to_owned());
        add("universes", issue, json!({ "universes": metrics.group::<UniverseMetrics>().count.get() }));
    }
    let backups = backup::is_failing(metrics).then(|| "the last backup has failed".to_owned());
    add("backups", backups, json!({ "lastAt": backup::last_backup(metrics) }));
    if let Some(plugins) = &gateway.plugins {
        let plugins = plugins.list();
        let count = |state| plugins.iter().filter(|plugin| plugin.state == state).count();
        let broken = count(PluginState::Failed) + count(PluginState::Suspended);
        let reason = (broken > 0).then(|| format!("{broken} plugins do not work"));
        add("plugins", reason, json!({ "running": count(PluginState::Running) }));
    }
    all
}
