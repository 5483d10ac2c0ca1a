//! The answers of `backups:*`.

answers! {
    BackupEntry {
        name: String,
        /// Milliseconds since the Unix epoch.
        created_at: Option<u64>,
    }
    BackupList {
        /// The directory or bucket.
        to: String,
        /// Seconds between two backups on schedule; 0 if none are made.
        every: u64,
        /// How many are kept.
        keep: u64,
        encrypted: bool,
        backups: Vec<BackupEntry>,
        /// How many there are in all pages.
        total: usize,
    }
    BackupMade {
        name: String,
        /// A universe that is incomplete in it, and was before.
        problem: Option<String>,
    }
    BackupVerified {
        revision: u64,
        keys: u64,
        bytes: u64,
    }
}
