//! A backup on schedule whose upload outlives its store.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};

use store::{StoreDeps, StoreOptions};

use super::*;

/// Reads the next request to a bucket. Returns its connection, its method and its path.
fn next_request(bucket: &TcpListener) -> (TcpStream, String, String) {
    let mut stream = BufReader::new(bucket.accept().unwrap().0);
    let head = Vec::from_iter((&mut stream).lines().map(Result::unwrap).take_while(|line| !line.is_empty()));
    let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    stream.read_exact(&mut vec![0; length.unwrap_or(0)]).unwrap();
    let mut words = head[0].split([' ', '?']).map(str::to_owned);
    (stream.into_inner(), words.next().unwrap(), words.next().unwrap())
}

/// Answers as a bucket without objects would.
fn answer(mut stream: TcpStream) {
    write!(stream, "HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n<ListBucketResult/>").unwrap();
}

#[test]
fn a_store_that_is_opened_again_leaves_the_files_of_a_running_upload() {
    let (home, bucket) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
    let data = StoreOptions { data_dir: home.path().into(), ..Default::default() };
    let mut options = BackupOptions { to: "s3://bucket".into(), ..Default::default() };
    options.every = base::DurationOption::secs(3_600);
    options.s3.endpoint = format!("http://{}", bucket.local_addr().unwrap());
    let runtime = || tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    let store = Store::open(&data, StoreDeps::default()).unwrap();
    let schedule = run_schedule(options, store.clone(), || async { Duration::ZERO });
    std::thread::spawn(move || runtime().block_on(schedule));
    let first_part = loop {
        match next_request(&bucket) {
            (stream, method, _) if method == "PUT" => break stream,
            (stream, ..) => answer(stream),
        }
    };

    runtime().block_on(store.close()).unwrap();
    let _opened_again = Store::open(&data, StoreDeps::default()).unwrap();
    answer(first_part);
    loop {
        let (stream, method, path) = next_request(&bucket);
        assert_eq!(method, "PUT", "the upload has ended before its last file");
        answer(stream);
        if path.ends_with("/backup.json/00000") {
            break;
        }
    }
}

#[tokio::test]
async fn a_node_that_waits_for_its_turn_knows_the_last_backup() {
    let home = tempfile::tempdir().unwrap();
    let data = StoreOptions { data_dir: home.path().join("data"), ..Default::default() };
    let (store, every) = (Store::open(&data, StoreDeps::default()).unwrap(), Duration::from_secs(3_600));
    let to = home.path().join("backups").display().to_string();
    let options = BackupOptions { to, every: base::DurationOption::secs(3_600), ..Default::default() };
    let source = BackupSource::Store(store.clone());
    let made = back_up_if_due((&options, every), store.clock(), &source, &data.data_dir).unwrap();
    tokio::spawn(run_schedule(options, store.clone(), move || async move { every }));
    let began = Instant::now();
    while last_backup(store.metrics()) != Some(made.at.as_second() as u64 * 1_000) {
        assert!(began.elapsed() < Duration::from_secs(30));
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}
