//! `auth:*`: registration, login, token refresh and logout.

use std::sync::Arc;

use super::credential_queues::CredentialChange;
use super::pending_logout::PendingLogout;
use super::{AccountDeps, AccountMethods, account_of, caller_of, login_of, permissions_of};
use crate::api::{
    self, AuthAuthenticateParams, AuthChangePasswordParams, AuthExplainParams, AuthRefreshParams,
    AuthRevokeParams, AuthSetupParams, Credentials, DONE, Done, EmptyParams, Explanation, Me, Registered,
    Tokens,
};
use crate::methods::sessions::save_session;
use accounts::LoginResult;
use identity::Principal;
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError, MethodOptions, Transport};

pub(super) fn add(to: &mut AccountMethods<'_>) {
    let about = |text: &str| MethodOptions::described(text);
    let secret = |text: &str| about(text).with_secret_answer();
    to.method(api::AUTH_REGISTER, about("Creates an account."), register);
    let text =
        "Creates the first administrator, with the code that the server prints when it starts without one.";
    to.method(api::AUTH_SETUP, about(text).run_to_completion(), setup);
    to.method(
        api::AUTH_LOGIN,
        secret("Logs in and returns tokens. Over a WebSocket, the session then belongs to the account."),
        login,
    );
    to.method(
        api::AUTH_REFRESH,
        secret("Exchanges a refresh token for new tokens. Each refresh token can be used once."),
        refresh,
    );
    let text = "Authenticates the session with an access token or an API key.";
    to.method(api::AUTH_AUTHENTICATE, about(text).idempotent().with_session(), authenticate);
    to.method(
        api::AUTH_ME,
        about("Returns the account of the caller, with its roles and permissions.").read_only(),
        me,
    );
    to.method(api::AUTH_LOGOUT, about("Logs out: ends the current login.").run_to_completion(), logout);
    to.method(api::AUTH_LOGOUT_ALL, about("Ends all logins of the caller.").run_to_completion(), logout_all);
    let text = "Ends the login of a token, whoever the caller is. Succeeds if it has ended before.";
    to.method(api::AUTH_REVOKE, about(text).idempotent().run_to_completion(), revoke);
    let text = "Changes the password of the caller and ends all its other logins.";
    to.method(api::AUTH_CHANGE_PASSWORD, secret(text).run_to_completion(), change_password);
    to.method(
        api::AUTH_EXPLAIN,
        about("Explains why a user may or may not call a method.").read_only(),
        explain,
    );
}

async fn register(ctx: Context, deps: AccountDeps, params: Credentials) -> Result<Registered, MethodError> {
    let made = deps.accounts.register(&caller_of(&ctx), &params.username, &params.password).await;
    let user = made?;
    Ok(Registered { user_id: user.id.to_string(), username: user.username })
}

async fn setup(ctx: Context, deps: AccountDeps, params: AuthSetupParams) -> Result<Done, MethodError> {
    let AuthSetupParams { code, username, password } = &params;
    deps.accounts.set_up(&caller_of(&ctx), code, username, password).await?;
    Ok(DONE)
}

async fn login(ctx: Context, deps: AccountDeps, params: Credentials) -> Result<Tokens, MethodError> {
    let change = begin_change(&ctx, &deps).await?;
    // Checked before the login creates anything that would have to be undone.
    if has_session(&ctx)
        && owner(&ctx).name().is_some_and(|name| !name.eq_ignore_ascii_case(&params.username))
    {
        return Err(session_taken());
    }
    let logged_in = deps.accounts.login(&caller_of(&ctx), &params.username, &params.password).await?;
    check_current(&change)?;
    bind_session(&ctx, &logged_in.principal)?;
    Ok(tokens(logged_in))
}

async fn refresh(ctx: Context, deps: AccountDeps, params: AuthRefreshParams) -> Result<Tokens, MethodError> {
    let change = begin_change(&ctx, &deps).await?;
    let before = owner(&ctx);
    let mine = before.user().filter(|_| has_session(&ctx));
    let key = params.idempotency_key.as_deref();
    let logged_in = deps.accounts.refresh(&caller_of(&ctx), &params.refresh_token, key, mine).await?;
    check_current(&change)?;
    if mine.is_some() {
        // A session that has logged out meanwhile stays so, or its own logout would close it.
        rebind_session(&ctx, &before, &logged_in.principal)?;
    } else {
        bind_session(&ctx, &logged_in.principal)?;
    }
    Ok(tokens(logged_in))
}

async fn authenticate(
    ctx: Context,
    deps: AccountDeps,
    params: AuthAuthenticateParams,
) -> Result<Me, MethodError> {
    let _change = begin_change(&ctx, &deps).await?;
    let principal = match (&params.access_token, &params.api_key) {
        (Some(token), None) => deps.accounts.authenticate_token(token)?,
        (None, Some(key)) => deps.accounts.authenticate_api_key(key)?,
        _ => return Err(MethodError::invalid(["payload: give either accessToken or apiKey"])),
    };
    bind_session(&ctx, &principal)?;
    // Otherwise a crash would bring back the principal before, which may have more permissions.
    save_session(ctx.starling()).await;
    about(&principal)
}

async fn me(ctx: Context, _: AccountDeps, _: Option<EmptyParams>) -> Result<Me, MethodError> {
    about(&ctx.principal())
}

async fn logout(ctx: Context, deps: AccountDeps, _: Option<EmptyParams>) -> Result<Done, MethodError> {
    let logout = async {
        let (caller, account) = (caller_of(&ctx), login_of(&ctx)?);
        let replaced = deps.credentials.replaced_login(ctx.starling().id());
        let pending = PendingLogout::begin(&ctx, &deps.accounts);
        // A call before this one may have replaced the login since this one was admitted.
        let current = pending.owner.account().unwrap_or(&account);
        let mut done = deps.accounts.logout(&caller, current).await;
        if let Some(replaced) = replaced.filter(|it| it != current && done.is_ok()) {
            done = deps.accounts.logout(&caller, &replaced).await;
        }
        pending.finish(done)
    };
    deps.credentials.supersede(ctx.starling().id(), logout).await
}

async fn logout_all(ctx: Context, deps: AccountDeps, _: Option<EmptyParams>) -> Result<Done, MethodError> {
    let logout = async {
        let (caller, account) = (caller_of(&ctx), login_of(&ctx)?);
        let pending = PendingLogout::begin(&ctx, &deps.accounts);
        let done = deps.accounts.logout_all(&caller, pending.owner.account().unwrap_or(&account)).await;
        pending.finish(done)
    };
    deps.credentials.supersede(ctx.starling().id(), logout).await
}

async fn revoke(ctx: Context, deps: AccountDeps, params: AuthRevokeParams) -> Result<Done, MethodError> {
    deps.accounts.revoke_login(&caller_of(&ctx), &params.token).await?;
    Ok(DONE)
}

async fn change_password(
    ctx: Context,
    deps: AccountDeps,
    params: AuthChangePasswordParams,
) -> Result<Tokens, MethodError> {
    let account = login_of(&ctx)?;
    let change = begin_change(&ctx, &deps).await?;
    let AuthChangePasswordParams { current_password, new_password } = &params;
    let both = (current_password.as_str(), new_password.as_str());
    let before = owner(&ctx);
    if !before.is_same(&ctx.principal()) {
        return Err(session_taken());
    }
    change.replaces(before.account());
    let adopt = {
        let (ctx, before) = (ctx.clone(), Arc::clone(&before));
        move |principal: &Principal| {
            ctx.check_deadline().is_ok() && rebind_session(&ctx, &before, principal).unwrap_or(false)
        }
    };
    let accounts = deps.accounts.on_behalf_of(&before, Vec::new())?;
    match accounts.change_password(&caller_of(&ctx), account.user, both, adopt).await {
        Ok(logged_in) => Ok(tokens(logged_in)),
        Err(error) => {
            // If the session already had the new principal, that one never became valid: restore
            // the old one, which is then checked again.
            let mine = owner(&ctx);
            if mine.is_same(&before) && mine.account() != before.account() {
                ctx.starling().replace_principal(&mine, (*before).clone());
            }
            Err(error.into())
        }
    }
}

/// Replaces the principal of the session if it still belongs to the same user as before.
fn rebind_session(ctx: &Context, before: &Principal, principal: &Principal) -> Result<bool, MethodError> {
    loop {
        let mine = owner(ctx);
        if !mine.is_same(before) {
            return Ok(false);
        }
        let is_replaced = match mine.is_same_login(principal) {
            // Whoever has the session has this login, and a refusal would lose its refresh token.
            true => ctx.starling().replace_principal(&mine, principal.clone()),
            false => ctx.replace_principal(&mine, principal.clone())?,
        };
        // On a concurrent change of its permissions, try again: the new principal is more recent.
        if is_replaced {
            return Ok(true);
        }
    }
}

async fn explain(
    ctx: Context,
    deps: AccountDeps,
    params: AuthExplainParams,
) -> Result<Explanation, MethodError> {
    let mine = ctx.principal().user();
    let user = match &params.user {
        None => deps.accounts.user(account_of(&ctx)?.user)?,
        Some(_) if !ctx.principal().has_permission("admin:users") && mine.is_none() => {
            return Err(MethodError::permission("admin:users"));
        }
        Some(text) => match deps.user(text) {
            Ok(user) if Some(user.id) == mine || ctx.principal().has_permission("admin:users") => user,
            Err(error) if ctx.principal().has_permission("admin:users") => return Err(error),
            // The same error for unknown names, so that it does not reveal which users exist.
            _ => return Err(MethodError::permission("admin:users")),
        },
    };
    let [permission, own] = permissions_of(&ctx, &params.method)?;
    let why = deps.accounts.explain(&user, permission.as_deref(), own.as_deref())?;
    Ok(Explanation { user: user.username, method: params.method, why })
}

/// Waits for the earlier changes of the session's credentials.
async fn begin_change<'a>(ctx: &Context, deps: &'a AccountDeps) -> Result<CredentialChange<'a>, MethodError> {
    let change = ctx.unless_draining(deps.credentials.wait_for_turn(ctx.starling().id())).await?;
    check_current(&change).map(|()| change)
}

/// Fails if a logout has followed the call, which must not undo it or reveal tokens after it.
fn check_current(change: &CredentialChange<'_>) -> Result<(), MethodError> {
    match change.is_superseded() {
        true => Err(MethodError::of(ErrorCode::Conflict, "The session has logged out during this call")),
        false => Ok(()),
    }
}

/// Makes the session belong to this principal. A session of another user is refused, because it
/// contains that user's data. Requests over HTTP have no session: each one authenticates itself.
fn bind_session(ctx: &Context, principal: &Principal) -> Result<(), MethodError> {
    if !has_session(ctx) {
        return Ok(());
    }
    loop {
        let mine = owner(ctx);
        if mine.name().is_some() && !mine.is_same(principal) {
            return Err(session_taken());
        }
        if ctx.replace_principal(&mine, principal.clone())? {
            return Ok(());
        }
    }
}

fn has_session(ctx: &Context) -> bool {
    ctx.starling().transport() == Transport::Socket
}

/// Returns the current owner of the session, which may have changed since the call began.
fn owner(ctx: &Context) -> Arc<Principal> {
    ctx.starling().principal()
}

fn session_taken() -> MethodError {
    MethodError::of(ErrorCode::Conflict, "The session belongs to another user: log out first")
}

fn about(principal: &Principal) -> Result<Me, MethodError> {
    let account = principal.account().ok_or(ErrorCode::Unauthenticated)?;
    Ok(Me {
        user_id: account.user.to_string(),
        username: principal.name().unwrap_or_default().to_owned(),
        roles: account.roles.to_vec(),
        permissions: principal.permissions().to_vec(),
        scopes: account.scopes.as_ref().map(|scopes| scopes.to_vec()),
        expires_at: account.proof.expires_at(),
    })
}

fn tokens(logged_in: LoginResult) -> Tokens {
    Tokens {
        user_id: logged_in.user.id.to_string(),
        username: logged_in.user.username,
        roles: logged_in.principal.account().map(|account| account.roles.to_vec()).unwrap_or_default(),
        access_token: logged_in.access_token,
        expires_in: logged_in.expires_in_s,
        refresh_token: logged_in.refresh_token,
        refresh_expires_in: logged_in.refresh_expires_in_s,
    }
}
