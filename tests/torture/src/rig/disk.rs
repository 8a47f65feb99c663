//! A member's disk: an ext4 image on a loop device, which can fill up or lose power independently.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use super::command::{CommandError, run, try_run};

/// Room for three segments of the log and its snapshots.
const BYTES: u64 = 512 << 20;

/// A file system.
pub(crate) struct Disk {
    image: PathBuf,
    mount: PathBuf,
}

impl Disk {
    /// Creates and mounts the image in `folder`.
    pub(crate) fn make(folder: &Path, member: u64) -> io::Result<Disk> {
        let (image, mount) = (folder.join(format!("{member}.ext4")), folder.join(format!("{member}.disk")));
        fs::create_dir_all(&mount)?;
        File::create(&image)?.set_len(BYTES)?;
        let disk = Disk { image, mount };
        run(&["mkfs.ext4", "-q", "-F", "-m", "0", "-J", "size=8", &text(&disk.image)])
            .map_err(io::Error::other)?;
        disk.mount().map_err(io::Error::other)?;
        Ok(disk)
    }

    /// Where it is mounted.
    pub(crate) fn path(&self) -> &Path {
        &self.mount
    }

    /// Fills the free space.
    pub(crate) fn fill(&self) -> io::Result<()> {
        let file = File::create(self.ballast())?;
        let free = nix::sys::statvfs::statvfs(&self.mount)?;
        let bytes = free.blocks_available() * free.fragment_size();
        // Leave 1 MiB, because the file system needs some space for itself.
        let length = i64::try_from(bytes.saturating_sub(1 << 20)).unwrap_or(i64::MAX);
        nix::fcntl::fallocate(&file, nix::fcntl::FallocateFlags::empty(), 0, length)?;
        Ok(())
    }

    /// Fills the free space to the last block.
    pub(crate) fn fill_completely(&self) -> io::Result<()> {
        self.fill()?;
        let mut file = File::options().append(true).open(self.ballast())?;
        loop {
            match file.write_all(&[0; 1_024]) {
                Err(error) if error.kind() == io::ErrorKind::StorageFull => return Ok(()),
                written => written?,
            }
        }
    }

    /// Frees the space again.
    pub(crate) fn free(&self) -> io::Result<()> {
        match fs::remove_file(self.ballast()) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }

    /// Simulates a power cut with `tool`: unsynced data is lost, and further writes fail.
    pub(crate) fn cut(&self, tool: &Path) -> Result<(), CommandError> {
        run(&[&text(tool), &text(&self.mount)]).map(|_| ())
    }

    /// Remounts the disk after a power cut. No file on it may be open.
    pub(crate) fn back(&self) -> Result<(), CommandError> {
        run(&["umount", &text(&self.mount)])?;
        self.mount()
    }

    /// Blocks all writes and syncs until the disk is thawed. If the rig is killed meanwhile, the
    /// next run's sweep thaws it.
    pub(crate) fn freeze(&self) -> Result<(), CommandError> {
        run(&["fsfreeze", "--freeze", &text(&self.mount)]).map(|_| ())
    }

    /// Unblocks writes and syncs.
    pub(crate) fn thaw(&self) -> Result<(), CommandError> {
        run(&["fsfreeze", "--unfreeze", &text(&self.mount)]).map(|_| ())
    }

    /// Thaws the disk, ignoring the error if it is not frozen.
    pub(crate) fn thaw_if_frozen(&self) {
        try_run(&["fsfreeze", "--unfreeze", &text(&self.mount)]);
    }

    fn mount(&self) -> Result<(), CommandError> {
        run(&["mount", "-o", "loop", &text(&self.image), &text(&self.mount)]).map(|_| ())
    }

    fn ballast(&self) -> PathBuf {
        self.mount.join("ballast")
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        self.thaw_if_frozen();
        // Unmount lazily, because a killed process may not have exited yet. This also frees the
        // loop device.
        try_run(&["umount", "-l", &text(&self.mount)]);
    }
}

fn text(path: &Path) -> String {
    path.to_string_lossy().into_owned()
}
