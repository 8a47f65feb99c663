//! Encodes and decodes the report of a job's attempt. The parent module describes the format.

use crate::codec::{Reader, Writer};
use crate::{AttemptEnd, AttemptOutcome, DecodeError, Name, Report, ScheduleText};

/// The flags of a report.
const ENDED: u8 = 1;
const SCHEDULED: u8 = 2;

impl Writer<'_> {
    pub(crate) fn report(&mut self, report: &Report) {
        self.text(report.occurrence.as_str());
        self.u64(report.started_at_ms);
        self.u8(report.end.map_or(0, |_| ENDED) | report.schedule.as_ref().map_or(0, |_| SCHEDULED));
        if let Some(end) = report.end {
            self.u8(end.outcome as u8);
            self.u64(end.ran_ms);
            self.option(end.exit_code, Writer::u8);
        }
        if let Some(schedule) = &report.schedule {
            self.text(schedule.cron.as_str());
            self.text(schedule.zone.as_str());
        }
    }
}

impl Reader<'_> {
    pub(crate) fn report(&mut self) -> Result<Report, DecodeError> {
        let occurrence = self.text(Name::stored)?;
        let started_at_ms = self.u64()?;
        let flags = self.u8()?;
        if flags & !(ENDED | SCHEDULED) != 0 {
            return self.damaged_before(1);
        }
        let end = (flags & ENDED != 0).then(|| self.attempt_end()).transpose()?;
        let schedule =
            || Ok(Box::new(ScheduleText { cron: self.text(Name::stored)?, zone: self.text(Name::stored)? }));
        Ok(Report {
            occurrence,
            started_at_ms,
            end,
            schedule: (flags & SCHEDULED != 0).then(schedule).transpose()?,
        })
    }

    fn attempt_end(&mut self) -> Result<AttemptEnd, DecodeError> {
        let Some(&outcome) = AttemptOutcome::KNOWN.get(usize::from(self.u8()?)) else {
            return self.damaged_before(1);
        };
        Ok(AttemptEnd { outcome, ran_ms: self.u64()?, exit_code: self.option(Reader::u8)? })
    }
}
