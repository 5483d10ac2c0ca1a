//! A client that has authenticated with an account.

use std::time::{Duration, Instant};

use accounts::Accounts;
use identity::{AccountError, Principal};

/// The permission to use the port, which gives access to all keys, those of the server included.
const PERMISSION: &str = "atlas:access";

/// How often the permissions of the account are checked again.
const PERMISSION_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// A client with an account.
#[derive(Debug)]
pub(super) struct AccountLogin {
    principal: Principal,
    checked_at: Instant,
}

impl AccountLogin {
    /// Authenticates by an API key. If a user name is given, it has to be that of the account.
    /// Access tokens are refused: with a forged one, a thief could read each new signing key here.
    pub(super) fn of(accounts: &Accounts, name: Option<&[u8]>, shown: &[u8]) -> Option<Self> {
        let shown = std::str::from_utf8(shown).ok()?;
        let principal = accounts.authenticate_api_key(shown).ok()?;
        let named = |name: &[u8]| principal.name().is_some_and(|it| it.as_bytes().eq_ignore_ascii_case(name));
        let fits = name.is_none_or(named) && principal.has_permission(PERMISSION);
        fits.then(|| Self { principal, checked_at: Instant::now() })
    }

    /// The name of the account.
    pub(super) fn name(&self) -> Option<&str> {
        self.principal.name()
    }

    /// Whether the account still has the permission.
    pub(super) fn still_permitted(&mut self, accounts: &Accounts) -> bool {
        if self.checked_at.elapsed() < PERMISSION_CHECK_INTERVAL {
            return true;
        }
        self.checked_at = Instant::now();
        match accounts.revalidate(&self.principal, 0) {
            Ok(principal) => {
                self.principal = principal;
                self.principal.has_permission(PERMISSION)
            }
            Err(AccountError::Store(_)) => true,
            Err(_) => false,
        }
    }
}
