//! The files that connection parameters name, and their defaults in the home folder.

use std::fmt::Display;
use std::path::{Path, PathBuf};

use crate::error::{Error, ErrorKind};
use crate::parameters::Parameters;

/// The file of one parameter.
pub(super) struct File {
    pub(super) parameter: &'static str,
    pub(super) path: PathBuf,
}

impl File {
    /// The file that `parameter` names, or else its default file if that exists.
    pub(super) fn find(
        parameter: &'static str,
        parameters: &Parameters,
        default: Option<PathBuf>,
    ) -> Option<File> {
        let named = parameters.get(parameter).map(PathBuf::from);
        Some(File { parameter, path: named.or(default.filter(|path| Path::exists(path)))? })
    }

    pub(super) fn read(&self) -> Result<Vec<u8>, Error> {
        input::file::read(&self.path).map_err(|error| self.invalid(error))
    }

    /// Reads the file, unless other users have access to it.
    pub(super) fn read_secret(&self) -> Result<Vec<u8>, Error> {
        match input::file::loose_mode(&self.path) {
            Some(mode) => Err(self
                .invalid(format!("other users have access (mode {mode:o})"))
                .with_remedy("restrict the file with chmod 600")),
            // The path is omitted, because it may be the secret itself.
            None => input::file::read_credential(&self.path).map_err(|cause| {
                Error::new(ErrorKind::Configuration, format!("{}: {cause}", self.parameter))
            }),
        }
    }

    pub(super) fn invalid(&self, cause: impl Display) -> Error {
        Error::new(ErrorKind::Configuration, format!("{} {}: {cause}", self.parameter, self.path.display()))
    }
}
