//! The client's example `fence_postgres`, with the function that `tenure sql` prints and real leases.
// promise:one-believer

#[allow(dead_code, reason = "the example's main is not run")]
#[path = "../../../../clients/rust/examples/fence_postgres.rs"]
mod example;

use database::schema::fence_sql;
use database::tokio_postgres::{self, Client};
use futures_util::future::join_all;
use lease::batches::Command;
use lease::{Claim, Holder, Instance, Reason, RevokeWhen, Seq, Ttl};
use loadtest::postgres::temporary::Server;
use replica::{Handle, Window};

use crate::member::{RaftMember, claim, decide, grant};
use crate::support::{admin, connect, query, retry, wait_for_backends};

/// Pauses each transaction between its read and its write.
const PAUSE: &str = "CREATE FUNCTION pause() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.04); RETURN NULL; END';
    CREATE TRIGGER pause BEFORE UPDATE ON counter FOR EACH STATEMENT EXECUTE FUNCTION pause()";

fn start() -> Server {
    let server = Server::start().unwrap();
    server.psql(&fence_sql("tenure")).unwrap();
    server
}

async fn open(server: &Server) -> Client {
    example::open(&server.url().parse().unwrap()).await.unwrap()
}

/// The new count, or `None` if the fence rejected the token.
async fn increment(client: &mut Client, token: u64) -> Option<i64> {
    let result = example::increment(client, token).await;
    if let Err(error) = &result {
        let code = error.downcast_ref::<tokio_postgres::Error>().and_then(|error| error.code());
        assert_eq!(code.map(|code| code.code()), Some("TN001"), "{error:?}");
    }
    result.ok()
}

/// Makes five increments. Each grant is revoked while its transaction runs. A paused holder also
/// lets its first grant expire, and tries to use it at the end.
async fn hold(handle: &Handle, mut client: Client, instance: u64, is_paused: bool) {
    let holder = Holder::parse(&format!("holder-{instance}")).unwrap();
    let (instance, ttl) = (Instance(instance), Ttl::from_millis(1_000));
    let mut claims = (1..).map(|seq| Claim {
        holder: holder.clone(),
        instance,
        seq: Seq(seq),
        ttl,
        ..claim("example/writer", None)
    });
    let mut paused = None;
    if is_paused {
        let token = grant(handle, claims.next().unwrap()).await;
        retry(async || handle.peek(|table, _| table.grant(token)).map_or(Ok(()), Err)).await;
        paused = Some(token);
    }
    let mut done = 0;
    while done < 5 {
        let token = grant(handle, claims.next().unwrap()).await;
        let steal = Command::Revoke {
            token,
            why: Reason::parse("stolen").unwrap(),
            when: RevokeWhen::Now,
            heir: None,
        };
        let (count, _) = tokio::join!(increment(&mut client, token.as_u64()), decide(handle, steal));
        done += u32::from(count.is_some());
    }
    if let Some(token) = paused {
        assert_eq!(increment(&mut client, token.as_u64()).await, None);
    }
}

/// Ten holders make five increments each. Returns the final count.
async fn contend(server: &Server, handle: &Handle, round: u64, has_expiry: bool) -> u32 {
    server.psql("UPDATE counter SET count = 0").unwrap();
    let mut clients = Vec::new();
    for _ in 0..10 {
        clients.push(open(server).await);
    }
    join_all(
        (0..).zip(clients).map(|(n, client)| hold(handle, client, round * 10 + n, has_expiry && n == 0)),
    )
    .await;
    server.psql("SELECT count FROM counter").unwrap().parse().unwrap()
}

// promise:fencing
#[tokio::test]
async fn fifty_contended_increments_are_all_kept() {
    let (server, member) = (start(), RaftMember::start(Window::default()).await);
    open(&server).await.batch_execute(PAUSE).await.unwrap();
    for (round, isolation) in (1..).zip(["serializable", "repeatable read", "read committed"]) {
        server
            .psql(&format!("ALTER ROLE postgres SET default_transaction_isolation = '{isolation}'"))
            .unwrap();
        assert_eq!(contend(&server, &member.handle, round, true).await, 50, "{isolation}");
    }
    server.psql("CREATE OR REPLACE FUNCTION tenure.fence(resource text, token bigint) RETURNS void LANGUAGE sql AS ''").unwrap();
    assert!(
        contend(&server, &member.handle, 4, false).await < 50,
        "without the fence, this load must lose updates"
    );
}

#[tokio::test]
async fn higher_token_waits_for_the_open_transaction_and_then_excludes_its_holder() {
    let server = start();
    let (mut old, mut new, observer) = (open(&server).await, open(&server).await, admin(&server).await);
    old.batch_execute("BEGIN; SELECT tenure.fence('example/writer', 7)").await.unwrap();
    let (count, ()) = tokio::join!(increment(&mut new, 9), async {
        wait_for_backends(&observer, "transactionid", 1).await;
        old.batch_execute("UPDATE counter SET count = count + 1; COMMIT").await.unwrap();
    });
    assert_eq!(count, Some(2), "it reads what the old holder has committed");
    assert_eq!(increment(&mut old, 7).await, None);
    assert_eq!(increment(&mut new, 9).await, Some(3));
}

#[tokio::test]
async fn other_roles_change_tokens_only_through_the_granted_function() {
    let server = start();
    server.psql("CREATE USER app; GRANT USAGE ON SCHEMA tenure TO app").unwrap();
    let app = connect(&server.url_for("app"), &[]).await.unwrap();
    let code = async |sql| app.batch_execute(sql).await.unwrap_err().code().unwrap().code().to_owned();
    assert_eq!(code("SELECT tenure.fence('a', 2)").await, "42501");
    server.psql("GRANT EXECUTE ON FUNCTION tenure.fence TO app").unwrap();
    query(&app, "SELECT tenure.fence('a', 2)").await;
    assert_eq!(code("SELECT tenure.fence('a', 1)").await, "TN001");
    assert_eq!(code("SELECT tenure.fence('a', NULL)").await, "23502");
    assert_eq!(code("DELETE FROM tenure.fences").await, "42501");
}
