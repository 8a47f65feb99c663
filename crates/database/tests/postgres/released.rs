//! Schemas that earlier versions wrote must keep working.

use lease::batches::Command;
use lease::{Outcome, Token, Ttl};
use loadtest::postgres::temporary::Server;

use crate::member::{claim, decide, grant, start_stored};
use crate::support::{admin, url, wait_for};

/// The snapshot has a lease that a restore blocked. The log has a grant, and each kind of entry.
#[tokio::test]
async fn dump_of_schema_version_1_is_served() {
    let server = Server::start().unwrap();
    server.psql(include_str!("../../../../tests/released/postgresql/1.sql")).unwrap();
    let member = start_stored(&url(server.url()), 1).await;
    let (handle, token) = (member.handle(), Token::from_u64(946_328_346_399_080_449));
    let outcome = decide(&handle, Command::Extend { token, ttl: Ttl::from_millis(3_600_000) }).await;
    assert!(matches!(outcome, Outcome::Extended(_)), "{outcome:?}");
    assert_eq!(handle.peek(|table, _| table.unclaimable()), 1);
    assert!(grant(&handle, claim("new", None)).await > token);
    let rows = "SELECT name, holder, value FROM tenure.leaseholders ORDER BY name";
    wait_for(&admin(&server).await, rows, "in-log|alice|10.0.0.1\nnew|alice|NULL").await;
}

#[tokio::test]
async fn new_schema_starts_at_the_newest_cluster_version() {
    let server = Server::start().unwrap();
    let member = start_stored(&url(server.url()), 1).await;
    let token = grant(&member.handle(), claim("job", None)).await;
    let release = Command::ReleaseWithCooldown { token, cooldown: Ttl::from_millis(60_000) };
    assert_eq!(decide(&member.handle(), release).await, Outcome::Released { token });
}
