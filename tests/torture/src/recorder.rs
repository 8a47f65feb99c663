//! Writes one process's history without buffering, so that it survives a `kill -9`.

use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use torture::history::{Answer, Call, Fact, Invoke, Nanos, Record, Return, write};

use crate::clock;

/// The size of each process's range of call numbers.
const CALLS_OF_ONE: u64 = 1 << 40;

/// The writer of a process's history. Clones share one file.
#[derive(Clone, Debug)]
pub(crate) struct Recorder(Arc<SharedFile>);

#[derive(Debug)]
struct SharedFile {
    file: Mutex<File>,
    calls: AtomicU64,
}

impl Recorder {
    /// Creates the file. `process` must be unique in the run.
    pub(crate) fn create(path: &Path, process: u64) -> io::Result<Recorder> {
        let (file, calls) = (Mutex::new(File::create(path)?), AtomicU64::new(process * CALLS_OF_ONE));
        Ok(Recorder(Arc::new(SharedFile { file, calls })))
    }

    /// Writes a record with the current time.
    pub(crate) fn note(&self, what: Fact) {
        self.note_at(clock::now(), what);
    }

    /// Writes a record with the given time.
    pub(crate) fn note_at(&self, at: Nanos, what: Fact) {
        let mut file = self.0.file.lock().unwrap_or_else(PoisonError::into_inner);
        if let Err(error) = write(&mut *file, &Record { at, what }) {
            // A gap in the history would cause false violations.
            eprintln!("torture: the history cannot be written: {error}");
            std::process::exit(crate::EXIT_RIG);
        }
    }

    /// Records the start of a call, and returns its number.
    pub(crate) fn invoke(&self, client: &str, lease: &str, through: Option<u64>, call: Call) -> u64 {
        let op = self.0.calls.fetch_add(1, Ordering::Relaxed);
        let (client, lease) = (client.to_owned(), lease.to_owned());
        self.note(Fact::Invoke(Invoke { op, client, lease, through, call }));
        op
    }

    /// Records a call's outcome.
    pub(crate) fn returns(&self, op: u64, answer: Answer) {
        self.note(Fact::Return(Return { op, answer }));
    }
}
