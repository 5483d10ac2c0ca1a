//! The arguments of `helios universe`.

use std::path::PathBuf;

use clap::{Subcommand, ValueEnum};

#[derive(Subcommand, Debug)]
pub(super) enum UniverseCommand {
    /// Creates universes and prints their ids.
    Create {
        /// The initial state, a JSON object.
        state: Option<String>,
        /// A display name.
        #[arg(long)]
        name: Option<String>,
        /// The number of universes to create.
        #[arg(long, default_value_t = 1)]
        count: usize,
    },
    /// Forks a universe: creates universes with the same state and prints their ids.
    Fork {
        /// The universe to fork; "main" stands for the application's keys in the key-value store.
        universe: String,
        /// Forks the state of this commit instead of the current state.
        #[arg(long, value_name = "COMMIT")]
        at: Option<String>,
        /// Changes to the state of the new universes, as a JSON Merge Patch.
        #[arg(long, value_name = "JSON")]
        changes: Option<String>,
        /// A display name.
        #[arg(long)]
        name: Option<String>,
        /// The number of forks to create.
        #[arg(long, default_value_t = 1)]
        count: usize,
    },
    /// Lists all universes in the order of their creation.
    List,
    /// Prints the state of a universe, or a part of it.
    Get {
        /// The universe.
        universe: String,
        /// The part to print, as a JSON Pointer.
        #[arg(default_value = "")]
        pointer: String,
        /// Prints the state of this commit instead of the current state.
        #[arg(long, value_name = "COMMIT")]
        at: Option<String>,
    },
    /// Changes the state with a JSON Merge Patch.
    Update {
        /// The universe.
        universe: String,
        /// The patch, a JSON object.
        updates: String,
        /// Replaces the whole state with the given object instead of merging it.
        #[arg(long)]
        replace: bool,
    },
    /// Commits the current state. With --work, the files of a folder are imported first.
    Commit {
        /// The universe.
        universe: String,
        /// The commit message.
        #[arg(short, long, default_value = "")]
        message: String,
        /// Replaces the files of the universe by those of this folder, without .git, .helios and
        /// symbolic links.
        #[arg(long, value_name = "FOLDER")]
        work: Option<PathBuf>,
        /// Also tags the commit with this name. All universes share the names: an existing tag
        /// moves here.
        #[arg(long, value_name = "NAME")]
        tag: Option<String>,
    },
    /// Prints the commits of a universe, the newest first.
    Log {
        /// The universe.
        universe: String,
        /// The maximum number of commits to print.
        #[arg(long, default_value_t = 20)]
        limit: usize,
    },
    /// Prints the differences between two states. The exit code is 1 if they differ.
    Diff {
        /// The universe or commit to compare from.
        from: String,
        /// The universe or commit to compare to.
        to: String,
        /// Also prints the old and new values.
        #[arg(long)]
        values: bool,
    },
    /// Merges universes into one (three-way merge). Conflicts are printed, and the exit code is 1.
    Merge {
        /// The universe to merge into; "main" stands for the application's keys in the key-value
        /// store.
        target: String,
        /// The universes to merge.
        #[arg(required = true)]
        sources: Vec<String>,
        /// How to combine the states.
        #[arg(long, value_enum, default_value_t = StrategyArg::ThreeWay)]
        strategy: StrategyArg,
        /// Which side wins where both have changed the same value. Without it, that is a conflict.
        #[arg(long, value_enum)]
        on_conflict: Option<Side>,
        /// The commit message.
        #[arg(short, long)]
        message: Option<String>,
    },
    /// Resets the state of a universe to that of a commit.
    Restore {
        /// The universe.
        universe: String,
        /// The commit to restore.
        to: String,
    },
    /// Writes the files of a universe into a folder, and its JSON state as state.json.
    Materialize {
        /// The universe.
        universe: String,
        /// Writes the state of this commit instead of the current state.
        #[arg(long, value_name = "COMMIT")]
        at: Option<String>,
        /// The folder to write to. Created if it does not exist.
        #[arg(long, value_name = "FOLDER")]
        out: PathBuf,
    },
    /// Deletes a universe and all its forks.
    Delete {
        /// The universe.
        universe: String,
    },
    /// Collects garbage: removes data that nothing references and commits beyond the given limits.
    /// Needs the permission universe:admin.
    Gc {
        /// How many of the latest commits of each universe to keep. Without it, all.
        #[arg(long, value_name = "NUMBER")]
        commits: Option<usize>,
        /// Keeps commits that are younger than this, such as 7d.
        #[arg(long, value_name = "SPAN")]
        younger_than: Option<String>,
    },
    /// Prints statistics of all universes.
    Stats,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum StrategyArg {
    ThreeWay,
    Theirs,
    Ours,
    Union,
    Replace,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum Side {
    Ours,
    Theirs,
}
