//! Tests a real process on a real folder. A kill at any moment loses no acknowledged record, and a
//! failed sync ends the process. The test binary runs itself as the child process (the *victim*).
// promise:durability

use std::io::{self, BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio, exit};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::log_support::{IDENTITY, Model, entry, id, model_of, vote};
use replica::log::{Disk, Folder, Log, LogFile, Options, Record, open};

const FOLDER: &str = "TENURE_TEST_LOG_VICTIM";
const SYNCS: &str = "TENURE_TEST_LOG_SYNCS";
const ROUNDS: u64 = 200;

fn options() -> Options {
    Options { segment_bytes: 64 * 1024, ..Options::default() }
}

/// A folder on which syncs fail after `left` successful ones.
struct Failing {
    folder: Folder,
    left: Arc<AtomicU64>,
}

struct FailingFile {
    file: Box<dyn LogFile>,
    left: Arc<AtomicU64>,
}

impl Failing {
    fn wrap(&self, file: io::Result<Box<dyn LogFile>>) -> io::Result<Box<dyn LogFile>> {
        Ok(Box::new(FailingFile { file: file?, left: self.left.clone() }))
    }
}

impl Disk for Failing {
    fn list(&self) -> io::Result<Vec<String>> {
        self.folder.list()
    }
    fn create(&self, name: &str) -> io::Result<Box<dyn LogFile>> {
        self.wrap(self.folder.create(name))
    }
    fn open(&self, name: &str) -> io::Result<Box<dyn LogFile>> {
        self.wrap(self.folder.open(name))
    }
    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.folder.rename(from, to)
    }
    fn remove(&self, name: &str) -> io::Result<()> {
        self.folder.remove(name)
    }
    fn sync_folder(&self) -> io::Result<()> {
        self.folder.sync_folder()
    }
    fn free_bytes(&self) -> Option<u64> {
        self.folder.free_bytes()
    }
    fn path(&self, name: &str) -> String {
        self.folder.path(name)
    }
}

impl LogFile for FailingFile {
    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }
    fn read_at(&self, offset: u64, into: &mut [u8]) -> io::Result<()> {
        self.file.read_at(offset, into)
    }
    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.file.write_at(offset, bytes)
    }
    fn sync_data(&self) -> io::Result<()> {
        let left = self.left.try_update(Ordering::SeqCst, Ordering::SeqCst, |left| left.checked_sub(1));
        left.map_err(|_| io::Error::from_raw_os_error(5))?;
        self.file.sync_data()
    }
}

/// The next job: one to five entries, sometimes with a vote, commit mark or purge. It depends only
/// on `state`, so the parent can reproduce the victim's writes.
fn job(state: &Model) -> Vec<Record> {
    let next = state.next();
    let term = 1 + next / 1000;
    let mut records: Vec<Record> = (next..next + 1 + next % 5).map(|index| entry(term, index)).collect();
    if next % 97 < 5 {
        records.insert(0, vote(next, 1));
    }
    if next % 7 < 3 {
        records.push(Record::Committed(id(term, next)));
    }
    if next % 211 < 5 && next > 500 {
        records.push(Record::Purge { upto: state.entries[state.entries.len() - 300] });
    }
    records
}

/// Appends until it is killed. For each acknowledged job, prints the next index on stdout.
fn victim(folder: &Path) {
    let folder = Folder::open(folder).unwrap();
    let left = std::env::var(SYNCS).map_or(u64::MAX, |syncs| syncs.parse().unwrap());
    let disk = Arc::new(Failing { folder, left: Arc::new(AtomicU64::new(left)) });
    let (recovered, writer) = match open(disk, IDENTITY, options()) {
        Ok(opened) => opened,
        Err(error) => {
            eprintln!("{error}");
            exit(3);
        }
    };
    let mut state = model_of(&recovered);
    let on_fatal = |error: &io::Error| {
        eprintln!("{error}");
        exit(70);
    };
    let log = Log::start(writer, Box::new(on_fatal)).unwrap();
    let (done, finished) = std::sync::mpsc::sync_channel(64);
    let tell = std::thread::spawn(move || {
        let mut out = io::stdout().lock();
        for next in finished {
            writeln!(out, "{next}").unwrap();
            out.flush().unwrap();
        }
    });
    let (slots, free) = std::sync::mpsc::channel();
    (0..32).for_each(|_| slots.send(()).unwrap());
    // More than any round needs. The bound ends the process if it is never killed.
    for _ in 0..1_000_000 {
        free.recv().unwrap();
        let records = job(&state);
        state.apply(&records);
        let (next, done, slots) = (state.next(), done.clone(), slots.clone());
        let results = move |result: io::Result<()>| {
            result.unwrap();
            let _ = done.send(next);
            let _ = slots.send(());
        };
        log.append(records, Box::new(results));
    }
    drop(done);
    log.stop();
    tell.join().unwrap();
}

/// Runs the current test again, as the victim. The test harness names its thread after the test.
fn start(folder: &Path, syncs: Option<u64>) -> Child {
    let test = std::thread::current();
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["--exact", test.name().unwrap(), "--nocapture", "--test-threads=1"]).env(FOLDER, folder);
    if let Some(syncs) = syncs {
        command.env(SYNCS, syncs.to_string());
    }
    command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

/// Reads up to `enough` acknowledgements, and returns the last.
fn acknowledged(child: &mut Child, enough: u64) -> Option<u64> {
    let lines = BufReader::new(child.stdout.as_mut().unwrap()).lines();
    // Skip the test harness's own output.
    let numbers = lines.map_while(Result::ok).filter_map(|line| line.parse().ok());
    numbers.take(enough as usize).last()
}

/// Checks that the log holds a prefix of the victim's jobs that includes all acknowledged ones.
fn verify(folder: &Path, before: &Model, next_acknowledged: Option<u64>) -> Model {
    let (recovered, _) = open(Arc::new(Folder::open(folder).unwrap()), IDENTITY, options()).unwrap();
    let found = model_of(&recovered);
    let mut state = before.clone();
    let mut may = next_acknowledged.is_none();
    loop {
        may |= next_acknowledged == Some(state.next());
        if may && state == found {
            return found;
        }
        assert!(state.next() <= found.next(), "{next_acknowledged:?} acknowledged, found {found:?}");
        let records = job(&state);
        state.apply(&records);
    }
}

fn finish(mut child: Child) -> (ExitStatus, String) {
    let mut message = String::new();
    io::Read::read_to_string(child.stderr.as_mut().unwrap(), &mut message).unwrap();
    (child.wait().unwrap(), message)
}

#[test]
fn two_hundred_kills_lose_nothing_acknowledged() {
    if let Some(folder) = std::env::var_os(FOLDER) {
        return victim(Path::new(&folder));
    }
    let folder = tempfile::tempdir().unwrap();
    let mut state = Model::default();
    let (mut random, mut acknowledgements) = (0x2545_F491_4F6C_DD1D_u64, 0);
    for round in 0..ROUNDS {
        // Xorshift with a fixed seed, so that only timing differs between runs.
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        let mut child = start(folder.path(), None);
        let enough = 1 + random % 120;
        let last = acknowledged(&mut child, enough);
        child.kill().unwrap();
        let (status, message) = finish(child);
        assert!(status.code().is_none(), "round {round}: it ended by itself: {status} {message}");
        assert!(last.is_some(), "round {round}: nothing was acknowledged: {message}");
        state = verify(folder.path(), &state, last);
        acknowledgements += enough;
    }
    println!("{ROUNDS} kills, {acknowledgements} acknowledgements read, next index {}", state.next());
    assert!(state.purged.is_some() && state.vote.is_some(), "the jobs included purges and votes");
}

#[test]
fn a_failed_sync_ends_the_process() {
    if let Some(folder) = std::env::var_os(FOLDER) {
        return victim(Path::new(&folder));
    }
    let folder = tempfile::tempdir().unwrap();
    let mut state = Model::default();
    for syncs in [5, 9, 20, 40, 100] {
        let mut child = start(folder.path(), Some(syncs));
        let last = acknowledged(&mut child, u64::MAX);
        let (status, message) = finish(child);
        assert_eq!(status.code(), Some(70), "{message}");
        for part in ["segment-", "failed: ", "the process ends"] {
            assert!(message.contains(part), "{message:?} does not say {part:?}");
        }
        state = verify(folder.path(), &state, last);
    }
    assert!(state.next() > 50, "{}", state.next());
}
