//! What `tenure crontab` hands to a child `tenure run`: one occurrence that the cluster has offered.
//!
//! The child runs one round of `--repeat` with it. The offer comes on stdin, because variables can
//! hold secrets, and must not configure the child itself. The rest of stdin is the command's input.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::os::fd::AsFd;

use api::calls::GetPlan;
use api::wire::{Occurrence, SchedulePlan};
use nix::sys::prctl;
use nix::sys::signal::Signal;
use nix::unistd::getppid;
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Offer {
    /// The process that polls the plans.
    pub(crate) parent: u32,
    pub(crate) request: GetPlan,
    pub(crate) due: Occurrence,
    pub(crate) plan: SchedulePlan,
    /// The command's variables.
    pub(crate) variables: BTreeMap<String, String>,
}

impl Offer {
    /// The child's stdin.
    pub(crate) fn encode(&self, input: &str) -> io::Result<Vec<u8>> {
        let json = serde_json::to_vec(self)?;
        Ok([&json.len().to_ne_bytes()[..], &json, input.as_bytes()].concat())
    }

    /// Reads the offer, and lets this process die with its parent. The guardian then ends the command.
    pub(super) fn receive() -> io::Result<Offer> {
        prctl::set_pdeathsig(Signal::SIGKILL)?;
        // The buffer of `io::stdin` would swallow the command's input.
        let mut stdin = File::from(io::stdin().as_fd().try_clone_to_owned()?);
        let mut length = [0; size_of::<usize>()];
        stdin.read_exact(&mut length)?;
        let mut json = Vec::new();
        stdin.take(usize::from_ne_bytes(length) as u64).read_to_end(&mut json)?;
        let offer: Offer = serde_json::from_slice(&json)?;
        if getppid().as_raw() != offer.parent.cast_signed() {
            return Err(io::Error::other("`tenure crontab` has exited"));
        }
        Ok(offer)
    }
}
