//! `tenure init --system`: installs a member's folder where the systemd unit expects it.
//!
//! ```text
//! /etc/tenure/
//!   tenure.toml, node/*, ca/*.crt         root:tenure 0640   the service can only read them
//!   ca/*.key, operator/*, operator.env    root:root   0600   the service cannot read them
//!   first-start.toml                      a link into /var/lib/tenure, where the service can delete it
//! /var/lib/tenure/                        tenure      0700   the data folder
//! /var/log/tenure/                        tenure      0700   the audit log
//! ```
//!
//! With managed certificates, the service can also read `ca/*.key`, and owns the folder `node`.
//!
//! The configuration is written last, so an interrupted installation cannot be started. `init`
//! replaces only a `tenure.toml` without settings, which the package ships. `join` also replaces the
//! files of a member without data.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt, chown, lchown, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use os::files;

use super::{FILE_FIELDS, FOUNDER, InitError, binding_files, config_in, is_managed, templates};
use crate::config::PERMIT_FILE;
use crate::data::{identity_of, names_in};

/// The folder with the system service's configuration and certificates.
pub const SYSTEM_FOLDER: &str = "/etc/tenure";
pub(in crate::setup) const DATA: &str = "/var/lib/tenure";
const LOGS: &str = "/var/log/tenure";
const USER: &str = "tenure";
const FOLDERS: [&str; 3] = ["ca", "node", "operator"];

/// An installation in progress. If it is dropped unfinished, it removes the files that it created.
#[derive(Debug)]
pub struct SystemInstaller {
    /// The ids of the service's user and group.
    user: u32,
    group: u32,
    created: Vec<PathBuf>,
    /// Whether it replaces existing files.
    overwrites: bool,
}

impl SystemInstaller {
    /// Checks that the service can be set up.
    ///
    /// # Errors
    /// The caller is not root, the service's user is missing, or the service is already configured.
    pub fn new() -> Result<SystemInstaller, InitError> {
        let installer = SystemInstaller::as_root(false)?;
        let folder = Path::new(SYSTEM_FOLDER);
        let path = folder.join("tenure.toml");
        if path.exists() && !config_in(folder).is_ok_and(|settings| settings.is_empty()) {
            return Err(InitError::SystemInUse { path });
        }
        Ok(installer)
    }

    /// An installer for `join`, which has checked the files in [`SYSTEM_FOLDER`]. If it `resumes`, the
    /// data folder may have the identity that its interrupted run wrote.
    pub(in crate::setup) fn for_join(resumes: bool) -> Result<SystemInstaller, InitError> {
        let installer = SystemInstaller::as_root(true)?;
        let names = entries(Path::new(DATA))?;
        // A refused start leaves its lock file.
        if !names.iter().all(|name| name == "lock" || (resumes && name == "identity.toml")) {
            return Err(InitError::SystemInUse { path: DATA.into() });
        }
        make_folder(Path::new(SYSTEM_FOLDER), (0, 0), 0o755)?;
        Ok(installer)
    }

    /// An installer for `restore`, which prepares the member's folder at `staged`. It discards what an
    /// interrupted restore has left, because no member can start without the configuration.
    pub(in crate::setup) fn for_restore(staged: &Path) -> Result<SystemInstaller, InitError> {
        let mut installer = SystemInstaller::new()?;
        installer.overwrites = true;
        if staged.join("tenure.toml").exists() {
            discard_restore(staged)?;
        }
        files::remove(staged).map_err(failure_at(staged))?;
        for path in FOLDERS.map(|name| Path::new(SYSTEM_FOLDER).join(name)) {
            if !entries(&path)?.is_empty() {
                return Err(InitError::SystemInUse { path });
            }
        }
        make_folder(Path::new(SYSTEM_FOLDER), (0, 0), 0o755)?;
        Ok(installer)
    }

    /// Copies a file that only the service may read into [`SYSTEM_FOLDER`], unless it is there.
    pub(in crate::setup) fn add_secret(&mut self, source: &Path, name: &Path) -> Result<(), InitError> {
        let file = Path::new(SYSTEM_FOLDER).join(name);
        if !file.exists() {
            make_folder(files::above(&file), (0, 0), 0o755)?;
            // A repeat keeps the file, so it gets its name only after its content and its owner.
            let staged = file.with_extension("unfinished");
            self.create(&staged, &read(source)?, (self.user, self.group))?;
            files::rename(&staged, &file).map_err(failure_at(&file))?;
            self.created.push(file);
        }
        Ok(())
    }

    /// Makes the service the owner of a folder and its contents.
    pub(in crate::setup) fn hand_over(&self, path: &Path) -> Result<(), InitError> {
        if path.symlink_metadata().is_ok_and(|it| it.is_dir()) {
            entries(path)?.iter().try_for_each(|name| self.hand_over(&path.join(name)))?;
        } else if !path.is_symlink() {
            fs::set_permissions(path, Permissions::from_mode(0o600)).map_err(failure_at(path))?;
        }
        lchown(path, Some(self.user), Some(self.group)).map_err(failure_at(path))
    }

    fn as_root(overwrites: bool) -> Result<SystemInstaller, InitError> {
        if !rustix::process::geteuid().is_root() {
            return Err(InitError::NotRoot);
        }
        let (user, group) = account_id("-u").zip(account_id("-g")).ok_or(InitError::NoServiceUser)?;
        Ok(SystemInstaller { user, group, created: Vec::new(), overwrites })
    }

    /// Installs the member's folder `source`. An initial voter's identity and a permit for the first
    /// start are moved, not copied, so that they cannot bootstrap the cluster twice.
    ///
    /// # Errors
    /// `source` is not a member's folder or contains a log, a target exists, or the file system
    /// failed.
    pub fn install(mut self, source: &Path) -> Result<(), InitError> {
        let config = relocated_config(source)?;
        let identity = identity_to_move(source, self.overwrites)?;
        let is_managed = is_managed(source);
        let target = Path::new(SYSTEM_FOLDER);
        make_folder(target, (0, 0), 0o755)?;
        make_folder(Path::new(DATA), (self.user, self.group), 0o700)?;
        make_folder(Path::new(LOGS), (self.user, self.group), 0o700)?;
        for folder in FOLDERS.into_iter().filter(|folder| source.join(folder).exists()) {
            make_folder(&target.join(folder), (0, 0), 0o755)?;
            for name in entries(&source.join(folder))? {
                let is_for_service =
                    folder == "node" || (folder == "ca" && (is_managed || name.ends_with(".crt")));
                let (group, mode) = if is_for_service { (self.group, 0o640) } else { (0, 0o600) };
                let (file, text) = (target.join(folder).join(&name), read(&source.join(folder).join(&name))?);
                self.create(&file, &text, (0, group))?;
                fs::set_permissions(&file, Permissions::from_mode(mode)).map_err(failure_at(&file))?;
            }
        }
        for name in binding_files(&config_in(source)?, &FILE_FIELDS) {
            let file = target.join(name);
            if source.join(name).exists() && (self.overwrites || !file.exists()) {
                make_folder(files::above(&file), (0, 0), 0o755)?;
                self.create(&file, &read(&source.join(name))?, (0, self.group))?;
                fs::set_permissions(&file, Permissions::from_mode(0o640)).map_err(failure_at(&file))?;
            }
        }
        if is_managed {
            make_folder(&target.join("node"), (self.user, self.group), 0o755)?;
        }
        if let Some(text) = operator_env(source) {
            self.create(&target.join("operator.env"), &text, (0, 0))?;
        }
        if let Some(text) = &identity {
            self.create(&Path::new(DATA).join("identity.toml"), text, (self.user, self.group))?;
        }
        if source.join(PERMIT_FILE).exists() {
            let (permit, link) = (Path::new(DATA).join(PERMIT_FILE), target.join(PERMIT_FILE));
            self.create(&permit, &read(&source.join(PERMIT_FILE))?, (self.user, self.group))?;
            files::remove(&link).and_then(|()| symlink(&permit, &link)).map_err(failure_at(&link))?;
            self.created.push(link);
        }
        let (staged, file) = (target.join("tenure.toml.new"), target.join("tenure.toml"));
        self.create(&staged, &config, (0, self.group))?;
        fs::set_permissions(&staged, Permissions::from_mode(0o640)).map_err(failure_at(&staged))?;
        // A temporary source with its configuration thus proves that the member has never run.
        let proof = self.overwrites.then_some("tenure.toml");
        for moved in [FOUNDER, PERMIT_FILE].into_iter().chain(proof).map(|name| source.join(name)) {
            files::remove(&moved).map_err(|error| invalid(&moved, error))?;
        }
        self.created.clear();
        files::rename(&staged, &file).and_then(|()| files::sync_folder(target)).map_err(failure_at(&file))
    }

    /// Creates a file with mode 0600.
    fn create(&mut self, path: &Path, text: &str, (user, group): (u32, u32)) -> Result<(), InitError> {
        if self.overwrites {
            files::remove(path).map_err(failure_at(path))?;
        }
        let result = files::create(path, text);
        if result.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::AlreadyExists) {
            return Err(InitError::SystemInUse { path: path.to_owned() });
        }
        self.created.push(path.to_owned());
        let owned = result.and_then(|()| lchown(path, Some(user), Some(group)));
        owned.and_then(|()| files::sync_folder(files::above(path))).map_err(failure_at(path))
    }
}

impl Drop for SystemInstaller {
    fn drop(&mut self) {
        for path in &self.created {
            // The original error is the one to report.
            let _ = files::remove(path);
        }
    }
}

/// Removes the data of the member's folder `staged`, and the installed copies of its files.
fn discard_restore(staged: &Path) -> Result<(), InitError> {
    let mut paths = Vec::new();
    if has_data_of(staged) {
        paths.extend(entries(Path::new(DATA))?.iter().map(|name| Path::new(DATA).join(name)));
        // If this is interrupted too, the identity still says whose data it is.
        paths.sort_by_key(|path| path.ends_with("identity.toml"));
    }
    for folder in FOLDERS {
        for name in entries(&staged.join(folder))? {
            let source = read(&staged.join(folder).join(&name))?;
            let copy = Path::new(SYSTEM_FOLDER).join(folder).join(name);
            if fs::read_to_string(&copy).is_ok_and(|text| source.starts_with(&text)) {
                paths.push(copy);
            }
        }
    }
    paths.iter().try_for_each(|path| files::remove(path).map_err(failure_at(path)))
}

/// Whether [`DATA`] belongs to the cluster of the member's folder `source`.
fn has_data_of(source: &Path) -> bool {
    let cluster = config_in(source).ok().and_then(|mut settings| settings.remove("cluster"));
    identity_of(Path::new(DATA))
        .is_some_and(|found| cluster == Some(format!("{:032x}", found.cluster).into()))
}

/// The configuration of `source`, with the system's paths for the data folder and the audit log.
fn relocated_config(source: &Path) -> Result<String, InitError> {
    let path = source.join("tenure.toml");
    let text = read(&path)?;
    let lines = text.lines().map(|line| match line.trim() {
        r#"data = "data""# => format!("data = \"{DATA}\"\n"),
        r#"file = "audit.jsonl""# => format!("file = \"{LOGS}/audit.jsonl\"\n"),
        _ => format!("{line}\n"),
    });
    let text: String = lines.collect();
    let settings: toml::Table = toml::from_str(&text).map_err(|error| invalid(&path, error.message()))?;
    if settings.get("data").and_then(toml::Value::as_str) == Some(DATA) || settings.contains_key("store") {
        Ok(text)
    } else {
        Err(invalid(&path, format!("the service can only write to {DATA}, so set `data` to that folder")))
    }
}

/// The identity of an initial voter that has never run. Any other data must already be in [`DATA`].
fn identity_to_move(source: &Path, is_checked: bool) -> Result<Option<String>, InitError> {
    let (data, target) = (source.join("data"), Path::new(DATA));
    let names = entries(&data)?;
    let is_moved = names.is_empty() && has_data_of(source);
    if !is_checked && !is_moved && !entries(target)?.is_empty() {
        return Err(InitError::SystemInUse { path: target.to_owned() });
    }
    match names.as_slice() {
        [] => Ok(None),
        [_] => read(&source.join(FOUNDER)).map(Some),
        _ => Err(invalid(
            &data,
            format!(
                "it contains a log. Stop the member, move the contents to {DATA}, run `chown -R \
                 {USER}: {DATA}`, and repeat this command"
            ),
        )),
    }
}

/// The `operator.env` of `source`, if it has one, with the system's paths.
fn operator_env(source: &Path) -> Option<String> {
    let text = read(&source.join("operator.env")).ok()?;
    let names = entries(&source.join("operator")).ok()?;
    let operator = names.iter().find_map(|name| name.strip_suffix(".crt"))?;
    let has_token = names.contains(&format!("{operator}.token"));
    Some(templates::operator_env(
        Path::new(SYSTEM_FOLDER),
        operator,
        templates::endpoints_in(&text)?,
        has_token,
    ))
}

/// Asks id(1), which also knows accounts that are not in `/etc/passwd`.
fn account_id(flag: &str) -> Option<u32> {
    let output = Command::new("id").args([flag, USER]).output().ok()?;
    String::from_utf8_lossy(&output.stdout).trim().parse().ok()
}

fn make_folder(path: &Path, (user, group): (u32, u32), mode: u32) -> Result<(), InitError> {
    let owned = files::make_folders(path).and_then(|()| chown(path, Some(user), Some(group)));
    owned.and_then(|()| fs::set_permissions(path, Permissions::from_mode(mode))).map_err(failure_at(path))
}

/// The names in a folder, or none if the folder is missing.
fn entries(folder: &Path) -> Result<Vec<String>, InitError> {
    if folder.exists() { names_in(folder).map_err(|error| invalid(folder, error)) } else { Ok(Vec::new()) }
}

fn read(path: &Path) -> Result<String, InitError> {
    let bytes = input::file::read(path).map_err(|error| {
        invalid(path, format!("{error}; give --install a member's folder as `tenure init` created it"))
    })?;
    input::text::read(&bytes).map(str::to_owned).map_err(|error| invalid(path, error))
}

fn invalid(path: &Path, cause: impl ToString) -> InitError {
    InitError::NotInstallable { path: path.to_owned(), cause: cause.to_string() }
}

fn failure_at(path: &Path) -> impl FnOnce(io::Error) -> InitError {
    move |error| InitError::Io { path: path.to_owned(), error }
}
