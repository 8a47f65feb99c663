//! The commands of `tenure`, by subject. `run` and `crontab` are in the crate `supervisor`.
//!
//! | module | commands |
//! |---|---|
//! | [`leases`] | claim, acquire, extend, release, wait; get, list, count, queue; watch, history, check; transfer, revoke, pin, unpin |
//! | [`jobs`] | jobs, schedule |
//! | [`access`] | token, whoami, namespace |
//! | [`setup`] | serve, dev-cluster, test-server, init, login, join, config, sql, restore, recover |
//! | [`cluster`] | status, problems, activity, doctor, members, ca, backup |
//! | [`juju`] | juju, report |
//! | `load` | claimer, plot, compare |
//! | [`docs`] | completions, man, version |

pub(crate) mod access;
pub(crate) mod cluster;
pub(crate) mod docs;
pub(crate) mod jobs;
pub(crate) mod juju;
pub(crate) mod leases;
#[cfg(all(target_os = "linux", not(feature = "portable")))]
pub(crate) mod load;
pub(crate) mod setup;
