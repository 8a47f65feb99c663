//! Checks that the command exists before the lease is acquired, so that a typo is reported at once
//! instead of after a long wait.

use std::env;
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::Read;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use command::exit::{Failure, quoted};

/// The search path of `execvp` if PATH is unset.
const PATH_DEFAULT: &str = "/bin:/usr/bin";

/// The number of bytes that the kernel reads to find a script's interpreter.
const SCRIPT_HEAD_BYTES: u64 = 256;

/// The reasons in a job's report. They name no file, because the cluster stores no command line.
pub(super) const NOT_FOUND: &str = "program not found";
pub(super) const NOT_EXECUTABLE: &str = "program not executable";

/// Words that often begin a shell line, and that are no programs.
const SHELL_WORDS: [&str; 12] =
    [".", "!", "cd", "exec", "export", "for", "if", "set", "source", "ulimit", "umask", "while"];

/// Why a program cannot be started.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Fault {
    pub(super) reason: &'static str,
    /// Continues a sentence about the program, as "is a folder" does.
    detail: String,
}

impl Fault {
    fn new(reason: &'static str, detail: impl Into<String>) -> Fault {
        Fault { reason, detail: detail.into() }
    }

    fn prefixed(self, words: &str) -> Fault {
        Fault { detail: format!("{words} {}", self.detail), ..self }
    }

    /// The error of the run. `effect` tells the user how far the run got.
    pub(super) fn failure(&self, program: &OsStr, effect: &str) -> Failure {
        let word = program.to_string_lossy();
        let remedy = if word.is_empty() {
            "Give a command after --"
        } else if SHELL_WORDS.contains(&&*word) || word.contains(['=', ' ', '|', ';', '&', '>']) {
            "For a shell line, use -c, as in `tenure run NAME -c 'cd /srv && ./job'`"
        } else {
            "Check the command and PATH"
        };
        Failure::usage(format!("the command {}; {effect}. {remedy}", self.detail))
    }
}

/// Fails if the program or its interpreter is missing or not executable.
pub(super) fn check(program: &OsStr) -> Result<(), Fault> {
    if program.is_empty() {
        return Err(Fault::new(NOT_FOUND, "is empty"));
    }
    let shown = quoted(&program.to_string_lossy());
    if program.as_bytes().contains(&b'/') {
        return runnable(Path::new(program)).map_err(|fault| fault.prefixed(&shown));
    }
    let path = env::var_os("PATH").unwrap_or_else(|| OsString::from(PATH_DEFAULT));
    let mut found = env::split_paths(&path).map(|folder| folder.join(program)).filter(|file| file.exists());
    let Some(first) = found.next() else {
        let path = quoted(&path.to_string_lossy());
        return Err(Fault::new(NOT_FOUND, format!("{shown} was not found in PATH ({path})")));
    };
    if std::iter::once(first.clone()).chain(found).any(|file| runnable(&file).is_ok()) {
        return Ok(());
    }
    runnable(&first).map_err(|fault| fault.prefixed(&shown_path(&first)))
}

fn runnable(file: &Path) -> Result<(), Fault> {
    executable(file)?;
    let Some(interpreter) = interpreter(file) else { return Ok(()) };
    // The kernel would report a missing interpreter as if the script itself were missing.
    let interpreter = Path::new(&interpreter);
    executable(interpreter)
        .map_err(|fault| fault.prefixed(&format!("is a script for {}, which", shown_path(interpreter))))
}

/// The interpreter in a `#!` line. Returns `None` for an unreadable file, which may still be
/// executable.
fn interpreter(file: &Path) -> Option<OsString> {
    // Opening a FIFO would block.
    file.metadata().ok()?.is_file().then_some(())?;
    let mut head = Vec::new();
    File::open(file).ok()?.take(SCRIPT_HEAD_BYTES).read_to_end(&mut head).ok()?;
    let line = head.strip_prefix(b"#!")?.split(|byte| *byte == b'\n').next()?;
    let mut words = line.split(|byte| matches!(byte, b' ' | b'\t'));
    words.find(|word| !word.is_empty()).map(|word| OsStr::from_bytes(word).to_owned())
}

fn executable(file: &Path) -> Result<(), Fault> {
    match file.metadata() {
        Err(error) => Err(Fault::new(NOT_FOUND, format!("was not found: {error}"))),
        Ok(found) if found.is_dir() => Err(Fault::new(NOT_EXECUTABLE, "is a folder")),
        Ok(found) if found.permissions().mode() & 0o111 == 0 => {
            Err(Fault::new(NOT_EXECUTABLE, "is not executable"))
        }
        Ok(_) => Ok(()),
    }
}

fn shown_path(file: &Path) -> String {
    quoted(&file.as_os_str().to_string_lossy())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    fn check(program: &std::ffi::OsStr) -> Result<(), command::exit::Failure> {
        super::check(program).map_err(|fault| fault.failure(program, "nothing was claimed"))
    }

    #[test]
    fn program_must_exist_and_be_executable() {
        assert_eq!(check("sh".as_ref()), Ok(()));
        assert_eq!(check("/bin/sh".as_ref()), Ok(()));
        for (program, why) in [
            ("/no/such/program", "\"/no/such/program\" was not found"),
            ("no-such-program", "not found in PATH"),
            ("export", "use -c"),
            ("DIR=/srv", "use -c"),
            ("/", "is a folder"),
            ("/etc/passwd", "is not executable"),
        ] {
            let failure = check(program.as_ref()).unwrap_err();
            assert_eq!(failure.exit, command::exit::Exit::Usage);
            assert!(failure.message.contains(why), "{failure}");
        }
    }

    #[test]
    fn interpreter_must_exist_and_be_executable() {
        let folder = tempfile::tempdir().unwrap();
        let check_script = |text: &str| {
            let file = folder.path().join("script");
            std::fs::write(&file, text).unwrap();
            std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o755)).unwrap();
            check(file.as_ref())
        };
        for text in ["#!/bin/sh\n", "#! /bin/sh -e\n", "#!/bin/sh", "#!\n", "", "echo"] {
            assert_eq!(check_script(text), Ok(()), "{text:?}");
        }
        for (text, why) in [
            ("#!/no/such/sh -e\n", "\"/no/such/sh\", which was not found"),
            ("#!/bin/sh\r\n", "\"/bin/sh\\r\", which was not found"),
            ("#!/etc/passwd\n", "\"/etc/passwd\", which is not executable"),
        ] {
            let failure = check_script(text).unwrap_err();
            assert_eq!(failure.exit, command::exit::Exit::Usage);
            assert!(failure.message.contains(why), "{failure}");
        }
    }
}
