//! `auth:*`, `users:*`, `roles:*`, `audit:*`: accounts, for their owners and for administrators.

mod admin;
mod audit_log;
mod auth;
mod credential_queues;
mod keys;
mod pending_logout;
mod roles;

use std::future::Future;
use std::sync::Arc;

use schemars::JsonSchema;
use serde::de::DeserializeOwned;

use self::credential_queues::CredentialQueues;
use super::namespace::Register;
use crate::api::Signature;
use accounts::{Accounts, AuditCaller, AuditEntry, AuditLog, Requirement, User, UserSummary};
use identity::{Account, Proof};
use protocol::ErrorCode;
use research::Research;
use session::dispatch::{Context, IntoReply, MethodError, MethodOptions, RegistryBuilder};

/// The dependencies of the account methods.
#[derive(Clone, Debug)]
struct AccountDeps {
    accounts: Accounts,
    research: Option<Arc<Research>>,
    credentials: Arc<CredentialQueues>,
    /// The permission of the method that has these dependencies.
    permission: Option<&'static str>,
}

/// Registers methods that share their dependencies and their permission.
struct AccountMethods<'a> {
    to: &'a mut RegistryBuilder,
    deps: &'a AccountDeps,
    permission: Option<&'static str>,
}

impl AccountMethods<'_> {
    fn method<P, R, F, Fut>(&mut self, signature: Signature<P, R>, options: MethodOptions, run: F)
    where
        P: DeserializeOwned + JsonSchema + Send + 'static,
        R: IntoReply + JsonSchema + 'static,
        F: Fn(Context, AccountDeps, P) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<R, MethodError>> + Send + 'static,
    {
        let mut options = options.with_schema_of::<P>().with_secret_payload();
        options.permission = self.permission.map(str::to_owned);
        let deps = AccountDeps { permission: self.permission, ..self.deps.clone() };
        self.to.handle(signature, options, move |ctx: Context, params: P| run(ctx, deps.clone(), params));
    }
}

pub(super) fn add(to: &mut RegistryBuilder, accounts: &Accounts, research: Option<&Research>) {
    let research = research.cloned().map(Arc::new);
    let deps =
        AccountDeps { accounts: accounts.clone(), research, credentials: Arc::default(), permission: None };
    let mut space = AccountMethods { to, deps: &deps, permission: None };
    auth::add(&mut space);
    keys::add(&mut space);
    admin::add(&mut space);
    roles::add(&mut space);
    audit_log::add(&mut space);
}

/// Describes the caller for the audit log.
pub(super) fn caller_of(ctx: &Context) -> AuditCaller {
    AuditCaller {
        address: ctx.starling().address(),
        face: ctx.starling().transport().as_str().into(),
        request_id: Some(ctx.request_id().to_string()),
        ..AuditCaller::of(&ctx.principal())
    }
}

/// [`audit_before`] for an action of another namespace, if accounts are enabled.
pub(super) async fn audit(
    accounts: Option<&Accounts>,
    ctx: &Context,
    entry: AuditEntry,
) -> Result<(), MethodError> {
    let Some(accounts) = accounts else { return Ok(()) };
    audit_before(accounts.audit(), ctx, entry).await
}

/// Records an action that is about to be taken. A revocation may pass it while it waits: it is
/// refused then, and recorded as failed.
pub(super) async fn audit_before(
    log: &AuditLog,
    ctx: &Context,
    entry: AuditEntry,
) -> Result<(), MethodError> {
    let (waiting, (refuse, mut refusal)) = (ctx.clone(), tokio::sync::oneshot::channel());
    let entry = move || {
        let permitted = waiting.recheck_account().map_err(|error| refuse.send(error));
        AuditEntry { done: entry.done && permitted.is_ok(), ..entry }
    };
    log.record_with(&caller_of(ctx), entry).await.map_err(|error| super::errors::store(&error))?;
    refusal.try_recv().map_or(Ok(()), Err)
}

/// Records a change that was made. A failure is only logged, or the caller would repeat the change.
pub(super) async fn audit_afterwards(accounts: Option<&Accounts>, ctx: &Context, entry: AuditEntry) {
    if let Some(accounts) = accounts
        && let Err(error) = accounts.audit().record(&caller_of(ctx), entry).await
    {
        tracing::error!(%error, method = ctx.method(), "a change was not recorded in the audit log");
    }
}

/// Returns the account of the caller.
fn account_of(ctx: &Context) -> Result<Account, MethodError> {
    ctx.principal().account().cloned().ok_or_else(|| ErrorCode::Unauthenticated.into())
}

/// Returns the account of a caller who has logged in. API keys are not accepted.
fn login_of(ctx: &Context) -> Result<Account, MethodError> {
    let account = account_of(ctx)?;
    match account.proof {
        Proof::Token { .. } => Ok(account),
        Proof::Key { .. } => {
            Err(MethodError::of(ErrorCode::PermissionDenied, "An API key may not do this; log in"))
        }
    }
}

impl AccountDeps {
    /// The accounts, for a change that needs the permission of the method and `more`.
    fn authorized(
        &self,
        ctx: &Context,
        more: impl IntoIterator<Item = Requirement>,
    ) -> Result<Accounts, MethodError> {
        let of_method = self.permission.map(|it| Requirement::Permission(it.to_owned()));
        Ok(self.accounts.on_behalf_of(&ctx.principal(), of_method.into_iter().chain(more).collect())?)
    }

    /// Finds a user by name or id.
    fn user(&self, text: &str) -> Result<User, MethodError> {
        Ok(self.accounts.find_user(text)?)
    }

    /// Returns the public data of a user.
    fn about(&self, user: &User) -> Result<UserSummary, MethodError> {
        Ok(self.accounts.describe_user(user)?)
    }
}

/// Returns the permission that a method needs, if any, and the one that suffices for the caller's
/// own data.
fn permissions_of(ctx: &Context, method: &str) -> Result<[Option<String>; 2], MethodError> {
    let methods = ctx.starling().server().registry.public();
    let found = methods
        .into_iter()
        .find(|it| it.name() == method)
        .ok_or_else(|| MethodError::of(ErrorCode::MethodNotFound, format!("Method {method} not found")))?;
    let MethodOptions { permission, own_permission, .. } = found.options();
    Ok([permission.clone(), own_permission.clone().filter(|_| permission.is_some())])
}
