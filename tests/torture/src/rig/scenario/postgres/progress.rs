//! Reads the histories of running clients, to see whether they make progress.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Seek as _, SeekFrom};
use std::path::Path;

use torture::history::{Answer, Fact, Record, Return};

/// Counts the claims, acquires and extends of one client process that start and succeed from now on.
pub(super) struct Progress {
    history: BufReader<File>,
    /// The calls that have started since.
    calls: Vec<u64>,
    successes: usize,
}

impl Progress {
    pub(super) fn start(history: &Path) -> io::Result<Progress> {
        let mut file = File::open(history)?;
        file.seek(SeekFrom::End(0))?;
        Ok(Progress { history: BufReader::new(file), calls: Vec::new(), successes: 0 })
    }

    /// The count so far. It may miss a record that is being written.
    pub(super) fn successes(&mut self) -> io::Result<usize> {
        for line in (&mut self.history).lines() {
            match serde_json::from_str(&line?).map(|record: Record| record.what) {
                Ok(Fact::Invoke(invoke)) => self.calls.push(invoke.op),
                Ok(Fact::Return(Return { op, answer: Answer::Granted { .. }, .. }))
                    if self.calls.contains(&op) =>
                {
                    self.successes += 1;
                }
                _ => {}
            }
        }
        Ok(self.successes)
    }
}

#[cfg(test)]
mod tests {
    use torture::history::Call;

    use super::*;
    use crate::recorder::Recorder;

    #[test]
    fn only_new_successful_calls_count() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let recorder = Recorder::create(file.path(), 1).unwrap();
        let claim = || recorder.invoke("c1", "a", None, Call::Claim { ttl_ms: 1_000 });
        let old = claim();
        let mut progress = Progress::start(file.path()).unwrap();
        recorder.returns(old, Answer::Granted { token: 1 });
        recorder.returns(claim(), Answer::Unknown);
        assert_eq!(progress.successes().unwrap(), 0);
        recorder.returns(claim(), Answer::Granted { token: 1 });
        assert_eq!(progress.successes().unwrap(), 1);
    }
}
