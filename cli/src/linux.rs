//! The commands and calls that need Linux. `portable.rs` replaces this module on other systems.

use std::ffi::OsString;
use std::io;
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::process::ExitCode;

use supervisor::process_one;

pub(crate) use crate::commands::load::Command as Load;
pub(crate) use supervisor::crontab::{Crontab, crontab};
pub(crate) use supervisor::run::{Run, run};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Whether a server can listen on an address that another socket has bound with SO_REUSEADDR.
pub(crate) const SHARES_BOUND_PORTS: bool = true;

/// Does the work of process 1, or of a helper of `tenure run`, if this process is one.
pub(crate) fn run_internal(args: &[OsString]) -> Option<ExitCode> {
    supervisor::run::run_internal(args).or_else(|| {
        (std::process::id() == 1).then(|| command::usage::end(process_one::supervise(args), false))
    })
}

/// Locks a name with an abstract socket. Like a port, the name is unique in the network namespace.
pub(crate) fn lock_name(name: &str) -> io::Result<Option<UnixDatagram>> {
    UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(name)?).map(Some)
}
