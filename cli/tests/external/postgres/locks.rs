//! The locks of docs/guide/locks.md, through a follower and across a leader change.

use std::process::Command;

use support::folder::{Folder, Member, exits, until};
use support::{Database, Process, binary, done};

use super::leader_and_follower;

/// Builds `tenure run ARGS -- sh -c SCRIPT`. In the script, `$T` is the program.
fn run(server: &Member, args: &str, script: &str) -> Command {
    let mut command = server.command(&format!("run --ttl 10m {args}"));
    command.args(["--", "sh", "-c", script]).env("T", binary());
    command
}

#[test]
fn jobs_pools_and_joint_claims_work_across_a_leader_change() {
    let (folder, database) = (Folder::new(), Database::start().unwrap());
    let (leader, follower) = leader_and_follower(&folder, &database.url());
    let nightly = |server: &Member| done(run(server, "--once-for v1 nightly", "echo ran"));
    assert_eq!(nightly(&follower), "ran\n");

    let nested = r#"echo $TENURE_TOKENS; "$T" run --reuse --patience 60s a b -- sh -c 'echo $TENURE_TOKENS'"#;
    let tokens = done(run(&follower, "a b", nested));
    let (outer, inner) = tokens.trim_end().split_once('\n').unwrap();
    assert_eq!((inner, outer.split(' ').count()), (outer, 2));
    exits(2, run(&follower, "a", r#""$T" run --patience 60s a -- true"#));

    leader.claim("gpu/0");
    let slot = leader.claim("gpu/1");
    exits(75, run(&follower, "--timeout 0 --conflict-exit-code 75 a gpu/0", "true"));
    assert_eq!(follower.held("a"), None);
    exits(75, run(&follower, "--timeout 0 --conflict-exit-code 75 --slots 2 gpu", "true"));
    let mut waiter = Process::spawn(run(&follower, "--slots 2 gpu", "echo $TENURE_LEASE"));
    until("the waiter is queued", || follower.has_one_acquire());

    drop(leader);
    until("the follower leads", || follower.leads());
    done(follower.command(&format!("release gpu/1 --token {slot}")));
    assert_eq!(waiter.line(), "gpu/1\n");

    // A new server learns of the cooldown only from the database.
    let newcomer = folder.serve_store(&database.url());
    drop(follower);
    until("the new server leads", || newcomer.leads());
    assert_eq!(nightly(&newcomer), "");
    done(newcomer.command("revoke nightly/for/v1 --now"));
    assert_eq!(nightly(&newcomer), "ran\n");
}
