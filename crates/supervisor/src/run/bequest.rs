//! Frees the leases of a `tenure run` that was killed, so that a standby need not wait for their ttl.
//! A job's attempt gets no report, and so counts as lost, as after any crash.
//!
//! ```text
//!   tenure dies ──▶ the guardian empties the tree ──▶ it becomes `tenure __release` ──▶ the calls
//! ```
//!
//! A closed socket does not prove that death: `tenure` also closes it when it gives up on a guardian,
//! and then keeps its leases. The proof is the end of the *lifeline*, a pipe that `tenure` never closes.

use std::io::{self, PipeReader, PipeWriter};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::sync::OnceLock;

use api::calls::Call;
use api::wire::Release;
use clap::Parser;
use command::connect::{ClusterArgs, runtime};
use command::exit::Failure;
use nix::poll::{PollFd, PollFlags, poll};
use tenure_client::Grant;

use super::child;

/// It has the calls as JSON. They contain secrets, so they cannot be arguments.
const CALLS: &str = "LEASE_GUARD_CALLS";
/// The kernel closes a dying process's descriptors one by one, so the lifeline can end after the socket.
const DEATH_WITHIN_MS: u16 = 1_000;

#[derive(Parser)]
struct Connection {
    #[command(flatten)]
    cluster: ClusterArgs,
}

/// The guardians' end of the lifeline.
pub(super) fn lifeline() -> io::Result<BorrowedFd<'static>> {
    static PIPE: OnceLock<(PipeReader, PipeWriter)> = OnceLock::new();
    let pipe = io::pipe()?;
    Ok(PIPE.get_or_init(|| pipe).0.as_fd())
}

pub(super) fn release_of(grant: &Grant) -> Call {
    Call::Release(Release {
        namespace: grant.namespace().to_owned(),
        name: grant.name().to_owned(),
        token: grant.token(),
        instance: Some(grant.instance()),
        cooldown_ms: None,
        deadline_ms: None,
    })
}

/// Replaces the guardian by the process that makes `calls`, if `tenure` is dead. The tree must be empty.
/// `environment` is that of the command, which names the cluster.
pub(super) fn hand_over(
    lifeline: impl AsFd,
    calls: &[Call],
    environment: &[(String, Option<String>)],
) -> io::Result<()> {
    if calls.is_empty()
        || poll(&mut [PollFd::new(lifeline.as_fd(), PollFlags::POLLIN)], DEATH_WITHIN_MS)? == 0
    {
        return Ok(());
    }
    let mut command = Command::new("/proc/self/exe");
    child::set_variables(command.arg0(super::GUARD_NAME).arg(super::RELEASE), environment);
    // A caller that reads the command's output must not wait for the cluster.
    command.stdout(Stdio::null()).stderr(Stdio::null());
    Err(command.env(CALLS, serde_json::to_string(calls)?).exec())
}

/// Makes the calls. After a failure, the leases expire.
pub(super) fn run() -> u8 {
    let calls = std::env::var(CALLS).ok().and_then(|json| serde_json::from_str(&json).ok());
    let (Some(calls), Ok(connection)) = (calls, Connection::try_parse_from([super::RELEASE])) else {
        return super::misused();
    };
    make(&connection.cluster, calls).map_or_else(|failure| failure.exit.shell_code(), |()| 0)
}

fn make(cluster: &ClusterArgs, calls: Vec<Call>) -> Result<(), Failure> {
    runtime()?.block_on(async {
        let session = cluster.connect().await?;
        futures_util::future::join_all(calls.into_iter().map(|it| session.execute(it, cluster.patience)))
            .await;
        Ok(())
    })
}
