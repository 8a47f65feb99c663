//! One PostgreSQL server, in its own network namespace and on its own disk.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::process::kill_with_children;
use super::sql::Sql;
use crate::rig::disk::Disk;
use crate::rig::member::{in_namespace, log_tail};
use crate::rig::net::{Network, NodeId, address};
use crate::rig::{RunError, wait_until};

/// The id of the user and group `nobody`. PostgreSQL refuses to run as root.
const NOBODY: u32 = 65_534;

/// These settings shorten restarts, and fit the write-ahead log on the disk. Durability has
/// PostgreSQL's defaults.
const SETTINGS: &str = "
listen_addresses = '*'
shared_buffers = 16MB
dynamic_shared_memory_type = sysv
max_wal_size = 64MB
wal_keep_size = 64MB
wal_retrieve_retry_interval = 50ms
recovery_init_sync_method = syncfs
log_line_prefix = '%m [%p] %e '
";

/// Only the rig's own network can reach the port.
const ACCESS: &str = "local all all trust\nhost all all samenet trust\nhost replication all samenet trust\n";

/// A database server, running or not.
pub(crate) struct Server {
    pub(crate) node: NodeId,
    pub(crate) disk: Disk,
    /// The folder of PostgreSQL's programs.
    programs: PathBuf,
    /// The run's working folder.
    folder: PathBuf,
    namespace: String,
    postmaster: Option<Child>,
}

impl Server {
    /// Creates the server's empty disk.
    pub(super) fn make(
        programs: &Path,
        folder: &Path,
        network: &Network,
        node: NodeId,
    ) -> io::Result<Server> {
        let disk = Disk::make(folder, node)?;
        std::os::unix::fs::chown(disk.path(), Some(NOBODY), Some(NOBODY))?;
        let (programs, folder) = (programs.to_owned(), folder.to_owned());
        Ok(Server { node, disk, programs, folder, namespace: network.namespace(node), postmaster: None })
    }

    /// Creates a new database.
    pub(super) fn initialize(&self) -> Result<(), RunError> {
        self.create_data("initdb", &["--auth=trust", "--encoding=UTF8", "--no-locale", "--wal-segsize=1"])?;
        File::options()
            .append(true)
            .open(self.data().join("postgresql.conf"))?
            .write_all(SETTINGS.as_bytes())?;
        fs::write(self.data().join("pg_hba.conf"), ACCESS)?;
        self.sync()
    }

    /// Replaces the data by a copy of the primary's, from which the server starts as a standby.
    pub(super) fn copy_from(&self, primary: NodeId) -> Result<(), RunError> {
        if self.data().exists() {
            fs::remove_dir_all(self.data())?;
        }
        self.create_data(
            "pg_basebackup",
            &["--host", &address(primary), "--checkpoint=fast", "--write-recovery-conf"],
        )?;
        self.sync()
    }

    /// Starts the server unless it runs, and waits until it accepts connections.
    pub(crate) fn start(&mut self) -> Result<(), RunError> {
        wait_until("PostgreSQL to start", || {
            // On a full disk, the server may exit at any time.
            if !self.is_running() {
                self.postmaster = Some(self.command("postgres")?.arg("-k").arg(self.disk.path()).spawn()?);
            }
            Ok(self.connect().is_ok())
        })
    }

    /// Kills all its processes with SIGKILL.
    pub(crate) fn kill(&mut self) -> io::Result<()> {
        self.postmaster.take().map_or(Ok(()), |mut postmaster| kill_with_children(&mut postmaster))
    }

    /// Performs a fast shutdown, as `pg_ctl stop` does.
    pub(crate) fn stop(&mut self) -> Result<(), RunError> {
        if let Some(postmaster) = &self.postmaster {
            kill(Pid::from_raw(postmaster.id().cast_signed()), Signal::SIGINT).map_err(io::Error::from)?;
        }
        wait_until("PostgreSQL to stop", || Ok(!self.is_running()))
    }

    pub(crate) fn connect(&self) -> Result<Sql, RunError> {
        Sql::connect(self.disk.path())
    }

    /// How often `text` occurs in the server's log.
    pub(crate) fn count_in_log(&self, text: &str) -> io::Result<usize> {
        Ok(fs::read_to_string(self.log())?.matches(text).count())
    }

    fn is_running(&mut self) -> bool {
        self.postmaster.take_if(|postmaster| !matches!(postmaster.try_wait(), Ok(None)));
        self.postmaster.is_some()
    }

    fn create_data(&self, program: &str, arguments: &[&str]) -> Result<(), RunError> {
        if self
            .command(program)?
            .args(["--username=postgres", "--no-sync"])
            .args(arguments)
            .status()?
            .success()
        {
            return Ok(());
        }
        Err(RunError::Rig(format!("{program} failed: {}", log_tail(&self.folder, self.node, 5))))
    }

    /// One sync of the file system is much faster than one for each file.
    fn sync(&self) -> Result<(), RunError> {
        Ok(nix::unistd::syncfs(File::open(self.data())?).map_err(io::Error::from)?)
    }

    fn command(&self, program: &str) -> io::Result<Command> {
        let log = File::options().create(true).append(true).open(self.log())?;
        let mut command = in_namespace(&self.namespace);
        // The IPC namespace frees the shared memory of a killed server. The change of user clears the
        // parent-death signal, so `setpriv` sets it again.
        command.args(["unshare", "--ipc", "setpriv", "--pdeathsig=KILL", "--clear-groups", "--reset-env"]);
        command.args([format!("--reuid={NOBODY}"), format!("--regid={NOBODY}")]);
        command.arg(self.programs.join(program)).arg("-D").arg(self.data());
        command.current_dir("/").stdout(log.try_clone()?).stderr(log);
        Ok(command)
    }

    fn data(&self) -> PathBuf {
        self.disk.path().join("data")
    }

    fn log(&self) -> PathBuf {
        self.folder.join(format!("{}.log", self.node))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.kill();
    }
}
