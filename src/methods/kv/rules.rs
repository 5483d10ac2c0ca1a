//! Access rules for keys by namespace, checked in addition to the permissions of the methods.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::super::options::KvOptions;
use super::SPACE;
use identity::Principal;
use protocol::ErrorCode;
use session::dispatch::MethodError;
use store::{Page, View};

/// The access rules of a namespace: of all keys that begin with its name and a colon. Each rule is
/// one of: nobody; everyone (all who may call the methods); users (all who have a username); owner
/// (the next part of the key, up to another colon, must be the caller's username); permission (the
/// caller needs kv:read:NAME or kv:write:NAME). Callers with the permission kv:any can access all
/// keys.
#[derive(Clone, Default, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct KvNamespaceOptions {
    /// Who may read, list and watch the keys.
    pub read: KvAccess,
    /// Who may set, delete and increment the keys.
    pub write: KvAccess,
}

/// Who may access the keys of a namespace.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum KvAccess {
    /// Only callers with the permission kv:any.
    #[default]
    Nobody,
    /// All callers who may call the methods.
    Everyone,
    /// All callers with a username.
    Users,
    /// The user whose name is the next part of the key.
    Owner,
    /// Callers with the permission for this namespace.
    Permission,
}

/// The kind of access to a key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::methods) enum KeyAction {
    Read,
    Write,
}

impl KeyAction {
    fn as_str(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
        }
    }
}

/// Shortens a key for an error message.
fn shortened(key: &str) -> String {
    key.chars().take(128).collect()
}

/// The permission to access all keys, whatever the rules are.
pub(super) const ANY: &str = "kv:any";

/// The access rules by namespace.
#[derive(Clone, Debug)]
pub(in crate::methods) struct KeyRules(BTreeMap<String, KvNamespaceOptions>);

impl KeyRules {
    pub(in crate::methods) fn new(options: &KvOptions) -> Self {
        // Without permission checks there are no owners to protect from each other.
        Self(if options.everyone { BTreeMap::new() } else { options.namespaces.clone() })
    }

    /// Finds the rules for a key: the longest matching namespace, its rules, and the rest of the
    /// key.
    fn of<'a>(&'a self, key: &'a str) -> Option<(&'a str, &'a KvNamespaceOptions, &'a str)> {
        let fitting = self.0.iter().filter_map(|(name, rules)| {
            let rest = key.strip_prefix(name.as_str())?.strip_prefix(':')?;
            Some((name.as_str(), rules, rest))
        });
        fitting.max_by_key(|(name, ..)| name.len())
    }

    fn judge(&self, principal: &Principal, key: &str, action: KeyAction) -> Result<(), Option<String>> {
        let Some((name, rules, rest)) = self.of(key) else { return Ok(()) };
        let access = match action {
            KeyAction::Read => rules.read,
            KeyAction::Write => rules.write,
        };
        let permission = || format!("kv:{}:{name}", action.as_str());
        let fits = match access {
            KvAccess::Everyone => true,
            KvAccess::Nobody => false,
            KvAccess::Users => principal.name().is_some(),
            KvAccess::Owner => {
                let owner = rest.split(':').next().unwrap_or_default();
                !owner.is_empty() && principal.name() == Some(owner)
            }
            KvAccess::Permission => principal.has_permission(&permission()),
        };
        match fits || principal.has_permission(ANY) {
            true => Ok(()),
            false => Err((access == KvAccess::Permission).then(permission)),
        }
    }

    /// Checks that a caller may access a key.
    ///
    /// # Errors
    /// If the key is empty, or the caller may not access it.
    pub(in crate::methods) fn check(
        &self,
        principal: &Principal,
        key: &str,
        action: KeyAction,
    ) -> Result<(), MethodError> {
        if key.is_empty() {
            return Err(MethodError::invalid(["/key: is empty"]));
        }
        self.judge(principal, key, action).map_err(|missing| {
            let text = format!("You may not {} \"{}\": see kv.namespaces", action.as_str(), shortened(key));
            let details = json!({ "key": key, "permission": missing.as_deref().unwrap_or(ANY) });
            MethodError::of(ErrorCode::PermissionDenied, text).with_details(&details)
        })
    }

    /// Whether a caller may read a key, given as it is in the store.
    pub(super) fn may_read(&self, principal: &Principal, stored: &[u8]) -> bool {
        self.may(principal, stored, KeyAction::Read)
    }

    /// Whether a caller may access a key, given as it is in the store.
    pub(in crate::methods) fn may(&self, principal: &Principal, stored: &[u8], action: KeyAction) -> bool {
        if self.0.is_empty() {
            return true;
        }
        let key = stored.strip_prefix(SPACE.as_bytes()).unwrap_or(stored);
        self.judge(principal, &String::from_utf8_lossy(key), action).is_ok()
    }

    /// Returns at most `limit` entries with `prefix`, from `start` on, that the caller may read.
    /// Skips whole namespaces of other users, and never uses an unreadable key as cursor.
    pub(super) fn page(
        &self,
        principal: &Principal,
        view: &View,
        [prefix, start]: [&[u8]; 2],
        limit: usize,
    ) -> Page {
        if self.0.is_empty() {
            return view.page(prefix, start, limit, usize::MAX);
        }
        let (mut entries, mut from) = (Vec::new(), Some(start.max(prefix).to_vec()));
        while let Some(at) = from.take() {
            for (key, entry) in view.range_from(&at).take_while(|(key, _)| key.starts_with(prefix)) {
                if !self.may_read(principal, key) {
                    from = Some(self.next_readable(principal, key));
                    break;
                }
                if entries.len() == limit {
                    return Page { entries, next: Some(key.to_vec()) };
                }
                entries.push((key.to_vec(), entry.clone()));
            }
        }
        Page { entries, next: None }
    }

    /// Returns what follows `prefix` in the names that the caller may read, up to the next colon:
    /// folders, and keys that end there. At most `limit` of them, and where the next ones begin.
    /// Does not visit what is in a folder.
    pub(super) fn folders(
        &self,
        principal: &Principal,
        view: &View,
        [prefix, start]: [&[u8]; 2],
        limit: usize,
    ) -> (Vec<Folder>, Option<Vec<u8>>) {
        // A caller who may not read everything does not learn how much there is.
        let counts = self.0.is_empty() || principal.has_permission(ANY);
        let (mut found, mut from) = (Vec::new(), start.max(prefix).to_vec());
        loop {
            let next = view.range_from(&from).next().filter(|(key, _)| key.starts_with(prefix));
            let Some((key, _)) = next else { return (found, None) };
            if !self.may_read(principal, key) {
                from = self.next_readable(principal, key);
                continue;
            }
            if found.len() == limit {
                return (found, Some(key.to_vec()));
            }
            let end = key[prefix.len()..].iter().position(|byte| *byte == b':');
            match end.map(|end| &key[..=prefix.len() + end]) {
                Some(name) => {
                    let keys = counts.then(|| view.count(name));
                    found.push(Folder { name: name.to_vec(), is_key: false, keys });
                    // The semicolon is the character after the colon.
                    from = [&name[..name.len() - 1], b";"].concat();
                }
                None => {
                    found.push(Folder { name: key.to_vec(), is_key: true, keys: None });
                    from = [key, b"\0"].concat();
                }
            }
        }
    }

    /// Returns the first key after an unreadable one that could be readable. All keys of a
    /// namespace have the same rule, except those of nested ones; with the rule `owner`, only the
    /// caller's own keys match.
    fn next_readable(&self, principal: &Principal, stored: &[u8]) -> Vec<u8> {
        let next_key = || [stored, b"\0"].concat();
        let key = String::from_utf8_lossy(stored.strip_prefix(SPACE.as_bytes()).unwrap_or(stored));
        let Some((name, rules, _)) = self.of(&key) else { return next_key() };
        let inside = format!("{name}:");
        let place = |text: String| [SPACE.as_bytes(), text.as_bytes()].concat();
        let own = principal.name().filter(|_| rules.read == KvAccess::Owner);
        let own = own.into_iter().flat_map(|own| [format!("{inside}{own}"), format!("{inside}{own}:")]);
        let nested =
            self.0.keys().filter(|other| other.starts_with(&inside)).map(|other| format!("{other}:"));
        let ahead = own.chain(nested).map(place).filter(|start| start.as_slice() > stored).min();
        // The semicolon is the character after the colon, so this is the end of the namespace.
        ahead.unwrap_or_else(|| place(format!("{name};")))
    }
}

/// A part of the names of keys.
pub(super) struct Folder {
    /// The name up to here, as it is in the store. That of a folder ends with a colon.
    pub(super) name: Vec<u8>,
    /// Whether it is a whole key.
    pub(super) is_key: bool,
    /// How many keys begin with it.
    pub(super) keys: Option<usize>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_rule_admits_whom_it_says() {
        let rule = |read, write| KvNamespaceOptions { read, write };
        let mut options = KvOptions::default();
        options.namespaces.insert("news".into(), rule(KvAccess::Everyone, KvAccess::Permission));
        options.namespaces.insert("news:inner".into(), rule(KvAccess::Users, KvAccess::Nobody));
        let rules = KeyRules::new(&options);
        let ann = Principal::named("ann", ["kv:write:news".to_owned()]);
        let (root, nobody) = (Principal::named("root", ["*".to_owned()]), Principal::anonymous());
        let may = |principal: &Principal, key: &str| {
            let may = |action| rules.check(principal, key, action).is_ok();
            (may(KeyAction::Read), may(KeyAction::Write))
        };
        assert_eq!(may(&nobody, "anything"), (true, true), "there is no rule for it");
        assert_eq!(may(&nobody, "news:1"), (true, false));
        assert_eq!(may(&ann, "news:1"), (true, true));
        assert_eq!(may(&nobody, "news:inner:1"), (false, false), "the longest name counts");
        assert_eq!(may(&ann, "news:inner:1"), (true, false));
        assert_eq!(may(&root, "news:inner:1"), (true, true));
        for (key, mine) in [
            ("user:ann", true),
            ("user:ann:x", true),
            ("user:bob:x", false),
            ("user:", false),
            ("user:annie", false),
        ] {
            assert_eq!(may(&ann, key), (mine, mine), "{key}");
            assert_eq!(may(&nobody, key), (false, false), "{key}");
            assert_eq!(may(&root, key), (true, true), "{key}");
        }
    }

    #[test]
    fn a_scan_jumps_from_an_unreadable_key_to_the_next_nested_namespace() {
        let mut options = KvOptions::default();
        for (name, read) in
            [("a", KvAccess::Owner), ("a:open", KvAccess::Everyone), ("a:x", KvAccess::Nobody)]
        {
            options.namespaces.insert(name.into(), KvNamespaceOptions { read, write: KvAccess::Nobody });
        }
        let (rules, ann) = (KeyRules::new(&options), Principal::named("ann", []));
        for (key, next) in
            [("a:1", "a:ann"), ("a:bob", "a:open:"), ("a:p", "a:x:"), ("a:x:1", "a:x;"), ("a:y", "a;")]
        {
            let [key, next] = [key, next].map(|it| format!("{SPACE}{it}").into_bytes());
            assert_eq!(rules.next_readable(&ann, &key), next);
        }
    }
}
