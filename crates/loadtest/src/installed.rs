//! Runs the installed server programs of other services: etcd and Redis.

use std::fs::File;
use std::io;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use tokio::net::TcpSocket;
use tokio::time::{sleep, timeout};

use crate::{RunError, broken, on_one_thread};

/// Timeout for a server to start.
const TIMEOUT: Duration = Duration::from_secs(60);
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Returns the first word in the output of `program --version`, and the word after `label`.
///
/// # Errors
/// The program or `setpriv` is missing. The message names the Debian package.
pub fn version(program: &str, package: &str, label: &str) -> Result<(String, String), RunError> {
    let run = |program: &str, package: &str| {
        Command::new(program).arg("--version").output().map_err(|error| {
            broken(format!(
                "{program} cannot be run ({error}): install it (on Debian: apt-get install {package})"
            ))
        })
    };
    let output = run(program, package)?;
    run("setpriv", "util-linux")?;
    let output = String::from_utf8_lossy(&output.stdout);
    let version = output.split_once(label).and_then(|(_, rest)| rest.split_whitespace().next());
    let name = output.split_whitespace().next().unwrap_or(program);
    Ok((name.to_owned(), version.unwrap_or("of unknown version").to_owned()))
}

/// A command whose process is killed when the calling thread exits, so that a killed benchmark
/// leaves no server behind.
pub fn command(program: &str) -> Command {
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig", "KILL", program]);
    command
}

/// Hides the variables with this prefix from a server, so that it has its default settings.
pub fn remove_variables(command: &mut Command, prefix: &str) {
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with(prefix)) {
        command.env_remove(name);
    }
}

/// Reserves a free port by binding it without listening. A server that sets `SO_REUSEADDR` can
/// listen there, while the system assigns the port to no other process.
pub fn reserve_port() -> io::Result<(TcpSocket, u16)> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
    let port = socket.local_addr()?.port();
    Ok((socket, port))
}

/// A server with temporary data. Dropping this kills it.
pub struct ServerProcess {
    child: Child,
    log: PathBuf,
}

impl ServerProcess {
    /// Starts the server, with its output in the file `log`.
    pub fn spawn(mut command: Command, log: PathBuf) -> io::Result<ServerProcess> {
        let file = File::create(&log)?;
        let child = command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file).spawn()?;
        Ok(ServerProcess { child, log })
    }

    /// The server's process id.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// If the process has exited, says so, with its status and the end of its log.
    pub fn exit_message(&mut self) -> io::Result<Option<String>> {
        let message =
            |status| format!("exited ({status}); its log:\n{}", crate::process::log_tail(&self.log));
        Ok(self.child.try_wait()?.map(message))
    }

    /// Waits until `probe` returns a value.
    ///
    /// # Errors
    /// The server exited, or a minute has passed.
    pub fn wait_until<T>(&mut self, name: &str, probe: impl AsyncFn() -> Option<T>) -> Result<T, RunError> {
        let began = Instant::now();
        on_one_thread(async {
            let why = loop {
                if let Ok(Some(value)) = timeout(PROBE_TIMEOUT, probe()).await {
                    return Ok(value);
                }
                if let Some(status) = self.child.try_wait()? {
                    break format!("it exited ({status})");
                }
                if began.elapsed() > TIMEOUT {
                    break format!("timed out after {TIMEOUT:?}");
                }
                sleep(POLL_INTERVAL).await;
            };
            let tail = crate::process::log_tail(&self.log);
            Err(broken(format!("{name} is not ready: {why}; its log:\n{tail}")))
        })
    }
}

impl Drop for ServerProcess {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
