//! The folder, port and process of a temporary server.

use std::fs::{self, File};
use std::io::{self, Write};
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::{OpenOptionsExt, chown};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, Uid, User};
use socket2::{Domain, Socket, Type};
use tempfile::TempDir;

const WAIT_MAX: Duration = Duration::from_secs(120);

/// Ends the server and deletes its folder if this process is killed, which closes the script's
/// input. A parent-death signal would also fire when only the starting thread ends.
const WATCHDOG: &str = r#"read -r _; kill "-$1" "$2"; kill -CONT "$2"; sleep 2; rm -rf -- "$3""#;

/// A private folder and a loopback port, with at most one server process. Dropping it ends the
/// process and deletes the folder.
#[derive(Debug)]
pub(super) struct Sandbox {
    folder: TempDir,
    /// The user that runs the programs if this process is root, because PostgreSQL refuses to run
    /// as root.
    user: Option<User>,
    pub(super) port: u16,
    /// Bound but not listening. Linux lets the server listen on the same port, and gives it to no
    /// other program while the server is down.
    _reservation: Option<Socket>,
    /// The process, and the signal that ends it at once.
    process: Option<(Child, Signal)>,
    /// The shell that runs [`WATCHDOG`] for the process.
    watchdog: Option<Child>,
}

impl Sandbox {
    pub(super) fn new(parent: Option<&Path>) -> io::Result<Sandbox> {
        let parent = parent.map_or_else(std::env::temp_dir, Path::to_owned);
        let folder = TempDir::with_prefix_in("tenure-postgres-", parent)?;
        let user = if Uid::effective().is_root() {
            User::from_name("postgres")?.or(User::from_name("nobody")?)
        } else {
            None
        };
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        socket.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, 0)).into())?;
        socket.set_reuse_address(true)?;
        let port = socket.local_addr()?.as_socket().ok_or(io::ErrorKind::AddrNotAvailable)?.port();
        let _reservation = cfg!(target_os = "linux").then_some(socket);
        let sandbox = Sandbox { folder, user, port, _reservation, process: None, watchdog: None };
        sandbox.change_owner(sandbox.path())?;
        Ok(sandbox)
    }

    pub(super) fn path(&self) -> &Path {
        self.folder.path()
    }

    pub(super) fn pid(&self) -> Option<u32> {
        self.process.as_ref().map(|(child, _)| child.id())
    }

    fn change_owner(&self, path: &Path) -> io::Result<()> {
        chown(path, self.user.as_ref().map(|user| user.uid.as_raw()), None)
    }

    /// Appends to a file that only the server's user can read, and creates it if necessary.
    pub(super) fn append(&self, name: &str, text: &str) -> io::Result<File> {
        let path = self.path().join(name);
        let mut file = File::options().create(true).append(true).mode(0o600).open(&path)?;
        file.write_all(text.as_bytes())?;
        self.change_owner(&path)?;
        Ok(file)
    }

    /// A command that runs in the folder, and ignores the `PG*` variables of this process.
    pub(super) fn command(&self, program: &str) -> io::Result<Command> {
        let mut command = Command::new(find(program)?);
        for (name, _) in std::env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"PG")) {
            command.env_remove(name);
        }
        command.current_dir(self.path()).env("HOME", self.path()).env("LC_ALL", "C").stdin(Stdio::null());
        if let Some(user) = &self.user {
            command.uid(user.uid.as_raw()).gid(user.gid.as_raw());
        }
        Ok(command)
    }

    /// Runs a program to its end, and returns its trimmed output.
    pub(super) fn run(&self, program: &str, arguments: &[&str]) -> io::Result<String> {
        let failed =
            |cause: &str| io::Error::other(format!("{program} failed in {}: {cause}", self.path().display()));
        let output =
            self.command(program)?.args(arguments).output().map_err(|error| failed(&error.to_string()))?;
        if !output.status.success() {
            return Err(failed(String::from_utf8_lossy(&output.stderr).trim()));
        }
        Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
    }

    /// Starts the server, and waits until it accepts connections at `url`.
    pub(super) fn start(&mut self, command: &mut Command, quit: Signal, url: &str) -> io::Result<()> {
        self.end(quit)?;
        let log = self.append("log", "")?;
        let (server, _) = self.process.insert((command.stdout(log.try_clone()?).stderr(log).spawn()?, quit));
        let mut watchdog = Command::new("/bin/sh");
        watchdog.args(["-c", WATCHDOG, "watchdog", &(quit as i32).to_string(), &server.id().to_string()]);
        watchdog.arg(self.path()).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        // In a process group of its own, the watchdog survives Ctrl-C.
        self.watchdog = Some(watchdog.process_group(0).spawn()?);
        wait_until("the server accepts connections", || {
            if let Some((child, _)) = &mut self.process
                && let Some(status) = child.try_wait()?
            {
                let log = fs::read_to_string(self.path().join("log"))?;
                return Err(io::Error::other(format!("the temporary server ended ({status}):\n{log}")));
            }
            Ok(self.command("pg_isready")?.args(["--quiet", "--dbname", url]).status()?.success())
        })
    }

    /// Sends `signal` to the server if it runs, and waits for its end.
    pub(super) fn end(&mut self, signal: Signal) -> io::Result<()> {
        if let Some((mut child, _)) = self.process.take()
            && child.try_wait()?.is_none()
        {
            let pid = Pid::from_raw(child.id().cast_signed());
            kill(pid, signal)?;
            // A test may have stopped the process.
            kill(pid, Signal::SIGCONT)?;
            child.wait()?;
        }
        if let Some(mut watchdog) = self.watchdog.take() {
            watchdog.kill()?;
            watchdog.wait()?;
        }
        Ok(())
    }
}

impl Drop for Sandbox {
    fn drop(&mut self) {
        if let Some((_, quit)) = self.process
            && let Err(error) = self.end(quit)
        {
            tracing::warn!(%error, "a temporary server could not be stopped");
        }
    }
}

pub(super) fn wait_until(what: &str, mut condition: impl FnMut() -> io::Result<bool>) -> io::Result<()> {
    let start = Instant::now();
    while !condition()? {
        if start.elapsed() > WAIT_MAX {
            return Err(io::Error::other(format!("timed out after {WAIT_MAX:?} waiting until {what}")));
        }
        std::thread::sleep(Duration::from_millis(30));
    }
    Ok(())
}

/// Finds a program. The folder of `initdb` comes first, so that all programs have one version.
/// Debian installs them outside `PATH`, in one folder per version.
fn find(program: &str) -> io::Result<PathBuf> {
    let versions = fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let mut versions: Vec<u32> =
        versions.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect();
    versions.sort_unstable();
    let mut folders: Vec<_> = std::env::split_paths(&std::env::var_os("PATH").unwrap_or_default()).collect();
    folders.extend(
        versions.iter().rev().map(|version| PathBuf::from(format!("/usr/lib/postgresql/{version}/bin"))),
    );
    folders.push("/usr/sbin".into());
    folders.sort_by_cached_key(|folder| !folder.join("initdb").is_file());
    folders.iter().map(|folder| folder.join(program)).find(|path| path.is_file()).ok_or_else(|| {
        let package = if program == "pgbouncer" { program } else { "postgresql" };
        let message =
            format!("{program} was not found; install the package {package}, or add its folder to PATH");
        io::Error::new(io::ErrorKind::NotFound, message)
    })
}
