//! TLS, client certificates and gRPC's trailers on the etcd port.

use serde_json::json;

use super::*;

fn etcd(node: &Node, client: &Arc<ClientConfig>) -> Box<TlsLink> {
    tls_over(connect(node.server().etcd_address().unwrap()), client)
}

#[test]
fn certificate_authenticates_unless_a_token_is_sent() {
    let node = secured();
    let (anonymous, admin) = (client(&node, None), client(&node, Some(&folder(&node))));
    let put = post("/v3/kv/put", &json!({"key": "aw=="}));
    let status = |client, request: &str| response(&mut sent(etcd(&node, client), request)).status;
    assert_eq!((status(&anonymous, &put), status(&admin, &put)), (400, 200));
    assert_eq!(status(&admin, &put.replace("host:", "authorization: wrong\r\nhost:")), 401);
}

#[test]
fn grpc_response_ends_with_trailers() {
    let node = secured();
    let mut config = (*client(&node, Some(&folder(&node)))).clone();
    config.alpn_protocols = vec![b"h2".to_vec()];
    let link = etcd(&node, &Arc::new(config));
    assert_eq!(link.conn.alpn_protocol(), Some(&b"h2"[..]));
    let headers = [("content-type", "application/grpc"), ("te", "trailers")];
    let mut call = Http2::open(link).head("POST", "/etcdserverpb.KV/Range", &headers, 0);
    // An uncompressed message of three bytes: the field `key` is "k".
    call.send(Http2::DATA, Http2::END_OR_ACK, 1, b"\0\0\0\0\x03\x0a\x01k");
    call.next(Http2::DATA).unwrap();
    let ends = |(kind, flags, _): &(u8, u8, _)| *kind <= Http2::HEADERS && flags & Http2::END_OR_ACK != 0;
    assert_eq!(std::iter::from_fn(|| call.frame()).find(ends).unwrap().0, Http2::HEADERS);
}
