//! Calls that are cut short, and connections that stay silent.

use tokio::io::{DuplexStream, duplex};
use tokio::net::TcpListener;

use super::*;

async fn listen() -> TcpListener {
    TcpListener::bind("127.0.0.1:0").await.unwrap()
}

/// Accepts a connection, whose opening takes so long.
async fn accept(listener: &TcpListener, opening: Duration) -> TcpStream {
    let (mut stream, _) = listener.accept().await.unwrap();
    receive(&mut stream).await;
    sleep(opening).await;
    wire::send(&mut stream, &NodeResponse::Hello { version: VERSION }, &[]).await.unwrap();
    stream
}

async fn receive(stream: &mut impl Stream) -> Option<Bytes> {
    Some(wire::receive::<NodeRequest>(stream).await.unwrap()?.1)
}

async fn respond(stream: &mut TcpStream, bytes: &[u8]) {
    wire::send(stream, &NodeResponse::Done(true.into()), bytes).await.unwrap();
}

fn answer_once(listener: TcpListener) {
    tokio::spawn(async move {
        let mut stream = accept(&listener, Duration::ZERO).await;
        receive(&mut stream).await;
        respond(&mut stream, b"its own").await;
    });
}

/// Returns a link whose first call has ended without a response, and the other end.
async fn cut_short(listener: &TcpListener, opening: Duration) -> (TcpLink, TcpStream) {
    let mut link = Dialer::new(None).dial(None, &listener.local_addr().unwrap().to_string());
    let asked = async {
        let mut stream = accept(listener, opening).await;
        receive(&mut stream).await;
        stream
    };
    let stream = tokio::select! {
        stream = asked => stream,
        ended = link.call(NodeRequest::Call, Vec::new()) => panic!("{ended:?}"),
    };
    (link, stream)
}

#[tokio::test]
async fn a_call_that_has_spent_its_time_on_connecting_leaves_the_connection_to_the_next() {
    let (mut link, mut stream) = cut_short(&listen().await, Duration::from_millis(500)).await;
    respond(&mut stream, b"late").await;
    let answer = async {
        assert_eq!(receive(&mut stream).await.expect("the connection is kept"), "second");
        respond(&mut stream, b"its own").await;
    };
    let (response, ()) = tokio::join!(link.call(NodeRequest::Call, b"second".into()), answer);
    assert_eq!(response.unwrap().1, "its own");
}

#[tokio::test]
async fn a_new_connection_that_stays_silent_is_closed_and_does_not_fail_the_next_call() {
    let listener = listen().await;
    let (mut link, mut stream) = cut_short(&listener, Duration::ZERO).await;
    assert_eq!(receive(&mut stream).await, None);
    answer_once(listener);
    assert_eq!(link.call(NodeRequest::Call, Vec::new()).await.unwrap().1, "its own");
}

/// Returns a link with a pool, and the other end of the only connection in it.
fn with_pool(listener: &TcpListener) -> (TcpLink, Arc<ConnectionPool>, DuplexStream) {
    let (pool, (near, far)) = (Arc::new(ConnectionPool::default()), duplex(1_024));
    pool.add(vec![Box::new(near)]);
    let link = Dialer::new(None).dial(None, &listener.local_addr().unwrap().to_string());
    (TcpLink { pool: Arc::downgrade(&pool), ..link }, pool, far)
}

#[tokio::test]
async fn a_request_is_sent_again_if_a_connection_of_the_pool_stays_silent() {
    let listener = listen().await;
    let (mut link, _pool, mut forgotten) = with_pool(&listener);
    answer_once(listener);
    assert_eq!(link.call(NodeRequest::Describe, b"asked".into()).await.unwrap().1, "its own");
    assert_eq!(receive(&mut forgotten).await.unwrap(), "asked");
}

#[tokio::test]
async fn a_request_that_must_not_run_twice_does_not_use_the_pool() {
    let listener = listen().await;
    let (mut link, pool, _far) = with_pool(&listener);
    answer_once(listener);
    assert_eq!(link.call(NodeRequest::Call, Vec::new()).await.unwrap().1, "its own");
    assert!(pool.take().is_some());
}
