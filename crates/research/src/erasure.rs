//! Erasure of the personal data of a deleted account.

use crate::{Research, profiles, records, runs};
use store::{Command, View};

impl Research {
    /// Returns the commands that delete the profile and the webhooks of an account. Notifications
    /// and deliveries expire. Projects, hypotheses and comments stay: others may build on them.
    pub fn erasure_of(&self, view: &View, subject: &str) -> Vec<Command> {
        let webhooks =
            self.webhooks.all(view).into_iter().filter(|it| it.user_id.as_deref() == Some(subject));
        let keys = webhooks.map(|it| records::key(it.id)).chain([profiles::profile_key(subject)]);
        let index = runs::algorithms_index(subject);
        let algorithms = view.prefix(index.as_bytes()).map(|(key, _)| key.to_vec());
        keys.map(String::into_bytes).chain(algorithms).map(Command::delete).collect()
    }
}
