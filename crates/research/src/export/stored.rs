//! Files that are written in the background: a job exports them, and a link leads to them for a
//! day.

use accounts::AuditCaller;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::value::to_raw_value;

use super::{ExportFormat, ExportRequest, Exports};
use crate::actor::Actor;
use crate::error::{ResearchError, existing};
use crate::id::{Record, RecordId, Time};
use crate::records::{self, RecordStore};
use base::BlockingPool;
use jobs::{JobContext, JobFailure, JobId, JobOwner, JobQueue, JobReply, NewJob};
use store::{Command, Condition, Expiry, Transaction, Value, View};

/// The type of the jobs that write files.
pub const EXPORT_JOB: &str = "research.export";

/// How long a file and its link last.
const KEPT_MS: u64 = 86_400_000;

/// Files of a user at the same time.
const FILES_MAX: usize = 20;

/// The largest file, and its parts. Each part fits into one message.
const FILE_BYTES_MAX: usize = 64 << 20;
const PART_BYTES: usize = 384 << 10;

/// The status of an export.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ExportStatus {
    /// Its job waits or runs.
    Pending,
    /// The file can be read.
    Completed,
    /// It could not be written.
    Failed,
}

/// A file that is written in the background.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StoredExport {
    /// Its id.
    pub id: RecordId<Self>,
    /// Its status.
    pub status: ExportStatus,
    /// The name of the file; null until it is written.
    pub name: Option<String>,
    /// Its media type.
    pub media_type: Option<String>,
    /// Its size.
    pub bytes: usize,
    /// How many parts it has.
    pub parts: usize,
    /// Why it has failed.
    pub error: Option<String>,
    /// When it is deleted.
    pub expires_at: Time,
    /// The secret that grants access to it: a part of the link.
    pub key: String,
}

/// What a job has to write, and for whom.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Order {
    file: StoredExport,
    request: ExportRequest,
    subject: Option<String>,
    reader: Option<String>,
    is_admin: bool,
    /// Who has asked for it, for the audit log.
    #[serde(default)]
    caller: AuditCaller,
    /// The job that writes the file. If it ends before that, the export has failed.
    #[serde(default)]
    job: Option<JobId>,
}

impl Record for Order {
    const KIND: &'static str = "export";
    const PREFIX: &'static str = "exp";
    const SEALED: bool = true;
}

impl Record for StoredExport {
    const KIND: &'static str = "export";
    const PREFIX: &'static str = "exp";
}

#[derive(Serialize, Deserialize)]
struct Payload {
    export: RecordId<StoredExport>,
}

/// The files of the workspace that are written in the background. Clones share them.
#[derive(Clone, Debug)]
pub struct StoredExports {
    exports: Exports,
    queue: Option<JobQueue>,
}

fn part_key(id: RecordId<StoredExport>, part: usize) -> String {
    format!("research:export-part:{}:{part:06}", id.digits())
}

impl StoredExports {
    pub(crate) fn new(exports: Exports, queue: Option<JobQueue>) -> Self {
        // The only worker must not wait behind the other requests of a user.
        Self { exports: Exports { readers: BlockingPool::new(1, 1), ..exports }, queue }
    }

    fn records(&self) -> &RecordStore {
        &self.exports.analytics.hypotheses.records
    }

    /// Requests a file.
    ///
    /// # Errors
    /// If there is no queue, the format is unknown, or the caller has too many files.
    pub async fn start(&self, actor: &Actor, request: ExportRequest) -> Result<StoredExport, ResearchError> {
        let (queue, records) = (self.queue.as_ref().ok_or(ResearchError::NoJobs)?, self.records());
        let own = records::index("exports-by", &records::name(actor.subject.as_deref().unwrap_or_default()));
        let has_room = |view: &View, own: &str| match view.count(own.as_bytes()) {
            ..FILES_MAX => Ok(()),
            _ => Err(ResearchError::Conflict(format!(
                "there are {FILES_MAX} files already: each is deleted a day after it was requested"
            ))),
        };
        has_room(&records.view(), &own)?;
        if let ExportFormat::Plugin(name) = &request.format {
            let known = self.exports.formats();
            if !known.contains(name) {
                let text = format!("\"{name}\" is no format: use {}", known.join(", "));
                return Err(ResearchError::invalid("format", text));
            }
        }
        let (id, until) = (RecordId::generate(), records.store.now_ms() + KEPT_MS);
        let secret = [uuid::Uuid::new_v4().into_bytes(), uuid::Uuid::new_v4().into_bytes()].concat();
        let file = StoredExport {
            id,
            status: ExportStatus::Pending,
            name: None,
            media_type: None,
            bytes: 0,
            parts: 0,
            error: None,
            expires_at: Time(until),
            key: URL_SAFE_NO_PAD.encode(secret),
        };
        let order = Order {
            file: file.clone(),
            request,
            subject: actor.subject.clone(),
            reader: actor.name.clone(),
            is_admin: actor.is_admin,
            caller: actor.caller.clone(),
            job: Some(JobId::generate()),
        };
        let payload = to_raw_value(&Payload { export: id });
        let payload = payload.map_err(|error| ResearchError::invalid("request", error))?;
        let kind = EXPORT_JOB.parse().map_err(|error| ResearchError::invalid("type", error))?;
        let owner = JobOwner { subject: actor.subject.clone(), grants: actor.grants.clone(), scopes: None };
        let job = NewJob {
            id: order.job,
            fairness_key: actor.fairness_key(),
            created_by: actor.name.clone(),
            owner: Some(owner),
            ..NewJob::new(kind, payload)
        };
        let (job, pending) = queue.enqueue_in_commit(job)?;
        let listed = until_at(format!("{own}{}", id.digits()), Value::bytes(&b""[..]), until);
        // Others of the user may have come between.
        let prefix = own.clone();
        let still = Transaction::new(move |view| has_room(view, &prefix).ok().map(|()| Vec::new()));
        let commands =
            vec![Command::Transact(still), records.put_until(records::key(id), &order, until), listed, job];
        if let Err(error) = records::enqueued(records.write(commands).await, pending).await {
            return Err(has_room(&records.view(), &own).err().unwrap_or(error));
        }
        Ok(file)
    }

    /// Handles a job of the type [`EXPORT_JOB`].
    ///
    /// # Errors
    /// If the server stops, or the store fails; the queue tries again.
    pub async fn work(&self, context: JobContext) -> Result<JobReply, JobFailure> {
        let asked = context.payload::<Payload>().ok().map(|payload| payload.export);
        let order = asked.map(|id| existing(self.order(id))).transpose()?.flatten();
        let Some(mut order) = order.filter(|order| order.file.status == ExportStatus::Pending) else {
            return Err(JobFailure::permanent(format!(
                "jobs of the type {EXPORT_JOB} come from research:startExport"
            )));
        };
        let actor = Actor {
            subject: order.subject.clone(),
            name: order.reader.clone(),
            is_admin: order.is_admin,
            caller: order.caller.clone(),
            ..Actor::default()
        };
        let written = tokio::select! {
            written = self.exports.export(&actor, order.request.clone()) => written,
            () = context.cancelled() => return Err(JobFailure::retry("the job was cancelled")),
        };
        let file = &mut order.file;
        match written {
            Ok(made) if made.bytes.len() <= FILE_BYTES_MAX => {
                for (part, bytes) in made.bytes.chunks(PART_BYTES).enumerate() {
                    self.write_part(file, part, bytes).await?;
                }
                (file.status, file.bytes) = (ExportStatus::Completed, made.bytes.len());
                file.parts = made.bytes.len().div_ceil(PART_BYTES);
                (file.name, file.media_type) = (Some(made.name), Some(made.media_type));
            }
            Ok(made) => {
                let text =
                    format!("the file has {} bytes, and at most {FILE_BYTES_MAX} are kept", made.bytes.len());
                (file.status, file.error) = (ExportStatus::Failed, Some(text));
            }
            Err(ResearchError::Store(error)) => return Err(JobFailure::retry(error.to_string())),
            Err(error) => (file.status, file.error) = (ExportStatus::Failed, Some(error.to_string())),
        }
        let until = file.expires_at.0;
        let effects = vec![self.records().put_until(records::key(order.file.id), &order, until)];
        Ok(JobReply { effects, ..JobReply::default() })
    }

    async fn write_part(&self, file: &StoredExport, part: usize, bytes: &[u8]) -> Result<(), ResearchError> {
        let records = self.records();
        let value = match &records.cipher {
            Some(cipher) => cipher.seal(bytes, records.store.now_ms()).into_bytes(),
            None => bytes.to_vec(),
        };
        records.write(vec![until_at(part_key(file.id, part), Value::bytes(value), file.expires_at.0)]).await
    }

    fn order(&self, id: RecordId<StoredExport>) -> Result<Order, ResearchError> {
        let view = self.records().view();
        let found: Option<Order> = self.records().read(records::key(id).as_bytes(), &view)?;
        let mut order = found.ok_or_else(|| ResearchError::NotFound(StoredExport::KIND, id.to_string()))?;
        let job = order.job.filter(|_| order.file.status == ExportStatus::Pending);
        if let Some((error, _)) = job.and_then(|job| JobQueue::failure_in(&view, job)) {
            (order.file.status, order.file.error) = (ExportStatus::Failed, Some(error));
        }
        Ok(order)
    }

    /// Reads the state of a file.
    ///
    /// # Errors
    /// If there is none with this key.
    pub fn get(&self, id: RecordId<StoredExport>, key: &str) -> Result<StoredExport, ResearchError> {
        let file = self.order(id)?.file;
        // Hashes are compared in constant time.
        match blake3::hash(file.key.as_bytes()) == blake3::hash(key.as_bytes()) {
            true => Ok(file),
            false => Err(ResearchError::NotFound(StoredExport::KIND, id.to_string())),
        }
    }

    /// Reads a part of a file, counted from 0.
    ///
    /// # Errors
    /// If there is no such file or part.
    pub fn part(&self, file: &StoredExport, part: usize) -> Result<Vec<u8>, ResearchError> {
        let records = self.records();
        let view = records.view();
        let missing = || ResearchError::NotFound("part", part.to_string());
        let value = view.value(part_key(file.id, part).as_bytes()).ok_or_else(missing)?;
        match &records.cipher {
            None => Ok(value.as_bytes().to_vec()),
            Some(cipher) => {
                let damaged = || ResearchError::Damaged(StoredExport::KIND, file.id.to_string());
                cipher.open(value.as_bytes()).ok_or_else(damaged)
            }
        }
    }
}

fn until_at(key: String, value: Value, at: u64) -> Command {
    Command::Set { key: key.into_bytes().into(), value, condition: Condition::Always, expiry: Expiry::At(at) }
}
