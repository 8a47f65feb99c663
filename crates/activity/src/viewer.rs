//! Which part of the activity a reader asks for, and may see.

use std::hash::{DefaultHasher, Hash, Hasher};

use lease::is_under;
use serde::{Deserialize, Serialize};

use super::elections::UnstableElection;
use super::figures::{Episode, Figures, Refusal};

/// A reader's selection and rights. The default is a summary of everything.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Viewer {
    /// Only the applications and leases of this namespace.
    pub namespace: Option<String>,
    /// Only the applications with this name, and with their details.
    pub name: Option<String>,
    /// The namespace and name of the only application that the reader may see.
    pub own: Option<(Option<String>, String)>,
    /// The only leases that the reader may see, with the names under them.
    pub roots: Option<Vec<String>>,
}

/// Identifies the leases of a credential.
pub(super) fn audience(roots: Option<&[String]>) -> u64 {
    let mut hasher = DefaultHasher::new();
    roots.hash(&mut hasher);
    hasher.finish()
}

impl Viewer {
    /// Whether the reader asks for this application, and may see it.
    pub fn selects(&self, namespace: Option<&str>, name: &str) -> bool {
        self.namespace.as_deref().is_none_or(|wanted| Some(wanted) == namespace)
            && self.name.as_deref().is_none_or(|wanted| wanted == name)
            && self.own.as_ref().is_none_or(|own| (own.0.as_deref(), own.1.as_str()) == (namespace, name))
    }

    pub(super) fn selects_election(&self, election: &UnstableElection) -> bool {
        self.sees(&election.last_term)
            && self.name.as_ref().is_none_or(|wanted| *wanted == election.application)
            && self.own.as_ref().is_none_or(|(_, own)| *own == election.application)
    }

    /// A pool, a failing leader or stuck work belongs to the application under whose name it is.
    pub fn selects_lease(&self, namespace: &str, name: &str) -> bool {
        self.sees_lease(namespace, name) && self.name.as_ref().is_none_or(|wanted| is_under(wanted, name))
    }

    fn sees(&self, episode: &Episode) -> bool {
        self.sees_lease(&episode.namespace, &episode.name)
    }

    /// Whether this lease is within the reader's namespace and leases.
    pub fn sees_lease(&self, namespace: &str, name: &str) -> bool {
        self.namespace.as_ref().is_none_or(|wanted| wanted == namespace)
            && self.roots.as_ref().is_none_or(|roots| roots.iter().any(|root| is_under(root, name)))
    }

    /// Credentials with one name can have different leases. A message names a lease, so a restricted
    /// reader gets only the messages of credentials with the same leases.
    pub(super) fn may_read(&self, refusal: &Refusal) -> bool {
        self.roots.is_none() || refusal.audience == audience(self.roots.as_deref())
    }

    /// Removes everything that names a lease which the reader may not see.
    pub(super) fn restrict(&self, figures: &mut Figures) {
        figures.recent_refusals.retain(|refusal| self.may_read(refusal));
        figures.refused_schedule.take_if(|job| !self.sees_lease(&job.namespace, &job.name));
        figures.slow_waits.retain(|wait| self.sees(wait));
        for hour in &mut figures.hours {
            hour.waits.retain(|wait| self.sees(wait));
            hour.holds.retain(|hold| self.sees(hold));
        }
    }
}
