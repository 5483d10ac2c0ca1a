//! A cluster of `helios atlas` processes, as people start, lose and restart it.

#![expect(clippy::disallowed_methods, reason = "these tests have threads of their own")]

use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use helios::cluster::ClusterOptions;
use helios::store::{Store, StoreDeps, StoreOptions};
use serde_json::Value;

use crate::cluster_nodes::{Cluster, ask, wait_for};
use crate::signals::send_signal;

#[test]
fn three_processes_are_one_store_that_survives_the_loss_of_each() {
    let mut cluster = Cluster::start("atlas", "");
    let mut expected = Vec::new();
    for round in 0..3 {
        let leader = cluster.leader();
        // Whichever node is asked.
        for number in 0..3 {
            let key = format!("key-{round}-{number}");
            assert_eq!(cluster.ask(number, &format!("SET {key} {round}")), "+OK");
            expected.push((key, round));
        }
        cluster.kill(leader);
        let other = (leader + 1) % 3;
        assert_eq!(cluster.ask(other, &format!("SET after-{round} {round}")), "+OK");
        for (key, value) in &expected {
            assert_eq!(
                cluster.ask(other, &format!("GET {key}")),
                format!("$1 {value}"),
                "after the loss of a node"
            );
        }
        cluster.run(leader);
    }
}

#[test]
fn a_rolling_restart_loses_nothing_and_refuses_nobody_for_long() {
    let mut cluster = Cluster::start("atlas", "");
    cluster.leader();
    let (ended, clients) =
        (AtomicBool::new(false), [0, 1, 2].map(|number: usize| cluster.members[number].clients.clone()));
    thread::scope(|scope| {
        let clients = clients.each_ref().map(|address| {
            let ended = &ended;
            scope.spawn(move || {
                let (mut answered, mut unknown, mut longest, mut last) =
                    (0_u64, 0_u64, Duration::ZERO, Instant::now());
                while !ended.load(Ordering::Relaxed) {
                    match ask(address, "INCR counter") {
                        Ok(answer) if answer.starts_with(':') => {
                            (answered, longest, last) =
                                (answered + 1, longest.max(last.elapsed()), Instant::now());
                        }
                        // Refused: nothing was done.
                        Ok(answer) if !answer.starts_with("-UNCERTAIN") => {}
                        Ok(_) | Err(_) => unknown += 1,
                    }
                    thread::sleep(Duration::from_millis(2));
                }
                (answered, unknown, longest)
            })
        });
        for number in 0..3 {
            cluster.stop(number);
            cluster.run(number);
            cluster.leader();
        }
        ended.store(true, Ordering::Relaxed);
        let reported = clients.map(|client| client.join().unwrap());
        let (answered, unknown) = reported.iter().fold((0, 0), |(a, u), client| (a + client.0, u + client.1));
        let counter: u64 = cluster.ask(0, "GET counter").split(' ').next_back().unwrap().parse().unwrap();
        assert!(
            (answered..=answered + unknown).contains(&counter),
            "{counter} of {answered} to {unknown} more"
        );
        assert!(reported.iter().all(|client| client.0 > 0), "{reported:?}");
        println!(
            "{answered} writes, {unknown} without an answer, longest pause {:?}",
            reported.map(|client| client.2)
        );
    });
}

#[test]
fn nodes_prove_by_certificates_that_they_belong_to_the_cluster() {
    let issue = |directory: &Path| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_helios"));
        command.args(["cluster", "certs", "--nodes", "node-1,node-2,node-3", "--out"]).arg(directory);
        assert!(command.output().unwrap().status.success());
    };
    let certs = tempfile::tempdir().unwrap();
    issue(certs.path());
    // All three names are in one directory; each node uses its own.
    let file = |name: &str| certs.path().join(name).display().to_string();
    let config = format!(
        "[cluster.tls]\nca = {:?}\ncert = {:?}\nkey = {:?}\n",
        file("ca.pem"),
        file("node-1.pem"),
        file("node-1-key.pem")
    );
    let cluster = Cluster::start("atlas", &config);
    // The certificate of node-1 is not that of the others: they are not admitted.
    let log = wait_for("the first node has begun", || {
        let mut command = Command::new(env!("CARGO_BIN_EXE_helios"));
        command.args(["cluster", "--json", "--address", &cluster.members[0].address, "status", "--certs"]);
        let output = command.arg(certs.path()).output().unwrap();
        let status: Option<Value> = serde_json::from_slice(&output.stdout).ok();
        status.filter(|status| status["leader"]["is_leader"] == true)
    });
    assert_eq!(log["peers"].as_array().unwrap().len(), 1, "{log}");
    let foreign = tempfile::tempdir().unwrap();
    issue(foreign.path());
    let mut command = Command::new(env!("CARGO_BIN_EXE_helios"));
    command
        .args(["cluster", "--address", &cluster.members[0].address, "status", "--certs"])
        .arg(foreign.path());
    assert!(!command.output().unwrap().status.success(), "another authority");
    let status = |more: &[&str]| {
        crate::backups::run(
            &[&["cluster", "--address", &cluster.members[0].address, "status"], more].concat(),
            "",
        )
    };
    let (is_answered, said) = status(&[]);
    assert!(!is_answered && said.contains("add --certs"), "{said}");
    std::fs::remove_file(file("node-1-key.pem")).unwrap();
    assert!(status(&["--certs", &file("")]).0, "with the certificate of another node");
}

#[test]
fn the_data_of_a_single_store_becomes_that_of_a_cluster() {
    let mut cluster = Cluster::start("atlas", "");
    (0..3).for_each(|number| cluster.kill(number));
    let first = cluster.members[0].directory.clone();
    for member in &cluster.members {
        std::fs::remove_dir_all(&member.directory).unwrap();
    }
    let mut single = Command::new(env!("CARGO_BIN_EXE_helios"));
    single.args(["atlas", "--listen", &cluster.members[0].clients, "--data-dir"]).arg(&first);
    let mut single = single.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    assert_eq!(cluster.ask(0, "SET old data"), "+OK");
    send_signal(&single, "-TERM");
    single.wait().unwrap();
    (0..3).for_each(|number| cluster.run(number));
    cluster.leader();
    for number in 0..3 {
        assert_eq!(cluster.ask(number, "GET old"), "$4 data");
    }
    // An empty directory joins again as a new node, which takes the place of the lost one.
    let lost = cluster.admin(2, &["status"]).unwrap()["node"]["id"].clone();
    cluster.kill(2);
    std::fs::remove_dir_all(&cluster.members[2].directory).unwrap();
    cluster.run(2);
    wait_for("the new node votes in its place", || {
        let status = cluster.admin(0, &["status"])?;
        let voters: Vec<_> =
            status["peers"].as_array()?.iter().filter(|peer| peer["votes"] == true).collect();
        (voters.len() == 3
            && status["peers"].as_array()?.len() == 3
            && !voters.iter().any(|peer| peer["id"] == lost))
        .then_some(())
    });
}

#[test]
fn the_backup_of_a_node_has_its_log_and_leads_back_to_a_moment() {
    let mut cluster = Cluster::start("atlas", "");
    cluster.leader();
    let now = || std::process::Command::new("date").args(["-u", "+%Y-%m-%dT%H:%M:%S.%3NZ"]).output().unwrap();
    assert_eq!(cluster.ask(0, "SET kept before"), "+OK");
    std::thread::sleep(Duration::from_millis(5));
    let moment = String::from_utf8(now().stdout).unwrap().trim().to_owned();
    std::thread::sleep(Duration::from_millis(5));
    assert_eq!(cluster.ask(0, "SET kept after"), "+OK");
    let home = tempfile::tempdir().unwrap();
    let path = |name: &str| home.path().join(name).to_str().unwrap().to_owned();
    let run = |arguments: &[&str]| {
        let output = Command::new(env!("CARGO_BIN_EXE_helios")).args(arguments).output().unwrap();
        assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    };
    let kept = |data_dir: &str| {
        let options = StoreOptions { data_dir: data_dir.into(), ..StoreOptions::default() };
        let store = Store::open(&options, StoreDeps::default()).unwrap();
        let entry = store.view().get(b"kept").unwrap().value.clone();
        String::from_utf8(entry.as_bytes().to_vec()).unwrap()
    };
    // A running node, and one that has stopped.
    for (number, name) in [(1, "running"), (2, "stopped")] {
        if number == 2 {
            cluster.stop(2);
        }
        let directory = cluster.members[number].directory.to_str().unwrap().to_owned();
        let backup = path(name);
        wait_for("the whole log is on the disk of the node", || {
            let _ = std::fs::remove_dir_all(&backup);
            run(&["backup", "create", "--data-dir", &directory, &backup])
                .contains("revision 2,")
                .then_some(())
        });
        run(&["backup", "verify", &backup]);
        let (whole, earlier) = (path(&format!("{name}-whole")), path(&format!("{name}-earlier")));
        run(&["backup", "restore", &backup, "--data-dir", &whole]);
        run(&["backup", "restore", &backup, "--data-dir", &earlier, "--until", &moment]);
        assert_eq!((kept(&whole), kept(&earlier)), ("after".into(), "before".into()), "{name}");
    }
}

#[test]
fn a_node_that_is_left_alone_begins_again_with_what_it_has() {
    let mut cluster = Cluster::start("atlas", "");
    cluster.leader();
    assert_eq!(cluster.ask(1, "SET kept value"), "+OK");
    (0..3).for_each(|number| cluster.stop(number));
    let run = |arguments: &[&str]| {
        let output =
            Command::new(env!("CARGO_BIN_EXE_helios")).args(arguments).stdin(Stdio::null()).output().unwrap();
        let text = [output.stdout, output.stderr].concat();
        (output.status.success(), String::from_utf8(text).unwrap())
    };
    let directory = cluster.members[0].directory.to_str().unwrap().to_owned();
    // Tools for a store by itself leave it alone.
    let free = cluster.members[0].clients.clone();
    let others: [&[&str]; 2] =
        [&["atlas", "--listen", &free, "--data-dir", &directory], &["aof", "repair", "--write", &directory]];
    for arguments in others {
        let (done, said) = run(arguments);
        assert!(!done && said.contains("belongs to a node of a cluster"), "{arguments:?}: {said}");
    }
    let (done, said) = run(&["cluster", "recover", "--data-dir", &directory]);
    assert!(done && said.contains("1 keys") && said.contains("Nothing was changed"), "{said}");
    let (done, said) = run(&["cluster", "recover", "--data-dir", &directory, "--force"]);
    assert!(done && said.contains("only peer"), "{said}");
    cluster.members.truncate(1);
    cluster.run(0);
    assert_eq!(cluster.ask(0, "GET kept"), "$5 value");
}

#[test]
fn options_that_cannot_work_are_named() {
    let problem = |change: fn(&mut ClusterOptions)| {
        let mut options = ClusterOptions { raft: true, ..ClusterOptions::default() };
        change(&mut options);
        options
            .problems()
            .into_iter()
            .map(|(key, text)| format!("{key}: {text}"))
            .collect::<Vec<_>>()
            .join("; ")
    };
    assert_eq!(problem(|_| {}), "");
    assert_eq!(
        problem(|it| it.node = "a b".into()),
        "node: \"a b\" is not a name of letters, digits, - _ and ."
    );
    assert!(
        problem(|it| it.listen = "0.0.0.0:7001".into()).contains("can be reached by others: set cluster.tls")
    );
    assert!(problem(|it| it.election_timeout = it.heartbeat).starts_with("election_timeout: "));
    assert!(problem(|it| it.tls.ca = "ca.pem".into()).contains("belong together"));
    assert!(
        problem(|it| it.peers = vec!["node-2:127.0.0.1:7001".into()]).contains("node-1 is not among them")
    );
    assert!(problem(|it| it.peers = vec!["node-1:127.0.0.1:7009".into()]).contains("but listens on"));
    let twice = problem(|it| it.peers = vec!["node-1:127.0.0.1:7001".into(), "node-1:127.0.0.1:7002".into()]);
    assert_eq!(twice, "peers: each node needs its own name and address");
}
