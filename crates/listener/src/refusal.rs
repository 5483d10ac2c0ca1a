//! Closes a port without resetting a TCP handshake that is under way.
//!
//! A client sends its request as soon as it has the SYN-ACK, half a round trip before the server
//! can accept it. If the listener closes then, the client gets a reset and cannot know that its
//! request has not run, so no balancer repeats it. A refused connection is tried elsewhere.

use std::os::fd::AsFd;
use std::time::Duration;

/// How long a port goes on accepting after [`refuse_new_connections`]: the longest round trip of a
/// client that notices nothing.
pub const HANDSHAKE_WAIT: Duration = Duration::from_millis(100);

/// Makes a listening socket refuse new connections for good, on all its handles. Handshakes that
/// have begun complete, and can be accepted. Returns whether that has worked: it needs Linux 5.7.
#[cfg(target_os = "linux")]
pub fn refuse_new_connections(socket: &impl AsFd) -> bool {
    // Bound to an interface that does not exist, the socket matches no SYN. A handshake that has
    // begun has an entry of its own in the kernel, without this binding.
    let (socket, nowhere) = (socket2::SockRef::from(socket), std::num::NonZeroU32::new(i32::MAX as u32));
    // Only the first binding needs no privilege.
    socket.bind_device_by_index_v4(nowhere).is_ok() || socket.device_index_v4().is_ok_and(|it| it == nowhere)
}

/// Returns `false`: only on Linux can a listening socket refuse new connections and stay open.
#[cfg(not(target_os = "linux"))]
pub fn refuse_new_connections(_socket: &impl AsFd) -> bool {
    false
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use std::io::{self, Write};
    use std::net::TcpStream;

    use super::*;

    #[test]
    fn earlier_clients_are_served_and_later_ones_refused() {
        let listener = crate::bind(([127, 0, 0, 1], 0).into(), 8).unwrap();
        let address = listener.local_addr().unwrap();
        let earlier = TcpStream::connect(address).unwrap();
        assert!(refuse_new_connections(&listener) && refuse_new_connections(&listener.try_clone().unwrap()));
        assert_eq!(TcpStream::connect(address).unwrap_err().kind(), io::ErrorKind::ConnectionRefused);
        listener.accept().unwrap().0.write_all(b"served").unwrap();
        assert_eq!(io::read_to_string(earlier).unwrap(), "served");
    }
}
