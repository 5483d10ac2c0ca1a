//! The key ring: the signing keys of tokens, kept in the store and shared by all processes that use
//! it. Each process watches the keys, so a rotation takes effect everywhere at once.

use std::sync::Arc;

use arc_swap::ArcSwap;
use parking_lot::Mutex;

use super::accounts::ACCESS_HONOURED_MAX;
use super::error::KeyRingError;
use super::options::TokenOptions;
use base::{Clock, DurationOption, Secret};
use identity::{
    AccessClaims, IssuedToken, KeyEpoch, StateClaims, StateToken, StateTokens, TokenError, TokenIssueError,
    TokenKey, TokenKeySet, TokenKeySummary,
};
use store::{AtomicCommit, Check, Command, CommitOutcome, Condition, Expiry, Key, Store, Value, View};

/// The store key of the token keys.
const KEY: &[u8] = b"auth:token-keys";

/// The store key to which unreadable token keys are moved.
const DAMAGED_KEY: &[u8] = b"auth:damaged-token-keys";

/// How often a rotation is tried if concurrent ones conflict.
const TRIES: usize = 8;

/// Issues and verifies tokens. Clones share one ring.
#[derive(Clone, Debug)]
pub struct KeyRing {
    store: Store,
    keys: Arc<ArcSwap<TokenKeySet>>,
    /// Held from reading the keys to replacing `keys`, so that revoked ones cannot come back.
    reloading: Arc<Mutex<()>>,
    /// The version of the stored keys at the last [`KeyRing::catch_up`].
    version: u64,
    options: TokenOptions,
    /// The keys of the configuration, in front of those of the store.
    shared: Arc<[TokenKey]>,
    clock: Clock,
}

impl KeyRing {
    /// Opens the key ring of a store, and creates the first key if there is none.
    ///
    /// # Errors
    /// If the first key cannot be written.
    pub async fn open(store: &Store, options: &TokenOptions) -> Result<Self, KeyRingError> {
        if let Err(error) = read(&store.view()) {
            set_aside(store, &error).await?;
        }
        let ring = Self::read_only(store, options);
        if ring.keys.load().signing().is_none() {
            ring.rotate().await?;
        } else {
            ring.rotate_if_due().await;
        }
        if !ring.shared.is_empty()
            && let Err(error) = ring.retire_stored().await
        {
            tracing::warn!(%error, "the stored signing key stays valid beside tokens.key until the next start");
        }
        Ok(ring)
    }

    /// Opens the key ring without writing, to verify tokens on any node of a cluster.
    pub fn read_only(store: &Store, options: &TokenOptions) -> Self {
        identity::install_signatures();
        let (keys, version) = read(&store.view()).unwrap_or_default();
        let secrets = [&options.key, &options.previous_key].map(Secret::reveal);
        let shared: Arc<[TokenKey]> =
            secrets.into_iter().filter(|secret| !secret.is_empty()).map(TokenKey::shared).collect();
        let keys = Arc::new(ArcSwap::from_pointee(keys.behind(&shared)));
        let (options, clock) = (options.clone(), store.clock().clone());
        Self { store: store.clone(), keys, reloading: Arc::default(), version, options, shared, clock }
    }

    /// Reads the stored keys again if they have changed, for all clones.
    pub fn catch_up(&mut self) {
        let version = self.store.view().get(KEY).map_or(0, |entry| entry.version);
        if std::mem::replace(&mut self.version, version) != version {
            self.reload();
        }
    }

    /// Lets the stored signing key expire. Behind `tokens.key`, no rotation would ever end it.
    async fn retire_stored(&self) -> Result<(), KeyRingError> {
        let (mut keys, version) = read(&self.store.view())?;
        if keys.signing().is_some_and(|key| key.ends_at.is_none()) {
            keys.retire(self.clock.now_ms(), self.grace_ms());
            let outcome = self.store.commit(replacing(&keys, version)?).await?;
            if !matches!(outcome, CommitOutcome::Done { .. }) {
                return Err(KeyRingError::Refused("the store has not taken the change".into()));
            }
            self.reload();
        }
        Ok(())
    }

    /// Issues an access token, and returns it with the epoch of its key.
    pub(super) fn issue_access(&self, claims: &AccessClaims) -> Option<(String, KeyEpoch)> {
        let keys = self.keys.load();
        Some((keys.issue_access(claims)?, keys.epoch()))
    }

    /// Verifies an access token, and returns its claims with the epoch of its key.
    pub(super) fn verify_access(&self, token: &str) -> Result<(AccessClaims, KeyEpoch), TokenError> {
        let keys = self.keys.load();
        Ok((keys.verify_access(token, self.clock.now_ms())?, keys.epoch()))
    }

    /// How long a replaced key stays valid: as long as any token that it has signed.
    fn grace_ms(&self) -> u64 {
        self.options.lifetime.as_ms().max(ACCESS_HONOURED_MAX.as_ms())
    }

    /// Describes the keys without their secrets, the signing key first.
    pub fn about(&self) -> Vec<TokenKeySummary> {
        self.keys.load().about()
    }

    /// Rotates the signing key. The previous keys stay valid for the tokens that they have signed.
    ///
    /// # Errors
    /// If `tokens.key` is set, or the store cannot write the new key.
    pub async fn rotate(&self) -> Result<TokenKeySummary, KeyRingError> {
        let key = self.add_key(|keys, key| keys.rotate(key, self.clock.now_ms(), self.grace_ms())).await?;
        tracing::info!(kid = key.kid, "the signing key of tokens was rotated");
        Ok(key)
    }

    /// Replaces all keys by a new one, after a leak: their tokens are invalid at once. Sessions end
    /// at the next start; on a running server, call `Session::end_if_keys_revoked` for each, as the
    /// method `token:revokeKeys` does.
    ///
    /// # Errors
    /// As [`KeyRing::rotate`].
    pub async fn revoke(&self) -> Result<TokenKeySummary, KeyRingError> {
        let key = self.add_key(TokenKeySet::revoke).await?;
        tracing::warn!(kid = key.kid, "the signing keys of tokens were revoked and replaced");
        Ok(key)
    }

    /// Generates a key, lets `add` make it the signing key, and stores the result.
    async fn add_key(
        &self,
        add: impl Fn(&mut TokenKeySet, TokenKey),
    ) -> Result<TokenKeySummary, KeyRingError> {
        if !self.shared.is_empty() {
            return Err(KeyRingError::Configured);
        }
        for _ in 0..TRIES {
            let (mut keys, version) = read(&self.store.view())?;
            if version == 0 {
                // The store was cleared. The epoch must not begin again.
                keys = TokenKeySet::clone(&self.keys.load());
            }
            let mut secret = [0; 32];
            getrandom::fill(&mut secret).map_err(|_| KeyRingError::Random)?;
            add(&mut keys, TokenKey::new(secret, self.clock.now_ms()));
            match self.store.commit(replacing(&keys, version)?).await? {
                CommitOutcome::Done { .. } => {
                    self.reload();
                    return Ok(keys.about().swap_remove(0));
                }
                CommitOutcome::Conflict { .. } => {}
                CommitOutcome::Refused { refusal, .. } => {
                    return Err(KeyRingError::Refused(refusal.to_string()));
                }
            }
        }
        Err(KeyRingError::Refused("concurrent rotations kept conflicting".into()))
    }

    /// Follows key changes by other processes, and rotates the signing key when it is due. Returns
    /// when the store closes.
    pub async fn run_maintenance(self) {
        loop {
            let Ok(mut watch) = self.store.watch(KEY, None) else { return };
            self.reload();
            loop {
                tokio::select! {
                    changed = watch.next() => match changed {
                        Ok(_) => self.reload(),
                        Err(_) => break,
                    },
                    () = tokio::time::sleep(DurationOption::secs(60).get()) => self.rotate_if_due().await,
                }
            }
            tokio::time::sleep(DurationOption::secs(1).get()).await;
        }
    }

    fn reload(&self) {
        let _reloading = self.reloading.lock();
        match read(&self.store.view()) {
            // The store was cleared: issued tokens stay valid while this process lives.
            Ok((keys, _)) if keys.signing().is_none() => {}
            Ok((keys, _)) => self.keys.store(Arc::new(keys.behind(&self.shared))),
            Err(error) => {
                tracing::error!(%error, "the stored token keys are unreadable; keeping the old ones")
            }
        }
    }

    async fn rotate_if_due(&self) {
        if self.is_due()
            && let Err(error) = self.rotate().await
        {
            tracing::warn!(%error, "the signing key of tokens is due for rotation, which failed");
        }
    }

    fn is_due(&self) -> bool {
        let (keys, age) = (self.keys.load(), self.options.key_rotation.as_ms());
        let is_old = |key: &TokenKey| age > 0 && self.clock.now_ms() >= key.created_at.saturating_add(age);
        self.shared.is_empty() && keys.signing().is_none_or(|key| key.ends_at.is_some() || is_old(key))
    }
}

/// Moves unreadable keys aside, so that new ones are created. All tokens issued before become
/// invalid, and all users have to log in again.
async fn set_aside(store: &Store, error: &KeyRingError) -> Result<(), KeyRingError> {
    tracing::error!(%error, "unreadable token keys were moved to auth:damaged-token-keys; all users must log in again");
    let Some(value) = store.view().value(KEY).cloned() else { return Ok(()) };
    let commands = vec![Command::set(DAMAGED_KEY, value), Command::delete(KEY)];
    store.commit(AtomicCommit { commands, ..AtomicCommit::default() }).await?;
    Ok(())
}

/// Reads the keys from a version of the store, with the version of their entry.
fn read(view: &View) -> Result<(TokenKeySet, u64), KeyRingError> {
    let Some(entry) = view.get(KEY) else { return Ok((TokenKeySet::default(), 0)) };
    let keys = serde_json::from_slice(entry.value.as_bytes()).map_err(KeyRingError::Damaged)?;
    Ok((keys, entry.version))
}

impl StateTokens for KeyRing {
    fn issue(&self, token: &StateToken) -> Result<IssuedToken, TokenIssueError> {
        // The key must not be replaced and gone before the token expires.
        let usual_s = self.options.lifetime.as_ms() / 1_000;
        let lifetime_s = token.lifetime_s.map_or(usual_s, |wanted| wanted.min(self.grace_ms() / 1_000));
        let bytes_max = self.options.bytes_max.0;
        self.keys.load().issue_state(token, self.clock.now_ms(), lifetime_s, bytes_max)
    }

    fn verify(&self, token: &str) -> Result<StateClaims, TokenError> {
        // URLs and headers may carry anything; nothing longer than an issued token is parsed.
        if token.len() > self.options.bytes_max.0 {
            return Err(TokenError::Invalid);
        }
        self.keys.load().verify_state(token, self.clock.now_ms())
    }

    fn lifetime_ms(&self) -> u64 {
        self.grace_ms()
    }

    fn key_epoch(&self) -> KeyEpoch {
        self.keys.load().epoch()
    }
}

/// The commit that writes the keys unless they have changed meanwhile (compare-and-swap).
fn replacing(keys: &TokenKeySet, version: u64) -> Result<AtomicCommit, KeyRingError> {
    let key: Key = KEY.into();
    let value = Value::json(serde_json::to_vec(keys).map_err(KeyRingError::Damaged)?);
    let checks = vec![Check { key: Arc::clone(&key), condition: Condition::IfVersion(version) }];
    let commands = vec![Command::Set { key, value, condition: Condition::Always, expiry: Expiry::Never }];
    Ok(AtomicCommit { checks, commands, keep_going: false })
}
