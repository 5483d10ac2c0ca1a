use http::Request;
use prometheus::Registry;

use super::*;

fn table(routes: &[(&str, &str)]) -> RoutingTable {
    let routes = routes.iter().map(|(id, json)| ((*id).to_owned(), serde_json::from_str(json).unwrap()));
    let config = ProxyConfig { routes: routes.collect(), ..ProxyConfig::default() };
    let metrics = ProxyMetrics::new(&Registry::new()).unwrap();
    let before = RoutingTable::default();
    RoutingTable::new(config, Endpoints::new(), &before, ("", &Generation::default(), &metrics))
}

fn found(table: &RoutingTable, host: &str, target: &str) -> String {
    let request = Request::get(target).header("x-beta", "1").body(()).unwrap();
    let found = table.find(host, &request.into_parts().0);
    found.map_or_else(|refusal| refusal.status().to_string(), |route| route.id.clone())
}

#[test]
fn the_most_specific_route_wins() {
    let table = table(&[
        ("any", "{}"),
        ("api", r#"{"path_match": "/api/*"}"#),
        ("users", r#"{"path_match": "/api/users/*"}"#),
        ("one", r#"{"path_match": "/api/users/1"}"#),
        ("site", r#"{"host_match": "a.example"}"#),
        ("sub", r#"{"host_match": "*.example"}"#),
        ("deep", r#"{"host_match": "*.b.example"}"#),
        ("beta", r#"{"host_match": "a.example", "path_match": "/x", "headers": {"x-beta": "1"}}"#),
        ("post", r#"{"host_match": "a.example", "path_match": "/y", "methods": ["POST"]}"#),
        ("first", r#"{"path_match": "/urgent", "priority": 1}"#),
    ]);
    for (host, path, expected) in [
        ("z", "/", "any"),
        ("", "/api", "api"),
        ("z:8080", "/api/users/2", "users"),
        ("z", "/api/users/1", "one"),
        ("z", "//api///users//1", "one"),
        ("A.Example:80", "/api", "site"),
        ("a.example.", "/", "site"),
        ("c.example", "/", "sub"),
        ("example", "/", "any"),
        ("c.b.example", "/", "deep"),
        ("a.example", "/x", "beta"),
        ("a.example", "/y", "site"),
        ("a.example", "/urgent", "first"),
    ] {
        assert_eq!(found(&table, host, path), expected, "{host} {path}");
    }
}

#[test]
fn without_a_route_nothing_is_found() {
    assert_eq!(found(&table(&[("a", r#"{"host_match": "a"}"#)]), "b", "/"), "404");
}

#[test]
fn a_path_that_servers_read_differently_does_not_pass_by_a_route() {
    let table = table(&[
        ("any", "{}"),
        ("admin", r#"{"path_match": "/admin/*"}"#),
        ("me", r#"{"path_match": "/@me/*"}"#),
        ("cafe", r#"{"path_match": "/caf%C3%A9"}"#),
    ]);
    for (path, expected) in [
        ("/admin%2Fsecret", "400"),
        ("/%2fadmin/secret", "400"),
        ("/x%2f..", "any"),
        ("/admin;a=b/secret", "400"),
        ("/;/admin", "400"),
        ("/admin/a%2Fb;c", "admin"),
        ("/projects/group%2Fproject", "any"),
        ("/100%25;x", "any"),
        ("/;x%2Fpublic/admin/secret", "400"),
        ("/@me/secret", "me"),
        ("/%40me/secret", "400"),
        ("/caf%C3%A9", "cafe"),
        ("/caf%c3%a9", "400"),
    ] {
        assert_eq!(found(&table, "z", path), expected, "{path}");
    }
}
