//! Runs `tenure test-server` as a child process, or attaches to one that runs already.

use std::ffi::OsStr;
use std::io::{self, BufRead as _, BufReader};
use std::net::{TcpStream, ToSocketAddrs as _};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use api::wire::{Code, Problem, Revoke};
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};
use tempfile::TempDir;

use crate::{Endpoint, EnvError, Error, Namespace, Options, Session, isolation};

const SHARED: &str = "TENURE_TEST_SERVER";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// A server with temporary data, on a free loopback port. Holders extend every 100 ms, so they
/// learn of a loss at once, whatever their ttl.
///
/// While it runs, a session from [`Options::from_env`] refuses all calls with `bad_request`, unless its
/// endpoints are test servers. A test thus cannot reach the cluster of its shell.
///
/// Dropping it stops the server and deletes the data. So does the end of the test's process.
#[derive(Debug)]
pub struct TestServer {
    /// `None` for a shared server.
    process: Option<Process>,
    endpoint: Endpoint,
}

#[derive(Debug)]
struct Process {
    /// It is reaped only on drop, so its id cannot be reused before.
    child: Child,
    /// Contains the server's data, which is deleted after the kill.
    _folder: TempDir,
}

impl TestServer {
    /// Starts the program in `TENURE_BIN`, or else `tenure` from `PATH`. Blocks until it serves.
    /// If `TENURE_TEST_SERVER` is set, [attaches](TestServer::attach) to that server instead.
    ///
    /// # Errors
    /// The program is missing, or ends without serving.
    pub fn start() -> io::Result<TestServer> {
        let shared = std::env::var_os(SHARED).unwrap_or_default();
        let shared = shared.to_string_lossy();
        if !shared.trim().is_empty() {
            return TestServer::attach(&shared)
                .map_err(|error| io::Error::new(error.kind(), format!("{SHARED}: {error}")));
        }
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
        let child = child.map_err(|error| {
            let message =
                format!("cannot start {shown}: {error}; put tenure on PATH, or its path in TENURE_BIN");
            io::Error::new(error.kind(), message)
        })?;
        let mut process = Process { child, _folder: folder };
        let lines =
            process.child.stdout.as_mut().into_iter().flat_map(|stdout| BufReader::new(stdout).lines());
        let endpoint =
            lines.map_while(Result::ok).find_map(|line| line.strip_prefix("listening on ")?.parse().ok());
        let endpoint: Endpoint = endpoint.ok_or_else(|| {
            io::Error::other(format!(
                "{shown} ended without serving; see its stderr, and use a version that has `tenure test-server`"
            ))
        })?;
        Ok(TestServer::register(Some(process), endpoint))
    }

    /// Uses a running `tenure test-server --listen`, with a new [namespace](TestServer::namespace).
    /// Other tests share that server, so it keeps running, and [`TestServer::stop`] fails.
    ///
    /// # Errors
    /// `address` is not one endpoint without TLS, or nothing listens there.
    pub fn attach(address: &str) -> io::Result<TestServer> {
        let invalid = |message: String| io::Error::new(io::ErrorKind::InvalidInput, message);
        let endpoints = Endpoint::parse_list(address).map_err(|error| invalid(error.to_string()))?;
        let mut endpoint = match endpoints.as_slice() {
            [endpoint] if !endpoint.is_tls() => endpoint.clone(),
            _ => {
                return Err(invalid(format!("{address:?} is not one endpoint without TLS; write HOST:PORT")));
            }
        };
        probe(&endpoint).map_err(|error| {
            let message =
                format!("cannot reach {endpoint}: {error}; start `tenure test-server --listen` there");
            io::Error::new(error.kind(), message)
        })?;
        endpoint.source.test = Some(rand::random());
        Ok(TestServer::register(None, endpoint))
    }

    fn register(process: Option<Process>, endpoint: Endpoint) -> TestServer {
        let server = TestServer { process, endpoint };
        isolation::test_ports().push(server.own_port());
        server
    }

    fn own_port(&self) -> u16 {
        if self.process.is_some() { self.endpoint.port() } else { 0 }
    }

    /// This test's namespace: a new one on a shared server, and otherwise [`Namespace::from_env`].
    /// The elections and schedules of this server's sessions use it by default. Build claims with it.
    pub fn namespace(&self) -> Result<Namespace, EnvError> {
        Namespace::default_for(std::slice::from_ref(&self.endpoint))
    }

    /// The server's address, for example for `TENURE_ENDPOINTS` of a child process. That also needs
    /// [`TestServer::namespace`] in `TENURE_NAMESPACE`.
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

    /// Ends the current grant of `name` now, in the [test's namespace](TestServer::namespace).
    ///
    /// # Errors
    /// `not_found` if the lease is not held.
    pub async fn lose(&self, name: &str) -> Result<(), Error> {
        self.lose_in(self.namespace().map_err(|error| error.refusal())?.as_str(), name).await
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
        let Some(pid) = self.pid() else {
            let message = format!(
                "{} was not stopped, because other tests share it; unset {SHARED} for this test",
                self.endpoint
            );
            return Err(io::Error::new(io::ErrorKind::Unsupported, message));
        };
        kill_process(pid, Signal::STOP)?;
        // The signal is asynchronous. Without this wait, the server could answer one more call.
        let stopped = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
        waitid(WaitId::Pid(pid), stopped)?;
        Ok(())
    }

    /// Continues the server after [`TestServer::stop`].
    pub fn resume(&self) -> io::Result<()> {
        Ok(self.pid().map_or(Ok(()), |pid| kill_process(pid, Signal::CONT))?)
    }

    fn pid(&self) -> Option<Pid> {
        self.process.as_ref().map(|process| Pid::from_child(&process.child))
    }
}

/// Checks that one of the endpoint's addresses accepts connections.
fn probe(endpoint: &Endpoint) -> io::Result<()> {
    let mut result = Err(io::ErrorKind::AddrNotAvailable.into());
    for address in (endpoint.host(), endpoint.port()).to_socket_addrs()? {
        result = result.or_else(|_| TcpStream::connect_timeout(&address, CONNECT_TIMEOUT).map(drop));
    }
    result
}

impl Drop for TestServer {
    fn drop(&mut self) {
        let mut ports = isolation::test_ports();
        if let Some(at) = ports.iter().position(|port| *port == self.own_port()) {
            ports.swap_remove(at);
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // A clean stop would wait for the sessions, which cannot respond while this thread blocks.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
