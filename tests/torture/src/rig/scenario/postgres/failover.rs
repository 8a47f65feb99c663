//! Failovers of the database. The old primary is killed and stays silent, like a machine without
//! power. Once the clients make progress again, it becomes the new standby.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use torture::history::{Change, Event, Fact, Failover, LostCommits, NO_WATCH};

use super::cluster::Cluster;
use super::{connections, leader};
use crate::clock;
use crate::rig::database::Replication;
use crate::rig::member::Member;
use crate::rig::net::Drop;
use crate::rig::readiness::Readiness;
use crate::rig::verdict::read;
use crate::rig::{RunError, poll_for, wait_for, wait_until};
use crate::workload::NAMESPACE;

/// The number of the network fault. It differs from that of a leader's fault.
const CUT: u64 = 1;
/// How long the primary runs without its standby.
const ALONE_FOR: Duration = Duration::from_secs(1);

/// Longer than the ttl of any lease that the clients take and release.
const BELIEFS_LAST: Duration = Duration::from_secs(5);

/// Promotes a synchronous standby. Nothing may be lost.
pub(super) fn synchronous(cluster: &mut Cluster, variant: u64) -> Result<(), RunError> {
    let (primary, standby) = (cluster.database.primary.node, cluster.database.standby.node);
    let (target, cut) = match variant % 3 {
        0 => ("with a commit that the standby lacks", Some(Drop::all(primary, standby))),
        1 => ("with a commit that the standby cannot confirm", Some(Drop::all(standby, primary))),
        _ => ("under load", None),
    };
    cluster.until_caught_up()?;
    let fault = cluster.stage.begin("sync-failover", format!("the primary, {target}"));
    if let Some(cut) = cut {
        cluster.stage.world.network.inject(CUT, vec![cut])?;
        connections::blocked_append(&cluster.database.primary.connect()?, "SyncRep")?;
        cluster.stage.rest(ALONE_FOR)?;
    }
    let revision = cluster.stage.world.observers.seen.look(1).revision;
    replace_primary(cluster, None)?;
    end_pause(cluster, Duration::ZERO)?;
    recover(cluster)?;
    record_missed_ends(cluster, revision)?;
    cluster.stage.end(&fault);
    Ok(())
}

/// Promotes a standby that lacks acknowledged commits.
pub(super) fn asynchronous(cluster: &mut Cluster, variant: u64) -> Result<(), RunError> {
    // After a restart of all servers, only the database's clock keeps the tokens rising.
    let (target, loses_term, restarts) = match variant % 3 {
        0 => ("the primary, with its last commits", false, false),
        1 => ("the primary, with a leader change", true, false),
        _ => ("the primary and all servers, with a leader change", true, true),
    };
    cluster.until_caught_up()?;
    let fault = cluster.stage.begin("async-failover", target.to_owned());
    cluster.database.set_replication(Replication::Asynchronous)?;
    let (index, lost) = wait_for("a server to apply the whole log", || cut_replication(cluster))?;
    cluster.stage.rest(ALONE_FOR)?;
    if loses_term {
        leader::kill(cluster)?;
    }
    let canary = cluster.claim_canary()?;
    cluster.until_progress()?;
    cluster.until_caught_up()?;
    let written = cluster.database.primary.connect()?.last_index()?;
    let replicated = cluster.database.standby.connect()?.last_index()?;
    if replicated != index {
        return Err(RunError::Rig(format!(
            "the standby was cut off at entry {index}, but has entry {replicated}"
        )));
    }
    cluster.stage.say(&format!("the standby lacks at least {} entries", written - replicated));
    if restarts {
        cluster.stage.world.members.iter_mut().try_for_each(Member::kill)?;
    }
    replace_primary(cluster, Some(lost))?;
    if restarts {
        cluster.stage.world.members.iter_mut().try_for_each(Member::start)?;
    }
    end_pause(cluster, BELIEFS_LAST)?;
    recover(cluster)?;
    let lease = cluster.call("a get", async |session| session.get(NAMESPACE, &canary.name).await)?;
    if lease.held.is_some() {
        cluster
            .stage
            .fail(format!("{} is still held, although the database has lost its grant", canary.name));
    }
    cluster.stage.end(&fault);
    Ok(())
}

/// Cuts the standby off while appends are blocked, so that its last index and revision are known
/// exactly. Does nothing if no ready server reports that index.
fn cut_replication(cluster: &mut Cluster) -> Result<Option<(u64, LostCommits)>, RunError> {
    cluster.until_progress()?;
    let (primary, standby) = (cluster.database.primary.connect()?, cluster.database.standby.connect()?);
    primary.block_appends()?;
    let (index, since) = (primary.last_index()?, clock::now());
    let current = poll_for(Duration::from_secs(1), || {
        let mut samples = cluster.stage.readiness.since(since).into_iter();
        Ok(samples
            .find(|sample| matches!(sample.response, Readiness::Ready { applied, .. } if applied == index)))
    })?;
    let Some(current) = current else { return Ok(None) };
    let stale = api::wire::Count { stale: true, ..api::wire::Count::default() };
    let count = cluster.call_once(current.node, &async |session: tenure_client::Session| {
        session.count(stale.clone()).await
    })?;
    let Some(count) = count else { return Ok(None) };
    wait_until("the standby to catch up", || Ok(standby.last_index()? == index))?;
    let cut = Drop::between(cluster.database.primary.node, cluster.database.standby.node);
    cluster.stage.world.network.inject(CUT, cut.to_vec())?;
    Ok(Some((index, LostCommits { since: clock::now(), after: count.revision })))
}

fn replace_primary(cluster: &mut Cluster, lost: Option<LostCommits>) -> Result<(), RunError> {
    let (world, database) = (&mut cluster.stage.world, &mut cluster.database);
    let others = world.numbers().into_iter().chain([database.standby.node]);
    world
        .network
        .inject(CUT, others.flat_map(|node| Drop::between(node, database.primary.node)).collect())?;
    database.primary.kill()?;
    world.recorder.note(Fact::Failover(Failover { lost }));
    database.promote()
}

/// Waits until the cluster pauses new grants, and ends that pause `after` some time, as an operator may.
fn end_pause(cluster: &mut Cluster, after: Duration) -> Result<(), RunError> {
    wait_until("the pause of new grants", || {
        let lease = cluster.call("a get", async |session| session.get(NAMESPACE, "any").await)?;
        Ok(lease.grants_paused_ms.is_some())
    })?;
    cluster.stage.rest(after)?;
    let resume = api::calls::Call::ResumeGrants(api::wire::ResumeGrants::default());
    cluster
        .call("the end of the pause", async |session| session.execute(resume.clone(), ALONE_FOR).await)
        .map(drop)
}

/// Waits until all servers use the new primary, and then gives it a standby.
fn recover(cluster: &mut Cluster) -> Result<(), RunError> {
    let start = Instant::now();
    cluster.until_progress()?;
    cluster
        .stage
        .say(&format!("the clients make progress {} ms after the promotion", start.elapsed().as_millis()));
    cluster.until_caught_up()?;
    cluster.stage.world.network.heal(CUT)?;
    cluster.database.rebuild_standby()
}

/// Completes the observed log. A failover restarts all watches, so they may all miss the last
/// events before it. The cluster's list of ended grants has the missing ends, but not their
/// revisions. This function assigns them the first unobserved revisions after `revision`.
fn record_missed_ends(cluster: &Cluster, revision: u64) -> Result<(), RunError> {
    let request = api::wire::History { namespace: NAMESPACE.to_owned(), name: None, limit: Some(1_000) };
    let listed = cluster.call("the ended grants", async |session| session.history(request.clone()).await)?;
    cluster.until_caught_up()?;
    let world = &cluster.stage.world;
    let (mut revisions, mut ended) = (BTreeSet::new(), BTreeSet::new());
    for record in read(&world.setup.folder.join("rig.jsonl"))? {
        let Fact::Event(event) = record.what else { continue };
        revisions.insert(event.revision);
        if let Change::Ended { token, .. } = event.change {
            ended.insert(token);
        }
    }
    let missed = listed.ends.into_iter().rev().filter(|listed| !ended.contains(&listed.end.token));
    for (listed, revision) in missed.zip((revision..).filter(|revision| !revisions.contains(revision))) {
        cluster.stage.say(&format!("the watches missed the end of token {}", listed.end.token));
        let change = Change::Ended { token: listed.end.token, why: listed.end.why };
        world.recorder.note(Fact::Event(Event {
            member: 1,
            watch: NO_WATCH,
            revision,
            lease: listed.name,
            change,
        }));
    }
    Ok(())
}
