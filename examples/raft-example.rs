//! A replicated store inside an application: three terminals run a node each, on ports 7001
//! to 7003.
//!
//! `cargo run --example raft-example node-1`, then `node-2` and `node-3`. Each takes lines like
//! these:
//!
//! ```text
//! {"op":"set","key":"greeting","value":"hello","ttl":60000}
//! {"op":"get","key":"greeting"}
//! {"op":"delete","key":"greeting"}
//! {"op":"status"}
//! ```
//!
//! Kill one of them: the others have everything, and go on.

use std::path::PathBuf;

use anyhow::{Context, bail};
use helios::cluster::{ClusterNode, ClusterOptions, FollowerWrites};
use helios::store::{Command, Condition, Expiry, Store, StoreDeps, StoreOptions, Value};
use serde::Deserialize;
use serde_json::json;

#[derive(Deserialize)]
#[serde(tag = "op", rename_all = "lowercase", deny_unknown_fields)]
enum Line {
    Set {
        key: String,
        value: String,
        /// In milliseconds.
        ttl: Option<u64>,
    },
    Get {
        key: String,
    },
    Delete {
        key: String,
    },
    Status,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    let nodes = ["node-1", "node-2", "node-3"];
    let name = std::env::args().nth(1).unwrap_or_default();
    let Some(number) = nodes.iter().position(|node| *node == name) else {
        bail!("which node is this? raft-example <{}>", nodes.join("|"));
    };
    let address = |number: usize| format!("127.0.0.1:{}", 7001 + number);
    let options = ClusterOptions {
        raft: true,
        node: name.clone(),
        listen: address(number),
        // The error of another node names the leader.
        writes: FollowerWrites::Refuse,
        peers: (0..3).map(|number| format!("{}:{}", nodes[number], address(number))).collect(),
        ..ClusterOptions::default()
    };
    let data_dir = PathBuf::from("data/raft-example").join(&name);
    let store = StoreOptions { data_dir, ..StoreOptions::default() };
    // What other nodes say when somebody has to ask this one.
    let terminal = format!("the terminal of {name}");
    let (node, _forwarded) = ClusterNode::start(&options, &store, StoreDeps::default(), &terminal).await?;
    println!("{name} is ready at {}", node.address());
    // Waiting for a line holds nobody up: the node has threads of its own.
    for line in std::io::stdin().lines() {
        match execute(&node, &line?).await {
            Ok(answer) => println!("{answer}"),
            Err(error) => println!("{error:#}"),
        }
    }
    node.hand_over().await;
    node.guard_quorum().await;
    node.store().close().await.context("the store was not closed cleanly")
}

async fn execute(node: &ClusterNode, line: &str) -> anyhow::Result<serde_json::Value> {
    let store = node.store();
    match serde_json::from_str(line)? {
        Line::Set { key, value, ttl } => {
            let expiry = ttl.map_or(Expiry::Never, |ttl| Expiry::At(store.now_ms().saturating_add(ttl)));
            let (key, value) = (key.into_bytes().into(), Value::bytes(value.into_bytes()));
            write(&store, Command::Set { key, value, condition: Condition::Always, expiry }).await
        }
        Line::Delete { key } => write(&store, Command::delete(key.as_bytes())).await,
        Line::Get { key } => {
            // What this node has, which may be a moment old. On the leader, `store.linearize()`
            // before it makes sure that it is not.
            let view = store.view();
            let value = view.value(key.as_bytes());
            Ok(json!(value.map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned())))
        }
        Line::Status => Ok(json!(node.administrator().status())),
    }
}

/// Writes on the leader. Another node says who that is.
async fn write(store: &Store, command: Command) -> anyhow::Result<serde_json::Value> {
    store.run(command).await??;
    Ok(json!("done"))
}
