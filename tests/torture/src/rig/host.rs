//! Detects stalls of the host's processor or disk. The members are not to blame for such delays, so
//! a stall is recorded and reported as a fault.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use torture::history::{Fact, Fault, HOST_STALL, Nanos};

use crate::clock;
use crate::recorder::Recorder;

/// The interval between probes.
const EVERY: Duration = Duration::from_millis(20);
/// A probe that takes longer than this indicates a stall. It is less than the election timeout.
const STALL_MIN: Nanos = 400_000_000;
/// The first fault number for stalls, above those of the nemeses.
const FAULTS_FROM: u64 = 1 << 32;

/// A thread that repeatedly sleeps and syncs a file, as members do, and records when that is slow.
pub(crate) struct Host {
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Host {
    /// Starts the thread, with its file in `folder`.
    pub(crate) fn start(folder: &Path, recorder: Recorder) -> io::Result<Host> {
        let file = File::create(folder.join("host"))?;
        let stop = Arc::new(AtomicBool::new(false));
        let stopped = Arc::clone(&stop);
        let watch = move || watch(&file, &recorder, &stopped);
        let thread = std::thread::Builder::new().name("host".to_owned()).spawn(watch)?;
        Ok(Host { stop, thread: Some(thread) })
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Release);
        if self.thread.take().is_some_and(|thread| thread.join().is_err()) {
            eprintln!("torture: the host monitor panicked");
        }
    }
}

fn watch(file: &File, recorder: &Recorder, stop: &AtomicBool) {
    let (mut times, mut stood) = (0, 0);
    while !stop.load(Ordering::Acquire) {
        let from = clock::now();
        std::thread::sleep(EVERY);
        // The members notice and log a failing disk themselves.
        let _ = file.write_all_at(&from.to_le_bytes(), 0).and_then(|()| file.sync_data());
        let to = clock::now();
        if to - from > STALL_MIN {
            for (at, on) in [(from, true), (to, false)] {
                let (kind, target) = (HOST_STALL.to_owned(), "the machine".to_owned());
                let fault = Fault { fault: FAULTS_FROM + times, kind, target, on, beyond_rho: false };
                recorder.note_at(at, Fact::Fault(fault));
            }
            times += 1;
            stood += to - from;
        }
    }
    if times > 0 {
        println!(
            "        the host stalled {times} times, for {} ms in total: delays during stalls are \
             excused",
            stood / 1_000_000
        );
    }
}
