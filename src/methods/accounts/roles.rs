//! `roles:*`: roles and the permissions they grant.

use super::{AccountDeps, AccountMethods, caller_of};
use crate::api::{self, Deleted, EmptyParams, OneRole, Roles, RolesSetParams};
use accounts::{Requirement, Role};
use session::dispatch::{Context, MethodError, MethodOptions};

pub(super) fn add(to: &mut AccountMethods<'_>) {
    let about = MethodOptions::described;
    to.permission = Some("admin:roles");
    to.method(api::ROLES_LIST, about("Lists all roles.").read_only(), list);
    to.method(api::ROLES_GET, about("Returns a role.").read_only(), get);
    to.method(api::ROLES_SET, about("Creates a role, or replaces its permissions."), set);
    let text = "Deletes a role and removes it from all users who have it.";
    to.method(api::ROLES_DELETE, about(text).run_to_completion(), delete);
    to.permission = None;
}

async fn list(_: Context, deps: AccountDeps, _: Option<EmptyParams>) -> Result<Roles, MethodError> {
    Ok(Roles { roles: deps.accounts.roles()? })
}

async fn get(_: Context, deps: AccountDeps, params: OneRole) -> Result<Role, MethodError> {
    Ok(deps.accounts.role(&params.name)?)
}

async fn set(ctx: Context, deps: AccountDeps, params: RolesSetParams) -> Result<Role, MethodError> {
    let RolesSetParams { name, permissions, description } = params;
    let granted = permissions.iter().cloned().map(Requirement::Permission);
    let accounts = deps.authorized(&ctx, granted.chain([Requirement::Role(name.clone())]))?;
    let role = Role { name, permissions, description: description.unwrap_or_default() };
    Ok(accounts.set_role(&caller_of(&ctx), role).await?)
}

async fn delete(ctx: Context, deps: AccountDeps, params: OneRole) -> Result<Deleted, MethodError> {
    let accounts = deps.authorized(&ctx, [Requirement::Role(params.name.clone())])?;
    accounts.delete_role(&caller_of(&ctx), &params.name).await?;
    Ok(Deleted { deleted: true })
}
