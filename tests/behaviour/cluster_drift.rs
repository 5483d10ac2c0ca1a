//! Nodes report configuration drift before a fail-over makes it count.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::backups::run;
use crate::cluster_clients::start;
use crate::cluster_nodes::{Cluster, LATE_ELECTIONS, addresses, wait_for};
use crate::cluster_recovery::call;
use crate::http::agent;

/// Waits until a node reports these differences for each member.
fn expect_differences(cluster: &Cluster, node: usize, wanted: &Value) {
    wait_for(&format!("node {node} reports {wanted}"), || {
        let status = cluster.admin(node, &["status"])?;
        let mut peers = status["peers"].as_array()?.clone();
        peers.sort_by_key(|peer| peer["name"].to_string());
        (Value::from_iter(peers.iter().map(|peer| peer["differs_in"].clone())) == *wanted).then_some(())
    });
}

#[test]
fn options_that_differ_are_named_without_their_values_until_they_are_the_same() {
    let mut cluster =
        Cluster::planned("serve", "topics.namespaces.news = { durable = true, history_size = 5 }");
    let (cert, key) = crate::tls::files("drift");
    cluster.members[2].environment = vec![
        ("HELIOS__GATEWAY__TLS__CERT", cert.display().to_string()),
        ("HELIOS__GATEWAY__TLS__KEY", key.display().to_string()),
        ("HELIOS__ATLAS__PASSWORD", "only this node knows it".into()),
        ("HELIOS__TOPICS__NAMESPACES__NEWS__DURABLE", "false".into()),
        ("HELIOS__KV__NAMESPACES__OWN__READ", "everyone".into()),
        ("HELIOS__GATEWAY__WORKERS", "1".into()),
    ];
    (0..3).for_each(|node| cluster.run(node));
    let keys = ["atlas.password", "gateway.tls.cert", "kv.namespaces", "topics.namespaces.news.durable"];
    expect_differences(&cluster, 0, &json!([[], [], keys]));
    expect_differences(&cluster, 2, &json!([keys, keys, []]));
    let page = |path| {
        let url = format!("http://{}{path}", cluster.members[2].metrics);
        agent().get(url).call().unwrap().body_mut().read_to_string().unwrap()
    };
    wait_for("it is counted", || page("/metrics").contains("\nraft_cluster_drifted_peers 2\n").then_some(()));
    wait_for("a rolling change can go on", || page("/ready").contains("ready").then_some(()));
    wait_for("it is logged", || cluster.log(0).contains(&keys.join(", ")).then_some(()));
    assert!(!(cluster.log(0) + &cluster.log(2) + &page("/health")).contains("knows it"));
    let mut status = Command::new(env!("CARGO_BIN_EXE_helios"));
    status.args(["cluster", "--address", &cluster.members[0].address, "status"]);
    let line = format!("in {}", keys.join(", "));
    wait_for("it is printed", || {
        String::from_utf8(status.output().ok()?.stdout).ok().filter(|it| it.contains(&line))
    });

    cluster.stop(2);
    expect_differences(&cluster, 0, &json!([[], [], null]));
    cluster.members[2].environment.clear();
    cluster.run(2);
    expect_differences(&cluster, 0, &json!([[], [], []]));
}

#[test]
fn a_live_change_differs_only_on_a_node_that_would_revert_it() {
    let mut cluster = Cluster::start("serve", "");
    let leader = cluster.leader();
    let restarted = (leader + 1) % 3;
    cluster.serves(leader);
    cluster.configure("connections.max = 777");
    cluster.signal(leader, "-HUP");
    wait_for("it is applied", || cluster.log(leader).contains("connections.max").then_some(()));
    cluster.configure("");
    cluster.stop(restarted);
    cluster.run(restarted);
    let mut wanted = json!([[], [], []]);
    wanted[restarted] = json!(["connections.max"]);
    expect_differences(&cluster, leader, &wanted);
}

#[test]
fn a_live_change_that_the_next_leader_would_lack_does_not_take_effect() {
    let mut cluster = Cluster::start("serve", LATE_ELECTIONS);
    let leader = cluster.leader();
    cluster.serves(leader);
    cluster.configure(&format!("{LATE_ELECTIONS}connections.max = 777"));
    (1..3).for_each(|after| cluster.kill((leader + after) % 3));
    cluster.signal(leader, "-HUP");
    wait_for("its lease ends", || cluster.log(leader).contains("does not lead any more").then_some(()));
    assert!(!cluster.log(leader).contains("an option was changed"));
}

#[test]
fn a_fail_over_keeps_an_option_that_the_leader_got_by_a_restart_and_the_others_by_a_signal() {
    let mut cluster = Cluster::start("serve", LATE_ELECTIONS);
    let restarted = (cluster.leader() + 1) % 3;
    let others = [(restarted + 1) % 3, (restarted + 2) % 3];
    cluster.configure(&format!("{LATE_ELECTIONS}connections.max = 777"));
    cluster.stop(restarted);
    cluster.run(restarted);
    wait_for("it leads", || cluster.admin(others[0], &["transfer", &cluster.members[restarted].name]));
    for node in others {
        cluster.serves(node);
        cluster.signal(node, "-HUP");
    }
    expect_differences(&cluster, restarted, &json!([[], [], []]));

    // What a leader would refuse, a follower does too.
    cluster.configure(&format!("{LATE_ELECTIONS}connections.max = 5\nuniverses.enabled = false"));
    for node in others {
        cluster.signal(node, "-HUP");
        wait_for("it is refused", || cluster.log(node).contains("universes.enabled").then_some(()));
    }
    cluster.stop(restarted);
    assert_eq!(call(&cluster, others[0], "config:get", &json!({}))["connections"]["max"], 777);
}

#[test]
fn a_node_without_a_leader_answers_the_origins_that_a_leader_has_allowed() {
    let (mut cluster, app) = (Cluster::start("serve", LATE_ELECTIONS), "https://app.example");
    let alone = cluster.leader();
    call(&cluster, alone, "config:apply", &json!({ "values": { "gateway.cors_origin": app } }));
    cluster.kill((alone + 1) % 3);
    cluster.kill((alone + 2) % 3);
    let url = format!("http://{}/api/v1/kv/a", cluster.members[alone].web);
    let ask = |origin| {
        let answer = agent().get(&url).header("origin", origin).call().ok()?;
        // At first, its server still answers, and names each request.
        let is_refused = answer.status() == 503 && !answer.headers().contains_key("x-request-id");
        is_refused.then(|| answer.headers().get("access-control-allow-origin").cloned())
    };
    let allowed = std::thread::scope(|scope| {
        let pages = [app, "https://other.example"];
        let asking = pages.map(|origin| scope.spawn(move || wait_for("it has no leader", || ask(origin))));
        asking.map(|it| it.join().unwrap())
    });
    assert_eq!(allowed, [Some(app.parse().unwrap()), None]);
}

#[test]
fn a_live_change_outlasts_the_purge_of_its_version() {
    let cluster = Cluster::start("serve", LATE_ELECTIONS);
    let first = cluster.leader();
    let [second, third] = [1, 2].map(|after| (first + after) % 3);
    call(&cluster, first, "config:apply", &json!({ "values": { "connections.max": 777 } }));
    // With another option of its own, the next leader stores a version of its start.
    cluster.configure(&format!("{LATE_ELECTIONS}connections.requests_max = 77"));
    cluster.signal(second, "-HUP");
    wait_for("it is read", || cluster.log(second).contains("connections.requests_max").then_some(()));
    cluster.admin(first, &["transfer", &cluster.members[second].name]).unwrap();
    assert_eq!(call(&cluster, second, "config:purge", &json!({ "keep": 1 }))["deleted"], 2);
    cluster.admin(second, &["transfer", &cluster.members[third].name]).unwrap();
    assert_eq!(call(&cluster, third, "config:get", &json!({}))["connections"]["max"], 777);
}

#[test]
fn a_node_does_not_start_with_options_that_it_could_not_lead_with() {
    let nats =
        "topics.namespaces.chat = {}\n[topics.nats]\nexport = ['chat']\nservers = ['nats://127.0.0.1:1']";
    for (config, problem) in [
        (format!("{nats}\nca = 'typo.pem'").as_str(), "cannot use NATS"),
        ("hooks = { url = 'http://127.0.0.1:1', methods = ['kv:get'] }", "twice"),
        ("atlas = { listen = '127.0.0.1:0', topics = ['cluster:events', 'typo:a'] }", "typo"),
        ("atlas = { listen = '127.0.0.1:0', topics = ['cluster:*'] }", "patterns"),
    ] {
        let said = refusal_of(config, "$(ulimit -n)");
        assert!(said.contains("cannot start on this node") && said.contains(problem), "{problem}: {said}");
    }
}

#[test]
fn a_node_does_not_start_if_it_would_have_no_file_descriptors_for_clients_as_the_leader() {
    for (config, limit) in [
        ("gateway.workers = 128", "1024"),
        ("gateway.workers = 19", "256"),
        ("gateway.workers = 60\ncluster.read_listen = '127.0.0.1:0'", "1024"),
    ] {
        let said = refusal_of(config, limit);
        assert!(said.contains("gateway.workers") && said.contains("ulimit -n"), "{config}: {said}");
    }
}

/// Starts a node with a limit of file descriptors. It must create no data. Returns its error.
fn refusal_of(config: &str, limit: &str) -> String {
    let home = tempfile::tempdir().unwrap();
    let [address] = addresses();
    let cluster = format!("cluster.raft = true\ncluster.node = 'a'\ncluster.listen = '{address}'");
    let config = format!("gateway.listen = '127.0.0.1:0'\n{cluster}\n{config}");
    std::fs::write(home.path().join("helios.toml"), config).unwrap();
    let script = format!("ulimit -n {limit} && exec \"$0\" serve --config helios.toml");
    let mut command = Command::new("sh");
    command.args(["-c", &script, env!("CARGO_BIN_EXE_helios")]).current_dir(&home).stderr(Stdio::piped());
    let mut node = command.spawn().unwrap();
    let lines = BufReader::new(node.stderr.take().unwrap()).lines().map_while(Result::ok);
    let said = lines.take_while(|line| !line.contains("is ready")).collect();
    node.kill().and_then(|()| node.wait()).unwrap();
    assert!(!home.path().join("data").exists(), "{said}");
    said
}

#[test]
fn a_new_leader_serves_although_the_authority_for_nats_is_gone() {
    let certs = tempfile::tempdir().unwrap();
    assert!(run(&["cluster", "certs", "--nodes", "nats", "--out", certs.path().to_str().unwrap()], "").0);
    let nats =
        "topics.namespaces.chat = {}\n[topics.nats]\nexport = ['chat']\nservers = ['tls://127.0.0.1:1']";
    let (cluster, _) = start(&format!("{nats}\nca = {:?}", certs.path().join("ca.pem")));
    let next = (cluster.leader() + 1) % 3;
    drop(certs);
    wait_for("it leads", || cluster.admin(next, &["transfer", &cluster.members[next].name]));
    wait_for("it serves", || cluster.log(next).contains("serves all clients").then_some(()));
}

#[test]
fn a_new_leader_whose_public_directory_is_gone_keeps_the_live_changes() {
    let public = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start("serve", &format!("gateway.public_dir = {:?}", public.path()));
    let leader = cluster.leader();
    let apply = |cluster: &Cluster, max: u32| {
        call(cluster, (leader + 1) % 3, "config:apply", &json!({ "values": { "connections.max": max } }))
    };
    apply(&cluster, 777);
    drop(public);
    cluster.kill(leader);
    let version = apply(&cluster, 778).to_string();
    assert!(version.contains(r#""before":777"#), "{version}");
}

#[test]
fn another_version_of_a_plugin_is_a_difference_and_its_path_is_none() {
    let (mut cluster, home) = (Cluster::planned("serve", ""), tempfile::tempdir().unwrap());
    for (node, version) in ["1.0.0", "1.0.0", "0.9.0"].into_iter().enumerate() {
        let directory = home.path().join(node.to_string());
        std::fs::create_dir_all(directory.join("guard")).unwrap();
        std::fs::write(directory.join("guard/plugin.json"), json!({ "version": version }).to_string())
            .unwrap();
        std::fs::write(directory.join("guard/plugin.wasm"), "").unwrap();
        cluster.members[node].environment.push(("HELIOS__PLUGINS__DIR", directory.display().to_string()));
        cluster.run(node);
    }
    expect_differences(&cluster, 0, &json!([[], [], ["plugins"]]));
}
