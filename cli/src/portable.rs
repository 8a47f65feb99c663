//! Replaces `linux.rs` on macOS. The commands that cannot keep their promises there refuse to start.

use std::ffi::OsString;
use std::io;
use std::os::unix::net::UnixDatagram;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use command::exit::{Exit, Failure};

pub(crate) const SHARES_BOUND_PORTS: bool = false;

pub(crate) type Run = LinuxOnly;
pub(crate) type Crontab = LinuxOnly;

/// Only on Linux.
#[derive(Debug, Args)]
pub(crate) struct LinuxOnly {
    #[arg(hide = true, trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Load {
    Claimer(LinuxOnly),
    Plot(LinuxOnly),
    Compare(LinuxOnly),
}

impl Load {
    pub(crate) fn run(&self) -> Result<Exit, Failure> {
        Err(Failure::usage(
            "the load tests need Linux, because they measure with its timers and /proc. Nothing was done; \
             use a Linux machine or container",
        ))
    }
}

pub(crate) fn run(_: &Run) -> Result<Exit, Failure> {
    Err(Failure::usage(
        "`tenure run` needs Linux: on this system, a command's child processes could escape it, and outlive \
         the lease. Nothing was claimed or run; use a Linux container, or a client library",
    ))
}

/// Each line would need `tenure run`.
pub(crate) fn crontab(args: &Crontab) -> Result<Exit, Failure> {
    run(args)
}

pub(crate) fn run_internal(_: &[OsString]) -> Option<ExitCode> {
    None
}

/// Locks nothing. Of two development clusters that start together, one may fail to bind its ports.
pub(crate) fn lock_name(_: &str) -> io::Result<Option<UnixDatagram>> {
    Ok(None)
}
