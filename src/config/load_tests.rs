use std::fs;

use super::*;
use base::{ByteSize, DurationOption};

fn variables(list: &[(&str, &str)]) -> Vec<(String, String)> {
    list.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

fn file(name: &str, text: &str) -> PathBuf {
    let path = std::env::temp_dir().join(format!("helios-config-{}-{name}.toml", std::process::id()));
    fs::write(&path, text).unwrap();
    path
}

fn problems(sources: ConfigSources) -> Vec<String> {
    sources.load().unwrap_err().0.iter().map(ToString::to_string).collect()
}

#[test]
fn each_source_is_stronger_than_the_one_before() {
    let path =
        file("order", "[connections]\nmax = 10\nping_interval = \"5s\"\n[methods]\ntimeout = \"1s\"\n");
    let sources = ConfigSources {
        file: Some(path.clone()),
        environment: variables(&[
            ("HELIOS__CONNECTIONS__MAX", "20"),
            ("HELIOS__METHODS__TIMEOUT", "2s"),
            ("HOME", "/"),
        ]),
        flags: vec![ConfigFlag { name: "--max", key: "connections.max", value: Value::Integer(30) }],
        ..ConfigSources::default()
    };
    let config = sources.load().unwrap();
    fs::remove_file(path).unwrap();
    assert_eq!(config.connections.max, 30);
    assert_eq!(config.methods.timeout, DurationOption::secs(2));
    assert_eq!(config.connections.ping_interval, DurationOption::secs(5));
    assert_eq!(config.connections.message_bytes_max, ByteSize::mib(1));
}

#[test]
fn all_problems_are_reported_at_once_with_their_place() {
    let path = file(
        "wrong",
        "[connection]\nmax = 1\n[connections]\nping_intervall = \"5s\"\nmax = \"many\"\nidle_timeout = \"5 parsecs\"\n\
         max_per_address = -1\ngateway = 1\n",
    );
    let environment = variables(&[("HELIOS__GATEWAY__LISTEN", "nowhere"), ("HELIOS__TELEMETRY", "x")]);
    let reported =
        problems(ConfigSources { file: Some(path.clone()), environment, ..ConfigSources::default() });
    fs::remove_file(&path).unwrap();
    let name = path.display();
    assert_eq!(reported[0], format!("{name}: connection: unknown key; did you mean connections?"));
    assert_eq!(
        reported[1],
        format!("{name}: connections.ping_intervall: unknown key; did you mean connections.ping_interval?")
    );
    assert!(reported[2].contains("connections.max: invalid type"), "{}", reported[2]);
    assert!(
        reported[3].contains("connections.idle_timeout: \"5 parsecs\" is not a duration"),
        "{}",
        reported[3]
    );
    assert!(reported[4].contains("connections.max_per_address"), "{}", reported[4]);
    assert!(reported[5].contains("connections.gateway: unknown key"), "{}", reported[5]);
    assert!(
        reported[6].contains("HELIOS__GATEWAY__LISTEN: gateway.listen: invalid socket address"),
        "{}",
        reported[6]
    );
    assert!(reported[7].contains("HELIOS__TELEMETRY: telemetry: is a section"), "{}", reported[7]);
    assert_eq!(reported.len(), 8);
}

#[test]
fn files_of_existing_servers_are_read_as_they_are() {
    let text = "\
# Password:
atlas:
  data_dir: /var/lib/data
  aof_fsync: always
  snapshot_interval_time: 300
  password:
  raft:
    enabled: true
    node_id: node-1
    bind_addr: 127.0.0.1:7000
    peers:
      - {id: node-1, address: '127.0.0.1:7000'}
      - {id: node-2, address: '127.0.0.2:7000'}
gateway:
  listen: 127.0.0.1:8443
  tls_enabled: false
  tls_cert: cert.pem
  jwt_secret: change-me
  rate_limit: {default_capacity: 5, default_rate_num: 2, default_rate_den: 1}
worker: {poll_interval: 5s, visibility_timeout: 300, max_attempts: 4}
observability: {log_level: fatal, metrics_enabled: true, metrics_port: ':9091', tracing_enabled: true, tracing_endpoint: 'http://jaeger:14268/api/traces'}
timeouts: {read_timeout: 30s, write: 30s, idle: 120s, shutdown_timeout: 30s}
performance: {max_connections: 500, worker_pool_size: 100, queue_size: 10000}
sharding: {enabled: false, shards: 16}
plugins: {enabled: false, default_timeout: 150ms, default_fail_open: true, event_buffer: 1024, plugins: }
proxy: {circuit_breaker: {failure_threshold: 3, cooldown_sec: 20}, health_check_interval: 10s}
graphql: {endpoint: /graphql, playground_enabled: true, introspection_enabled: false, max_query_depth: 9, allowed_origins: ['*'], schema_docs: {enabled: true}, federation: {enabled: true, entity_types: [User]}}
";
    let path = std::env::temp_dir().join(format!("helios-existing-{}.yaml", std::process::id()));
    fs::write(&path, text).unwrap();
    let sources = ConfigSources { file: Some(path.clone()), ..ConfigSources::default() };
    let (config, notes) = sources.clone().load_with_notes().unwrap();
    assert_eq!(config.store.data_dir, PathBuf::from("/var/lib/data"));
    assert_eq!(config.store.snapshot_interval_time, DurationOption::secs(300));
    assert_eq!(config.cluster.peers, ["node-1:127.0.0.1:7000", "node-2:127.0.0.2:7000"]);
    assert!(config.cluster.raft && config.gateway.tls.cert.as_os_str().is_empty());
    let policy = &config.limits.policies["api"];
    assert_eq!((policy.capacity, policy.refill, config.jobs.max_attempts), (5, 2, 4));
    assert_eq!((config.telemetry.log_level.as_str(), config.connections.max), ("error", 500));
    assert_eq!(
        (config.telemetry.traces.endpoint.as_str(), config.gateway.drain_timeout),
        ("http://jaeger:4318", DurationOption::secs(30))
    );
    assert_eq!(config.telemetry.listen, "127.0.0.1:9091");
    assert_eq!(config.proxy.health_interval, DurationOption::secs(10));
    assert_eq!((config.graphql.introspection, config.graphql.depth_max), (false, 9));
    let failures = &config.proxy.failures;
    assert_eq!((failures.failures, failures.cooldown), (3, DurationOption::secs(20)));
    let reported = notes.join("\n");
    assert!(reported.contains("yaml: atlas.aof_fsync is read as store.sync_mode"), "{reported}");
    assert!(
        reported.contains("worker.poll_interval has no effect: jobs are pushed to workers"),
        "{reported}"
    );

    fs::write(&path, "connections: {origins: [null]}\n").unwrap();
    assert!(problems(sources.clone())[0].contains("a list has an empty item"));
    fs::write(&path, "atlas:\n  password: *hunter2\n").unwrap();
    let reported = problems(sources).join("\n");
    fs::remove_file(&path).unwrap();
    assert!(reported.contains("line 2") && !reported.contains("hunter2"), "{reported}");
}

#[test]
fn the_files_that_compatible_servers_reload_are_read_as_they_are() {
    let text = "\
[immutable]
node_id = 'node-1'
data_dir = '/var/lib/data'
listen_addr = ':8443'
raft_enabled = false
[rate_limiting]
enabled = true
requests_per_second = 50
burst_size = 75
cleanup_interval = '1m'
[performance]
snapshot_interval = '10m'
aof_sync_mode = 'interval'
[observability]
metrics_enabled = false
metrics_port = 9090
[telemetry]
metrics_listen = ':9092'
";
    let config = ConfigSources { text: Some(text.into()), ..ConfigSources::default() }.load().unwrap();
    assert_eq!(config.gateway.listen.port(), 8443);
    let policy = &config.limits.policies["api"];
    assert_eq!((policy.refill, policy.per, policy.capacity), (50, DurationOption::secs(1), 75));
    assert_eq!(config.store.snapshot_interval_time, DurationOption::secs(600));
    assert_eq!((config.store.sync_mode.as_str(), config.telemetry.metrics), ("interval", false));
    assert_eq!(config.telemetry.listen, "127.0.0.1:9092");
}

#[test]
fn a_server_never_starts_without_the_tls_that_it_should_have() {
    let with = |more: &str, environment: &[(&str, &str)]| {
        let text = Some(format!("[gateway]\ntls_enabled = true\n{more}"));
        ConfigSources { text, environment: variables(environment), ..ConfigSources::default() }
    };
    for more in ["", "tls_cert = \"\"\n"] {
        let reported = problems(with(more, &[]));
        assert!(
            reported[0].contains("gateway.tls_enabled") && reported[0].contains("no certificate"),
            "{reported:?}"
        );
    }
    let from_elsewhere =
        [("HELIOS__GATEWAY__TLS__CERT", "a.pem"), ("HELIOS__GATEWAY__TLS__KEY", "a-key.pem")];
    assert!(with("", &from_elsewhere).load().unwrap().gateway.tls.enabled());
}

#[test]
fn variables_of_existing_servers_are_read() {
    let set = [("HELIOS_STORE_DIR", "/srv/data"), ("HELIOS_UNIVERSE_TTL", "1h"), ("HELIOS_DEBUG", "1")];
    let config = ConfigSources { environment: variables(&set), ..ConfigSources::default() }.load().unwrap();
    assert_eq!(config.store.data_dir, PathBuf::from("/srv/data"));
    assert_eq!((config.universes.ttl, &*config.telemetry.log_level), (DurationOption::secs(3_600), "debug"));
}

#[test]
fn node_env_chooses_a_log_for_people() {
    let of = |set: &[(&str, &str)]| {
        let environment = variables(set);
        ConfigSources { environment, ..ConfigSources::default() }.load().unwrap().telemetry.log_format
    };
    assert_eq!(of(&[("NODE_ENV", "development")]), telemetry::LogFormat::Text);
    assert_eq!(of(&[("NODE_ENV", "production")]), telemetry::LogFormat::Auto);
    let both = [("NODE_ENV", "development"), ("HELIOS__TELEMETRY__LOG_FORMAT", "json")];
    assert_eq!(of(&both), telemetry::LogFormat::Json);
    let (text, environment) = (Some("telemetry.log_format = \"json\"".to_owned()), variables(&both[..1]));
    let config = ConfigSources { text, environment, ..ConfigSources::default() }.load().unwrap();
    assert_eq!(config.telemetry.log_format, telemetry::LogFormat::Json, "somebody has chosen one");
}

#[test]
fn other_sources_are_told_the_name_of_ours() {
    let environment = variables(&[("HELIOS__RATE_LIMITING__REQUESTS_PER_SECOND", "5")]);
    let reported = problems(ConfigSources { environment, ..ConfigSources::default() });
    let ours = "the equivalent is limits.policies.api.refill and limits.policies.api.per";
    assert!(reported[0].contains(ours), "{reported:?}");
}

#[test]
fn values_that_do_not_fit_together_are_named() {
    let environment = variables(&[
        ("HELIOS__CONNECTIONS__FRAME_BYTES_MAX", "1KiB"),
        ("HELIOS__GATEWAY__TLS__CERT", "cert.pem"),
    ]);
    let reported = problems(ConfigSources { environment, ..ConfigSources::default() });
    assert_eq!(reported[0], "configuration: gateway.tls: cert and key belong together: set both or none");
    assert!(reported[1].starts_with("configuration: connections.frame_bytes_max"), "{}", reported[1]);
}

#[test]
fn events_of_universes_cannot_be_durable() {
    let mut config = Config::default();
    let rules = hub::NamespaceOptions { durable: true, ..Default::default() };
    config.topics.namespaces.insert("universe".to_owned(), rules);
    let keys = Vec::from_iter(config.problems().into_iter().map(|(key, _)| key));
    assert_eq!(keys, ["topics.namespaces.universe.durable"]);
}

#[test]
fn port_and_cors_origin_are_understood() {
    let environment = variables(&[("PORT", "9000"), ("CORS_ORIGIN", "https://example.com")]);
    let config = ConfigSources { environment, ..ConfigSources::default() }.load().unwrap();
    assert_eq!(config.gateway.listen.to_string(), "127.0.0.1:9000");
    assert_eq!(config.gateway.cors_origin, "https://example.com");
    assert_eq!(config.connections.origins, ["same-origin", "https://example.com"]);
    let environment = variables(&[("CORS_ORIGIN", "https://a.example, https://b.example")]);
    let config = ConfigSources { environment, ..ConfigSources::default() }.load().unwrap();
    assert_eq!(config.connections.origins, ["same-origin", "https://a.example", "https://b.example"]);
    assert!(config.problems().is_empty(), "the list is one for HTTP too");
    let reported =
        problems(ConfigSources { environment: variables(&[("PORT", "x")]), ..ConfigSources::default() });
    assert!(reported[0].contains("environment variable PORT"), "{}", reported[0]);
}

#[test]
fn lists_may_be_divided_by_commas() {
    let environment = variables(&[("HELIOS__CONNECTIONS__ORIGINS", "https://a.example, https://b.example")]);
    let config = ConfigSources { environment, ..ConfigSources::default() }.load().unwrap();
    assert_eq!(config.connections.origins, ["https://a.example", "https://b.example"]);
}

#[test]
fn broken_files_are_named() {
    let reported =
        problems(ConfigSources { file: Some("no/such/file.toml".into()), ..ConfigSources::default() });
    assert!(reported[0].starts_with("no/such/file.toml: cannot read the file"), "{}", reported[0]);
    let path = file("broken", "[connections\nmax = 1");
    let reported = problems(ConfigSources { file: Some(path.clone()), ..ConfigSources::default() });
    fs::remove_file(path).unwrap();
    assert!(reported[0].contains("line 1"), "{}", reported[0]);
}

#[test]
fn the_sample_is_the_default() {
    let sample = crate::config::sample();
    let config: Config = toml::from_str(&sample).unwrap();
    assert_eq!(config, Config::default());
}

#[test]
fn sections_of_ones_own_names_are_made_from_file_and_environment() {
    let path = file(
        "open",
        "[topics.namespaces.room]\nhistory_size = 7\n[limits.policies.writes]\nmethods = [\"kv:set\"]\n",
    );
    let mine = variables(&[("HELIOS__LIMITS__POLICIES__ECHO__CAPACITY", "9")]);
    let sources = ConfigSources { file: Some(path.clone()), environment: mine, ..ConfigSources::default() };
    let config = sources.load().unwrap();
    assert_eq!(config.topics.namespaces["room"].history_size, 7);
    let policies = &config.limits.policies;
    assert_eq!((&policies["writes"].methods, policies["writes"].capacity), (&vec!["kv:set".to_owned()], 100));
    assert_eq!(policies["echo"].capacity, 9);
    assert!(policies.contains_key("api"), "those of the server stay");
    fs::write(&path, "[limits.policies.writes]\nface = \"web\"\n").unwrap();
    let reported = problems(ConfigSources { file: Some(path.clone()), ..ConfigSources::default() });
    fs::remove_file(path).unwrap();
    assert!(reported.len() == 1 && reported[0].contains("limits.policies.writes.face"), "{reported:?}");
}

#[test]
fn every_option_has_a_key_in_the_tree() {
    use serde_json::Value as Json;
    fn meant<'a>(about: &'a Json, root: &'a Json) -> &'a Json {
        let place = about["$ref"].as_str().and_then(|reference| reference.strip_prefix('#'));
        place.and_then(|place| root.pointer(place)).unwrap_or(about)
    }
    fn look(at: &str, about: &Json, root: &Json, tree: &Table, missing: &mut Vec<String>) {
        for (name, part) in meant(about, root)["properties"].as_object().into_iter().flatten() {
            let key = format!("{at}{name}");
            match tree.get(name) {
                None => missing.push(key),
                Some(Value::Table(inner)) => look(&format!("{key}."), part, root, inner, missing),
                Some(_) => {}
            }
        }
    }
    let (schema, mut missing) = (schemars::schema_for!(Config).to_value(), Vec::new());
    look("", &schema, &schema, &default_tree(), &mut missing);
    assert!(missing.is_empty(), "an Option without a default cannot be configured: {missing:?}");
}

#[test]
fn a_port_alone_keeps_the_address_of_the_store_too() {
    let mut base = Config::default();
    "127.0.0.1:6379".clone_into(&mut base.atlas.listen);
    let flags =
        vec![ConfigFlag { name: "--listen", key: "atlas.listen", value: Value::String(":7000".into()) }];
    assert_eq!(
        ConfigSources { base, flags, ..ConfigSources::default() }.load().unwrap().atlas.listen,
        "127.0.0.1:7000"
    );
}

#[test]
fn a_port_alone_means_all_interfaces_only_in_a_container_and_if_no_address_was_chosen() {
    let listen = |variables: &[(&str, &str)], text: &str| {
        let environment = variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let environment = environment.chain([("PORT".to_owned(), "9000".to_owned())]).collect();
        let sources = ConfigSources { environment, text: Some(text.to_owned()), ..ConfigSources::default() };
        sources.load().unwrap().gateway.listen.to_string()
    };
    let container = ("container", "podman");
    assert_eq!(listen(&[], ""), "127.0.0.1:9000");
    assert_eq!(listen(&[container], ""), "0.0.0.0:9000");
    assert_eq!(listen(&[container], "[gateway]\nlisten = '127.0.0.2:80'"), "127.0.0.2:9000");
    assert_eq!(listen(&[container, ("HELIOS__GATEWAY__LISTEN", "127.0.0.1:80")], ""), "127.0.0.1:9000");
}

#[test]
fn no_secret_is_repeated_where_it_does_not_fit() {
    for text in [
        "[auth]\nadmin_password = hunter2hunter2\n",
        "[auth]\nadmin_password = \"x\"hunter2\n",
        "[auth]\nadmin_password = 72727272\n",
        "[atlas]\npassword = [\"hunter2\"]\n",
    ] {
        let path = file("secret", text);
        let reported =
            problems(ConfigSources { file: Some(path.clone()), ..ConfigSources::default() }).join("\n");
        fs::remove_file(path).unwrap();
        assert!(reported.contains("line 2") || reported.contains("password: a secret must"), "{reported}");
        assert!(!reported.contains("hunter2") && !reported.contains("72727272"), "{reported}");
    }
}

#[test]
fn an_option_that_toml_cannot_write_is_a_problem_and_no_panic() {
    let mut base = Config::default();
    base.connections.max = usize::MAX;
    let problems = ConfigSources { base, ..ConfigSources::default() }.load().unwrap_err().to_string();
    assert!(problems.contains("cannot be written as TOML"), "{problems}");
}

#[test]
fn a_secret_can_stand_in_a_file_of_its_own() {
    let (secret, empty) = (file("mounted", "correct horse battery\n"), file("mounted-empty", "\n"));
    let named = |path: &PathBuf| format!("[auth]\nadmin_password_file = {:?}\n", path.display().to_string());
    let load = |text: String, environment: &[(&str, &str)]| {
        let (path, environment) = (file("naming", &text), variables(environment));
        let loaded =
            ConfigSources { file: Some(path.clone()), environment, ..ConfigSources::default() }.load();
        fs::remove_file(path).unwrap();
        loaded
    };
    let secret_path = secret.display().to_string();
    let by_variables = ["HELIOS_ADMIN_PASSWORD_FILE", "HELIOS__AUTH__ADMIN_PASSWORD_FILE"];
    let mut loaded = vec![load(named(&secret), &[])];
    loaded.extend(by_variables.map(|name| load(String::new(), &[(name, &secret_path)])));
    for config in loaded {
        assert_eq!(config.unwrap().auth.admin_password.reveal(), "correct horse battery");
    }

    let problem = |text: String| load(text, &[]).unwrap_err().to_string();
    assert!(
        problem(named(&empty)).contains("auth.admin_password_file")
            && problem(named(&empty)).contains("is empty")
    );
    assert!(problem(named(&PathBuf::from("/nowhere/x"))).contains("cannot read /nowhere/x: No such file"));
    assert!(problem(named(&PathBuf::from("/dev/zero"))).contains("is no file"));
    assert!(load(String::new(), &[("HELIOS_ADMIN_PASSWORD_FILE", "")]).is_ok());
    // A new configuration that somebody sends reads no other files.
    let own = file("own", &named(&secret));
    let sent = |text: String| {
        ConfigSources { file: Some(own.clone()), text: Some(text), ..ConfigSources::default() }.load()
    };
    assert!(sent(named(&secret)).is_ok());
    assert!(sent(named(&empty)).unwrap_err().to_string().contains("has to name this file first"));
    let values = [("auth.admin_password_file".to_owned(), secret_path.as_str().into())];
    assert!(Config::default().with_values(values.into_iter().collect()).is_err());
    fs::remove_file(own).unwrap();
    // Only secrets have this form.
    assert!(problem("[auth]\nadmin_user_file = 'x'\n".into()).contains("unknown key"));
    let _ = (fs::remove_file(secret), fs::remove_file(empty));
}
