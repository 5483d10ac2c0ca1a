//! The answers of `backups:*`.

use serde::Deserialize;

answers! {
    #[derive(Deserialize)]
    BackupEntry {
        name: String,
        /// Milliseconds since the Unix epoch.
        created_at: Option<u64>,
        /// Whether `backup.keep` never deletes it, because it is of another history of the store.
        #[serde(default)]
        unmanaged: bool,
    }
    #[derive(Deserialize)]
    BackupList {
        /// The directory or bucket.
        to: String,
        /// Seconds between two backups on schedule; 0 if none are made.
        every: u64,
        /// How many are kept, besides the unmanaged ones.
        keep: u64,
        encrypted: bool,
        backups: Vec<BackupEntry>,
        /// How many there are in all pages.
        total: usize,
    }
    #[derive(Deserialize)]
    BackupMade {
        name: String,
        /// A universe that is incomplete in the backup, as it already was in the store.
        problem: Option<String>,
    }
    #[derive(Deserialize)]
    BackupVerified {
        revision: u64,
        keys: u64,
        bytes: u64,
    }
}
