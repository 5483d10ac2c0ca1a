//! Who performs an operation.

use accounts::AuditCaller;

use crate::error::ResearchError;

/// The caller of an operation.
#[derive(Clone, Debug, Default)]
pub struct Actor {
    /// Its account or name; `None` if it is anonymous.
    pub subject: Option<String>,
    /// The name that others see.
    pub name: Option<String>,
    /// What it may do, for the jobs that it requests.
    pub grants: Vec<String>,
    /// The API key with which it has authenticated.
    pub api_key: Option<uuid::Uuid>,
    /// Whether it may do what only owners may.
    pub is_admin: bool,
    /// The same, for the audit log.
    pub caller: AuditCaller,
}

impl Actor {
    /// The server itself.
    pub fn server() -> Self {
        Self { is_admin: true, caller: AuditCaller::server(), ..Self::default() }
    }

    /// Whether it may change what belongs to an account; what anonymous callers have made belongs
    /// to all of them.
    pub(crate) fn owns(&self, owner: Option<&String>) -> bool {
        self.is_admin || self.subject.as_ref() == owner
    }

    /// The key by which its jobs take turns with those of others. Anonymous callers share one.
    pub(crate) fn fairness_key(&self) -> Option<String> {
        Some(self.subject.clone().unwrap_or_default())
    }

    /// Its subject, for what belongs to a user.
    ///
    /// # Errors
    /// If it is anonymous.
    pub(crate) fn user(&self) -> Result<&str, ResearchError> {
        self.subject.as_deref().ok_or(ResearchError::Anonymous)
    }
}
