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
        self.note(Fact::Invoke(Invoke { through, ..Invoke::new(op, client, lease, call) }));
        op
    }

    /// Records the start of a call for one or more leases, and returns one number for each.
    pub(crate) fn invoke_all(
        &self,
        client: &str,
        leases: &[String],
        call: &Call,
        value: Option<&str>,
    ) -> Vec<u64> {
        let first = self.0.calls.fetch_add(leases.len() as u64, Ordering::Relaxed);
        let invoke = |(op, lease): (u64, &String)| {
            let (value, set) = (value.map(str::to_owned), (leases.len() > 1).then_some(first));
            self.note(Fact::Invoke(Invoke { value, set, ..Invoke::new(op, client, lease, call.clone()) }));
            op
        };
        (first..).zip(leases).map(invoke).collect()
    }

    /// Records a call's outcome.
    pub(crate) fn returns(&self, op: u64, answer: Answer) {
        self.note(Fact::Return(Return { op, answer, lease: None }));
    }

    /// Records the lease and token of each grant that a call has won, in the order of `ops`.
    pub(crate) fn grants<'a>(&self, ops: &[u64], grants: impl IntoIterator<Item = (&'a str, u64)>) {
        for (op, (lease, token)) in ops.iter().zip(grants) {
            let (answer, lease) = (Answer::Granted { token }, Some(lease.to_owned()));
            self.note(Fact::Return(Return { op: *op, answer, lease }));
        }
    }

    /// Records that a call for one or more leases has failed.
    pub(crate) fn fails(&self, ops: &[u64], answer: &Answer) {
        ops.iter().for_each(|op| self.returns(*op, answer.clone()));
    }
}
