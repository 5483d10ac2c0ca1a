//! Who makes room among pending connections, and the turns of handshakes.

use std::io::Write;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::net::TcpListener;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::sleep;

use super::*;

const LOOPBACK: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

/// Connections that never finish, each from the address with this last byte.
fn silent(set: &PendingConnections, hosts: &[u8]) -> Vec<JoinHandle<io::Result<()>>> {
    let run = |host: &u8| set.run([10, 0, 0, *host].into(), Duration::from_secs(10), std::future::pending());
    hosts.iter().map(run).map(tokio::spawn).collect()
}

async fn closed(connections: &[JoinHandle<io::Result<()>>]) -> Vec<usize> {
    sleep(Duration::from_millis(1)).await;
    (0..connections.len()).filter(|at| connections[*at].is_finished()).collect()
}

#[tokio::test(start_paused = true)]
async fn a_flood_only_displaces_its_own_connections() {
    let connections = silent(&PendingConnections::new(4), &[2, 1, 1, 1, 1, 3, 1]);
    assert_eq!(closed(&connections).await, [3, 4, 6]);
}

#[tokio::test(start_paused = true)]
async fn in_a_storm_newcomers_are_refused_until_others_are_stale() {
    let set = PendingConnections::new(2);
    let mut connections = silent(&set, &[1, 2, 3]);
    assert_eq!(closed(&connections).await, [2]);
    sleep(STALE_AFTER).await;
    connections.extend(silent(&set, &[4]));
    assert_eq!(closed(&connections).await, [0, 2]);
}

/// The sockets of clients that have spoken.
async fn spoken(clients: usize) -> Vec<TcpStream> {
    let (listener, mut sockets) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), Vec::new());
    for _ in 0..clients {
        let mut client = std::net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        client.write_all(b"hello").unwrap();
        let (socket, _) = listener.accept().await.unwrap();
        socket.readable().await.unwrap();
        sockets.push(socket);
    }
    sockets
}

#[tokio::test]
async fn in_a_storm_handshakes_begin_by_turns() {
    let sockets = spoken(5 * TURNS).await;
    let (set, begun) = (
        PendingConnections { max: 10 * TURNS, ..PendingConnections::unbounded() },
        Arc::new(AtomicUsize::new(0)),
    );
    let handshake = |tcp| {
        let (set, begun) = (set.clone(), Arc::clone(&begun));
        let accept = async move |_| {
            begun.fetch_add(1, Ordering::Relaxed);
            tokio::task::yield_now().await;
            Ok(begun.load(Ordering::Relaxed))
        };
        async move { set.handshake(tcp, LOOPBACK, Duration::from_secs(60), accept).await.unwrap() }
    };
    let begun_at_second_step = JoinSet::from_iter(sockets.into_iter().map(handshake)).join_all().await;
    assert!(begun_at_second_step[0] <= 2 * TURNS, "{begun_at_second_step:?}");
    assert_eq!(begun.load(Ordering::Relaxed), 5 * TURNS);
}

#[tokio::test(start_paused = true)]
async fn nothing_is_left_of_connections_that_finish_or_time_out() {
    let set = PendingConnections::new(2);
    assert_eq!(set.run([10, 0, 0, 1].into(), STALE_AFTER, async { Ok(7) }).await.unwrap(), 7);
    let late = silent(&set, &[1]).remove(0).await.unwrap();
    assert_eq!(late.unwrap_err().kind(), io::ErrorKind::TimedOut);
    let table = set.table.lock();
    assert_eq!((table.count, table.queues.len(), table.ranks.len()), (0, 0, 0));
}

#[tokio::test]
async fn a_handshake_that_has_begun_is_stale_later_than_a_silent_one() {
    let (set, mut sockets, limit) = (PendingConnections::new(1), spoken(2).await, Duration::from_secs(60));
    tokio::time::pause();
    let slow = set.handshake(sockets.remove(0), LOOPBACK, limit, async |_| {
        sleep(3 * STALE_AFTER).await;
        Ok(())
    });
    let next = async {
        sleep(2 * STALE_AFTER).await;
        set.handshake(sockets.remove(0), LOOPBACK, limit, async |_| Ok(())).await
    };
    let (slow, next) = tokio::join!(slow, next);
    assert!(slow.is_ok() && next.is_err(), "{slow:?} {next:?}");
}

#[tokio::test]
async fn waiting_for_a_turn_takes_no_place_but_counts_for_its_address() {
    let (set, mut waiting) = (PendingConnections::new(2), Vec::new());
    let turns = set.turns.acquire_many(TURNS as u32).await.unwrap();
    for tcp in spoken(2).await {
        let set = set.clone();
        waiting.push(tokio::spawn(async move {
            set.handshake(tcp, LOOPBACK, Duration::from_secs(60), async |_| Ok(())).await
        }));
    }
    assert!(waiting.pop().unwrap().await.unwrap().is_err());
    assert_eq!(set.table.lock().count, 0);
    drop(turns);
    waiting.pop().unwrap().await.unwrap().unwrap();
}
