//! The heartbeat of a connection: the server pings, and the client answers.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio::time::{Instant, sleep, timeout};

use super::engine::Engine;
use super::engine_packet::EnginePacket;

/// Runs the heartbeat of a connection, and keeps its engine alive until the connection has ended.
pub(super) async fn beat(engine: Arc<Engine>) {
    tokio::select! {
        biased;
        () = engine.ended.notified() => {}
        () = ping(&engine) => {}
    }
}

/// Pings the client until it does not answer, or has connected to no namespace in time.
async fn ping(engine: &Engine) {
    let opened = Instant::now();
    loop {
        let options = engine.io.options();
        sleep(options.ping_interval.get()).await;
        let is_new = !engine.connected.load(Ordering::Relaxed);
        let pinged = std::time::Instant::now();
        engine.send(EnginePacket::Ping(String::new()));
        let answered = timeout(options.ping_timeout.get(), engine.pong.notified()).await.is_ok();
        if !answered || (is_new && opened.elapsed() >= options.connect_timeout.get()) {
            return engine.end(None);
        }
        engine.has_seen_until(pinged);
    }
}
