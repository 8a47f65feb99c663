//! The access file that a sidecar writes for its application.
//!
//! The file is the only record of its token. A restarted sidecar keeps that token, so a running
//! application reconnects at once.
//!
//! Only the sidecar's user can read the file, unless its folder has the setgid bit. An operator has
//! then chosen a group for it, as Kubernetes does with `fsGroup`.

use std::io;
use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use auth::identity::{SIDECAR_TOKEN, Secret};
use input::access::AccessFile;
use member::config::Sidecar;
use nix::unistd::geteuid;
use os::files;

const SETGID: u32 = 0o2000;

/// Writes the file for the client port at `address`, and returns its token.
pub(super) fn write(sidecar: &Sidecar, address: SocketAddr) -> io::Result<Secret> {
    let path = &sidecar.access_file;
    let token = earlier_token(path)?.unwrap_or_else(|| Secret::of(SIDECAR_TOKEN, rand::random()));
    let access = AccessFile {
        endpoints: vec![address.to_string()],
        ca: None,
        namespace: Some(sidecar.namespace.clone()),
        token: token.reveal(),
    };
    files::make_above(path)?;
    if files::above(path).metadata()?.mode() & SETGID == 0 {
        files::replace(path, &access.to_json())?;
    } else {
        files::replace_for_group(path, &access.to_json())?;
    }
    Ok(token)
}

/// The token of an earlier start, unless other users may know it. Fails for any other file, which
/// must be neither trusted nor overwritten.
fn earlier_token(path: &Path) -> io::Result<Option<Secret>> {
    let found = match path.symlink_metadata() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        found => found?,
    };
    let foreign = || io::Error::other("it exists, and no sidecar of this user has written it");
    if !found.is_file() || found.uid() != geteuid().as_raw() {
        return Err(foreign());
    }
    let access = AccessFile::parse(&input::file::read(path)?).map_err(|_| foreign())?;
    let token = access.token.parse::<Secret>().ok().filter(|token| token.id() == SIDECAR_TOKEN);
    let token = token.ok_or_else(foreign)?;
    Ok(input::file::loose_mode(path).is_none().then_some(token))
}
