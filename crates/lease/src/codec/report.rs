//! Encodes and decodes the report of a job's attempt. The parent module describes the format.

use crate::codec::{Reader, Writer};
use crate::{AttemptEnd, AttemptOutcome, DecodeError, Name, Report};

impl Writer<'_> {
    pub(crate) fn report(&mut self, report: &Report) {
        self.text(report.occurrence.as_str());
        self.u64(report.started_at_ms);
        self.option(report.end, |writer, end| {
            writer.u8(end.outcome as u8);
            writer.u64(end.ran_ms);
            writer.option(end.exit_code, Writer::u8);
        });
    }
}

impl Reader<'_> {
    pub(crate) fn report(&mut self) -> Result<Report, DecodeError> {
        Ok(Report {
            occurrence: self.text(Name::stored)?,
            started_at_ms: self.u64()?,
            end: self.option(Reader::attempt_end)?,
        })
    }

    fn attempt_end(&mut self) -> Result<AttemptEnd, DecodeError> {
        let Some(&outcome) = AttemptOutcome::KNOWN.get(usize::from(self.u8()?)) else {
            return self.damaged_before(1);
        };
        Ok(AttemptEnd { outcome, ran_ms: self.u64()?, exit_code: self.option(Reader::u8)? })
    }
}
