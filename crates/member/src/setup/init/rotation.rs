//! CA rotation: replaces both CAs in three steps, without downtime.
//!
//! | step | trusted (`ca/*.crt`) | signing (`ca/*.key`) | afterwards |
//! |---|---|---|---|
//! | `add` | old and new | old | copy `ca/*.crt` to every member and client |
//! | `switch` | old and new | new | renew every certificate |
//! | `retire` | new | new | copy `ca/*.crt` to every member and client |
//!
//! Certificates are accepted throughout. A CA signs only once everyone trusts it, and is removed
//! only once its certificates are out of use. Between `add` and `switch`, the new CAs are kept in
//! `ca/next`.
//!
//! Each file is replaced atomically. Repeating an interrupted command resumes it.

use std::fs;
use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};

use auth::tls::{Leaf, Role};
use input::access::AccessFile;
use input::pem;
use os::files;

use super::authority::{Authority, name_in};
use super::{InitError, StagedFolder, is_managed};
use crate::config::MANAGED_LIFETIME_DEFAULT;

/// The file stem and role of each CA.
const AUTHORITIES: [(&str, Role); 2] = [("client", Role::ClientCa), ("peer", Role::PeerCa)];
/// The subfolder for the new CAs.
const NEXT: &str = "ca/next";
/// The subfolders with issued certificates.
const ISSUED: [&str; 2] = ["node", "operator"];

/// Creates new CAs, and appends their certificates to `ca/*.crt` in `folder`.
///
/// # Errors
/// The folder has no CAs, or a rotation is already past this step.
pub fn add_authorities(folder: &Path) -> Result<(), InitError> {
    let next = folder.join(NEXT);
    let mut new = Vec::new();
    for (name, role) in &AUTHORITIES {
        let path = folder.join(format!("ca/{name}.crt"));
        let trusted = trusted(&path)?;
        let known = name_in(trusted[0].as_bytes()).filter(|known| known.role == *role);
        // Each new CA keeps the cluster id of its predecessor. The ids can differ, because clients
        // keep the former cluster's CA after a recovery.
        let known = known.ok_or_else(|| wrong(&path, "it is not the certificate of the expected CA"))?;
        if trusted.len() > 1 && !next.exists() {
            return Err(InitError::RotationInProgress { folder: folder.to_owned() });
        }
        new.push((*name, known));
    }
    if !next.exists() {
        let made = StagedFolder::begin(&next)?;
        let managed = is_managed(folder).then_some(MANAGED_LIFETIME_DEFAULT);
        for (name, known) in new {
            made.write_pair(name, &Authority::new(known.cluster, known.role, managed)?.issued())?;
        }
        made.commit()?;
    }
    AUTHORITIES.iter().try_for_each(|(name, _)| trust_next(folder, name))?;
    update_access_files(folder)
}

/// Makes the new CAs the signers.
///
/// # Errors
/// No new CAs were added.
pub fn switch_authorities(folder: &Path) -> Result<(), InitError> {
    let next = folder.join(NEXT);
    if !next.exists() {
        // An earlier run may have completed the switch.
        return if is_rotating(folder)? {
            Ok(())
        } else {
            Err(InitError::NoRotation { folder: folder.to_owned() })
        };
    }
    for (name, _) in &AUTHORITIES {
        trust_next(folder, name)?;
        let key = next.join(format!("{name}.key"));
        let text = fs::read_to_string(&key).map_err(|error| InitError::Io { path: key, error })?;
        replace(&folder.join(format!("ca/{name}.key")), &text)?;
    }
    fs::remove_dir_all(&next).map_err(|error| InitError::Io { path: next, error })
}

/// The last step of a rotation, before it changes a file.
#[derive(Debug)]
pub struct Retirement {
    /// The key identifiers of the CAs that go.
    pub old_key_ids: Vec<String>,
    /// Those of the CAs that stay.
    pub new_key_ids: Vec<String>,
    /// Each CA file, and its new text.
    files: Vec<(PathBuf, String)>,
}

/// Removes the old CAs from `ca/*.crt`.
///
/// # Errors
/// As [`plan_retirement`], or the file system failed.
pub fn retire_authorities(folder: &Path) -> Result<(), InitError> {
    plan_retirement(folder)?.files.iter().try_for_each(|(path, text)| replace(path, text))?;
    update_access_files(folder)
}

/// Checks that `folder` no longer needs the old CAs.
///
/// # Errors
/// The new CAs do not sign yet, or `folder` still has a certificate from an old CA.
pub fn plan_retirement(folder: &Path) -> Result<Retirement, InitError> {
    if folder.join(NEXT).exists() {
        return Err(InitError::NotSwitched { folder: folder.to_owned() });
    }
    if !is_rotating(folder)? {
        return Err(InitError::NoRotation { folder: folder.to_owned() });
    }
    let mut plan = Retirement { old_key_ids: Vec::new(), new_key_ids: Vec::new(), files: Vec::new() };
    let key_ids = |text: &str| Leaf::read_all(text.as_bytes()).into_iter().filter_map(|ca| ca.key_id);
    for (name, role) in &AUTHORITIES {
        let authority = Authority::open(folder, &format!("ca/{name}"), role)?;
        let cert = authority.issued().cert;
        plan.new_key_ids.extend(key_ids(&cert));
        plan.old_key_ids.extend(key_ids(authority.trusted()).filter(|id| !plan.new_key_ids.contains(id)));
        plan.files.push((folder.join(format!("ca/{name}.crt")), cert));
    }
    for path in issued_in(folder, "crt") {
        let chain = Leaf::read_all(&input::file::read(&path).unwrap_or_default());
        let issuer = chain.first().and_then(|leaf| leaf.issuer_key_id.as_ref());
        if issuer.is_none_or(|id| !plan.new_key_ids.contains(id)) {
            return Err(InitError::StillOld { path, folder: folder.to_owned() });
        }
    }
    Ok(plan)
}

/// Whether a rotation is in progress: a CA file has more than one certificate.
fn is_rotating(folder: &Path) -> Result<bool, InitError> {
    for (name, _) in &AUTHORITIES {
        if trusted(&folder.join(format!("ca/{name}.crt")))?.len() > 1 {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Copies `ca/client.crt` into the operators' access files.
fn update_access_files(folder: &Path) -> Result<(), InitError> {
    let ca = trusted(&folder.join("ca/client.crt"))?.concat();
    for path in issued_in(folder, "json") {
        if let Ok(access) = AccessFile::parse(&fs::read(&path).unwrap_or_default()) {
            replace(&path, &AccessFile { ca: Some(ca.clone()), ..access }.to_json())?;
        }
    }
    Ok(())
}

/// The member's and the operators' files with an extension.
fn issued_in(folder: &Path, extension: &str) -> Vec<PathBuf> {
    let entries = ISSUED.iter().filter_map(|name| fs::read_dir(folder.join(name)).ok()).flatten();
    let paths = entries.filter_map(|entry| Some(entry.ok()?.path()));
    paths.filter(|path| path.extension().is_some_and(|end| end == extension)).collect()
}

/// Appends the new certificate to the CA file `name`, unless it is already there.
fn trust_next(folder: &Path, name: &str) -> Result<(), InitError> {
    let path = folder.join(format!("ca/{name}.crt"));
    let mut all = trusted(&path)?;
    for cert in trusted(&folder.join(NEXT).join(format!("{name}.crt")))? {
        if !all.contains(&cert) {
            all.push(cert);
            replace(&path, &all.concat())?;
        }
    }
    Ok(())
}

fn trusted(path: &Path) -> Result<Vec<String>, InitError> {
    let text = input::file::read(path).map_err(|error| wrong(path, error))?;
    pem::certificate_texts(&text).map_err(|fault| wrong(path, fault))
}

fn wrong(path: &Path, cause: impl ToString) -> InitError {
    InitError::Authority { path: path.to_owned(), cause: cause.to_string() }
}

/// Replaces a file atomically, with mode 0600.
fn replace(path: &Path, text: &str) -> Result<(), InitError> {
    let replace = || {
        // A system service reads the certificates through their group, so that access must remain.
        let shared = fs::metadata(path).ok().filter(|old| old.mode() & 0o077 == 0o040);
        files::replace(path, text)?;
        let Some(old) = shared else { return Ok(()) };
        chown(path, None, Some(old.gid()))?;
        fs::set_permissions(path, old.permissions())
    };
    replace().map_err(|error| InitError::Io { path: path.to_owned(), error })
}

#[cfg(test)]
mod tests;
