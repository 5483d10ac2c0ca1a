//! Signals for the processes that tests start.

use std::process::{Child, Command};

use rustix::io::retry_on_intr;
use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};

/// Sends a signal such as "-HUP". After "-STOP" and "-KILL" it waits for the effect: on a busy
/// machine, a process goes on answering for milliseconds after `kill` has returned.
pub(crate) fn send_signal(child: &Child, name: &str) {
    assert!(Command::new("kill").args([name, &child.id().to_string()]).status().unwrap().success());
    let states = match name {
        "-STOP" => WaitIdOptions::STOPPED | WaitIdOptions::EXITED,
        "-KILL" => WaitIdOptions::EXITED,
        _ => return,
    };
    // `NOWAIT` leaves the exit status to the owner of the child.
    retry_on_intr(|| waitid(WaitId::Pid(Pid::from_child(child)), states | WaitIdOptions::NOWAIT)).unwrap();
}
