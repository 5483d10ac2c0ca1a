//! The answers of methods of several namespaces.

answers! {
    /// Whether something was there and has ended.
    Ended {
        ended: bool,
    }
    /// The operation was successful.
    Done {
        /// Always true.
        ok: bool,
    }
    Deleted {
        deleted: bool,
    }
}

/// The answer of an operation that has nothing else to say.
pub(crate) const DONE: Done = Done { ok: true };
