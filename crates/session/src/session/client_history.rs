//! The clients that have had a session, by checksums of their names. Without I/O.
//!
//! A client that has lost its session does not know what its successor has received, so it must not
//! get the session back, not from the next process either. The names are secrets, and not stored.

use serde::{Deserialize, Serialize};

/// The current client, and the former ones that are remembered.
const CLIENTS_MAX: usize = 5;

/// Stands for no client, or one without a name.
const NOBODY: u32 = 0;

/// The client that has a session or had it last, followed by those before it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ClientHistory([u32; CLIENTS_MAX]);

impl ClientHistory {
    /// Whether the client of this name has lost the session.
    pub(super) fn is_former(&self, name: &str) -> bool {
        self.0[1..].contains(&checksum(name))
    }

    /// Gives the current client a name. Returns whether that is a change.
    pub(super) fn name(&mut self, name: &str) -> bool {
        std::mem::replace(&mut self.0[0], checksum(name)) != self.0[0]
    }

    /// Gives the session to a client, or to none that has a name. Returns whether that is a change.
    pub(super) fn pass_to(&mut self, name: Option<&str>) -> bool {
        let next = name.map_or(NOBODY, checksum);
        let is_change = self.0[0] != next;
        if is_change && self.0[0] != NOBODY {
            self.0.rotate_right(1);
        }
        self.0[0] = next;
        is_change
    }
}

fn checksum(name: &str) -> u32 {
    crc32c::crc32c(name.as_bytes()).max(NOBODY + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_four_clients_with_a_name_are_former_ones() {
        let mut history = ClientHistory::default();
        assert!(history.name("a") && !history.name("a") && !history.pass_to(Some("a")));
        for name in [Some("b"), None, Some("c"), Some("d"), Some("e"), Some("f")] {
            assert!(history.pass_to(name));
        }
        let former = ["a", "b", "c", "d", "e", "f", ""].map(|name| history.is_former(name));
        assert_eq!(former, [false, true, true, true, true, false, false]);
    }
}
