//! All clients of the port: who they are, ending their connections, and pausing what they ask.

use std::collections::{BTreeMap, HashSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use super::commands::COMMANDS;
use super::port::PortState;
use super::request::{self, Args};

/// The longest pause: nobody could end a longer one by mistake.
const PAUSE_MAX: Duration = Duration::from_secs(600);

/// All connections of the port, by their ids.
#[derive(Debug, Default)]
pub(super) struct ClientList {
    all: Mutex<BTreeMap<u64, Arc<ClientEntry>>>,
    pause: Mutex<Option<Pause>>,
    /// Whether there is a pause, so that others need not look.
    paused: AtomicBool,
}

#[derive(Clone, Copy, Debug)]
struct Pause {
    until: Instant,
    writes_only: bool,
}

/// A connection, as the others see it.
#[derive(Debug)]
pub(super) struct ClientEntry {
    id: u64,
    address: SocketAddr,
    began: Instant,
    pub(super) name: Mutex<String>,
    activity: Mutex<ClientActivity>,
    /// Ends the connection.
    pub(super) closing: CancellationToken,
}

/// What a connection is doing.
#[derive(Clone, Debug)]
pub(super) struct ClientActivity {
    /// When it has sent something.
    pub(super) at: Instant,
    /// The last command, by its place in the table.
    pub(super) command: Option<usize>,
    pub(super) channels: usize,
    pub(super) patterns: usize,
    /// Commands that are queued for EXEC.
    pub(super) queued: Option<usize>,
    /// The version of the protocol.
    pub(super) version: u8,
    /// The account it has logged in with.
    pub(super) user: Option<String>,
}

/// The place of a connection in the list, until it ends.
#[derive(Debug)]
pub(super) struct Listed {
    port: Arc<PortState>,
    pub(super) entry: Arc<ClientEntry>,
}

impl Listed {
    pub(super) fn new(
        port: &Arc<PortState>,
        id: u64,
        address: SocketAddr,
        closing: CancellationToken,
    ) -> Self {
        let began = Instant::now();
        let activity = ClientActivity {
            at: began,
            command: None,
            channels: 0,
            patterns: 0,
            queued: None,
            version: 2,
            user: None,
        };
        let (name, activity) = (Mutex::default(), Mutex::new(activity));
        let entry = Arc::new(ClientEntry { id, address, began, name, activity, closing });
        port.client_list.all.lock().insert(id, Arc::clone(&entry));
        Self { port: Arc::clone(port), entry }
    }
}

impl Drop for Listed {
    fn drop(&mut self) {
        self.port.client_list.all.lock().remove(&self.entry.id);
    }
}

impl ClientEntry {
    /// One line of CLIENT LIST.
    pub(super) fn line(&self) -> String {
        let (id, address, name, age) =
            (self.id, self.address, self.name.lock(), self.began.elapsed().as_secs());
        let ClientActivity { at, command, channels, patterns, queued, version, user } =
            self.activity.lock().clone();
        let idle = at.elapsed().as_secs();
        let flags = match (channels + patterns, queued) {
            (1.., _) => "P",
            (0, Some(_)) => "x",
            (0, None) => "N",
        };
        let queued = queued.map_or_else(|| "-1".to_owned(), |queued| queued.to_string());
        let command = command.and_then(|command| COMMANDS.get(command)).map_or("NULL", |spec| spec.name);
        let user = user.as_deref().unwrap_or("default");
        format!(
            "id={id} addr={address} fd=-1 name={name} age={age} idle={idle} flags={flags} db=0 sub={channels} \
             psub={patterns} multi={queued} cmd={command} user={user} resp={version}\n"
        )
    }

    fn has_type(&self, kind: ClientType) -> bool {
        let activity = self.activity.lock();
        let subscribes = activity.channels + activity.patterns > 0;
        kind == if subscribes { ClientType::Subscriber } else { ClientType::Normal }
    }

    /// Shows what the connection is doing.
    pub(super) fn show(&self, activity: ClientActivity) {
        *self.activity.lock() = activity;
    }
}

impl ClientList {
    /// CLIENT LIST [ID id ...] | [TYPE type].
    pub(super) fn lines(&self, args: Args<'_>) -> Result<String, String> {
        let mut kind = None;
        let ids: HashSet<u64> = match (args.get(2).to_ascii_uppercase().as_slice(), args.len()) {
            (b"", _) => HashSet::new(),
            (b"TYPE", 4) => {
                kind = Some(client_type(args.get(3))?);
                HashSet::new()
            }
            (b"ID", 4..) => args.from(3).map(id).collect::<Result<_, _>>()?,
            _ => return Err("ERR syntax error".to_owned()),
        };
        let all = self.all.lock();
        let wanted = all.values().filter(|client| ids.is_empty() || ids.contains(&client.id));
        let wanted = wanted.filter(|client| kind.is_none_or(|kind| client.has_type(kind)));
        Ok(wanted.map(|client| client.line()).collect())
    }

    /// CLIENT KILL address | [ID id] [ADDR address] [TYPE type] [SKIPME yes|no]. Returns how many
    /// connections end.
    pub(super) fn kill(&self, args: Args<'_>, own: u64) -> Result<usize, String> {
        let (mut wanted, mut address, mut kind, mut spares_own) = (None, None, None, true);
        if args.len() == 3 {
            (address, spares_own) = (Some(text(args.get(2))), false);
        }
        for at in (2..args.len()).step_by(2).filter(|_| args.len() > 3) {
            let value = args.get(at + 1);
            match args.get(at).to_ascii_uppercase().as_slice() {
                b"ID" => wanted = Some(id(value)?),
                b"ADDR" => address = Some(text(value)),
                b"TYPE" => kind = Some(client_type(value)?),
                b"SKIPME" => spares_own = !value.eq_ignore_ascii_case(b"no"),
                _ => return Err("ERR syntax error".to_owned()),
            }
        }
        // Killed clients leave the list at once, as in Redis, although their tasks end later.
        let mut all = self.all.lock();
        let named = all.extract_if(.., |_, client| {
            wanted.is_none_or(|id| id == client.id)
                && address.as_ref().is_none_or(|address| *address == client.address.to_string())
                && kind.is_none_or(|kind| client.has_type(kind))
                && !(spares_own && client.id == own)
        });
        Ok(named.inspect(|(_, client)| client.closing.cancel()).count())
    }

    /// CLIENT PAUSE milliseconds [WRITE | ALL].
    pub(super) fn pause(&self, args: Args<'_>) -> Result<(), String> {
        let ms = request::integer(args.get(2)).and_then(|ms| u64::try_from(ms).ok());
        let ms = ms.ok_or("ERR timeout is not an integer or out of range")?;
        let writes_only = match args.get(3).to_ascii_uppercase().as_slice() {
            b"" | b"ALL" => false,
            b"WRITE" => true,
            _ => return Err("ERR CLIENT PAUSE mode must be WRITE or ALL".to_owned()),
        };
        let until = Instant::now() + Duration::from_millis(ms).min(PAUSE_MAX);
        let mut pause = self.pause.lock();
        *pause = Some(Pause { until, writes_only });
        self.paused.store(true, Ordering::Release);
        Ok(())
    }

    /// CLIENT UNPAUSE.
    pub(super) fn unpause(&self) {
        let mut pause = self.pause.lock();
        *pause = None;
        self.paused.store(false, Ordering::Release);
    }

    /// The pause, unless it is over.
    fn current_pause(&self) -> Option<Pause> {
        let mut pause = self.pause.lock();
        if pause.is_some_and(|pause| pause.until <= Instant::now()) {
            *pause = None;
        }
        self.paused.store(pause.is_some(), Ordering::Release);
        *pause
    }

    /// Whether there may be a pause.
    pub(super) fn is_paused(&self) -> bool {
        self.paused.load(Ordering::Acquire)
    }

    /// Waits until a command may run. Returns `false` if the connection ends before.
    pub(super) async fn wait(&self, writes: bool, closing: &CancellationToken) -> bool {
        while self.is_paused()
            && let Some(Pause { until, writes_only }) = self.current_pause()
            && (writes || !writes_only)
        {
            // Another client may end the pause.
            let rest = until.saturating_duration_since(Instant::now());
            tokio::select! {
                () = closing.cancelled() => return false,
                () = tokio::time::sleep(rest.min(Duration::from_millis(50))) => {}
            }
        }
        true
    }
}

/// What a client is to Redis. Other servers are no clients here.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ClientType {
    Normal,
    Subscriber,
    Server,
}

fn client_type(name: &[u8]) -> Result<ClientType, String> {
    match name.to_ascii_lowercase().as_slice() {
        b"normal" => Ok(ClientType::Normal),
        b"pubsub" => Ok(ClientType::Subscriber),
        b"master" | b"replica" | b"slave" => Ok(ClientType::Server),
        other => Err(format!("ERR Unknown client type '{}'", String::from_utf8_lossy(other))),
    }
}

fn id(bytes: &[u8]) -> Result<u64, String> {
    let id = request::integer(bytes).and_then(|id| u64::try_from(id).ok());
    id.filter(|id| *id > 0).ok_or_else(|| "ERR client-id should be greater than 0".to_owned())
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
