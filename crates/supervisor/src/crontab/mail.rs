//! Mails a job's output as cron does: through `sendmail`, and only if the job has printed something.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Seek, Write};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use nix::sys::memfd::{MFdFlags, memfd_create};
use tokio::time::{Instant, sleep};

use super::line::Line;
use super::users;

/// Where the program is if `PATH` lacks it.
const FOLDERS: [&str; 2] = ["/usr/sbin", "/usr/lib"];
/// A mail has the end of the output, because that has the error.
const BODY_BYTES_MAX: usize = 1024 * 1024;
/// Headers are limited to 998 bytes a line (RFC 5322).
const SUBJECT_COMMAND_BYTES_MAX: usize = 700;
const SEND_TIMEOUT: Duration = Duration::from_secs(30);
const CHECK_EXIT_EVERY: Duration = Duration::from_millis(20);

pub(super) const NO_SENDMAIL: &str =
    "MAILTO is set, but this machine has no sendmail; install one, such as msmtp-mta, or write MAILTO=\"\"";

/// The end of what a job has printed.
#[derive(Default)]
pub(super) struct Body {
    bytes: VecDeque<u8>,
    omitted: usize,
}

impl Body {
    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.bytes.extend(bytes);
        let excess = self.bytes.len().saturating_sub(BODY_BYTES_MAX);
        self.bytes.drain(..excess);
        self.omitted += excess;
    }
}

pub(super) fn sendmail() -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let folders = std::env::split_paths(&path).chain(FOLDERS.map(PathBuf::from));
    folders.map(|folder| folder.join("sendmail")).find(|it| it.is_absolute() && it.is_file())
}

/// The recipients in `MAILTO`, if it has any.
pub(super) fn named_recipients(line: &Line) -> Option<&str> {
    line.job.variables.get("MAILTO").filter(|it| !it.is_empty())
}

/// Without `MAILTO`, the crontab's own user gets the mail, if this machine can send any.
pub(super) fn recipients(line: &Line) -> Option<String> {
    match line.job.variables.get("MAILTO") {
        Some(_) => named_recipients(line).map(str::to_owned),
        None => sendmail().and(users::current_name()),
    }
}

/// Returns whether there was anything to send.
pub(super) async fn send(line: &Line, recipients: &str, body: Body) -> io::Result<bool> {
    if body.bytes.is_empty() {
        return Ok(false);
    }
    let mut command = Command::new(sendmail().ok_or_else(|| io::Error::other(NO_SENDMAIL))?);
    // The recipients come from the header, and a line with one dot does not end the mail.
    command.args(["-i", "-t"]);
    let sender = line.job.variables.get("MAILFROM").filter(|it| !it.is_empty());
    command.args(sender.into_iter().flat_map(|sender| ["-f", sender]));
    // With a file as its input, a sendmail that reads nothing cannot block this process.
    let mut mail = File::from(memfd_create("mail", MFdFlags::MFD_CLOEXEC)?);
    mail.write_all(head(line, sender, recipients, body.omitted).as_bytes())?;
    mail.write_all(&Vec::from(body.bytes))?;
    mail.rewind()?;
    let mut child = command.stdin(mail).stdout(Stdio::null()).spawn()?;
    let deadline = Instant::now() + SEND_TIMEOUT;
    let status = loop {
        if let Some(status) = child.try_wait()? {
            break status;
        }
        if Instant::now() >= deadline {
            child.kill()?;
        }
        sleep(CHECK_EXIT_EVERY).await;
    };
    if status.success() { Ok(true) } else { Err(io::Error::other(format!("sendmail has failed ({status})"))) }
}

/// The subject is cron's, because mail filters match it.
fn head(line: &Line, sender: Option<&str>, recipients: &str, omitted: usize) -> String {
    let user = users::current_name().unwrap_or_else(|| "root".to_owned());
    let host = nix::unistd::gethostname().unwrap_or_default();
    let command = line.job.command.trim_start();
    let command = &command[..command.floor_char_boundary(SUBJECT_COMMAND_BYTES_MAX)];
    let content_type = line.job.variables.get("CONTENT_TYPE").unwrap_or("text/plain; charset=UTF-8");
    let notice = if omitted > 0 {
        format!("[the first {omitted} bytes are only in the log]\n")
    } else {
        String::new()
    };
    format!(
        "From: {} (Cron Daemon)\nTo: {recipients}\nSubject: Cron <{user}@{}> {command}\nAuto-Submitted: auto-generated\n\
         MIME-Version: 1.0\nContent-Type: {content_type}\nContent-Transfer-Encoding: 8bit\n\n{notice}",
        sender.unwrap_or(&user),
        host.display(),
    )
}
