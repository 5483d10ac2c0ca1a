//! The operations on universes, one file for each kind. Each is a method of the engine and is
//! atomic: it happens as a whole or not at all.

mod create;
mod edit;
mod history;
mod keys;
mod merging;
mod restore;

pub use create::CreateRequest;
pub use edit::{FileChange, UpdateResult};
pub use history::{CommitInsight, CommitResult};
pub use merging::{MergeRequest, MergeResult};
