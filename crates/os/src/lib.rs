//! Thin layers over the operating system: files, clocks, memory, threads, timers, the log and
//! systemd.

pub mod clock;
pub mod failpoints;
pub mod files;
pub mod git_ignore;
pub mod log;
pub mod memory;
pub mod rate_limit;
pub mod rotating_file;
#[cfg(all(target_os = "linux", not(feature = "portable")))]
#[path = "linux.rs"]
pub mod system;
#[cfg(any(not(target_os = "linux"), feature = "portable"))]
#[path = "portable.rs"]
pub mod system;
pub mod systemd;
pub mod thread_join;
pub mod upkeep;
