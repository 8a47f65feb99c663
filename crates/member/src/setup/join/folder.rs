//! The data folder of a joining member, until the cluster has responded.
//!
//! | state of the folder | variant | meaning |
//! |---|---|---|
//! | no identity | `New` | created now, and removed if the cluster rejects the join |
//! | marked by an interrupted `join` | `Again` | the member may already have been added |
//! | unmarked, never caught up | `Waiting` | a server ran first, or an older `join` timed out |
//! | the same, and locked | `Served` | its server continues once the member is added |
//! | has caught up before | error | it is already a member |

use replica::JoinAttempt;

use super::{JoinError, JoinToken};
use crate::config::Config;
use crate::data::{Command, DataError, DataFolder, Identity, NewDataFolder, ResumedJoin, identity_of};
use crate::error::ServeError;

/// The folder, by the state in which it was found.
pub(super) enum JoinFolder {
    /// Created by this command.
    New(NewDataFolder),
    /// Created by an earlier `join` that did not learn its outcome.
    Again(ResumedJoin),
    /// Belongs to a stopped member that is waiting to be added.
    Waiting(DataFolder),
    /// Belongs to a running member that is waiting to be added.
    Served,
}

impl JoinFolder {
    /// Opens the configured folder for the member of `token`.
    pub(super) fn open(config: &Config, token: &JoinToken) -> Result<JoinFolder, JoinError> {
        let owner = (token.cluster, token.member);
        if let Some(again) = NewDataFolder::resume_join(&config.data, owner)? {
            return Ok(JoinFolder::Again(again));
        }
        if !config.data.join("identity.toml").exists() {
            let new = NewDataFolder::begin(&config.data, Command::Join, None, config.allow_volatile_data)?;
            new.join(token.cluster, token.member)?;
            return Ok(JoinFolder::New(new));
        }
        let is_theirs = |it: Identity| (it.cluster, it.member) == owner && !it.begun;
        let begun = || JoinError::Begun { path: config.data.clone(), member: token.member };
        match DataFolder::open(config) {
            Ok(data) if is_theirs(data.identity()) => Ok(JoinFolder::Waiting(data)),
            Ok(_) => Err(begun()),
            Err(DataError::Locked { .. }) if identity_of(&config.data).is_some_and(is_theirs) => {
                Ok(JoinFolder::Served)
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Whether a join request may already have been sent for this folder.
    pub(super) fn asks(&self) -> JoinAttempt {
        match self {
            JoinFolder::New(_) => JoinAttempt::First,
            JoinFolder::Again(_) | JoinFolder::Waiting(_) | JoinFolder::Served => JoinAttempt::Again,
        }
    }

    /// Whether the member's server is running.
    pub(super) fn is_running(&self) -> bool {
        matches!(self, JoinFolder::Served)
    }

    /// Completes the folder after the cluster has added the member.
    pub(super) fn settle(self) -> Result<(), JoinError> {
        match self {
            JoinFolder::New(new) => new.settle()?,
            JoinFolder::Again(again) => again.settle()?,
            JoinFolder::Waiting(data) => data.note_joined()?,
            JoinFolder::Served => {}
        }
        Ok(())
    }

    /// Keeps the folder after an unknown outcome, so that the join can be retried.
    pub(super) fn leave(self) {
        if let JoinFolder::New(new) = self {
            new.leave();
        }
    }
}

impl From<DataError> for JoinError {
    fn from(error: DataError) -> JoinError {
        JoinError::Serve(ServeError::Data(error))
    }
}
