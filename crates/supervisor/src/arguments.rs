//! Removes arguments of this process from what `ps` shows.
//!
//! A script that counts its own copies with `pgrep -f` would count each process that has it as an
//! argument, and skip its work.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileExt;

/// The position of `arg_start` among the fields after the name in `/proc/PID/stat` (proc_pid_stat(5)).
const START_FIELD: usize = 45;

/// Overwrites the chosen arguments with zero bytes. [`std::env::args`] then has them as empty.
/// `is_hidden` gets each argument with the number of those that follow it.
pub(crate) fn hide(is_hidden: impl Fn(&OsStr, usize) -> bool) -> Option<()> {
    let stat = fs::read("/proc/self/stat").ok()?;
    let fields = str::from_utf8(stat.rsplit(|byte| *byte == b')').next()?).ok()?;
    let start: u64 = fields.split_whitespace().nth(START_FIELD)?.parse().ok()?;
    let mut bytes = fs::read("/proc/self/cmdline").ok()?;
    let arguments = bytes.split_last_mut()?.1.rsplit_mut(|byte| *byte == 0);
    for (following, argument) in arguments.enumerate() {
        if is_hidden(OsStr::from_bytes(argument), following) {
            argument.fill(0);
        }
    }
    File::options().write(true).open("/proc/self/mem").ok()?.write_all_at(&bytes, start).ok()
}
