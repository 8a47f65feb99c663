//! What servers publish about themselves in the table `servers`.

use loadtest::postgres::temporary::Server;

use crate::member::{start_stored, start_with_disagreeing_clocks};
use crate::support::{admin, url, wait_for};

#[tokio::test]
async fn server_with_disagreeing_clocks_is_no_successor() {
    // These servers have no network. In one cluster, both would be isolated, and therefore drain.
    let [first, second] = [Server::start().unwrap(), Server::start().unwrap()];
    let _healthy = start_stored(&url(first.url()), 1).await;
    let _disagreeing = start_with_disagreeing_clocks(&url(second.url()), 2).await;
    wait_for(&admin(&second).await, "SELECT id, drains FROM tenure.servers", "2|t").await;
    wait_for(&admin(&first).await, "SELECT id, drains FROM tenure.servers", "1|f").await;
}
