//! Decides which applications have a row of their own. All others share the row `other`.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};

use super::application::Application;
use super::clients;
use super::figures::{Episode, Figures, HOUR_MS, SLOW_WAIT_MS};
use super::report::ApplicationActivity;
use super::viewer::Viewer;
use crate::locked;

/// The most rows, besides `other`.
pub(super) const ROWS_MAX: usize = 100;
/// The most rows that a denial earns or protects. The others remain for busy applications.
const DENIED_ROWS_MAX: usize = ROWS_MAX / 2;
/// The most applications whose calls are counted, so that they can earn a row.
const KNOWN_MAX: usize = 10_000;
/// The name of the shared row. It has no namespace.
const OTHER: &str = "other";
/// The share of a score that remains after an upkeep. Half of it remains after about an hour.
const DECAY: f64 = 0.999;
/// An application without a row needs this score to get one, and twice that of the idlest row.
const BUSY_SCORE: f64 = 100.0;
/// An application without a row or a connection is forgotten below this score.
const IDLE_SCORE: f64 = 1.0;
/// A hold of this length is logged, if it is its hour's longest.
const LONG_HOLD_MS: u64 = 10_000;

/// A credential's namespace, if it has one, and its name.
type Name = (Option<Arc<str>>, Arc<str>);

/// The applications of one member.
#[derive(Debug)]
pub struct Rows {
    other: Arc<Application>,
    /// Locked before an application's own locks.
    known: Mutex<Known>,
}

#[derive(Debug, Default)]
struct Known {
    entries: BTreeMap<Name, Entry>,
    /// The entries with a row; `rows <= ROWS_MAX`.
    rows: usize,
    /// The start of the hour of the last upkeep.
    hour_ms: u64,
}

#[derive(Debug)]
struct Entry {
    application: Arc<Application>,
    /// Its calls, of which older ones count less.
    score: f64,
}

fn new_row(now_ms: u64) -> Figures {
    let mut figures = Figures { since_ms: now_ms, ..Figures::default() };
    figures.hour(now_ms);
    figures
}

impl Default for Rows {
    fn default() -> Rows {
        let other = Application {
            name: OTHER.into(),
            row: Mutex::new(Some(Box::default())),
            ..Application::default()
        };
        Rows { other: Arc::new(other), known: Mutex::default() }
    }
}

impl Rows {
    /// The application with this credential name.
    pub fn of(&self, namespace: Option<Arc<str>>, name: Arc<str>, now_ms: u64) -> Arc<Application> {
        let name = (namespace, name);
        let mut known = locked(&self.known);
        if let Some(entry) = known.entries.get(&name) {
            return Arc::clone(&entry.application);
        }
        if known.entries.len() == KNOWN_MAX || (name.0.is_none() && &*name.1 == OTHER) {
            return Arc::clone(&self.other);
        }
        let mut row = None;
        if known.rows < ROWS_MAX {
            known.rows += 1;
            row = Some(Box::new(new_row(now_ms)));
        }
        let other = Some(Arc::clone(&self.other));
        let application = Arc::new(Application {
            name: Arc::clone(&name.1),
            row: Mutex::new(row),
            other,
            ..Application::default()
        });
        known.entries.insert(name, Entry { application: Arc::clone(&application), score: 0.0 });
        application
    }

    /// Forgets what is old, gives a row to a busy or denied newcomer, and logs an hour that has ended.
    pub fn run_upkeep(&self, now_ms: u64) {
        let mut known = locked(&self.known);
        let hour_ms = now_ms - now_ms % HOUR_MS;
        let last_hour_ms = std::mem::replace(&mut known.hour_ms, hour_ms);
        known.entries.retain(|_, entry| entry.age(now_ms));
        known.rows = known.entries.values().filter(|entry| entry.has_row()).count();
        known.promote_one(now_ms);
        drop(known);
        locked(&self.other.clients).run_upkeep(now_ms);
        if let Some(figures) = locked(&self.other.row).as_deref_mut() {
            figures.expire(now_ms);
        }
        if last_hour_ms != hour_ms {
            self.log_longest(last_hour_ms);
        }
    }

    /// Logs each row's longest wait and hold in the hour of `at_ms`, if they are long, and its denial.
    /// A restart loses the rows, but not the log.
    pub fn log_longest(&self, at_ms: u64) {
        for ((namespace, name), application) in self.all() {
            let row = locked(&application.row);
            let hours = row.iter().flat_map(|figures| &figures.hours);
            let hour = hours.rev().find(|hour| hour.start_ms / HOUR_MS == at_ms / HOUR_MS).cloned();
            let denial = row.as_deref().and_then(Figures::denial).cloned();
            drop(row);
            if let Some(denial) = denial {
                let (application, cause) = (&*name, denial.message.as_str());
                let namespace = namespace.as_deref();
                tracing::info!(application, namespace, cause, at_ms = denial.at_ms, "last denial of the day");
            }
            let Some(hour) = hour else { continue };
            if let Some(wait) = hour.waits.first().filter(|it| it.took_ms >= SLOW_WAIT_MS) {
                log(&name, wait, "longest wait of the hour");
            }
            if let Some(hold) = hour.holds.first().filter(|it| it.took_ms >= LONG_HOLD_MS) {
                log(&name, hold, "longest hold of the hour");
            }
        }
    }

    fn all(&self) -> Vec<(Name, Arc<Application>)> {
        let known = locked(&self.known);
        let entries =
            known.entries.iter().map(|(name, entry)| (name.clone(), Arc::clone(&entry.application)));
        entries.chain([((None, OTHER.into()), Arc::clone(&self.other))]).collect()
    }

    pub(super) fn report(&self, viewer: &Viewer) -> Vec<ApplicationActivity> {
        let mut rows = Vec::new();
        let mut clients_of_others = Vec::new();
        for ((namespace, name), application) in self.all() {
            let own_clients = || locked(&application.clients).report();
            let is_hidden = application.other.is_none() && viewer.own.is_some();
            let is_selected = viewer.selects(namespace.as_deref(), &name) && !is_hidden;
            let row = locked(&application.row).as_deref().map(|it| is_selected.then(|| it.clone()));
            match row {
                None if viewer.selects(None, OTHER) => clients::merge(&mut clients_of_others, own_clients()),
                Some(Some(mut figures)) if !figures.hours.is_empty() => {
                    let mut clients = own_clients();
                    if application.other.is_none() {
                        figures.since_ms = figures.hours[0].start_ms;
                        clients::merge(&mut clients, std::mem::take(&mut clients_of_others));
                    }
                    viewer.restrict(&mut figures);
                    let mut row = ApplicationActivity::new(namespace.as_deref(), &name, figures, clients);
                    if viewer.name.is_none() {
                        row.drop_details();
                    }
                    rows.push(row);
                }
                _ => {}
            }
        }
        rows
    }
}

impl Known {
    fn promote_one(&mut self, now_ms: u64) {
        let by_score = |one: &&Entry, other: &&Entry| one.score.total_cmp(&other.score);
        let (with_row, without): (Vec<_>, Vec<_>) = self.entries.values().partition(|it| it.has_row());
        let denied_rows = with_row.iter().filter(|it| it.is_denied()).count();
        let denied = without.iter().copied().find(|it| it.is_denied() && denied_rows < DENIED_ROWS_MAX);
        let Some(newcomer) = denied.or(without.into_iter().max_by(by_score)) else { return };
        if self.rows == ROWS_MAX {
            // A denied application makes no calls, and its alert needs its row.
            let may_leave = |it: &&Entry| !it.is_denied() || denied_rows > DENIED_ROWS_MAX;
            let Some(idlest) = with_row.into_iter().filter(may_leave).min_by(by_score) else { return };
            if denied.is_none() && newcomer.score < BUSY_SCORE.max(2.0 * idlest.score) {
                return;
            }
            *locked(&idlest.application.row) = None;
            self.rows -= 1;
        }
        newcomer.application.take_row(new_row(now_ms));
        self.rows += 1;
    }
}

impl Entry {
    fn has_row(&self) -> bool {
        locked(&self.application.row).is_some()
    }

    fn is_denied(&self) -> bool {
        match locked(&self.application.row).as_deref() {
            Some(figures) => figures.last_denied_ms.is_some(),
            None => locked(&self.application.denial_without_row).is_some(),
        }
    }

    /// Updates the score, and drops what is old. Returns false if the entry can be forgotten.
    fn age(&mut self, now_ms: u64) -> bool {
        self.score = self.score * DECAY + self.application.new_calls.swap(0, Relaxed) as f64;
        locked(&self.application.clients).run_upkeep(now_ms);
        locked(&self.application.denial_without_row).take_if(|it| it.at_ms.abs_diff(now_ms) > HOUR_MS);
        let is_denied = self.is_denied();
        let is_in_use = Arc::strong_count(&self.application) > 1;
        match locked(&self.application.row).as_deref_mut() {
            Some(figures) => {
                figures.expire(now_ms);
                if is_in_use {
                    figures.hour(now_ms);
                }
                !figures.hours.is_empty()
            }
            None => is_in_use || is_denied || self.score >= IDLE_SCORE,
        }
    }
}

fn log(application: &str, episode: &Episode, message: &str) {
    // The log quotes a `str`, so a user's text cannot pass for another field.
    tracing::info!(
        application,
        namespace = episode.namespace.as_str(),
        name = episode.name.as_str(),
        holder = episode.holder.as_str(),
        previous_holder = episode.previous_holder.as_deref(),
        outcome = episode.outcome.as_str(),
        took_ms = episode.took_ms,
        ended_at_ms = episode.at_ms,
        "{message}"
    );
}
