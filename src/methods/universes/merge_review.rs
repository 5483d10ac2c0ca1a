//! Lets plugins decide about the writes of a merge into main. Those are computed on the writer,
//! which cannot wait for a plugin. So a first attempt only collects them, and the next one goes
//! through if it comes to the same writes.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;

use super::super::kv::guard;
use plugins::{Plugins, StoreCommand};
use session::dispatch::{Context, MethodError};
use store::{Command, Expiry, Key, Value};
use universes::ReviewWrites;

/// The decisions of plugins about one merge.
#[derive(Default)]
pub(super) struct MergeReview(Arc<Mutex<Decisions>>);

#[derive(Default)]
struct Decisions {
    /// The commands of the last attempt, if one of them was not decided.
    open: Vec<Command>,
    allowed: HashMap<Key, AllowedWrite>,
}

struct AllowedWrite {
    proposed: Option<(Value, Expiry)>,
    /// The value to write: a plugin may have replaced it.
    decided: Option<Value>,
    shown: Option<StoreCommand>,
}

/// What a command sets; `None` for a deletion.
fn written(command: &Command) -> Option<(Value, Expiry)> {
    match command {
        Command::Set { value, expiry, .. } => Some((value.clone(), *expiry)),
        _ => None,
    }
}

impl Decisions {
    fn about(&self, command: &Command) -> Option<&AllowedWrite> {
        self.allowed.get(command.key()?).filter(|allowed| allowed.proposed == written(command))
    }

    fn apply(&mut self, commands: &mut Vec<Command>) -> bool {
        if !commands.iter().all(|command| self.about(command).is_some()) {
            self.open = std::mem::take(commands);
            return false;
        }
        for command in commands {
            let decided = self.about(command).and_then(|allowed| allowed.decided.clone());
            if let (Command::Set { value, .. }, Some(decided)) = (command, decided) {
                *value = decided;
            }
        }
        true
    }
}

impl MergeReview {
    /// Accepts the writes that plugins have allowed, and collects the others.
    pub(super) fn reviewer(&self, plugins: &Plugins) -> ReviewWrites {
        let (decisions, is_needed) = (Arc::clone(&self.0), plugins.see_commands());
        Arc::new(move |commands| !is_needed || decisions.lock().apply(commands))
    }

    /// Asks about the writes that the last attempt has collected. Returns whether there were any.
    pub(super) async fn ask(
        &self,
        plugins: &Plugins,
        ctx: &Context,
        now_ms: u64,
    ) -> Result<bool, MethodError> {
        let open = std::mem::take(&mut self.0.lock().open);
        let were_any = !open.is_empty();
        for mut command in open {
            if self.0.lock().about(&command).is_some() {
                continue;
            }
            let proposed = written(&command);
            let shown = guard::before_write(plugins, ctx, &mut command, now_ms).await?;
            ctx.check_deadline()?;
            let allowed =
                AllowedWrite { proposed, decided: written(&command).map(|(value, _)| value), shown };
            self.0.lock().allowed.extend(command.key().map(|key| (key.clone(), allowed)));
        }
        Ok(were_any)
    }

    /// Tells plugins how the merge has ended.
    pub(super) fn report(&self, plugins: &Plugins, succeeded: bool) {
        let allowed = std::mem::take(&mut self.0.lock().allowed);
        for shown in allowed.into_values().filter_map(|allowed| allowed.shown) {
            plugins.command_executed(&shown, succeeded);
        }
    }
}
