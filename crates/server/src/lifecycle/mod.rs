//! Starts and stops the process, and runs its background tasks. `run` connects all other parts of
//! the crate, so none of them imports this module.

pub(crate) mod access_file;
mod backups;
mod certificates;
mod client_threads;
pub(crate) mod credentials;
pub(crate) mod leaseholders;
mod problems;
pub(crate) mod process;
pub(crate) mod redirect;
pub(crate) mod run;
pub(crate) mod startup_message;
