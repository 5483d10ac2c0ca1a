//! API keys: credentials for programs.

use serde_json::json;
use uuid::Uuid;

use super::login::target;
use super::records::{ApiKey, api_key_key, api_keys_of, put_until, read};
use super::{Accounts, PlannedChange, secret};
use crate::audit::{AuditCaller, AuditEntry};
use base::UserId;
use identity::AccountError;
use identity::is_grant;
use store::{Command, Expiry, View};

/// The longest name, in characters, and the most scopes of a key.
const NAME_MAX: usize = 64;
const SCOPES_MAX: usize = 64;

impl Accounts {
    /// Creates an API key for a user. Returns it with its text, which cannot be retrieved again.
    ///
    /// # Errors
    /// If the name or a scope is invalid, or the user has too many keys.
    pub async fn create_api_key(
        &self,
        caller: &AuditCaller,
        user: UserId,
        name: &str,
        scopes: Vec<String>,
        lifetime_ms: Option<u64>,
    ) -> Result<(ApiKey, String), AccountError> {
        check(name, &scopes)?;
        let limit = self.0.options.keys_max;
        let (id, name) = (Uuid::new_v4(), name.to_owned());
        let (text, hash) = secret::generate(secret::KEY, id).ok_or(AccountError::Internal)?;
        self.change(caller, move |me, view| {
            let owner = me.user_in(view, user)?;
            if me.keys_in(view, user)?.len() >= limit {
                return Err(AccountError::TooMany { what: "API keys per user", limit });
            }
            let created_at = me.now_ms();
            let expires_at = lifetime_ms.map_or(0, |ms| created_at.saturating_add(ms));
            let key = ApiKey { id, user, name, hash, scopes, created_at, expires_at };
            let expiry = if expires_at == 0 { Expiry::Never } else { Expiry::At(expires_at) };
            let commands = vec![
                put_until(api_key_key(id), &key, expiry),
                put_until(listed_key(user, id), &json!(key.name), expiry),
            ];
            let entry = AuditEntry::done("key.create", format!("{} key:{}", target(&owner), id.simple()));
            let entry = entry.with_change(None, Some(json!(key.about())));
            Ok(PlannedChange { entry, commands, result: (key, text) })
        })
        .await
    }

    /// The API keys of a user.
    ///
    /// # Errors
    /// If a stored record is unreadable.
    pub fn user_api_keys(&self, user: UserId) -> Result<Vec<ApiKey>, AccountError> {
        self.keys_in(&self.view(), user)
    }

    /// Whether an API key exists: it was not revoked, and has not expired.
    pub fn has_api_key(&self, id: Uuid) -> bool {
        self.view().get(&api_key_key(id)).is_some()
    }

    fn keys_in(&self, view: &View, user: UserId) -> Result<Vec<ApiKey>, AccountError> {
        let list = api_keys_of(user);
        let ids = view.prefix(list.as_bytes()).map(|(key, _)| String::from_utf8_lossy(&key[list.len()..]));
        let ids: Vec<Uuid> = ids.filter_map(|id| id.parse().ok()).collect();
        let keys = ids.into_iter().map(|id| Ok(read::<ApiKey>(view, &api_key_key(id))?.0));
        let keys = keys.collect::<Result<Vec<_>, AccountError>>()?;
        Ok(keys.into_iter().flatten().collect())
    }

    /// Revokes an API key of a user, or all of them if `id` is `None`. It is rejected at once, in
    /// open sessions too.
    ///
    /// # Errors
    /// If the user has no such key.
    pub async fn revoke_api_key(
        &self,
        caller: &AuditCaller,
        user: UserId,
        id: Option<Uuid>,
    ) -> Result<(), AccountError> {
        self.change(caller, move |me, view| {
            let owner = me.user_in(view, user)?;
            let mut keys = me.keys_in(view, user)?;
            keys.retain(|key| id.is_none_or(|id| key.id == id));
            if id.is_some() && keys.is_empty() {
                return Err(AccountError::NotFound("API key"));
            }
            let places = keys.iter().flat_map(|key| [api_key_key(key.id), listed_key(user, key.id)]);
            let commands = places.map(Command::delete).collect();
            let (which, before) = match id {
                Some(id) => (format!("key:{}", id.simple()), keys.first().map(|key| json!(key.about()))),
                None => ("keys".to_owned(), Some(json!({ "keys": keys.len() }))),
            };
            let entry = AuditEntry::done("key.revoke", format!("{} {which}", target(&owner)));
            Ok(PlannedChange { entry: entry.with_change(before, None), commands, result: () })
        })
        .await
    }
}

/// The store key of an API key in the list of its owner.
fn listed_key(user: UserId, id: Uuid) -> Vec<u8> {
    format!("{}{}", api_keys_of(user), id.simple()).into_bytes()
}

fn check(name: &str, scopes: &[String]) -> Result<(), AccountError> {
    if name.is_empty() || name.chars().count() > NAME_MAX || name.chars().any(char::is_control) {
        return Err(AccountError::Invalid("name", format!("must have 1 to {NAME_MAX} characters")));
    }
    if scopes.is_empty() || scopes.len() > SCOPES_MAX {
        let text = format!("must be 1 to {SCOPES_MAX} permissions; \"*\" means all that you have");
        return Err(AccountError::Invalid("scopes", text));
    }
    match scopes.iter().find(|scope| !is_grant(scope)) {
        Some(wrong) => {
            let wrong: String = wrong.chars().take(128).collect();
            let text = format!("\"{wrong}\" is not a permission: write namespace:action, namespace:* or *");
            Err(AccountError::Invalid("scopes", text))
        }
        None => Ok(()),
    }
}
