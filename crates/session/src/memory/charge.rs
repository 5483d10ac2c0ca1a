//! Memory that another layer holds for a connection.

use std::sync::Weak;

use crate::link::Link;

/// Bytes that count for a connection and `connections.memory_max` until this is dropped. The
/// default counts for none.
#[derive(Debug, Default)]
pub struct MemoryCharge {
    link: Weak<Link>,
    bytes: usize,
}

impl MemoryCharge {
    pub(crate) fn new(link: Weak<Link>, bytes: usize) -> Self {
        let mut charge = Self { link, bytes: 0 };
        charge.set(bytes);
        charge
    }

    /// Creates another charge for the same connection.
    #[must_use]
    pub fn another(&self, bytes: usize) -> Self {
        Self::new(self.link.clone(), bytes)
    }

    /// The bytes of this charge.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Changes the bytes of this charge.
    pub fn set(&mut self, bytes: usize) {
        let before = std::mem::replace(&mut self.bytes, bytes);
        if before != bytes
            && let Some(link) = self.link.upgrade()
        {
            link.change_charge(before, bytes);
        }
    }
}

impl Drop for MemoryCharge {
    fn drop(&mut self) {
        self.set(0);
    }
}
