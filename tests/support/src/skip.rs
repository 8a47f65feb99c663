//! Reports the tests that cannot run on this machine. The test harness counts them as passed.

use std::fs::{self, File};
use std::io::{self, Write};
use std::{env, thread};

/// The full name of the running test. The test harness names its thread after it.
pub fn test_name() -> String {
    thread::current().name().unwrap().to_owned()
}

/// Reports on stderr, and in the file `$TENURE_SKIPPED`, that the running test leaves out checks.
pub fn skip(reason: &str) {
    let line = format!("{}: {reason}\n", test_name());
    // The test harness would hide the output of `eprint!`.
    io::stderr().write_all(format!("SKIPPED {line}").as_bytes()).unwrap();
    if let Some(list) = env::var_os("TENURE_SKIPPED").filter(|path| !path.is_empty()) {
        let mut list = File::options().append(true).create(true).open(list).unwrap();
        list.write_all(line.as_bytes()).unwrap();
    }
}

/// Calls [`skip`] and returns true if a program is missing. This is for unit tests of private
/// items. Other tests that need a program belong in their crate's target `external`.
pub fn skip_without(program: &str) -> bool {
    let mut folders: Vec<_> = env::split_paths(&env::var_os("PATH").unwrap_or_default()).collect();
    if let Ok(versions) = fs::read_dir("/usr/lib/postgresql") {
        folders.extend(versions.map(|version| version.unwrap().path().join("bin")));
    }
    let is_missing = !folders.iter().any(|folder| folder.join(program).exists());
    if is_missing {
        skip(&format!("{program} is not installed"));
    }
    is_missing
}
