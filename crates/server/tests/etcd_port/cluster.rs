//! The etcd port at followers and in unhealthy members.

use support::three_with;

use super::*;

fn client_urls(gateway: &Gateway) -> Vec<Value> {
    let list = gateway.done("cluster/member/list", &json!({}));
    list["members"].as_array().unwrap().iter().map(|member| member["clientURLs"].clone()).collect()
}

#[test]
fn every_member_serves_until_it_drains() {
    let (_reserved, nodes) = three_with(with_port);
    let gateways: Vec<Gateway> = nodes.iter().map(|node| Gateway::of(node.server())).collect();
    for (id, writer) in (1..).zip(&gateways) {
        // A loaded machine may change the leader, and a call then fails as unavailable.
        until("the lease exists", || matches!(code(&writer.grant(id)), 0 | FAILED_PRECONDITION));
        until("the key is written", || code(&writer.put("k", &id.to_string(), id)) == 0);
        for reader in &gateways {
            assert_eq!((reader.value("k"), reader.keep_alive(id)), (Some(id.to_string()), true));
        }
    }
    assert_eq!(client_urls(&gateways[0]), vec![json!([format!("http://{}", gateways[0].address)]); 3]);

    let (watch, drain) = (gateways[1].watch("k"), json!({"change": {"drain": {"id": "2"}}}));
    until("member 2 drains", || nodes[0].post("/v1/members", &drain.to_string()).status == 200);
    assert_eq!(watch.end(), UNAVAILABLE);
    until("it still serves", || code(&gateways[1].range("k")) == 0);
}

#[test]
fn member_list_has_the_configured_urls_or_the_requested_one() {
    let (_node, gateway) = started();
    assert_eq!(client_urls(&gateway), [json!([format!("http://{}", gateway.address)])]);
    let urls = ["http://a.example:1", "http://b.example:2"];
    let node = Node::start_with(|config| {
        with_port(config);
        config.etcd_client_urls = urls.map(str::to_owned).into();
    });
    assert_eq!(client_urls(&Gateway::of(node.server())), [json!(urls)]);
}
