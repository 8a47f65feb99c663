//! What servers publish about themselves in the table `servers`.

use database::temporary::Server;

use crate::member::{start_stored, start_with_disagreeing_clocks};
use crate::support::{admin, url, wait_for};

#[tokio::test]
async fn server_with_disagreeing_clocks_is_no_successor() {
    let server = Server::start().unwrap();
    let url = url(server.url());
    let _healthy = start_stored(&url, 1).await;
    let _disagreeing = start_with_disagreeing_clocks(&url, 2).await;
    wait_for(&admin(&server).await, "SELECT id, drains FROM tenure.servers ORDER BY id", "1|f\n2|t").await;
}
