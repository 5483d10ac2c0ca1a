//! The answers of methods of several namespaces.

answers! {
    /// Whether the item existed and was ended.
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
