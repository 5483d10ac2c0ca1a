//! The limit of connections.

use proxy::{ProxyOptions, Route};
use tokio::net::TcpSocket;

use super::setup::{block_on, options, start_with};

#[test]
#[cfg(target_os = "linux")]
fn the_idle_connections_of_one_address_leave_room_for_others() {
    let options = ProxyOptions { connections_max: 32, workers: 1, ..options() };
    let server = start_with(&options, &[], Route::default());
    let idle = |_| {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.2:0".parse().unwrap()).unwrap();
        block_on(async { socket.connect(server.address).await?.into_std() }).unwrap()
    };
    let _idle: Vec<_> = (0..50).map(idle).collect();
    assert_eq!(server.get("/").status(), 404);
}
