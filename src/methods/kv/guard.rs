//! Lets plugins decide about the commands of a request before they are executed.

use plugins::{CommandKey, Plugins, StoreCommand};
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError};
use store::{Command, Expiry};

/// The name of a command in the Redis protocol; `None` for what does not change a key of the
/// application.
fn name(command: &Command) -> Option<&'static str> {
    match command {
        Command::Set { .. } => Some("SET"),
        Command::Delete { .. } => Some("DEL"),
        Command::Increment { .. } => Some("INCRBY"),
        Command::Expire { expiry: Expiry::Never, .. } => Some("PERSIST"),
        Command::Expire { .. } => Some("PEXPIREAT"),
        _ => None,
    }
}

fn shown(ctx: &Context, name: &str, writes: bool, keys: Vec<CommandKey>) -> StoreCommand {
    let (session, user) = (ctx.client_key(), ctx.principal().name().map(str::to_owned));
    StoreCommand { name: name.to_owned(), writes, keys, session, user }
}

async fn ask(plugins: &Plugins, ctx: &Context, command: &mut StoreCommand) -> Result<bool, MethodError> {
    let decided = ctx.recheck_after(Box::pin(plugins.before_command(command))).await?;
    decided.map_err(|refusal| {
        let code = if refusal.unavailable { ErrorCode::MethodBusy } else { ErrorCode::PermissionDenied };
        MethodError::of(code, refusal.to_string())
    })
}

/// The queue of a client's writes that wait for plugins.
struct Decision;

/// Keeps the writes of a client in order while plugins decide about several at once.
pub(super) async fn in_order<T>(
    plugins: &Plugins,
    ctx: &Context,
    decide: impl Future<Output = Result<T, MethodError>>,
) -> Result<T, MethodError> {
    if !plugins.see_commands() {
        return decide.await;
    }
    ctx.recheck_after(Box::pin(ctx.starling().in_order(Decision, decide))).await?
}

/// Asks about a write. Returns what plugins were shown, for [`Plugins::command_executed`].
pub(in crate::methods) async fn before_write(
    plugins: &Plugins,
    ctx: &Context,
    command: &mut Command,
    now_ms: u64,
) -> Result<Option<StoreCommand>, MethodError> {
    let Some(name) = name(command).filter(|_| plugins.see_commands()) else { return Ok(None) };
    let mut shown = shown(ctx, name, true, CommandKey::of(command, now_ms).into_iter().collect());
    if ask(plugins, ctx, &mut shown).await?
        && let (Command::Set { value, .. }, Some(replaced)) = (command, shown.only_value())
    {
        value.clone_from(replaced);
    }
    Ok(Some(shown))
}

/// Asks about a read.
pub(in crate::methods) async fn before_read(
    plugins: &Plugins,
    ctx: &Context,
    name: &str,
    key: Option<&[u8]>,
) -> Result<(), MethodError> {
    if plugins.see_commands() {
        let mut shown = shown(ctx, name, false, key.map(CommandKey::named).into_iter().collect());
        ask(plugins, ctx, &mut shown).await?;
        // A read that is allowed succeeds.
        plugins.command_executed(&shown, true);
    }
    Ok(())
}
