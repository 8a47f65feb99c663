//! Thin layers over the operating system: files, clocks, memory, threads, timers and systemd.

pub(crate) mod clock;
pub(crate) mod failpoints;
pub(crate) mod files;
pub(crate) mod git_ignore;
pub(crate) mod memory;
pub(crate) mod rotating_file;
#[cfg(all(target_os = "linux", not(feature = "portable")))]
#[path = "linux.rs"]
pub(crate) mod system;
#[cfg(any(not(target_os = "linux"), feature = "portable"))]
#[path = "portable.rs"]
pub(crate) mod system;
pub(crate) mod systemd;
pub(crate) mod thread_join;
pub(crate) mod upkeep;
