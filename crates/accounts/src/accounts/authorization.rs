//! Authorization of a change at the time of its commit. A change can wait long for a password hash
//! or the disk, and its caller may lose the right to it meanwhile (a TOCTOU race).

use std::sync::Arc;

use base::UserId;
use identity::{AccountError, Principal};

use super::Accounts;

/// Permissions that a caller must have. Nobody may grant or manage more than they have themselves.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Requirement {
    /// This permission, which may end with a wildcard.
    Permission(String),
    /// The permissions of the role with this name, if it exists.
    Role(String),
    /// The permissions of all roles of this user.
    User(UserId),
}

/// A caller, and what its change requires.
#[derive(Debug)]
pub(super) struct Authorization {
    principal: Principal,
    requirements: Vec<Requirement>,
}

impl Accounts {
    /// Returns a handle that changes accounts only while the credential of `principal` is not
    /// revoked and meets the requirements. Both are checked now, and again in each commit.
    ///
    /// # Errors
    /// If the credential is revoked, or a permission is missing.
    pub fn on_behalf_of(
        &self,
        principal: &Principal,
        requirements: Vec<Requirement>,
    ) -> Result<Self, AccountError> {
        let authorization = Authorization { principal: principal.clone(), requirements };
        let accounts = Self(Arc::clone(&self.0), Some(Arc::new(authorization)));
        accounts.check_authorization()?;
        Ok(accounts)
    }

    /// Stops checking, to complete a change whose first commit was authorized.
    pub(super) fn drop_authorization(&mut self) {
        self.1 = None;
    }

    pub(super) fn check_authorization(&self) -> Result<(), AccountError> {
        let Some(Authorization { principal, requirements }) = self.1.as_deref() else { return Ok(()) };
        // A token that has merely expired since the request was admitted still counts.
        let current = principal.account().map(|_| self.revalidate(principal, u64::MAX)).transpose()?;
        requirements
            .iter()
            .try_for_each(|it| self.check_requirement(current.as_ref().unwrap_or(principal), it))
    }

    fn check_requirement(
        &self,
        principal: &Principal,
        requirement: &Requirement,
    ) -> Result<(), AccountError> {
        let check = |part| self.check_requirement(principal, &part);
        match requirement {
            Requirement::Permission(permission) if principal.covers(permission) => Ok(()),
            Requirement::Permission(missing) => Err(AccountError::PermissionDenied(missing.clone())),
            Requirement::Role(name) => {
                let permissions = self.role_in(&self.view(), name)?.into_iter().flat_map(|it| it.permissions);
                permissions.map(Requirement::Permission).try_for_each(check)
            }
            Requirement::User(user) => {
                self.roles_of(*user)?.into_iter().map(Requirement::Role).try_for_each(check)
            }
        }
    }
}
