//! Runs the Rust programs of earlier releases against a real server.
//! `tests/released/test_projects.py` also compiles them as projects outside this workspace.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on must stop")]
#![allow(unreachable_pub, reason = "the programs are libraries in their own projects")]

use support::{Server, binary};

#[path = "../../tests/released/programs/11062400/rust/src/program.rs"]
mod release_11062400;
#[path = "../../tests/released/programs/386727de/rust/src/program.rs"]
mod release_386727de;
#[path = "../../tests/released/programs/43a86c7/rust/src/program.rs"]
mod release_43a86c7;
#[path = "../../tests/released/programs/80e8b9d/rust/src/lib.rs"]
mod release_80e8b9d;
#[path = "../../tests/released/programs/ead7e687/rust/src/program.rs"]
mod release_ead7e687;

/// Compiles only while the released structs and enums keep their fields and variants.
#[path = "../../tests/released/programs/ead7e687/types"]
mod types_ead7e687 {
    mod api;
    mod clock;
    mod input;
    mod lease;
    mod tenure_client;
}

#[path = "../../tests/released/programs/386727de/types"]
mod types_386727de {
    mod api;
    mod clock;
    mod input;
    mod lease;
    mod tenure_client;
}

/// Defines a test for each function, which gets a server of its own.
macro_rules! tests {
    ($release:ident: $($function:ident),*) => {$(
        #[tokio::test]
        async fn $function() {
            let node = Server::start();
            $release::$function(&node.address).await;
        }
    )*};
}

tests! {
    release_80e8b9d: claims_extends_and_releases, guards_wait_and_hear_of_their_loss,
    reads_pins_hands_on_and_watches, steps_of_a_bulk_call_stand_each_for_itself, failures_are_told_apart,
    a_backup_is_fetched
}

tests! {
    release_43a86c7: grants_are_extended_and_transferred, guards_publish_values_and_see_a_revoke,
    jobs_run_once, pools_and_sets_are_held, wire_calls_and_downloads_work
}

tests! {
    release_11062400: session_instance_holds_the_leases, occurrences_run_once, tasks_of_one_session_queue,
    candidates_lead_again_after_a_revoke
}

tests! {
    release_ead7e687: schedules_catch_up_and_shut_down, timed_out_jobs_run_again, failed_work_ends_lead,
    kit_attaches_to_a_shared_server
}

tests! {
    release_386727de: failed_leaders_campaign_again, pause_withdraws_a_request
}

#[tokio::test]
async fn fired_jobs_are_retried() {
    release_386727de::fired_jobs_are_retried(binary()).await;
}

#[tokio::test]
async fn kit_takes_leases_away() {
    release_11062400::kit_takes_leases_away(binary()).await;
}

#[test]
fn values_are_parsed_and_compared() {
    release_80e8b9d::values_are_parsed_and_compared();
}
