//! Temporary PostgreSQL servers on this machine, for benchmarks and tests.
//!
//! A server listens on a free loopback port, and on a Unix socket in its folder. It has
//! PostgreSQL's default durability. Its superuser `postgres` needs no password, so any local user
//! can connect while it runs.
//!
//! All functions block. They fail if a program is missing or fails, and the error has its output.

mod process;

use std::io;
use std::path::{Path, PathBuf};

use nix::sys::signal::Signal;

use process::{Sandbox, wait_until};

/// The configuration of a new server.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// Where to create the server's folder; by default in the system's temporary folder.
    pub parent: Option<PathBuf>,
    /// Additional lines of `postgresql.conf`.
    pub settings: Vec<String>,
    /// Lines of `pg_hba.conf`, before those that trust every local connection.
    pub hba: Vec<String>,
    /// The name and text of additional files in the data folder, such as `server.crt`.
    pub files: Vec<(String, String)>,
}

/// Whether the primary's commits wait for a standby.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Replication {
    /// Commits wait, also while the standby is down.
    Synchronous,
    /// A failover may lose commits.
    Asynchronous,
}

/// A PostgreSQL server. Dropping it stops the server and deletes its data.
#[derive(Debug)]
pub struct Server(Sandbox);

impl Server {
    /// Starts a primary with default options.
    pub fn start() -> io::Result<Server> {
        Server::start_with(&Options::default())
    }

    /// Starts a primary, and waits until it accepts connections.
    pub fn start_with(options: &Options) -> io::Result<Server> {
        let sandbox = Sandbox::new(options.parent.as_deref())?;
        sandbox.run(
            "initdb",
            &["--username=postgres", "--auth=trust", "--encoding=UTF8", "--no-sync", "data"],
        )?;
        let hba = sandbox.path().join("data/pg_hba.conf");
        std::fs::write(&hba, options.hba.join("\n") + "\n" + &std::fs::read_to_string(&hba)?)?;
        sandbox.append("data/postgresql.conf", &(options.settings.join("\n") + "\n"))?;
        for (name, text) in &options.files {
            sandbox.append(&format!("data/{name}"), text)?;
        }
        let mut server = Server(sandbox);
        server.restart()?;
        Ok(server)
    }

    /// The superuser's URL.
    pub fn url(&self) -> String {
        self.url_for("postgres")
    }

    /// The URL for `user` or `user:password`.
    pub fn url_for(&self, credentials: &str) -> String {
        loopback_url(credentials, self.port())
    }

    /// The TCP port, which restarts keep.
    pub fn port(&self) -> u16 {
        self.0.port
    }

    /// The process id of the postmaster.
    ///
    /// # Panics
    /// The server was stopped.
    pub fn pid(&self) -> u32 {
        self.0.pid().unwrap_or_else(|| panic!("the server is stopped"))
    }

    /// The folder that contains the Unix socket, the file `log` and the folder `data`.
    pub fn folder(&self) -> &Path {
        self.0.path()
    }

    /// Runs SQL as the superuser. Returns a line for each row, with `|` between the columns.
    pub fn psql(&self, sql: &str) -> io::Result<String> {
        self.run("psql", &["-XAtq", "--dbname", &self.url(), "--command", sql])
    }

    /// Runs one of PostgreSQL's programs, such as `pg_dump`, in the server's folder. Returns its
    /// output.
    pub fn run(&self, program: &str, arguments: &[&str]) -> io::Result<String> {
        self.0.run(program, arguments)
    }

    /// Starts a standby of this server, and waits until it streams.
    pub fn standby(&self, replication: Replication) -> io::Result<Server> {
        let mut standby = Server(Sandbox::new(self.folder().parent())?);
        let name = format!("standby_{}", standby.port());
        let source = format!("--dbname={}?application_name={name}", self.url());
        standby.0.run(
            "pg_basebackup",
            &[&source, "--pgdata=data", "--write-recovery-conf", "--checkpoint=fast", "--no-sync"],
        )?;
        // After a promotion, the standby must not wait for the primary's other standbys.
        standby.0.append("data/postgresql.auto.conf", "synchronous_standby_names = ''\n")?;
        standby.restart()?;
        let mut expected = "streaming|async";
        if replication == Replication::Synchronous {
            self.psql(&format!("ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 ({name})'"))?;
            self.psql("SELECT pg_reload_conf()")?;
            expected = "streaming|quorum";
        }
        let state =
            format!("SELECT state, sync_state FROM pg_stat_replication WHERE application_name = '{name}'");
        wait_until("the standby streams", || Ok(self.psql(&state)? == expected))?;
        Ok(standby)
    }

    /// Promotes a standby, and waits until it accepts writes.
    pub fn promote(&self) -> io::Result<()> {
        self.psql("SELECT pg_promote()")?;
        wait_until("the standby is promoted", || Ok(self.psql("SELECT pg_is_in_recovery()")? == "f"))
    }

    /// Ends all processes without a checkpoint. WAL that is only in PostgreSQL's buffers is lost.
    pub fn crash(&mut self) -> io::Result<()> {
        self.0.end(Signal::SIGQUIT)
    }

    /// Closes all connections and shuts down cleanly.
    pub fn stop(&mut self) -> io::Result<()> {
        self.0.end(Signal::SIGINT)
    }

    /// Starts the server again, and waits until it accepts connections. A running server crashes
    /// first.
    pub fn restart(&mut self) -> io::Result<()> {
        let mut command = self.0.command("postgres")?;
        command.args(["-D", "data", "-h", "127.0.0.1", "-p", &self.port().to_string(), "-k"]);
        // The path of a Unix socket has about 100 bytes at most. Without a Unix socket, TCP still
        // works.
        command.arg(if self.folder().as_os_str().len() < 85 { self.folder() } else { Path::new("") });
        self.0.start(&mut command, Signal::SIGQUIT, &self.url())
    }

    /// Starts pgbouncer in transaction mode in front of this server. For its second database,
    /// `postgres_named`, it sets the application name `tenure` itself.
    pub fn pgbouncer(&self) -> io::Result<Pgbouncer> {
        let mut sandbox = Sandbox::new(self.folder().parent())?;
        // The reset after each transaction exposes any reliance on session state.
        let config = format!(
            "[databases]\npostgres = host=127.0.0.1 port={port} user=postgres\n\
             postgres_named = host=127.0.0.1 port={port} user=postgres dbname=postgres application_name=tenure\n\
             [pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {}\nunix_socket_dir =\nauth_type = hba\n\
             auth_hba_file = hba\nauth_file = users\n\
             pool_mode = transaction\nserver_reset_query_always = 1\nserver_login_retry = 1\n",
            sandbox.port,
            port = self.port()
        );
        sandbox.append(
            "hba",
            "host all postgres 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 scram-sha-256\n",
        )?;
        sandbox.append("users", "\"postgres\" \"\"\n")?;
        sandbox.append("pgbouncer.ini", &config)?;
        let mut command = sandbox.command("pgbouncer")?;
        sandbox.start(
            command.arg("pgbouncer.ini"),
            Signal::SIGKILL,
            &loopback_url("postgres", sandbox.port),
        )?;
        Ok(Pgbouncer(sandbox))
    }
}

/// A connection pooler. Dropping it stops the pooler.
#[derive(Debug)]
pub struct Pgbouncer(Sandbox);

impl Pgbouncer {
    /// The superuser's URL.
    pub fn url(&self) -> String {
        loopback_url("postgres", self.port())
    }

    /// The TCP port.
    pub fn port(&self) -> u16 {
        self.0.port
    }
}

fn loopback_url(credentials: &str, port: u16) -> String {
    format!("postgres://{credentials}@127.0.0.1:{port}/postgres")
}
