//! Runs commands on a pseudo-terminal, where they print tables and notes for people.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::OpenOptionsExt;
use std::process::{Child, Command};

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::pty::{PtyMaster, grantpt, posix_openpt, ptsname_r, unlockpt};

/// The stdout and stderr of a command.
pub struct Terminal(PtyMaster);

impl Terminal {
    pub fn spawn(mut command: Command) -> (Child, Terminal) {
        // The descriptors of `openpty` would leak into the children of other tests.
        let master = posix_openpt(OFlag::O_RDWR | OFlag::O_NOCTTY | OFlag::O_CLOEXEC).unwrap();
        grantpt(&master).unwrap();
        unlockpt(&master).unwrap();
        let path = ptsname_r(&master).unwrap();
        let open = || File::options().write(true).custom_flags(OFlag::O_NOCTTY.bits()).open(&path).unwrap();
        (command.stdout(open()).stderr(open()).spawn().unwrap(), Terminal(master))
    }
}

impl Read for Terminal {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self.0.read(buffer) {
            // The command has closed its side.
            Err(error) if error.raw_os_error() == Some(Errno::EIO as i32) => Ok(0),
            result => result,
        }
    }
}

/// Adds the words of `line` to a command, which must succeed. Returns its lines, with single spaces.
pub fn on_terminal(mut command: Command, line: &str) -> Vec<String> {
    command.args(line.split(' '));
    let (mut child, terminal) = Terminal::spawn(command);
    let text = io::read_to_string(terminal).unwrap();
    assert!(child.wait().unwrap().success(), "{line}: {text}");
    text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
}
