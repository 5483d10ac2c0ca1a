//! The principal: the authenticated caller of a request, with its permissions.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::keys::KeyEpoch;
use super::permission::{covers, grants};
use base::UserId;

/// The caller of a request, and what it may do.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Principal {
    name: Option<Box<str>>,
    /// Its grants, before scopes restrict them.
    permissions: Arc<[String]>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    account: Option<Box<Account>>,
}

/// The account of a principal, and the credential that authenticated it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Account {
    /// The user.
    pub user: UserId,
    /// Its roles. The principal holds what they grant.
    pub roles: Arc<[String]>,
    /// Scopes of the credential: they restrict what the roles grant; `None` is no restriction.
    pub scopes: Option<Arc<[String]>>,
    /// The verified credential.
    pub proof: Proof,
}

/// The verified credential of an account.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Proof {
    /// An access token.
    Token {
        /// The id of the token.
        jti: Uuid,
        /// The id of the login that it belongs to.
        sid: Uuid,
        /// The user's token generation when it was issued. Logging out everywhere starts a new one.
        generation: u64,
        /// The epoch of the key that has signed it.
        #[serde(default, skip_serializing_if = "KeyEpoch::is_first")]
        key_epoch: KeyEpoch,
        /// Expiry time of the token, in milliseconds since the Unix epoch.
        expires_at: u64,
    },
    /// An API key.
    Key {
        /// The id of the key.
        id: Uuid,
        /// Expiry time of the key, in milliseconds since the Unix epoch; 0 is never.
        expires_at: u64,
    },
}

impl Proof {
    /// Expiry time, in milliseconds since the Unix epoch; `None` is never.
    pub fn expires_at(&self) -> Option<u64> {
        match self {
            Self::Token { expires_at, .. } | Self::Key { expires_at, .. } => {
                Some(*expires_at).filter(|at| *at != 0)
            }
        }
    }
}

impl Principal {
    /// An anonymous caller without permissions.
    pub fn anonymous() -> Self {
        Self::default()
    }

    /// An anonymous caller with the permissions that everyone has.
    pub fn anonymous_with(permissions: Arc<[String]>) -> Self {
        Self { permissions, ..Self::default() }
    }

    /// A named caller without an account. Permissions are names like `chat:send`, `chat:*` for a
    /// namespace, or `*` for all.
    pub fn named(name: impl Into<String>, permissions: impl IntoIterator<Item = String>) -> Self {
        Self { name: Some(name.into().into()), permissions: permissions.into_iter().collect(), account: None }
    }

    /// A caller with an account.
    pub fn of_account(name: &str, permissions: Arc<[String]>, account: Account) -> Self {
        Self { name: Some(name.into()), permissions, account: Some(Box::new(account)) }
    }

    /// The name; `None` if it is anonymous.
    pub fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    /// The account, if it has one.
    pub fn account(&self) -> Option<&Account> {
        self.account.as_deref()
    }

    /// The user of the account, if it has one.
    pub fn user(&self) -> Option<UserId> {
        self.account.as_ref().map(|account| account.user)
    }

    /// Its subject in tokens: the id of its account, or its name.
    pub fn subject(&self) -> Option<String> {
        self.user().map(|user| user.to_string()).or_else(|| self.name.as_deref().map(str::to_owned))
    }

    /// Its grants, before scopes restrict them.
    pub fn permissions(&self) -> &[String] {
        &self.permissions
    }

    /// Its effective grants: the intersection of its permissions and its scopes.
    pub fn grants(&self) -> Vec<String> {
        let Some(scopes) = self.account.as_ref().and_then(|account| account.scopes.as_deref()) else {
            return self.permissions.to_vec();
        };
        // A grant and a scope are either nested or disjoint.
        let both = |grant: &String, scope: &String| match covers(grant, scope) {
            true => Some(scope.clone()),
            false => covers(scope, grant).then(|| grant.clone()),
        };
        let pairs = self.permissions.iter().flat_map(|grant| scopes.iter().map(move |scope| (grant, scope)));
        let mut grants: Vec<String> = pairs.filter_map(|(grant, scope)| both(grant, scope)).collect();
        grants.sort_unstable();
        grants.dedup();
        grants
    }

    /// Whether both are the same caller, regardless of their permissions. Two accounts that had the
    /// same name one after the other are different callers.
    pub fn is_same(&self, other: &Self) -> bool {
        self.name == other.name && self.user() == other.user()
    }

    /// The id of its login or API key. A refresh keeps it, a new password does not.
    pub fn login(&self) -> Option<Uuid> {
        let (Proof::Token { sid: id, .. } | Proof::Key { id, .. }) = self.account()?.proof;
        Some(id)
    }

    /// Whether both are the same caller by the same login or API key, or both anonymous.
    pub fn is_same_login(&self, other: &Self) -> bool {
        self.is_same(other) && self.login() == other.login()
    }

    /// Whether it has a permission.
    pub fn has_permission(&self, permission: &str) -> bool {
        let scopes = self.account.as_ref().and_then(|account| account.scopes.as_deref());
        let within = |grant: &String| grants(grant, permission);
        self.permissions.iter().any(within) && scopes.is_none_or(|scopes| scopes.iter().any(within))
    }
}

impl Principal {
    /// Whether it may give a grant to others: nobody can grant more than they have.
    pub fn covers(&self, grant: &str) -> bool {
        let scopes = self.account.as_ref().and_then(|account| account.scopes.as_deref());
        let within = |mine: &String| covers(mine, grant);
        self.permissions.iter().any(within) && scopes.is_none_or(|scopes| scopes.iter().any(within))
    }

    /// Whether it lacks something that it had `before`: its name, a role, a permission or a scope.
    /// A login or a new token loses nothing.
    pub fn has_lost_rights(&self, before: &Self) -> bool {
        if !self.is_same(before) {
            return before.name.is_some();
        }
        let keeps_account = self.account().zip(before.account()).is_none_or(|(now, then)| now.includes(then));
        !keeps_account || !before.grants().iter().all(|grant| self.covers(grant))
    }
}

impl Account {
    /// Whether it has all roles and scopes of another. Access rules may ask for those directly.
    fn includes(&self, other: &Self) -> bool {
        let has_scopes = self.scopes.as_deref().is_none_or(|mine| {
            let is_covered = |scope: &String| mine.iter().any(|it| covers(it, scope));
            other.scopes.as_deref().is_some_and(|others| others.iter().all(is_covered))
        });
        has_scopes && other.roles.iter().all(|role| self.roles.contains(role))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rights_are_lost_with_a_name_a_role_a_permission_or_a_scope() {
        let list = |text: &str| text.split_whitespace().map(str::to_owned).collect::<Arc<[String]>>();
        let user = UserId::generate();
        let ann = |roles, permissions, scopes: Option<&str>| {
            let proof = Proof::Key { id: Uuid::new_v4(), expires_at: 0 };
            let account = Account { user, roles: list(roles), scopes: scopes.map(list), proof };
            Principal::of_account("ann", list(permissions), account)
        };
        let before = ann("user", "kv:get", Some("kv:get chat:*"));
        for same_or_more in [ann("user", "kv:get", Some("kv:* chat:*")), ann("staff user", "kv:*", None)] {
            assert!(!same_or_more.has_lost_rights(&before), "{same_or_more:?}");
        }
        let fewer = [ann("", "kv:get", None), ann("user", "", None), ann("user", "kv:get", Some("kv:get"))];
        for less in fewer.into_iter().chain([Principal::anonymous(), Principal::named("bob", ["*".into()])]) {
            assert!(less.has_lost_rights(&before), "{less:?}");
        }
        let everyone = Principal::anonymous_with(list("job:create"));
        assert!(!before.has_lost_rights(&everyone) && Principal::anonymous().has_lost_rights(&everyone));
    }

    #[test]
    fn somebody_may_what_was_granted() {
        let ann = Principal::named("ann", ["chat:*".to_owned(), "kv:get".to_owned()]);
        assert!(
            ann.has_permission("chat:send") && ann.has_permission("kv:get") && !ann.has_permission("kv:set")
        );
        assert!(!Principal::anonymous().has_permission("chat:send"));
        assert!(Principal::anonymous_with(["demo:*".to_owned()].into()).has_permission("demo:echo"));
    }

    #[test]
    fn scopes_take_away_and_never_add() {
        let of = |scopes: &[&str]| {
            let scopes: Vec<String> = scopes.iter().map(|scope| (*scope).to_owned()).collect();
            let account = Account {
                user: UserId::generate(),
                roles: ["user".to_owned()].into(),
                scopes: Some(scopes.into()),
                proof: Proof::Key { id: Uuid::nil(), expires_at: 0 },
            };
            Principal::of_account("ann", ["kv:*".to_owned()].into(), account)
        };
        assert!(of(&["kv:get"]).has_permission("kv:get") && !of(&["kv:get"]).has_permission("kv:set"));
        assert!(!of(&["admin:*"]).has_permission("job:create"), "what the roles do not grant");
        assert!(of(&["admin:*"]).has_permission("kv:set") && !of(&[]).has_permission("kv:get"));
        assert_eq!(of(&["kv:get", "job:*", "*"]).grants(), ["kv:*", "kv:get"]);
        assert!(of(&["job:*"]).grants().is_empty() && of(&["admin:*"]).grants() == ["kv:*"]);
    }

    #[test]
    fn it_is_read_back_as_it_was_written() {
        let account = Account {
            user: UserId::generate(),
            roles: ["user".to_owned()].into(),
            scopes: None,
            proof: Proof::Token {
                jti: Uuid::nil(),
                sid: Uuid::nil(),
                generation: 3,
                key_epoch: KeyEpoch::default(),
                expires_at: 9,
            },
        };
        let ann = Principal::of_account("ann", ["kv:get".to_owned()].into(), account);
        for principal in [ann, Principal::anonymous()] {
            let text = serde_json::to_string(&principal).unwrap();
            assert_eq!(serde_json::from_str::<Principal>(&text).unwrap(), principal);
        }
    }
}
