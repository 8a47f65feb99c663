//! Decides whether a server may create its cluster in a missing or empty schema.
//!
//! Such a schema looks the same before the first start, after a mistake in the URL, and after the
//! database was lost. In the last two cases, an empty cluster would grant leases that are still
//! held.
//!
//! ```text
//!   --first-start or --dev ──────────────────────▶ create it
//!   a valid permit for the configured cluster ───▶ create it
//!   otherwise ───────────────────────────────────▶ refuse to start
//! ```
//!
//! `--first-start-until TIME` counts as `--first-start` before that time. A server refuses
//! `--first-start` itself once the cluster exists, so that the flag cannot stay in a deployment.
//!
//! The *permit* is a file that `tenure init --store` writes next to `tenure.toml`. A server deletes
//! it once the cluster exists. Unused copies of the folder keep theirs, so a permit also names one
//! database and schema, and expires.

use std::io;
use std::path::Path;

use database::Url;
use nix::unistd::{AccessFlags, access};
use os::clock::wall_seconds;
use os::files;
use serde::Deserialize;

use crate::config::{Config, PERMIT_FILE};

const PERMIT_DAYS: i64 = 7;

#[derive(Deserialize)]
struct Permit {
    cluster: String,
    /// The [`Url::location`] of the store.
    location: String,
    /// Unix time in seconds.
    expires: i64,
}

/// The text of a new permit.
pub fn permit(cluster: u128, url: &Url) -> String {
    format!(
        "# Lets a server create this cluster in an empty schema, for {PERMIT_DAYS} days. Made by `tenure init`.\n\
         # The server deletes this file once the cluster exists. Never restore it.\n\
         cluster = \"{cluster:032x}\"\nlocation = {}\nexpires = {}\n",
        toml::Value::from(url.location()),
        wall_seconds() + PERMIT_DAYS * 24 * 60 * 60
    )
}

/// Checks that the server may create its cluster at `url`. The error says why not.
pub(super) fn check(config: &Config, url: &Url) -> Result<(), String> {
    if config.may_bootstrap() {
        return Ok(());
    }
    // `tenure init --system` links to a folder that the service can write.
    let path = config.permit.as_ref().and_then(|path| path.canonicalize().ok());
    let Some((cluster, path)) = config.cluster.zip(path) else {
        return Err(format!("there is no file {PERMIT_FILE} from `tenure init`"));
    };
    check_permit(&path, cluster, url).map_err(|fault| format!("{} {fault}", path.display()))
}

fn check_permit(path: &Path, cluster: u128, url: &Url) -> Result<(), String> {
    let bytes = input::file::read(path).map_err(|error| format!("cannot be read ({error})"))?;
    let permit: Permit = toml::from_slice(&bytes).map_err(|_| "is damaged")?;
    if permit.cluster != format!("{cluster:032x}") || permit.location != url.location() {
        return Err(format!("is for cluster {} at {}", permit.cluster, permit.location));
    }
    if permit.expires < wall_seconds() {
        return Err(format!("is older than {PERMIT_DAYS} days"));
    }
    // A permit that stays would also apply to every later start.
    access(files::above(path), AccessFlags::W_OK).map_err(|errno| format!("cannot be deleted ({errno})"))
}

/// Deletes the permit, because the cluster exists.
pub(super) fn finish(config: &Config) {
    let Some(path) = config.permit.as_ref().and_then(|path| path.canonicalize().ok()) else { return };
    let delete = || -> io::Result<()> {
        files::remove(&path)?;
        files::sync_folder(files::above(&path))
    };
    if let Err(error) = delete() {
        tracing::warn!(path = %path.display(), %error, "the cluster exists, so delete this file");
    }
}
