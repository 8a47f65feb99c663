//! Operates the Python, Go, Node and Java libraries through their conformance drivers. The protocol
//! is in tests/conformance/driver.md.

use std::collections::BTreeMap;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::{ChildStdin, ChildStdout, Command};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError, mpsc};
use std::time::Duration;

use nix::sys::signal::Signal;
use serde_json::{Value, json};
use torture::history::{Answer, ClientKind};

use super::lock::{COOLDOWN, Client, Mode, Request, TTL, Taken};
use super::processes::{Process, Processes};
use crate::rig::command::{CommandError, run};
use crate::rig::prerequisites::is_there;

/// The interpreter that `./test` installs, relative to the repository.
const PYTHON: &str = "target/venv/bin/python";
/// The JVM's arguments, which the build of Java's driver writes.
const JAVA_ARGUMENTS: &str = "target/conformance/java/arguments";
/// The pause before a driver that could not connect is started again.
const RESTART: Duration = Duration::from_millis(500);

/// A path in the repository that the rig was built from.
fn in_repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(path)
}

/// Describes a missing prerequisite of this kind of client, if any.
pub(crate) fn missing(kind: ClientKind) -> Option<String> {
    let python = in_repository(PYTHON);
    let what = match kind {
        ClientKind::Python | ClientKind::Sync
            if run(&[&python.to_string_lossy(), "-c", "import websockets"]).is_err() =>
        {
            format!("{PYTHON} with the package websockets")
        }
        ClientKind::Node if !is_there("node") || !is_there("npm") => "nodejs and npm".to_owned(),
        ClientKind::Java if !is_there("javac") || !python.exists() => format!("a JDK and {PYTHON}"),
        // The build of the Go client installs its own toolchain, or fails.
        _ => return None,
    };
    Some(format!("the {kind} client needs {what}: run ./test torture, or choose others with --clients"))
}

/// Builds the driver of this kind of client, so that the rig never tests an outdated one.
pub(crate) fn build(kind: ClientKind) -> Result<(), CommandError> {
    if matches!(kind, ClientKind::Go | ClientKind::Node) {
        run(&[&in_repository(&format!("clients/{kind}/run")).to_string_lossy(), "build"])?;
    }
    if kind == ClientKind::Java {
        let path = format!("PYTHONPATH={}", in_repository("tests/support").display());
        run(&["env", &path, &in_repository(PYTHON).to_string_lossy(), "-BPm", "rig.builds"])?;
    }
    Ok(())
}

fn command(processes: &Processes, kind: ClientKind) -> Command {
    if kind == ClientKind::Java {
        let mut command = processes.command(Path::new("java"));
        // After a failed `connect`, this driver would keep running without a client.
        command.arg(format!("@{}", in_repository(JAVA_ARGUMENTS).display())).env("DRIVER_OPEN", "1");
        return command;
    }
    let (program, script) = match kind {
        ClientKind::Python | ClientKind::Sync => {
            (in_repository(PYTHON), Some("clients/python/tests/driver.py"))
        }
        ClientKind::Node => (PathBuf::from("node"), Some("clients/node/build/driver.js")),
        _ => (in_repository("target/go/bin/driver"), None),
    };
    let mut command = processes.command(&program);
    command.args(script.map(in_repository)).env("PYTHONPATH", in_repository("clients/python"));
    if kind == ClientKind::Sync {
        command.arg("--sync").env("DRIVER_PATH", "interrupted");
    }
    command
}

/// A running driver. Several threads may have requests in flight.
pub(super) struct Driver {
    /// `None` once it is closed.
    input: Mutex<Option<ChildStdin>>,
    /// The open requests by id. `None` once the driver's output has ended.
    pending: Mutex<Option<BTreeMap<u64, mpsc::Sender<Value>>>>,
    requests: AtomicU64,
}

/// A guard in a driver.
pub(super) struct Guard {
    /// The id of the request that created it.
    id: u64,
    /// The protocol cannot ask whether a set of leases is held.
    is_set: bool,
    /// The cooldown that its release must ask for.
    cooldown: Option<Duration>,
}

impl Driver {
    /// Starts a driver, does `work` with it, and ends it. Fails if the driver ends by itself after
    /// it has connected.
    pub(super) fn with(
        processes: &Processes,
        kind: ClientKind,
        work: impl FnOnce(&Driver) -> io::Result<()>,
    ) -> io::Result<()> {
        let Process { pid, input, output } = processes.spawn(kind, &mut command(processes, kind))?;
        let (input, pending) = (Mutex::new(Some(input)), Mutex::new(Some(BTreeMap::new())));
        let driver = Driver { input, pending, requests: AtomicU64::new(1) };
        let (worked, has_ended) = std::thread::scope(|scope| {
            scope.spawn(|| driver.read_responses(output));
            let worked = driver.ask(json!({"op": "ping"})).map(|_| work(&driver));
            let has_ended = !driver.is_alive();
            *lock(&driver.input) = None;
            (worked, has_ended)
        });
        let status = processes.wait(pid)?;
        let Some(worked) = worked else {
            // A driver exits at once if a fault makes the cluster unreachable.
            std::thread::sleep(RESTART);
            return Ok(());
        };
        if has_ended && status.signal() != Some(Signal::SIGKILL as i32) {
            return Err(io::Error::other(format!("the {kind} client crashed with {status}: see {kind}.log")));
        }
        worked
    }

    fn read_responses(&self, output: BufReader<ChildStdout>) {
        for line in output.lines().map_while(Result::ok) {
            let response: Value = serde_json::from_str(&line).unwrap_or_default();
            let caller = response["id"].as_u64().and_then(|id| lock(&self.pending).as_mut()?.remove(&id));
            if let Some(caller) = caller {
                // The caller waits until it gets this response.
                let _ = caller.send(response);
            }
        }
        *lock(&self.pending) = None;
    }

    /// Sends a request, and waits for its response. Returns `None` if the driver has ended.
    fn ask(&self, mut request: Value) -> Option<Value> {
        let (id, (sender, response)) = (self.requests.fetch_add(1, Ordering::Relaxed), mpsc::channel());
        request["id"] = id.into();
        lock(&self.pending).as_mut()?.insert(id, sender);
        // If the write fails, the driver has ended, and the end of its output drops the sender.
        let _ = lock(&self.input).as_mut()?.write_all(format!("{request}\n").as_bytes());
        response.recv().ok()
    }
}

impl Client for Driver {
    type Guard = Guard;
    const HAS_VALUES: bool = false;

    fn is_alive(&self) -> bool {
        lock(&self.pending).is_some()
    }

    fn take(&self, request: &Request) -> io::Result<Taken<Guard>> {
        let (name, is_set) = (&request.names[0], request.names.len() > 1);
        let mut fields = match request.mode {
            Mode::Try => json!({"op": "claim", "name": name}),
            Mode::Wait if is_set => json!({"op": "all", "names": request.names}),
            Mode::Slot(slots) => json!({"op": "slot", "name": name, "slots": slots}),
            Mode::Wait | Mode::Once => json!({"op": "acquire", "name": name}),
        };
        fields["holder"] = request.holder.as_str().into();
        fields["ttl_ms"] = (TTL.as_millis() as u64).into();
        if request.mode != Mode::Try {
            fields["timeout_ms"] = (request.timeout.as_millis() as u64).into();
        }
        let Some(response) = self.ask(fields) else { return Ok(Err(Answer::Unknown)) };
        let text = |field: &str| response[field].as_str().unwrap_or_default().to_owned();
        match response["error"].as_str() {
            Some("refused") => return Ok(Err(Answer::Refused { code: text("code"), token: None })),
            Some("unavailable") => return Ok(Err(Answer::Unavailable { why: text("message") })),
            Some(_) => return Ok(Err(Answer::Unknown)),
            None => {}
        }
        let grant = |name: &String| {
            let token = if is_set { &response["tokens"][name] } else { &response["token"] };
            let lease = match request.mode {
                Mode::Slot(_) => format!("{name}/{}", response["slot"]),
                _ => name.clone(),
            };
            Some((lease, token.as_str()?.parse().ok()?))
        };
        let grants: Option<Vec<_>> = request.names.iter().map(grant).collect();
        let cooldown = (request.mode == Mode::Once).then_some(COOLDOWN);
        let taken = grants.zip(response["id"].as_u64().map(|id| Guard { id, is_set, cooldown }));
        taken
            .map(Ok)
            .ok_or_else(|| io::Error::other(format!("a driver answered {request:?} with {response}")))
    }

    fn is_held(&self, guard: &mut Guard) -> Option<bool> {
        if guard.is_set {
            return None;
        }
        Some(
            self.ask(json!({"op": "held", "guard": guard.id}))
                .is_some_and(|response| response["held"] == true),
        )
    }

    fn release(&self, guard: Guard) -> io::Result<()> {
        let mut fields = json!({"op": "release", "guard": guard.id});
        if let Some(cooldown) = guard.cooldown {
            fields["cooldown_ms"] = (cooldown.as_millis() as u64).into();
        }
        self.ask(fields);
        Ok(())
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
