//! Key prefixes that are reserved for the server: accounts, roles, the audit log, sessions, jobs
//! and so on.
//!
//! All other keys belong to the application: those below `kv:`, and whatever else clients of the
//! port write. This list decides which keys clients without administrator rights can access, and
//! which ones FLUSHALL deletes.

use std::sync::Arc;

use super::state::{Page, View};
use super::value::{Key, StoreEntry};

/// The reserved prefixes. A module that stores new kinds of keys adds its prefix here. None is a
/// prefix of another.
pub const RESERVED: [&str; 14] = [
    "audit:",
    "auth:",
    "cluster:",
    "job:",
    "notify:",
    "plugins:",
    "proxy:",
    "queue:",
    "rate:",
    "rbac:",
    "research:",
    "session:",
    "topic:",
    "universe:",
];

/// Whether a key is reserved for the server.
pub fn is_reserved(key: &[u8]) -> bool {
    family(key).is_some()
}

fn family(key: &[u8]) -> Option<&'static str> {
    RESERVED.into_iter().find(|family| key.starts_with(family.as_bytes()))
}

/// Returns the reserved prefixes, in the form that [`super::Command::Clear`] takes.
pub fn reserved() -> Arc<[Key]> {
    RESERVED.iter().map(|family| Key::from(family.as_bytes())).collect()
}

/// The set of keys that a client can access.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Keyspace {
    /// All keys, including reserved ones.
    Everything,
    /// The keys of the application.
    Application,
}

impl Keyspace {
    /// Whether a key belongs to it.
    pub fn has(self, key: &[u8]) -> bool {
        self == Self::Everything || !is_reserved(key)
    }

    /// Returns the number of keys.
    pub fn len(self, view: &View) -> usize {
        match self {
            Self::Everything => view.len(),
            Self::Application => {
                let reserved = RESERVED.iter().map(|family| view.count(family.as_bytes())).sum();
                view.len().saturating_sub(reserved)
            }
        }
    }

    /// Returns the number of keys with an expiry time.
    pub fn expiring_len(self, view: &View) -> usize {
        match self {
            Self::Everything => view.expiring_len(),
            Self::Application => view.expiring_len() - view.reserved_expiring_len(),
        }
    }

    /// Iterates over the keys that begin with `prefix`, in order.
    pub fn prefix<'a>(
        self,
        view: &'a View,
        prefix: &[u8],
    ) -> impl Iterator<Item = (&'a [u8], &'a StoreEntry)> {
        view.prefix(prefix).filter(move |(key, _)| self.has(key))
    }

    /// Returns a page of the keys that begin with `prefix`, from `start` on: at most `limit` keys,
    /// and no more once their size exceeds `bytes`. Reserved prefixes are skipped without visiting
    /// their keys.
    pub fn page(self, view: &View, prefix: &[u8], start: &[u8], limit: usize, bytes: usize) -> Page {
        if self == Self::Everything {
            return view.page(prefix, start, limit, bytes);
        }
        let (mut entries, mut taken) = (Vec::new(), 0);
        let mut at = start.max(prefix).to_vec();
        'families: loop {
            let from = at.clone();
            for (key, entry) in view.range_from(&from) {
                if let Some(family) = family(key) {
                    at = after(family);
                    continue 'families;
                }
                if !key.starts_with(prefix) {
                    return Page { entries, next: None };
                }
                if entries.len() == limit || taken > bytes {
                    return Page { entries, next: Some(key.to_vec()) };
                }
                taken += key.len() + entry.value.len();
                entries.push((key.to_vec(), entry.clone()));
            }
            return Page { entries, next: None };
        }
    }
}

/// Returns the first key after a reserved prefix.
fn after(family: &str) -> Vec<u8> {
    let mut key = family.as_bytes().to_vec();
    // Each prefix ends in a colon.
    if let Some(last) = key.last_mut() {
        *last += 1;
    }
    key
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserved_prefixes_are_disjoint_and_end_in_a_colon() {
        for family in RESERVED {
            assert!(family.ends_with(':') && family.len() > 1, "{family}");
            let others = RESERVED.iter().filter(|other| other.starts_with(family));
            assert_eq!(others.count(), 1, "{family} is the beginning of another");
            assert!(!after(family).starts_with(family.as_bytes()));
        }
        assert!(!is_reserved(b"kv:auth:user:1") && !is_reserved(b"author") && is_reserved(b"auth:user:1"));
    }
}
