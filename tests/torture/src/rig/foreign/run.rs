//! `tenure run` as a client. It believes in its leases for as long as its command runs. The command
//! prints its leases and tokens, and then echoes its input, so each echo proves the belief.

use std::io::{self, BufRead as _, Write as _};
use std::path::Path;

use torture::history::{Answer, ClientKind};

use super::lock::{COOLDOWN, Client, Mode, Request, TTL, Taken};
use super::processes::{Process, Processes};

/// Prints `NAME… TOKEN…` on one line.
const COMMAND: &str = "echo $TENURE_LEASES $TENURE_TOKENS; exec cat";
/// The same as a script that acquires a lease, and releases it with a cooldown, which a command of
/// `tenure run` cannot. Each echo follows a check. The release is repeated in an outage.
const JOB: &str = r#"tenure=$0 name=$1 cooldown=$2; shift 2
    grant=$("$tenure" acquire "$name" "$@") || exit
    token=${grant%%[!0-9]*}; echo "$name" $token
    while read -r _ && "$tenure" check "$name" $token >/dev/null; do echo; done
    exec >&2; cat >/dev/null
    until "$tenure" release "$name" --token $token --cooldown $cooldown || [ $? -lt 3 ]; do :; done"#;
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
        let is_script = request.mode == Mode::Once;
        let mut command = self.0.command(if is_script { Path::new("sh") } else { &self.0.tenure });
        if is_script {
            command.args(["-c", JOB]).arg(&self.0.tenure).args(&request.names);
            command.arg(format!("{}ms", COOLDOWN.as_millis()));
        } else {
            command.arg("run");
        }
        command.args(["--holder", &request.holder, "--ttl", &format!("{}ms", TTL.as_millis())]);
        command.args(["--timeout", &format!("{timeout}ms")]);
        command.args(request.value.iter().flat_map(|value| ["--value", value.as_str()]));
        if let Mode::Slot(slots) = request.mode {
            command.arg(format!("--slots={slots}"));
        }
        if !is_script {
            command.args(&request.names).args(["--", "sh", "-c", COMMAND]);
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
