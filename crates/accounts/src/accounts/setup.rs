//! The first administrator, created by the configuration or with a code that the server prints.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use parking_lot::Mutex;
use subtle::ConstantTimeEq;

use super::super::audit::AuditCaller;
use super::Accounts;
use super::records::{bootstrap_key, put};
use identity::AccountError;

/// The code that allows to create the first administrator, once. Clones share it.
#[derive(Clone, Default, Debug)]
pub(super) struct SetupCode(Arc<Mutex<Option<String>>>);

impl SetupCode {
    fn generate(&self) {
        let mut random = [0; 16];
        let filled = getrandom::fill(&mut random).is_ok();
        *self.0.lock() = filled.then(|| URL_SAFE_NO_PAD.encode(random));
    }

    /// Takes the code if it is this one: nobody else can use it meanwhile.
    fn take(&self, code: &str) -> Option<String> {
        let mut kept = self.0.lock();
        let fits = kept.as_ref().is_some_and(|kept| kept.as_bytes().ct_eq(code.as_bytes()).into());
        if fits { kept.take() } else { None }
    }
}

impl Accounts {
    /// Makes a code if there is no administrator.
    pub(super) fn prepare_setup(&self) -> Result<(), AccountError> {
        if !self.has_admin(&self.view())? {
            self.0.setup.generate();
        }
        Ok(())
    }

    /// Creates the administrator of the configuration, once for each name: one that was deleted
    /// does not return with the next start or leader. Returns whether it was created.
    ///
    /// # Errors
    /// If the name or the password is invalid, or the store cannot write the user.
    pub async fn bootstrap_admin(&self, name: &str, password: &str) -> Result<bool, AccountError> {
        let key = bootstrap_key(name);
        if self.view().get(&key).is_some() {
            if matches!(self.user_by_name(name), Ok(None)) {
                tracing::info!(user = name, "the first administrator was deleted, and is not created again");
            }
            return Ok(false);
        }
        let is_new = self.ensure_admin(&AuditCaller::server(), name, password).await?;
        if !matches!(self.0.store.run(put(key, &true)).await, Ok(Ok(_))) {
            tracing::warn!(
                user = name,
                "the store takes no writes: if this user is deleted, the next start creates it again"
            );
        }
        Ok(is_new)
    }

    /// The code with which the first administrator can be created; `None` if there is one.
    pub fn setup_code(&self) -> Option<String> {
        self.0.setup.0.lock().clone().filter(|_| !self.has_admin(&self.view()).unwrap_or(true))
    }

    /// Creates the first administrator.
    ///
    /// # Errors
    /// If the code is wrong or was used, there is an administrator, or the name or the password is
    /// invalid.
    pub async fn set_up(
        &self,
        caller: &AuditCaller,
        code: &str,
        name: &str,
        password: &str,
    ) -> Result<(), AccountError> {
        let code = self.0.setup.take(code).ok_or(AccountError::WrongCredentials)?;
        if self.has_admin(&self.view())? {
            return Err(AccountError::Conflict("there is an administrator already"));
        }
        match self.ensure_admin(caller, name, password).await {
            Ok(true) => Ok(()),
            made => {
                // Another name or password may succeed.
                *self.0.setup.0.lock() = Some(code);
                made.and(Err(AccountError::NameTaken))
            }
        }
    }
}
