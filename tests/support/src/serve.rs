//! `tenure serve` in a process of its own, on a free port, and commands against it.

use std::borrow::BorrowMut;
use std::net::SocketAddr;
use std::ops::{Deref, DerefMut};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use nix::sys::statvfs::{FsFlags, statvfs};
use tempfile::TempDir;

use crate::command::{binary, done, program, said, tenure};
use crate::port::Port;
use crate::process::Process;
use crate::terminal::on_terminal;

/// A server that listens. It is killed on drop.
pub struct Server {
    process: Process,
    /// The client address, as text for command lines.
    pub address: String,
    /// The folder with its data, and with the files of `tenure init`.
    pub folder: PathBuf,
    has_tls: bool,
    /// The command and the port of a development server.
    restart: Option<(Command, Port)>,
    _temporary: Option<TempDir>,
}

/// Runs `tenure init`, and returns the folder.
pub fn init(folder: &Path, args: &[&str]) -> PathBuf {
    done(tenure(&["init"]).arg(folder).args(args));
    folder.to_owned()
}

/// Runs `tenure init` for the members `1` to `3` in `parent`. `store` has the flag `--voters` or
/// `--store`. Returns the client ports.
pub fn init_three(parent: &Path, store: [&str; 2]) -> [Port; 3] {
    let first = parent.join("1");
    ["1", "2", "3"].map(|id| {
        let port = Port::reserve();
        let flags: &[&str] =
            if id == "1" { &store } else { &["--node", id, "--from", first.to_str().unwrap()] };
        init(&parent.join(id), &[&["--listen", &port.address.to_string()], flags].concat());
        port
    })
}

/// Builds the `tenure serve` command for a folder from [`init`].
pub fn serve(folder: &Path) -> Command {
    let mut command = tenure(&["serve", "--config"]);
    command.arg(folder.join("tenure.toml")).env("TENURE_ALLOW_VOLATILE_DATA", "true");
    command
}

/// A temporary folder, in memory if there is room. On a busy disk, one sync can outlast the ttl of
/// a test's lease.
pub fn folder_in_memory() -> TempDir {
    const MEMORY: &str = "/dev/shm";
    let is_usable = statvfs(MEMORY).is_ok_and(|it| {
        it.blocks_available() * it.fragment_size() >= 1 << 30 && !it.flags().contains(FsFlags::ST_NOEXEC)
    });
    if is_usable { TempDir::new_in(MEMORY) } else { TempDir::new() }.unwrap()
}

impl Server {
    /// Starts any command that serves. If it exits instead, returns its exit code and stderr.
    pub fn try_spawn(command: impl BorrowMut<Command>) -> Result<Server, (Option<i32>, String)> {
        let mut process = Process::spawn(command);
        let line = process.line();
        if line.is_empty() {
            return Err((process.wait().code(), process.log()));
        }
        let address = line.trim_end().strip_prefix("listening on ").expect(&line).to_owned();
        Ok(Server {
            process,
            address,
            folder: PathBuf::new(),
            has_tls: false,
            restart: None,
            _temporary: None,
        })
    }

    #[track_caller]
    pub fn spawn(command: impl BorrowMut<Command>) -> Server {
        Server::try_spawn(command).expect("the server listens")
    }

    /// Starts a development server in a temporary folder.
    pub fn start() -> Server {
        Server::start_in(folder_in_memory())
    }

    /// Starts a development server on `data` in this folder.
    pub fn start_in(folder: TempDir) -> Server {
        let server = Server::start_on(&folder.path().join("data"), &[]);
        Server { _temporary: Some(folder), ..server }
    }

    /// Like [`Server::start`], with flags and environment variables.
    pub fn start_with(flags: &[&str], settings: &[(&str, &str)]) -> Server {
        let folder = folder_in_memory();
        let server = Server::development(&folder.path().join("data"), flags, settings);
        Server { _temporary: Some(folder), ..server }
    }

    /// Starts a development server on a data folder that outlives it.
    pub fn start_on(data: &Path, flags: &[&str]) -> Server {
        Server::development(data, flags, &[])
    }

    /// Starts a development server on the PostgreSQL store at `url`, with environment variables.
    pub fn start_on_store(url: &str, settings: &[(&str, &str)]) -> Server {
        let port = Port::reserve();
        let mut command = tenure(&["serve", "--dev", "--listen", &port.address.to_string(), "--store", url]);
        let server = Server::spawn(command.envs(settings.iter().copied()));
        Server { restart: Some((command, port)), ..server }
    }

    /// Starts the three voters of a development cluster, with environment variables. Also returns
    /// their peer ports.
    pub fn start_voters(settings: &[(&str, &str)]) -> ([Server; 3], [Port; 3]) {
        let (ports, voters) = Port::of_voters();
        // Another test's members may still dial a port that this cluster now has.
        let cluster = format!("{:016x}{:016x}", std::process::id(), ports[0].address.port());
        let servers = [0, 1, 2].map(|at| {
            let member = (at + 1).to_string();
            let peers = ports[at].address.to_string();
            let flags = [
                "--cluster",
                &cluster,
                "--member",
                &member,
                "--peer-listen",
                &peers,
                "--peer-voters",
                &voters,
            ];
            Server::start_with(&flags, settings)
        });
        (servers, ports)
    }

    fn development(data: &Path, flags: &[&str], settings: &[(&str, &str)]) -> Server {
        let port = Port::reserve();
        let mut command = tenure(&["serve", "--dev", "--listen", &port.address.to_string(), "--data"]);
        let server = Server::spawn(command.arg(data).args(flags).envs(settings.iter().copied()));
        Server { folder: data.parent().unwrap().to_owned(), restart: Some((command, port)), ..server }
    }

    /// Starts a development server again, on the same data and port.
    pub fn start_again(&mut self) {
        let (command, _) = self.restart.as_mut().unwrap();
        self.process = Server::spawn(command).process;
    }

    /// Starts a new cluster's first member, with TLS and access control.
    pub fn secured() -> Server {
        Server::secured_with(&[])
    }

    /// Like [`Server::secured`], with environment variables.
    pub fn secured_with(settings: &[(&str, &str)]) -> Server {
        let parent = folder_in_memory();
        let folder = init(&parent.path().join("tenure"), &["--listen", "127.0.0.1:0"]);
        Server { _temporary: Some(parent), ..Server::of_with(&folder, settings) }
    }

    /// Starts the member of a folder from [`init`].
    pub fn of(folder: &Path) -> Server {
        Server::of_with(folder, &[])
    }

    /// Like [`Server::of`], with environment variables.
    pub fn of_with(folder: &Path, settings: &[(&str, &str)]) -> Server {
        let server = Server::spawn(serve(folder).envs(settings.iter().copied()));
        Server { folder: folder.to_owned(), has_tls: true, ..server }
    }

    pub fn clients(&self) -> SocketAddr {
        self.address.parse().unwrap()
    }

    pub fn port(&self) -> u16 {
        self.clients().port()
    }

    pub fn endpoint(&self) -> String {
        if self.has_tls { format!("https://localhost:{}", self.port()) } else { self.address.clone() }
    }

    /// A path in its folder, as text.
    pub fn path(&self, name: &str) -> String {
        self.folder.join(name).display().to_string()
    }

    /// Builds a command for any program, with this server and its CA in the environment.
    pub fn program(&self, name: &str) -> Command {
        let mut command = program(name);
        command.env("TENURE_ENDPOINTS", self.endpoint());
        if self.has_tls {
            command.env("TENURE_CA", self.path("ca/client.crt"));
        }
        command
    }

    /// Builds a `tenure` command against this server, without a credential.
    pub fn command(&self, args: &[&str]) -> Command {
        let mut command = self.program(binary());
        command.args(args);
        command
    }

    /// Builds a command with the operator's certificate.
    pub fn operator(&self, args: &[&str]) -> Command {
        let mut command = self.command(args);
        command.env("TENURE_CERT", self.path("operator/admin.crt"));
        command.env("TENURE_KEY", self.path("operator/admin.key"));
        command
    }

    /// Runs a command.
    pub fn tenure(&self, args: &[&str]) -> Output {
        self.command(args).output().unwrap()
    }

    /// Runs a command that must succeed, and returns its stdout.
    #[track_caller]
    pub fn done(&self, args: &[&str]) -> String {
        done(self.command(args))
    }

    /// Runs a command that must exit with `code`, and returns its stderr.
    #[track_caller]
    pub fn fails(&self, args: &[&str], code: i32) -> String {
        let (found, stderr) = said(&mut self.command(args));
        assert_eq!(found, Some(code), "{args:?}: {stderr}");
        stderr
    }

    /// See [`on_terminal`].
    pub fn on_terminal(&self, line: &str) -> Vec<String> {
        on_terminal(self.command(&[]), line)
    }
}

impl Deref for Server {
    type Target = Process;

    fn deref(&self) -> &Process {
        &self.process
    }
}

impl DerefMut for Server {
    fn deref_mut(&mut self) -> &mut Process {
        &mut self.process
    }
}
