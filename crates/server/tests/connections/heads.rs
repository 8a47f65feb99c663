//! Request heads that the HTTP libraries would reject without a reason.

use super::*;

#[test]
fn oversized_head_gets_the_limit_and_a_remedy() {
    let (node, long) = (secured(), "a".repeat(20_000));
    let client = client(&node, None);
    let with = |headers: &str| format!("GET /healthz HTTP/1.1\r\nhost: localhost\r\n{headers}\r\n");
    let large = format!("cookie: {}\r\n", long.repeat(10));
    let plain = Node::start();
    for head in [with(&large), with(&"x: y\r\n".repeat(101)), get(&format!("/{}", long.repeat(4)))] {
        for link in [tls(&node, &client) as Link, Box::new(tcp(&plain))] {
            let mut link = sent(link, get("/healthz"));
            assert_eq!(response(&mut link).status, 200);
            let (status, code, message) = response(&mut sent(link, &head)).problem();
            assert_eq!((status, code.as_str()), (431, "too_large"));
            assert!(
                ["16384 bytes", "100 headers", "shorten"].iter().all(|it| message.contains(it)),
                "{message}"
            );
        }
    }
    for (path, cookie) in [("/healthz", long.as_str()), (&format!("/{long}"), "")] {
        let body =
            Http2::open(tls(&node, &client)).get(path, &[("cookie", cookie)]).next(Http2::DATA).unwrap();
        assert!(body.contains(r#""code":"too_large""#) && body.contains("16384 bytes"), "{body}");
    }
    let within = with(&format!("cookie: {}\r\n", &long[..16_000]));
    assert_eq!(response(&mut sent(tls(&node, &client), within)).status, 200);
}

#[test]
fn malformed_head_gets_a_reason() {
    let node = Node::start();
    let (status, code, message) =
        response(&mut sent(Box::new(tcp(&node)), get("/v1/leases/n/a b"))).problem();
    assert_eq!((status, code.as_str()), (400, "bad_request"));
    assert!(message.contains("percent-encode"), "{message}");
}
