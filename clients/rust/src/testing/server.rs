//! Runs `tenure test-server` as a child process.

use std::ffi::OsStr;
use std::io::{self, BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};

use api::wire::{Code, Problem, Revoke};
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{Id, WaitPidFlag, waitid};
use nix::unistd::Pid;
use tempfile::TempDir;

use crate::{Endpoint, Error, Namespace, Options, Session, isolation};

/// A server with temporary data, on a free loopback port. Holders extend every 100 ms, so they
/// learn of a loss at once, whatever their ttl.
///
/// While it runs, a session from [`Options::from_env`] refuses all calls with `bad_request`, unless its
/// endpoints are test servers. A test thus cannot reach the cluster of its shell.
///
/// Dropping it stops the server and deletes the data. So does the end of the test's process.
#[derive(Debug)]
pub struct TestServer {
    process: Process,
    endpoint: Endpoint,
    /// Contains the server's data. Declared after `process`, so that it is deleted after the kill.
    _folder: TempDir,
}

/// The child is reaped only on drop, so its id cannot be reused before.
#[derive(Debug)]
struct Process(Child);

impl TestServer {
    /// Starts the program in `TENURE_BIN`, or else `tenure` from `PATH`. Blocks until it serves.
    ///
    /// # Errors
    /// The program is missing, or ends without serving.
    pub fn start() -> io::Result<TestServer> {
        let program = std::env::var_os("TENURE_BIN").filter(|path| !path.is_empty());
        TestServer::start_program(program.unwrap_or_else(|| "tenure".into()))
    }

    /// Like [`TestServer::start`], with this `tenure` binary.
    pub fn start_program(program: impl AsRef<OsStr>) -> io::Result<TestServer> {
        let shown = program.as_ref().display();
        let folder = TempDir::with_prefix("tenure-")?;
        let child = Command::new(&program)
            .arg("test-server")
            .env("TMPDIR", folder.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn();
        let mut process = Process(child.map_err(|error| {
            let message =
                format!("cannot start {shown}: {error}; put tenure on PATH, or its path in TENURE_BIN");
            io::Error::new(error.kind(), message)
        })?);
        let lines = process.0.stdout.as_mut().into_iter().flat_map(|stdout| BufReader::new(stdout).lines());
        let endpoint =
            lines.map_while(Result::ok).find_map(|line| line.strip_prefix("listening on ")?.parse().ok());
        let endpoint: Endpoint = endpoint.ok_or_else(|| {
            io::Error::other(format!(
                "{shown} ended without serving; see its stderr, and use a version that has `tenure test-server`"
            ))
        })?;
        isolation::test_ports().push(endpoint.port());
        Ok(TestServer { process, endpoint, _folder: folder })
    }

    /// The server's address, for example for `TENURE_ENDPOINTS` of a child process.
    pub fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    /// The default options, with this server as the only endpoint.
    pub fn options(&self) -> Options {
        Options::new(vec![self.endpoint.clone()])
    }

    /// Connects a new session.
    pub async fn session(&self) -> Result<Session, Error> {
        Session::connect(self.options()).await
    }

    /// Ends the current grant of `name` now, in the namespace of `TENURE_NAMESPACE`.
    ///
    /// # Errors
    /// `not_found` if the lease is not held.
    pub async fn lose(&self, name: &str) -> Result<(), Error> {
        self.lose_in(Namespace::from_env().map_err(|error| error.refusal())?.as_str(), name).await
    }

    /// Like [`TestServer::lose`], in this namespace.
    pub async fn lose_in(&self, namespace: &str, name: &str) -> Result<(), Error> {
        let session = self.session().await?;
        let Some(held) = session.get(namespace, name).await?.held else {
            let message = format!(
                "lease {name:?} in namespace {namespace:?} is not held. Nothing was done; wait until the program holds it"
            );
            return Err(Error::Refused(Problem::new(Code::NotFound, message)));
        };
        let (namespace, name, why) = (namespace.to_owned(), name.to_owned(), "lost in a test".to_owned());
        let revoke = Revoke { namespace, name, token: held.token, why, now: true, ..Revoke::default() };
        session.revoke(revoke).await.map(|_| ())
    }

    /// Freezes the server with SIGSTOP. Its connections stay open, and get no responses.
    pub fn stop(&self) -> io::Result<()> {
        kill(self.process.pid(), Signal::SIGSTOP)?;
        // The signal is asynchronous. Without this wait, the server could answer one more call.
        let stopped = WaitPidFlag::WSTOPPED | WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT;
        waitid(Id::Pid(self.process.pid()), stopped)?;
        Ok(())
    }

    /// Continues the server after [`TestServer::stop`].
    pub fn resume(&self) -> io::Result<()> {
        Ok(kill(self.process.pid(), Signal::SIGCONT)?)
    }
}

impl Drop for TestServer {
    fn drop(&mut self) {
        isolation::test_ports().retain(|port| *port != self.endpoint.port());
    }
}

impl Process {
    fn pid(&self) -> Pid {
        Pid::from_raw(self.0.id().cast_signed())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // A clean stop would wait for the sessions, which cannot respond while this thread blocks.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
