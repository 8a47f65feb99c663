//! The lease report, in the format of `juju_leases`.
//!
//! ```text
//! controller-leases:
//!   8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11:
//!     holder: machine-0
//!     lease-acquired: 10s ago          since its last extend, in whole seconds
//!     lease-expires: 50s
//! model-leases:
//!   8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11:
//!     mysql: …
//! ```
//!
//! The report is streamed one page at a time. Within each section, it follows the table's key
//! order.

use std::fmt::Write as _;

use api::wire::Span;
use lease::{Key, LeaseView, Name, Namespace, Time};

use crate::JujuNamespace;
use crate::yaml_text::YamlText;

/// Selects leases by substring, as Juju does.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LeaseFilter {
    /// Only models whose UUID contains this text.
    pub model: String,
    /// An application's name must contain one of these strings. A non-empty list also excludes
    /// controller leases.
    pub apps: Vec<String>,
}

/// The position of a report between two pages.
#[derive(Clone, Debug)]
pub struct LeasesPage {
    lease_filter: LeaseFilter,
    section: JujuNamespace,
    /// The last key that was read.
    after: Option<Key>,
    /// Whether the section's title has been written.
    titled: bool,
    model: String,
    /// Whether any lease has been written.
    any: bool,
    done: bool,
}

impl LeasesPage {
    /// The position before the first page.
    pub fn first(lease_filter: LeaseFilter) -> LeasesPage {
        let section = if lease_filter.apps.is_empty() {
            JujuNamespace::SingularController
        } else {
            JujuNamespace::ApplicationLeadership
        };
        LeasesPage {
            lease_filter,
            section,
            after: None,
            titled: false,
            model: String::new(),
            any: false,
            done: false,
        }
    }

    /// Whether the report is complete.
    pub fn is_done(&self) -> bool {
        self.done
    }

    /// The key after which the next page starts.
    pub fn after(&self) -> Option<Key> {
        self.after.clone().or_else(|| {
            // This key sorts before the section's first key.
            let namespace = Namespace::parse(&format!("{}:", self.section.as_str())).ok()?;
            Some(Key { namespace, name: Name::parse("0").ok()? })
        })
    }

    /// Formats the leases that follow [`LeasesPage::after`]. `is_last` means that the table has no
    /// leases after `views`.
    pub fn take(&mut self, views: &[LeaseView], is_last: bool, now: Time) -> String {
        let mut text = String::new();
        let mut left = is_last;
        for view in views {
            match JujuNamespace::read(view.key.namespace.as_str()) {
                Some((section, model)) if section == self.section => self.write(&mut text, model, view, now),
                // The namespace has Juju's prefix, but no valid model.
                _ if view.key.namespace.as_str().starts_with(&format!("{}:", self.section.as_str())) => {}
                _ => {
                    left = true;
                    break;
                }
            }
        }
        self.after = views.last().map(|view| view.key.clone()).or(self.after.take());
        if left {
            self.leave_section(&mut text);
        }
        text
    }

    fn leave_section(&mut self, text: &mut String) {
        self.titled = false;
        self.after = None;
        match self.section {
            JujuNamespace::SingularController => self.section = JujuNamespace::ApplicationLeadership,
            JujuNamespace::ApplicationLeadership => {
                self.done = true;
                if !self.any {
                    text.push_str("{}\n");
                }
            }
        }
    }

    fn write(&mut self, text: &mut String, model: &str, view: &LeaseView, now: Time) {
        let Some(grant) = view.grant.as_ref().filter(|_| self.wants(model, view.key.name.as_str())) else {
            return;
        };
        let (title, indent) = match self.section {
            JujuNamespace::SingularController => ("controller-leases", "  "),
            JujuNamespace::ApplicationLeadership => ("model-leases", "    "),
        };
        let remaining = now.until(grant.deadline).as_millis();
        // Rounded to whole seconds.
        let acquired = (grant.ttl.as_millis().saturating_sub(remaining) + 500) / 1_000;
        let expires = Span(grant.ttl.as_millis().saturating_sub(acquired * 1_000));
        if !self.titled {
            text.push_str(title);
            text.push_str(":\n");
            self.model.clear();
        }
        if self.section == JujuNamespace::ApplicationLeadership && self.model != model {
            let _ = writeln!(text, "  {}:", YamlText(model));
            model.clone_into(&mut self.model);
        }
        let _ = write!(
            text,
            "{indent}{}:\n{indent}  holder: {}\n{indent}  lease-acquired: {} ago\n{indent}  lease-expires: {expires}\n",
            YamlText(view.key.name.as_str()),
            YamlText(grant.holder.as_str()),
            Span(acquired * 1_000),
        );
        (self.titled, self.any) = (true, true);
    }

    fn wants(&self, model: &str, name: &str) -> bool {
        let LeaseFilter { model: part, apps } = &self.lease_filter;
        match self.section {
            // A singular lease is named after its model or controller.
            JujuNamespace::SingularController => name.contains(part.as_str()),
            JujuNamespace::ApplicationLeadership => {
                model.contains(part.as_str())
                    && (apps.is_empty() || apps.iter().any(|app| name.contains(app.as_str())))
            }
        }
    }
}

#[cfg(test)]
mod tests;
