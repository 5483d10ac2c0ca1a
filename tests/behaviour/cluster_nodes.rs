//! Three processes on this machine that are one cluster.

#![expect(clippy::disallowed_methods, reason = "these tests have threads of their own")]

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::http::agent;
use crate::signals::send_signal;
use crate::wait::PATIENCE;

/// For tests with large writes, which take longer than the default election timeout in a debug
/// build on a busy machine.
pub(crate) const LATE_ELECTIONS: &str = "cluster.election_timeout = \"3s\"\n";

/// A node and where it lives.
pub(crate) struct Member {
    pub(crate) name: String,
    /// Its port for Redis clients.
    pub(crate) clients: String,
    /// Its port for HTTP and WebSocket, if it runs the whole server.
    pub(crate) web: String,
    /// Its port for metrics and health.
    pub(crate) metrics: String,
    /// Its port for other nodes.
    pub(crate) address: String,
    /// Where other nodes reach that port: at the same address, or through a proxy.
    pub(crate) advertised: String,
    pub(crate) directory: PathBuf,
    /// Variables of its environment, for options that only this node has.
    pub(crate) environment: Vec<(&'static str, String)>,
    /// The program that runs it, with its arguments, if there is one.
    pub(crate) launcher: Vec<String>,
    pub(crate) child: Option<Child>,
}

pub(crate) struct Cluster {
    pub(crate) members: Vec<Member>,
    /// The subcommand that runs a node.
    program: &'static str,
    /// The most file descriptors of each node, if there is a limit (`ulimit -n`).
    pub(crate) descriptors_max: Option<u32>,
    directory: tempfile::TempDir,
}

/// The password of the user admin.
pub(crate) const ADMIN_PASSWORD: &str = "the password of the cluster";

/// While a node does not run, the system may offer its ports again, also to another test.
static GIVEN_ADDRESSES: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// Addresses that nothing else on the machine uses.
pub(crate) fn addresses<const COUNT: usize>() -> [String; COUNT] {
    let pid = std::process::id();
    let own = format!("127.{}.{}.{}", 64 + pid % 128, pid / 128 % 256, 1 + pid / 32_768 % 200);
    let host = if cfg!(target_os = "linux") { own } else { "127.0.0.1".to_owned() };
    let free = || TcpListener::bind((host.as_str(), 0)).unwrap().local_addr().unwrap().to_string();
    let mut given = GIVEN_ADDRESSES.lock();
    [(); COUNT].map(|()| std::iter::repeat_with(free).find(|address| given.insert(address.clone())).unwrap())
}

pub(crate) fn wait_for<T>(what: &str, mut ask: impl FnMut() -> Option<T>) -> T {
    let begin = Instant::now();
    loop {
        if let Some(found) = ask() {
            return found;
        }
        assert!(begin.elapsed() < PATIENCE, "waited in vain until {what}");
        thread::sleep(Duration::from_millis(20));
    }
}

impl Cluster {
    /// Three nodes that know each other's names, like in the documentation. `program` is atlas or
    /// serve, `config` the text of a configuration file.
    pub(crate) fn start(program: &'static str, config: &str) -> Self {
        Self::start_limited(program, config, None)
    }

    /// The same, with a limit of the file descriptors that each node may have.
    pub(crate) fn start_limited(program: &'static str, config: &str, descriptors_max: Option<u32>) -> Self {
        let mut cluster = Self::planned(program, config);
        cluster.descriptors_max = descriptors_max;
        (0..3).for_each(|number| cluster.run(number));
        cluster
    }

    /// Three nodes that do not run yet.
    pub(crate) fn planned(program: &'static str, config: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("helios.toml"), config).unwrap();
        let mut cluster = Self { members: Vec::new(), program, descriptors_max: None, directory };
        (0..3).for_each(|_| cluster.add_member());
        cluster
    }

    /// Makes room for one more node, which does not run yet.
    pub(crate) fn add_member(&mut self) {
        let [clients, web, metrics, address] = addresses();
        let number = self.members.len();
        let directory = self.directory.path().join(number.to_string());
        let name = format!("node-{}", number + 1);
        let advertised = address.clone();
        self.members.push(Member {
            name,
            clients,
            web,
            metrics,
            address,
            advertised,
            directory,
            environment: Vec::new(),
            launcher: Vec::new(),
            child: None,
        });
    }

    /// Starts a node that knows all others.
    pub(crate) fn run(&mut self, number: usize) {
        let peers = self.members.iter().map(|member| format!("{}:{}", member.name, member.advertised));
        let peers = peers.collect::<Vec<_>>().join(",");
        self.run_with(number, &["--raft-peers", &peers]);
    }

    pub(crate) fn run_with(&mut self, number: usize, more: &[&str]) {
        let [name, address] = [&self.members[number].name, &self.members[number].address].map(String::clone);
        self.launch(
            number,
            &[&["--raft=true", "--raft-node-id", &name, "--raft-addr", &address], more].concat(),
        );
    }

    /// Starts the program with these flags only: without those of Raft, it is no node.
    pub(crate) fn launch(&mut self, number: usize, flags: &[&str]) {
        let member = &mut self.members[number];
        let limit = self.descriptors_max.map_or_else(|| "$(ulimit -n)".to_owned(), |limit| limit.to_string());
        let mut command = Command::new("env");
        command
            .args(&member.launcher)
            .args(["sh", "-c", &format!("ulimit -n {limit} && exec \"$0\" \"$@\"")])
            .arg(env!("CARGO_BIN_EXE_helios"))
            .arg(self.program)
            .arg("--data-dir")
            .arg(&member.directory)
            .arg("--config")
            .arg(self.directory.path().join("helios.toml"))
            .args(flags)
            .env("HELIOS__ATLAS__LISTEN", &member.clients)
            .env("HELIOS__GATEWAY__LISTEN", &member.web)
            .env("HELIOS__TELEMETRY__LISTEN", &member.metrics)
            .env("HELIOS__AUTH__BCRYPT_COST", "4")
            .env("HELIOS_ADMIN_USER", "admin")
            .env("HELIOS_ADMIN_PASSWORD", ADMIN_PASSWORD)
            .envs(member.environment.clone())
            .stdout(File::create(member.directory.with_extension("log")).unwrap())
            .stderr(Stdio::piped());
        // With a worker for each processor of a large machine, the node would refuse to start.
        if self.descriptors_max.is_some_and(|limit| limit <= 256) {
            command.env("HELIOS__GATEWAY__WORKERS", "2").env("HELIOS__ATLAS__WORKERS", "1");
        }
        if member.advertised != member.address {
            command.env("HELIOS__CLUSTER__ADVERTISE", &member.advertised);
        }
        let mut child = command.spawn().unwrap();
        let mut said = BufReader::new(child.stderr.take().unwrap()).lines().map_while(Result::ok);
        let mut lines = Vec::new();
        let is_ready =
            said.by_ref().inspect(|line| lines.push(line.clone())).any(|line| line.contains("is ready"));
        assert!(is_ready, "{} does not start: {lines:?}", member.name);
        thread::spawn(move || said.for_each(drop));
        member.child = Some(child);
    }

    /// What a node has logged since its start.
    pub(crate) fn log(&self, number: usize) -> String {
        std::fs::read_to_string(self.members[number].directory.with_extension("log")).unwrap()
    }

    pub(crate) fn kill(&mut self, number: usize) {
        let mut child = self.members[number].child.take().unwrap();
        child.kill().unwrap();
        child.wait().unwrap();
    }

    /// Stops a node as an operator does.
    pub(crate) fn stop(&mut self, number: usize) {
        self.signal(number, "-TERM");
        self.wait_for_exit(number);
    }

    /// Waits until a node that was asked to stop has ended.
    pub(crate) fn wait_for_exit(&mut self, number: usize) {
        let mut child = self.members[number].child.take().unwrap();
        assert!(child.wait().unwrap().success());
    }

    /// Waits until a node has ended with an error.
    pub(crate) fn wait_for_failure(&mut self, number: usize) {
        let child = &mut self.members[number].child;
        assert_eq!(wait_for("it exits", || child.as_mut()?.try_wait().unwrap()).code(), Some(1));
        *child = None;
    }

    /// Sends a signal such as "-HUP" to a node.
    pub(crate) fn signal(&self, number: usize, name: &str) {
        send_signal(self.members[number].child.as_ref().unwrap(), name);
    }

    /// Writes another configuration file, which all nodes have.
    pub(crate) fn configure(&self, config: &str) {
        std::fs::write(self.directory.path().join("helios.toml"), config).unwrap();
    }

    /// `helios cluster …`, asked at one node.
    pub(crate) fn admin(&self, number: usize, arguments: &[&str]) -> Option<Value> {
        let mut command = Command::new(env!("CARGO_BIN_EXE_helios"));
        command.args(["cluster", "--json", "--address", &self.members[number].address]).args(arguments);
        if let Some(certs) = self.certs() {
            command.arg("--certs").arg(certs);
        }
        let output = command.stdin(Stdio::null()).output().unwrap();
        // Shown if the test fails.
        eprint!("{}", String::from_utf8_lossy(&output.stderr));
        output.status.success().then(|| serde_json::from_slice(&output.stdout).unwrap())
    }

    /// Gives each node a certificate. Call it before they run.
    pub(crate) fn use_tls(&mut self) {
        let certs = self.directory.path().join("certs");
        let mut command = Command::new(env!("CARGO_BIN_EXE_helios"));
        command.args(["cluster", "certs", "--nodes", "node-1,node-2,node-3", "--out"]).arg(&certs);
        assert!(command.output().unwrap().status.success());
        let file = |name: String| certs.join(name).display().to_string();
        for Member { name, environment, .. } in &mut self.members {
            environment.extend([
                ("HELIOS__CLUSTER__TLS__CA", file("ca.pem".into())),
                ("HELIOS__CLUSTER__TLS__CERT", file(format!("{name}.pem"))),
                ("HELIOS__CLUSTER__TLS__KEY", file(format!("{name}-key.pem"))),
            ]);
        }
    }

    fn certs(&self) -> Option<PathBuf> {
        Some(self.directory.path().join("certs")).filter(|certs| certs.exists())
    }

    /// Waits until all vote and one of them leads; returns which.
    pub(crate) fn leader(&self) -> usize {
        let running = self.members.iter().position(|member| member.child.is_some()).unwrap();
        wait_for("the cluster is whole", || {
            let status = self.admin(running, &["status"])?;
            let voters = status["peers"].as_array()?.iter().filter(|peer| peer["votes"] == true).count();
            let leader = status["leader"]["name"].as_str()?;
            let number = self.members.iter().position(|member| member.name == leader)?;
            (voters == self.members.len() && self.members[number].child.is_some()).then_some(number)
        })
    }

    /// Sends a request over HTTP to a node, with a token unless that is empty. `None` if there is
    /// no answer.
    pub(crate) fn http(
        &self,
        number: usize,
        request: &str,
        token: &str,
        body: &Value,
    ) -> Option<(u16, Value)> {
        http(&self.members[number].web, request, token, body)
    }

    /// Logs the administrator in, and returns a token.
    pub(crate) fn login(&self, number: usize) -> String {
        wait_for("the administrator can log in", || {
            let user = json!({ "username": "admin", "password": ADMIN_PASSWORD });
            let (status, answer) = self.http(number, "POST /api/v1/auth/login", "", &user)?;
            let token = answer["token"].as_str();
            token.filter(|_| status == 200).map(str::to_owned)
        })
    }

    /// Sends a command to a node, again until it is answered without an error.
    pub(crate) fn ask(&self, number: usize, command: &str) -> String {
        wait_for(command, || {
            ask(&self.members[number].clients, command).ok().filter(|answer| !answer.starts_with('-'))
        })
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for child in self.members.iter_mut().filter_map(|member| member.child.as_mut()) {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// As [`Cluster::http`], to any address.
pub(crate) fn http(address: &str, request: &str, token: &str, body: &Value) -> Option<(u16, Value)> {
    let (method, path) = request.split_once(' ').unwrap();
    let uri = format!("http://{address}{path}");
    let request = ureq::http::Request::builder().method(method).uri(uri);
    let request = match token {
        "" => request,
        token => request.header("authorization", format!("Bearer {token}")),
    };
    let (kind, body) = match body {
        Value::Null => ("text/plain", String::new()),
        body => ("application/json", body.to_string()),
    };
    let mut answer = agent().run(request.header("content-type", kind).body(body).unwrap()).ok()?;
    let body = answer.body_mut().read_to_string().ok()?;
    Some((answer.status().as_u16(), serde_json::from_str(&body).unwrap_or(Value::Null)))
}

/// One command on a connection of its own; the answer without its line breaks.
pub(crate) fn ask(address: &str, command: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    stream.write_all(format!("{command}\r\nQUIT\r\n").as_bytes())?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    match answer.strip_suffix("+OK\r\n") {
        Some(answer) => Ok(answer.trim_end().replace("\r\n", " ")),
        None if answer.starts_with('-') => Ok(answer),
        None => Err(std::io::ErrorKind::UnexpectedEof.into()),
    }
}
