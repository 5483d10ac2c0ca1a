//! `users:*`: manages accounts, for administrators.

use super::keys::key_id;
use super::{AccountDeps, AccountMethods, caller_of};
use crate::api::{
    self, ApiKeys, DONE, Deleted, Done, OneUser, Revoked, UserAndRole, UserRoles, Users, UsersCreateParams,
    UsersListParams, UsersRevokeKeyParams, UsersRevokeTokenParams, UsersSetPasswordParams, UsersUpdateParams,
};
use accounts::{ApiKey, NewUser, Requirement, UserSummary};
use session::dispatch::{Context, MethodError, MethodOptions};

pub(super) fn add(to: &mut AccountMethods<'_>) {
    let about = MethodOptions::described;
    to.permission = Some("admin:users");
    to.method(api::USERS_LIST, about("Lists users, ordered by id.").read_only(), list);
    to.method(api::USERS_GET, about("Returns a user.").read_only(), get);
    to.method(api::USERS_CREATE, about("Creates an account."), create);
    to.method(api::USERS_DELETE, about("Deletes an account and its API keys."), delete);
    to.method(
        api::USERS_DISABLE,
        about("Disables an account: ends all logins of the user and refuses new ones."),
        disable,
    );
    to.method(api::USERS_ENABLE, about("Enables a disabled account: the user can log in again."), enable);
    to.method(
        api::USERS_SET_PASSWORD,
        about("Sets the password of a user and ends all its logins."),
        set_password,
    );
    let text = "Sets the password of a user, disables or enables the account, or both at once.";
    to.method(api::USERS_UPDATE, about(text), update);
    to.method(api::USERS_LOGOUT, about("Ends all logins of a user."), logout);
    to.method(
        api::USERS_REVOKE_TOKEN,
        about("Revokes an access token of a user.").idempotent(),
        revoke_token,
    );
    to.method(api::USERS_KEYS, about("Lists the API keys of a user.").read_only(), keys);
    to.method(api::USERS_REVOKE_KEY, about("Revokes an API key of a user."), revoke_api_key);
    // Not idempotent: a repeat could restore a role that somebody has removed since.
    to.method(api::USERS_ASSIGN_ROLE, about("Assigns a role to a user."), assign_role);
    to.method(api::USERS_UNASSIGN_ROLE, about("Removes a role from a user.").idempotent(), unassign_role);
    to.permission = None;
}

/// The default and the maximum number of entries per page.
pub(super) const LIMIT: usize = 100;
pub(super) const LIMIT_MAX: usize = 1_000;

async fn list(_: Context, deps: AccountDeps, params: Option<UsersListParams>) -> Result<Users, MethodError> {
    let params = params.unwrap_or_default();
    let after = params.cursor.as_deref().map(str::parse).transpose();
    let after = after.map_err(|_| MethodError::invalid(["/cursor: is not a cursor of an earlier answer"]))?;
    let limit = params.limit.unwrap_or(LIMIT).clamp(1, LIMIT_MAX);
    let (users, next) = deps.accounts.users(after, limit, &params.search)?;
    let cursor = next.map(|user| user.to_string());
    let users = users.iter().map(|user| deps.about(user)).collect::<Result<Vec<_>, _>>()?;
    Ok(Users { users, cursor })
}

async fn get(_: Context, deps: AccountDeps, params: OneUser) -> Result<UserSummary, MethodError> {
    deps.about(&deps.user(&params.user)?)
}

async fn create(
    ctx: Context,
    deps: AccountDeps,
    params: UsersCreateParams,
) -> Result<UserSummary, MethodError> {
    let default = || Some(deps.accounts.options().default_role.clone()).filter(|role| !role.is_empty());
    let roles = params.roles.unwrap_or_else(|| default().into_iter().collect());
    let accounts = deps.authorized(&ctx, roles.iter().cloned().map(Requirement::Role))?;
    let new = NewUser { name: params.username, password: params.password, roles };
    let user = accounts.create_user(&caller_of(&ctx), new).await?;
    deps.about(&user)
}

async fn delete(ctx: Context, deps: AccountDeps, params: OneUser) -> Result<Deleted, MethodError> {
    let user = deps.user(&params.user)?;
    let accounts = deps.authorized(&ctx, [Requirement::User(user.id)])?;
    let (research, subject) = (deps.research.clone(), user.id.to_string());
    let cascade = move |view: &_| research.iter().flat_map(|it| it.erasure_of(view, &subject)).collect();
    accounts.delete_user_with(&caller_of(&ctx), user.id, cascade).await?;
    Ok(Deleted { deleted: true })
}

async fn disable(ctx: Context, deps: AccountDeps, params: OneUser) -> Result<UserSummary, MethodError> {
    let user = deps.user(&params.user)?;
    let accounts = deps.authorized(&ctx, [Requirement::User(user.id)])?;
    deps.about(&accounts.set_disabled(&caller_of(&ctx), user.id, true).await?)
}

async fn enable(ctx: Context, deps: AccountDeps, params: OneUser) -> Result<UserSummary, MethodError> {
    let user = deps.user(&params.user)?;
    let accounts = deps.authorized(&ctx, [Requirement::User(user.id)])?;
    deps.about(&accounts.set_disabled(&caller_of(&ctx), user.id, false).await?)
}

async fn set_password(
    ctx: Context,
    deps: AccountDeps,
    params: UsersSetPasswordParams,
) -> Result<UserSummary, MethodError> {
    let user = deps.user(&params.user)?;
    let accounts = deps.authorized(&ctx, [Requirement::User(user.id)])?;
    deps.about(&accounts.set_password(&caller_of(&ctx), user.id, &params.password).await?)
}

async fn update(
    ctx: Context,
    deps: AccountDeps,
    params: UsersUpdateParams,
) -> Result<UserSummary, MethodError> {
    let user = deps.user(&params.user)?;
    let UsersUpdateParams { disabled, password, .. } = params;
    if disabled.is_none() && password.is_none() {
        return deps.about(&user);
    }
    let accounts = deps.authorized(&ctx, [Requirement::User(user.id)])?;
    let changed = accounts.update_user(&caller_of(&ctx), user.id, disabled, password.as_deref()).await?;
    deps.about(&changed)
}

async fn logout(ctx: Context, deps: AccountDeps, params: OneUser) -> Result<Done, MethodError> {
    let user = deps.user(&params.user)?;
    let accounts = deps.authorized(&ctx, [Requirement::User(user.id)])?;
    accounts.logout_everywhere(&caller_of(&ctx), user.id).await?;
    Ok(DONE)
}

async fn revoke_token(
    ctx: Context,
    deps: AccountDeps,
    params: UsersRevokeTokenParams,
) -> Result<Done, MethodError> {
    let jti = params.jti.parse().map_err(|_| MethodError::invalid(["/jti: is not the id of a token"]))?;
    let user = deps.user(&params.user)?;
    let accounts = deps.authorized(&ctx, [Requirement::User(user.id)])?;
    accounts.revoke_token(&caller_of(&ctx), user.id, jti).await?;
    Ok(DONE)
}

async fn keys(_: Context, deps: AccountDeps, params: OneUser) -> Result<ApiKeys, MethodError> {
    let keys = deps.accounts.user_api_keys(deps.user(&params.user)?.id)?;
    Ok(ApiKeys { keys: keys.iter().map(ApiKey::about).collect() })
}

async fn revoke_api_key(
    ctx: Context,
    deps: AccountDeps,
    params: UsersRevokeKeyParams,
) -> Result<Revoked, MethodError> {
    let user = deps.user(&params.user)?;
    let accounts = deps.authorized(&ctx, [Requirement::User(user.id)])?;
    accounts.revoke_api_key(&caller_of(&ctx), user.id, key_id(&params.id)?).await?;
    Ok(Revoked { revoked: true })
}

async fn assign_role(ctx: Context, deps: AccountDeps, params: UserAndRole) -> Result<UserRoles, MethodError> {
    let user = deps.user(&params.user)?;
    let accounts =
        deps.authorized(&ctx, [Requirement::User(user.id), Requirement::Role(params.role.clone())])?;
    let roles = accounts.assign_role(&caller_of(&ctx), user.id, &params.role).await?;
    Ok(UserRoles { roles })
}

async fn unassign_role(
    ctx: Context,
    deps: AccountDeps,
    params: UserAndRole,
) -> Result<UserRoles, MethodError> {
    let user = deps.user(&params.user)?;
    let accounts = deps.authorized(&ctx, [Requirement::User(user.id)])?;
    let roles = accounts.unassign_role(&caller_of(&ctx), user.id, &params.role).await?;
    Ok(UserRoles { roles })
}
