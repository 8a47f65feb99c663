//! Keeps this server's row in the table `servers`, and reads the other rows into the state's
//! roster.
//!
//! The table tells servers where to find each other, and which may lead next. Safety does not
//! depend on it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use openraft_rt::AsyncRuntime;

use super::context::{Context, within};
use super::database::{DatabaseError, Registration, Server};
use super::error::StoreError;
use crate::clock::duration;
use crate::membership::roster::{Peer, Roster};

/// The interval between two registrations of a server.
const INTERVAL: Duration = Duration::from_secs(1);
/// The same while peers are silent, because the table is then the only way to arrange a handover.
const INTERVAL_WITHOUT_PEERS: Duration = Duration::from_millis(250);
/// A server counts as a member for this long after its last registration.
const MEMBER_FOR: Duration = Duration::from_secs(5);
/// The leader deletes a row of this age. A server that is still running inserts it again.
const DELETE_AFTER: Duration = Duration::from_secs(60);

/// Renews the registration until the server stops.
pub(super) async fn keep_registered<R: AsyncRuntime>(context: Arc<Context>) {
    loop {
        let interval = if context.control().misses_peers { INTERVAL_WITHOUT_PEERS } else { INTERVAL };
        R::sleep(interval).await;
        if context.shared.is_stopping() {
            return;
        }
        if let Err(error) = renew::<R>(&context).await {
            context.report(&error);
        }
    }
}

async fn renew<R: AsyncRuntime>(context: &Context) -> Result<(), StoreError> {
    timed(context, context.check_schema::<R>(context.statement_timeout())).await?;
    timed(context, register::<R>(context, context.statement_timeout())).await?;
    let read_at = context.now();
    let mut others = timed(context, read::<R>(context)).await?;
    others.retain(|row| row.server.id != context.me.id);
    let leads = context.leadership().leads;
    let slowdown = context.shared.timing.farthest_slowdown();
    let successor = context.control().isolation.successor(leads, &others, read_at, slowdown);
    if successor.is_some() && context.request_transfer(successor) {
        tracing::warn!(successor, "no server or client reaches this leader: handing over; check the network");
    }
    for row in others {
        if row.seen_ago >= DELETE_AFTER && leads {
            within::<R, _>(context.statement_timeout(), context.database.unregister(row.server.id)).await?;
        }
    }
    Ok(())
}

/// Runs a statement, and records its duration as a round trip to the database if it succeeds.
async fn timed<T, E>(context: &Context, statement: impl Future<Output = Result<T, E>>) -> Result<T, E> {
    let sent = context.now();
    let result = statement.await;
    result.inspect(|_| context.shared.timing.record_statement(duration(context.now().since(sent))))
}

/// Writes this server's row.
pub(super) async fn register<R: AsyncRuntime>(
    context: &Context,
    timeout: Duration,
) -> Result<(), DatabaseError> {
    let leads = context.leadership().leads;
    let is_isolated = context.control().isolation.is_isolated(leads);
    // A server with disagreeing clocks is no successor either. Otherwise a draining leader would
    // offer it the leadership again and again, and each offer costs two seconds without a leader.
    let server = Server { drains: is_isolated || context.is_reluctant(), ..context.me.clone() };
    within::<R, _>(timeout, context.database.register(server)).await
}

/// Reads all rows, and updates the roster.
pub(super) async fn read<R: AsyncRuntime>(context: &Context) -> Result<Vec<Registration>, DatabaseError> {
    let rows = within::<R, _>(context.statement_timeout(), context.database.servers()).await?;
    let leader = context.leadership().leader;
    // Always keep the leader, because all rows look stale after a database outage.
    let members = rows.iter().filter(|row| row.seen_ago < MEMBER_FOR || Some(row.server.id) == leader);
    let peer = |server: &Server, drains| (server.id, Peer { address: server.address.clone(), drains });
    let mut peers: BTreeMap<_, _> = members.map(|row| peer(&row.server, row.server.drains)).collect();
    peers.extend([peer(&context.me, context.control().drains)]);
    context.shared.state().roster =
        Roster { entry: None, voters: vec![peers.keys().copied().collect()], peers };
    Ok(rows)
}

/// The peer address of a member.
pub(super) fn address(context: &Context, id: u64) -> Option<String> {
    context.shared.state().roster.peers.get(&id).map(|peer| peer.address.clone())
}
