//! The certificate authority of a backend changes while the proxy runs.

use proxy::{Backend as Record, ProxyConfig, ProxyOptions, Route, UpstreamTls};

use super::backend::Backend;
use super::http2::certificate;
use super::setup::{eventually, options, start, start_with};

#[test]
fn a_changed_certificate_authority_is_loaded_without_a_restart() {
    let (directory, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (served, ca) = (certificate(directory.path(), "a.test"), certificate(other.path(), "a.test").cert);
    let backend = Backend::start("one");
    let with_tls =
        ProxyOptions { listen_tls: "127.0.0.1:0".into(), certificates: vec![served.clone()], ..options() };
    let (inner, outer) = (start_with(&with_tls, &[&backend], Route::default()), start(&[]));
    let tls = Some(UpstreamTls { ca: ca.clone(), name: "a.test".into() });
    let record = Record { tls, ..Record::new(inner.proxy.addresses()[1].to_string()) };
    let route = Route { backend_pool: vec!["inner".into()], ..Route::default() };
    outer.apply(ProxyConfig {
        backends: [("inner".into(), record)].into(),
        routes: [("all".into(), route)].into(),
    });
    assert!(matches!(outer.get("/").status(), 502 | 503));
    std::fs::copy(&served.cert, &ca).unwrap();
    eventually("it is trusted", || outer.get("/").body() == "one");
}
