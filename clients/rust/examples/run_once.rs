//! A nightly job that cron starts on every machine, and that runs on one of them.
//!
//! ```sh
//! tenure serve --dev &
//! for machine in a b c; do cargo run -p tenure-client --example run_once -- "backup/$(date +%F)" "$machine" & done; wait
//! ```
//!
//! The lease is named after the job and its day. The winner does not release it, but extends it for
//! twelve hours, so that a machine whose cron is late does not run the job again. If the job fails,
//! the lease is released, and the next machine tries.
//!
//! To run a command on one machine at a time, use `tenure run`: it ends the command if the lease is
//! lost.

use std::process::ExitCode;
use std::time::Duration;

use tenure_client::{Claim, Code, Error, Options, Session};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<ExitCode, Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let (Some(job), Some(machine)) = (arguments.next(), arguments.next()) else {
        return Err("give the job's name with its day, and this machine's name".into());
    };
    let session = Session::connect(Options::from_env()?).await?;

    let guard = match session.claim(Claim::new(&job, &machine)).await {
        Ok(grant) => session.guard(grant),
        Err(Error::Refused(problem)) if problem.code == Code::Held => {
            println!("{machine}: {} has it", problem.holder.unwrap_or_default());
            return Ok(ExitCode::SUCCESS);
        }
        Err(failure) => return Err(failure.into()),
    };
    println!("{machine}: running {job} under token {}", guard.token());
    let result = tokio::select! {
        biased;
        lost = guard.lost() => Err(lost.to_string()),
        result = run() => result,
    };
    if let Err(why) = result {
        println!("{machine}: failed: {why}");
        // Refused if the lease was lost: then there is nothing to release.
        let _ = guard.release().await;
        return Ok(ExitCode::FAILURE);
    }
    session.extend(&guard.into_grant(), Duration::from_secs(12 * 60 * 60)).await?;
    println!("{machine}: done");
    session.close().await;
    Ok(ExitCode::SUCCESS)
}

/// The job itself.
async fn run() -> Result<(), String> {
    tokio::time::sleep(Duration::from_secs(2)).await;
    Ok(())
}
