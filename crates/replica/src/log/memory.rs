//! An in-memory disk with fault injection, for tests and simulation.
//!
//! For each sector, it tracks what programs read (the *cache*) and what survives a power cut (the
//! *platter*):
//!
//! ```text
//! write_at               ─▶ dirty sectors in the cache ─▶ sync_data   ─▶ platter
//! create, rename, remove ─▶ pending names in the cache ─▶ sync_folder ─▶ platter
//! ```
//!
//! A kill preserves the cache. A power cut preserves the platter, plus any dirty sectors and any
//! prefix of the pending name changes that the caller selects. A failed sync marks dirty sectors
//! clean without writing them, as Linux does. All randomness comes from the caller.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::disk::{Disk, LogFile};

/// The unit of atomic writes.
pub const SECTOR_BYTES: usize = 512;

/// An operation on a [`MemoryDisk`], which a hook can count, delay or fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskOperation<'a> {
    /// A file is created.
    Create,
    /// A file is opened for reading only.
    OpenReadOnly,
    /// Bytes are written.
    Write {
        /// The file's current name.
        file: &'a str,
        /// The offset of the write.
        offset: u64,
        /// The bytes.
        bytes: &'a [u8],
    },
    /// A file is synced.
    Sync,
    /// The folder is synced.
    SyncFolder,
    /// A file is renamed.
    Rename,
    /// A file is unlinked.
    Remove,
}

/// An unsynced change, which a power cut may lose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UnsyncedChange<'a> {
    /// A sector of a file.
    Sector {
        /// The name with which the file was created.
        file: &'a str,
        /// Where the sector begins.
        offset: u64,
    },
    /// The next create, rename or remove. If it is lost, so are all later ones.
    Name,
}

/// Called before each operation. It can return an error to fail the operation, or sleep to stall
/// it.
pub type Hook = Arc<dyn Fn(DiskOperation<'_>) -> io::Result<()> + Send + Sync>;

/// An in-memory folder. Clones share its contents.
#[derive(Clone, Default)]
pub struct MemoryDisk {
    state: Arc<Mutex<State>>,
}

#[derive(Clone, Default)]
struct State {
    files: Vec<File>,
    names: BTreeMap<String, usize>,
    names_synced: BTreeMap<String, usize>,
    names_pending: Vec<NameChange>,
    room_bytes: Option<u64>,
    hook: Option<Hook>,
}

#[derive(Clone, Default)]
struct File {
    original_name: String,
    cache: Vec<u8>,
    platter: Vec<u8>,
    dirty: BTreeSet<usize>,
}

#[derive(Clone)]
enum NameChange {
    Create(String, usize),
    Rename(String, String),
    Remove(String),
}

struct OpenFile {
    disk: MemoryDisk,
    file: usize,
}

impl MemoryDisk {
    /// An empty folder.
    pub fn new() -> MemoryDisk {
        MemoryDisk::default()
    }

    /// Installs `hook`, replacing any previous one.
    pub fn set_hook(&self, hook: Hook) {
        self.state().hook = Some(hook);
    }

    /// Removes the hook.
    pub fn clear_hook(&self) {
        self.state().hook = None;
    }

    /// Limits the total size of all files. Writes beyond it fail with `StorageFull`.
    pub fn set_room(&self, bytes: Option<u64>) {
        self.state().room_bytes = bytes;
    }

    /// An independent copy, as after a kill. It has all data, but no hook or size limit.
    pub fn fork(&self) -> MemoryDisk {
        let mut state = self.state().clone();
        (state.hook, state.room_bytes) = (None, None);
        MemoryDisk { state: Arc::new(Mutex::new(state)) }
    }

    /// An independent copy, as after a power cut. It has the synced data, and the unsynced changes
    /// that `keep` selects.
    pub fn power_cut(&self, mut keep: impl FnMut(UnsyncedChange<'_>) -> bool) -> MemoryDisk {
        let mut state = self.state().clone();
        (state.hook, state.room_bytes) = (None, None);
        let pending = std::mem::take(&mut state.names_pending);
        for naming in pending.into_iter().take_while(|_| keep(UnsyncedChange::Name)) {
            naming.apply(&mut state.names_synced);
        }
        state.names = state.names_synced.clone();
        for file in &mut state.files {
            let dirty = std::mem::take(&mut file.dirty);
            let name = file.original_name.clone();
            for sector in dirty {
                let offset = (sector * SECTOR_BYTES) as u64;
                if keep(UnsyncedChange::Sector { file: &name, offset }) {
                    file.settle(sector);
                }
            }
            file.cache = file.platter.clone();
        }
        MemoryDisk { state: Arc::new(Mutex::new(state)) }
    }

    /// The bytes of a file, as programs see them.
    pub fn read(&self, name: &str) -> Option<Vec<u8>> {
        let state = self.state();
        state.names.get(name).map(|file| state.files[*file].cache.clone())
    }

    /// Creates or replaces a file, durably.
    pub fn put(&self, name: &str, bytes: Vec<u8>) {
        let mut state = self.state();
        let file = File {
            original_name: name.to_string(),
            cache: bytes.clone(),
            platter: bytes,
            dirty: BTreeSet::new(),
        };
        state.files.push(file);
        let file = state.files.len() - 1;
        state.names.insert(name.to_string(), file);
        state.names_synced.insert(name.to_string(), file);
    }

    /// Modifies a file in both cache and platter, like media corruption.
    pub fn damage(&self, name: &str, damage: impl FnOnce(&mut Vec<u8>)) {
        let mut state = self.state();
        if let Some(file) = state.names.get(name).copied() {
            damage(&mut state.files[file].cache);
            state.files[file].platter = state.files[file].cache.clone();
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn act(&self, act: DiskOperation<'_>) -> io::Result<()> {
        // Run the hook without the lock, because it may read the disk or block.
        let hook = self.state().hook.clone();
        hook.map_or(Ok(()), |hook| hook(act))
    }
}

impl State {
    fn name(&mut self, naming: NameChange) {
        naming.apply(&mut self.names);
        self.names_pending.push(naming);
    }

    /// Frees the bytes of durably unlinked files.
    fn forget_unlinked(&mut self) {
        let named: BTreeSet<usize> = self.names.values().copied().collect();
        for (at, file) in self.files.iter_mut().enumerate() {
            if !named.contains(&at) {
                *file = File::default();
            }
        }
    }

    fn used_bytes(&self) -> u64 {
        self.names.values().map(|file| self.files[*file].cache.len() as u64).sum()
    }

    fn file(&self, name: &str) -> io::Result<usize> {
        self.names.get(name).copied().ok_or_else(|| io::ErrorKind::NotFound.into())
    }
}

impl NameChange {
    fn apply(&self, names: &mut BTreeMap<String, usize>) {
        match self {
            NameChange::Create(name, file) => {
                names.insert(name.clone(), *file);
            }
            NameChange::Rename(from, to) => {
                if let Some(file) = names.remove(from) {
                    names.insert(to.clone(), file);
                }
            }
            NameChange::Remove(name) => {
                names.remove(name);
            }
        }
    }
}

impl File {
    fn settle(&mut self, sector: usize) {
        let from = sector * SECTOR_BYTES;
        let to = (from + SECTOR_BYTES).min(self.cache.len());
        if self.platter.len() < to {
            self.platter.resize(to, 0);
        }
        self.platter[from..to].copy_from_slice(&self.cache[from..to]);
    }
}

impl Disk for MemoryDisk {
    fn list(&self) -> io::Result<Vec<String>> {
        Ok(self.state().names.keys().cloned().collect())
    }

    fn create(&self, name: &str) -> io::Result<Box<dyn LogFile>> {
        self.act(DiskOperation::Create)?;
        let mut state = self.state();
        if state.names.contains_key(name) {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        let file = state.files.len();
        state.files.push(File { original_name: name.to_string(), ..File::default() });
        state.name(NameChange::Create(name.to_string(), file));
        Ok(Box::new(OpenFile { disk: self.clone(), file }))
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn LogFile>> {
        let file = self.state().file(name)?;
        Ok(Box::new(OpenFile { disk: self.clone(), file }))
    }

    fn open_read_only(&self, name: &str) -> io::Result<Box<dyn LogFile>> {
        self.act(DiskOperation::OpenReadOnly)?;
        self.open(name)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.act(DiskOperation::Rename)?;
        let mut state = self.state();
        state.file(from)?;
        state.name(NameChange::Rename(from.to_string(), to.to_string()));
        Ok(())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.act(DiskOperation::Remove)?;
        let mut state = self.state();
        state.file(name)?;
        state.name(NameChange::Remove(name.to_string()));
        Ok(())
    }

    fn sync_folder(&self) -> io::Result<()> {
        self.act(DiskOperation::SyncFolder)?;
        let mut state = self.state();
        state.names_pending.clear();
        state.names_synced = state.names.clone();
        state.forget_unlinked();
        Ok(())
    }

    fn free_bytes(&self) -> Option<u64> {
        let state = self.state();
        state.room_bytes.map(|room| room.saturating_sub(state.used_bytes()))
    }

    fn path(&self, name: &str) -> String {
        format!("memory/{name}")
    }
}

impl OpenFile {
    fn name(&self) -> String {
        let state = self.disk.state();
        let named = state.names.iter().find(|(_, file)| **file == self.file);
        named.map_or_else(String::new, |(name, _)| name.clone())
    }
}

impl LogFile for OpenFile {
    fn len(&self) -> io::Result<u64> {
        Ok(self.disk.state().files[self.file].cache.len() as u64)
    }

    fn read_at(&self, offset: u64, into: &mut [u8]) -> io::Result<()> {
        let state = self.disk.state();
        let bytes = state.files[self.file].cache.get(offset as usize..offset as usize + into.len());
        into.copy_from_slice(bytes.ok_or(io::ErrorKind::UnexpectedEof)?);
        Ok(())
    }

    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.disk.act(DiskOperation::Write { file: &self.name(), offset, bytes })?;
        let mut state = self.disk.state();
        let (from, to) = (offset as usize, offset as usize + bytes.len());
        let grows = to.saturating_sub(state.files[self.file].cache.len()) as u64;
        if grows > 0 && state.room_bytes.is_some_and(|room| state.used_bytes() + grows > room) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let file = &mut state.files[self.file];
        if file.cache.len() < to {
            file.cache.resize(to, 0);
        }
        file.cache[from..to].copy_from_slice(bytes);
        file.dirty.extend(from / SECTOR_BYTES..to.div_ceil(SECTOR_BYTES));
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        let acted = self.disk.act(DiskOperation::Sync);
        let mut state = self.disk.state();
        let file = &mut state.files[self.file];
        let dirty = std::mem::take(&mut file.dirty);
        // On failure the sectors are still marked clean. Reads return them, but they never reach
        // the platter.
        acted?;
        for sector in dirty {
            file.settle(sector);
        }
        Ok(())
    }
}
