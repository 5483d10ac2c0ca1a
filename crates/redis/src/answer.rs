//! Writes responses of the Redis protocol.

use store::{CommandError, StoreError};

/// A buffer of responses, and the protocol version in which they are written.
#[derive(Clone, Debug)]
pub(super) struct ResponseBuffer {
    pub(super) bytes: Vec<u8>,
    /// Version 3; otherwise 2.
    pub(super) resp3: bool,
}

impl ResponseBuffer {
    pub(super) fn new(resp3: bool) -> Self {
        Self { bytes: Vec::new(), resp3 }
    }

    pub(super) fn ok(&mut self) {
        self.simple("OK");
    }

    pub(super) fn simple(&mut self, text: &str) {
        self.line(b'+', text.as_bytes());
    }

    /// Writes an error: its code in capitals, a space, and text. Line breaks in it become spaces.
    pub(super) fn error(&mut self, text: &str) {
        self.bytes.push(b'-');
        self.bytes.extend(text.bytes().map(|byte| if byte == b'\r' || byte == b'\n' { b' ' } else { byte }));
        self.bytes.extend_from_slice(b"\r\n");
    }

    pub(super) fn integer(&mut self, number: i64) {
        self.number(b':', number);
    }

    pub(super) fn bulk(&mut self, bytes: &[u8]) {
        self.number(b'$', bytes.len() as i64);
        self.bytes.extend_from_slice(bytes);
        self.bytes.extend_from_slice(b"\r\n");
    }

    pub(super) fn nil(&mut self) {
        self.bytes.extend_from_slice(if self.resp3 { b"_\r\n" } else { b"$-1\r\n" });
    }

    pub(super) fn nil_array(&mut self) {
        self.bytes.extend_from_slice(if self.resp3 { b"_\r\n" } else { b"*-1\r\n" });
    }

    pub(super) fn bulk_or_nil(&mut self, bytes: Option<&[u8]>) {
        match bytes {
            Some(bytes) => self.bulk(bytes),
            None => self.nil(),
        }
    }

    /// Begins an array; `length` elements must follow.
    pub(super) fn array(&mut self, length: usize) {
        self.number(b'*', length as i64);
    }

    /// Begins a message that answers no request; `length` elements must follow.
    pub(super) fn push(&mut self, length: usize) {
        self.number(if self.resp3 { b'>' } else { b'*' }, length as i64);
    }

    /// Begins a map; `length` pairs must follow. In version 2 it is an array of keys and values.
    pub(super) fn map(&mut self, length: usize) {
        if self.resp3 {
            self.number(b'%', length as i64);
        } else {
            self.array(2 * length);
        }
    }

    /// Writes an error of the store.
    pub(super) fn store_error(&mut self, error: &StoreError) {
        match error {
            StoreError::DiskFull(_) | StoreError::Broken(_) => self.error(&format!("MISCONF {error}")),
            // `redis-cli -c` and clients of Redis Cluster go there by themselves.
            StoreError::NotLeader { leader: Some(address) } => self.error(&format!("MOVED 0 {address}")),
            // Many clients try again by themselves.
            StoreError::NotLeader { leader: None } => self.error(&format!("TRYAGAIN {error}")),
            StoreError::OutcomeUnknown => self.error(&format!("UNCERTAIN {error}")),
            StoreError::Refused(refusal) => self.refusal(refusal),
            StoreError::Closed | StoreError::Snapshot(_) => self.error(&format!("ERR {error}")),
        }
    }

    /// Writes why a command was refused.
    pub(super) fn refusal(&mut self, refusal: &CommandError) {
        match refusal {
            CommandError::NotANumber => self.error("ERR value is not an integer or out of range"),
            CommandError::Overflow => self.error("ERR increment or decrement would overflow"),
            CommandError::Quota { .. } => self.error(&format!("OOM {refusal}")),
            CommandError::DiskNearlyFull | CommandError::DeletionTooLarge => {
                self.error(&format!("MISCONF {refusal}"))
            }
            // Clients know the beginning.
            CommandError::ValueLength { .. } => {
                self.error(&format!(
                    "ERR string exceeds maximum allowed size (proto-max-bulk-len): {refusal}"
                ));
            }
            CommandError::KeyLength { .. }
            | CommandError::CommitLength { .. }
            | CommandError::CommitBytes { .. }
            | CommandError::Declined => {
                self.error(&format!("ERR {refusal}"));
            }
        }
    }

    fn number(&mut self, kind: u8, number: i64) {
        self.line(kind, itoa::Buffer::new().format(number).as_bytes());
    }

    fn line(&mut self, kind: u8, text: &[u8]) {
        self.bytes.push(kind);
        self.bytes.extend_from_slice(text);
        self.bytes.extend_from_slice(b"\r\n");
    }
}
