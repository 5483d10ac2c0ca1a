//! The CONFIG command: the options of Redis that exist here.

use super::super::answer::ResponseBuffer;
use super::super::glob;
use super::super::notifications::KeyspaceEvents;
use super::super::port::PortState;
use super::super::request::Args;

const NOTIFICATIONS: &str = "notify-keyspace-events";

/// CONFIG GET pattern [pattern ...] | SET name value [name value ...].
pub(crate) fn config(port: &PortState, args: Args<'_>, to: &mut ResponseBuffer) {
    match (args.get(1).to_ascii_lowercase().as_slice(), args.len()) {
        (b"get", 3..) => get(port, args, to),
        (b"set", 4..) if args.len().is_multiple_of(2) => match set(port, args) {
            Ok(()) => to.ok(),
            Err(text) => to.error(&text),
        },
        (b"get" | b"set", _) => to.error("ERR wrong number of arguments for 'config' command"),
        _ => to.error("ERR only CONFIG GET and CONFIG SET are supported"),
    }
}

fn options(port: &PortState) -> Vec<(&'static str, String)> {
    let flush = match port.store.options().sync_mode.as_str() {
        "every" => "always",
        "interval" => "everysec",
        _ => "no",
    };
    vec![
        ("save", String::new()),
        ("appendonly", if port.store.options().in_memory { "no" } else { "yes" }.to_owned()),
        ("appendfsync", flush.to_owned()),
        ("databases", "1".to_owned()),
        ("maxclients", port.options.connections_max.to_string()),
        ("timeout", port.options.idle_timeout.get().as_secs().to_string()),
        ("proto-max-bulk-len", port.store.options().value_bytes_max.0.to_string()),
        ("maxmemory", port.store.options().data_bytes_max.0.to_string()),
        ("maxmemory-clients", port.memory.limit.to_string()),
        ("maxmemory-policy", "noeviction".to_owned()),
        (NOTIFICATIONS, port.notifications.events().to_string()),
    ]
}

fn get(port: &PortState, args: Args<'_>, to: &mut ResponseBuffer) {
    let fits =
        |name: &str| args.from(2).any(|pattern| glob::fits(&pattern.to_ascii_lowercase(), name.as_bytes()));
    let found: Vec<_> = options(port).into_iter().filter(|(name, _)| fits(name)).collect();
    to.map(found.len());
    for (name, value) in found {
        to.bulk(name.as_bytes());
        to.bulk(value.as_bytes());
    }
}

/// Changes what can change while the server runs, or nothing.
fn set(port: &PortState, args: Args<'_>) -> Result<(), String> {
    let (known, mut events) = (options(port), None);
    for at in (2..args.len()).step_by(2) {
        let (name, value) = (String::from_utf8_lossy(args.get(at)).to_lowercase(), args.get(at + 1));
        let failed =
            |text: &str| format!("ERR CONFIG SET failed (possibly related to argument '{name}') - {text}");
        let Some((_, now)) = known.iter().find(|(known, _)| *known == name) else {
            return Err(format!("ERR Unknown option or number of arguments for CONFIG SET - '{name}'"));
        };
        if name == NOTIFICATIONS {
            let read = KeyspaceEvents::parse(value);
            events = Some(read.ok_or_else(|| failed("Invalid event class character. Use 'Ag$xKE'."))?);
        } else if now.as_bytes() != value {
            return Err(failed("it is set in the server's configuration, before the start"));
        }
    }
    if let Some(events) = events {
        port.notifications.set(events, &port.store);
    }
    Ok(())
}
