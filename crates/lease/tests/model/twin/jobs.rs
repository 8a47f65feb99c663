//! The reference model's rules of cluster version 6.

use lease::job_records::AttemptDetails;
use lease::*;

use super::Twin;

impl Twin {
    pub(super) fn report(
        &mut self,
        token: Token,
        report: &Report,
        details: Option<&AttemptDetails>,
    ) -> Result<Outcome, Refusal> {
        if details.is_some() {
            self.require(12)?;
        }
        let is_new = report.schedule.is_some() || report.end.is_some_and(|end| end.outcome as u8 > 2);
        self.require(if is_new { 10 } else { 6 })?;
        let (key, holder) = match self.live_grant(token) {
            Ok(key) => (key.clone(), self.leases[&key].grant.clone().unwrap().holder),
            Err(_) => {
                self.end_of(token).map(|(key, end)| (key, end.holder)).ok_or(self.unknown_token(token))?
            }
        };
        let attempt = Attempt { token, holder, report: report.clone() };
        let attempts = self.jobs.entry(key.clone()).or_default();
        if attempts.get(&token).is_none_or(|attempt| attempt.report.end.is_none()) {
            attempts.insert(token, attempt.clone());
        }
        let record = self.records.entry(key).or_default();
        if self.settings.cluster_version >= 12 {
            record.report(&attempt, details);
        } else {
            *record = Default::default();
            for attempt in attempts.values() {
                record.report(attempt, None);
            }
        }
        Ok(Outcome::Done)
    }

    pub(super) fn forget_job(&mut self, key: &Key) -> Result<Outcome, Refusal> {
        self.require(6)?;
        self.jobs.remove(key);
        self.records.remove(key);
        Ok(Outcome::Done)
    }

    pub(super) fn reset_remained(&mut self, key: &Key) {
        if self.require(6).is_ok() {
            let lease = self.leases.get_mut(key).unwrap();
            lease.remained = self.now.until(lease.grant.as_ref().unwrap().deadline);
        }
    }
}
