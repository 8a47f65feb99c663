//! What servers publish about themselves in the table `servers`.

use std::sync::Arc;
use std::time::Instant;

use database::temporary::Server;
use replica::{Clock, Mono};

use crate::member::{start_stored, start_with_clock};
use crate::support::{admin, url, wait_for};

struct DisagreeingClocks(Instant);

impl Clock for DisagreeingClocks {
    fn now(&self) -> Mono {
        Mono(self.0.elapsed().as_nanos().try_into().unwrap())
    }

    fn strays(&self) -> bool {
        true
    }
}

#[tokio::test]
async fn server_with_disagreeing_clocks_is_no_successor() {
    let server = Server::start().unwrap();
    let url = url(server.url());
    let _healthy = start_stored(&url, 1).await;
    let _disagreeing = start_with_clock(&url, 2, Arc::new(DisagreeingClocks(Instant::now()))).await;
    wait_for(&admin(&server).await, "SELECT id, drains FROM tenure.servers ORDER BY id", "1|f\n2|t").await;
}
