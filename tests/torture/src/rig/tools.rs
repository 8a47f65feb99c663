//! Two small C programs that the rig compiles at startup. In Rust they would need `unsafe`, which
//! this workspace forbids.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::command::run;

/// The compiled programs.
#[derive(Clone, Debug)]
pub(crate) struct Tools {
    /// The preloaded library that injects disk faults.
    pub(crate) shim: PathBuf,
    /// Cuts a file system's power.
    pub(crate) power_cut: PathBuf,
    /// The preloaded library that changes clock rates, if installed.
    pub(crate) faketime: Option<PathBuf>,
}

impl Tools {
    /// Compiles them into `folder`.
    pub(crate) fn make(folder: &Path) -> io::Result<Tools> {
        let (shim, power_cut) = (folder.join("shim.so"), folder.join("powercut"));
        compile(include_str!("shim.c"), &shim, &["-shared", "-fPIC", "-ldl"])?;
        compile(include_str!("powercut.c"), &power_cut, &[])?;
        Ok(Tools { shim, power_cut, faketime: faketime() })
    }
}

fn compile(source: &str, to: &Path, flags: &[&str]) -> io::Result<()> {
    let from = to.with_extension("c");
    fs::write(&from, source)?;
    let (from, to) = (from.to_string_lossy(), to.to_string_lossy());
    run(&[&["cc", "-std=c23", "-O1", "-Wall", "-Werror", "-o", &to, &from][..], flags].concat())
        .map_err(io::Error::other)?;
    Ok(())
}

/// Finds libfaketime in the library folders of any architecture.
pub(crate) fn faketime() -> Option<PathBuf> {
    let below = fs::read_dir("/usr/lib").ok()?.filter_map(|entry| Some(entry.ok()?.path()));
    let folders =
        below.chain([PathBuf::from("/usr/lib")]).map(|folder| folder.join("faketime/libfaketimeMT.so.1"));
    folders.into_iter().find(|folder| folder.exists())
}
