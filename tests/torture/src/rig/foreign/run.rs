//! `tenure run` as a client. It believes in its leases for as long as its command runs. The command
//! prints its leases and tokens, and then echoes its input, so each echo proves the belief.

use std::io::{self, BufRead as _, Write as _};

use torture::history::{Answer, ClientKind};

use super::lock::{COOLDOWN, Client, Mode, Request, TTL, Taken};
use super::processes::{Process, Processes};

/// Prints `NAME… TOKEN…` on one line.
const COMMAND: &str = "echo $TENURE_LEASES $TENURE_TOKENS; exec cat";
/// The same for a job, which ends with a release with a cooldown. That is repeated in an outage,
/// because `tenure run` would release without the cooldown. `$0` is the program.
const JOB: &str = r#"echo $TENURE_LEASES $TENURE_TOKENS; cat
    until "$0" release "$TENURE_LEASE" --token $TENURE_TOKEN --cooldown $1 >&2 || [ $? -lt 3 ]; do :; done"#;
/// The exit code of `tenure run` for a wrong command line.
const EXIT_USAGE: i32 = 2;

/// Starts one `tenure run` for each request.
pub(super) struct Runner<'a>(pub(super) &'a Processes);

impl Client for Runner<'_> {
    type Guard = Process;
    const HAS_VALUES: bool = true;

    fn is_alive(&self) -> bool {
        true
    }

    fn take(&self, request: &Request) -> io::Result<Taken<Process>> {
        let timeout = if request.mode == Mode::Try { 0 } else { request.timeout.as_millis() };
        let mut command = self.0.command(&self.0.tenure);
        command.args(["run", "--holder", &request.holder, "--ttl", &format!("{}ms", TTL.as_millis())]);
        command.args(["--timeout", &format!("{timeout}ms")]);
        command.args(request.value.iter().flat_map(|value| ["--value", value.as_str()]));
        if let Mode::Slot(slots) = request.mode {
            command.arg(format!("--slots={slots}"));
        }
        command.args(&request.names).args(["--", "sh", "-c"]);
        if request.mode == Mode::Once {
            command.arg(JOB).arg(&self.0.tenure).arg(format!("{}ms", COOLDOWN.as_millis()));
        } else {
            command.arg(COMMAND);
        }
        let mut process = self.0.spawn(ClientKind::Run, &mut command)?;
        let mut line = String::new();
        if process.output.read_line(&mut line)? == 0 {
            return self.release(process).map(|()| Err(Answer::Unknown));
        }
        let words: Vec<&str> = line.split_whitespace().collect();
        let (names, tokens) = words.split_at(words.len() / 2);
        let grants =
            names.iter().zip(tokens).map(|(name, token)| Some(((*name).to_owned(), token.parse().ok()?)));
        let grants = grants.collect::<Option<Vec<_>>>().filter(|grants| grants.len() == request.names.len());
        let malformed = || io::Error::other(format!("`tenure run` gave {line:?} for {:?}", request.names));
        Ok(Ok((grants.ok_or_else(malformed)?, process)))
    }

    fn is_held(&self, process: &mut Process) -> Option<bool> {
        let echo = process.input.write_all(b"\n").and_then(|()| process.output.read_line(&mut String::new()));
        Some(echo.is_ok_and(|bytes| bytes > 0))
    }

    fn release(&self, process: Process) -> io::Result<()> {
        // The command exits with 0 at the end of its input.
        drop(process.input);
        if self.0.wait(process.pid)?.code() == Some(EXIT_USAGE) {
            return Err(io::Error::other("`tenure run` rejected its arguments: see run.log"));
        }
        Ok(())
    }
}
