//! Encodes and decodes the records of jobs. The parent module describes the format.

use crate::codec::{Reader, Writer};
use crate::job_records::{Forgotten, JobRecord, OccurrenceSummary, Pause, Registration, RunRequest};
use crate::{
    Attempt, DecodeError, Holder, JOB_ATTEMPTS_MAX, JOB_OCCURRENCES_MAX, JOB_PAUSES_MAX, JOB_RECORDS_SINCE,
    Key, Name, Namespace, Reason, Table,
};

/// The minimum size of an encoded record, with its key.
const RECORD_BYTES_MIN: usize = 2 * 2 + 3 + 3 * 4;
/// A section is closed at this size, because its last record can add 64 KiB.
pub(super) const SECTION_BYTES: usize = 192 * 1024;

impl Writer<'_> {
    pub(super) fn job_record(&mut self, (namespace, name, record): (&Namespace, &Name, &JobRecord)) {
        self.text(namespace.as_str());
        self.text(name.as_str());
        self.option(record.registration.as_ref(), |writer, it| {
            writer.schedule(&it.schedule);
            writer.u64(it.since_ms);
            writer.option(it.registered_at_ms, Writer::u64);
        });
        self.u32(record.pauses.len() as u32);
        for pause in &record.pauses {
            self.text(pause.by.as_str());
            self.u64(pause.at_ms);
            self.option(pause.until_ms, Writer::u64);
        }
        self.option(record.request.as_ref(), |writer, it| {
            writer.text(it.occurrence.as_str());
            writer.u64(it.scheduled_at_ms);
            writer.text(it.by.as_str());
            writer.u64(it.at_ms);
            writer.u32(it.attempts_before);
            writer.u32(it.failures_before);
        });
        self.u32(record.occurrences.len() as u32);
        for summary in &record.occurrences {
            self.u32(summary.attempts);
            self.u32(summary.failures);
            self.u8(summary.has_succeeded.into());
            self.u64(summary.last.token.as_u64());
            self.text(summary.last.holder.as_str());
            self.report(&summary.last.report);
        }
        self.option(record.forgotten.as_ref(), |writer, it| {
            writer.text(it.key.as_str());
            writer.u64(it.started_at_ms);
        });
        self.u32(record.details.len() as u32);
        for (token, details) in &record.details {
            self.u64(token.as_u64());
            self.details(details);
        }
    }
}

impl Reader<'_> {
    fn job_record(&mut self) -> Result<JobRecord, DecodeError> {
        let registration = self.option(|it| {
            Ok(Registration {
                schedule: it.schedule()?,
                since_ms: it.u64()?,
                registered_at_ms: it.option(Reader::u64)?,
            })
        })?;
        let pauses = self.at_most(JOB_PAUSES_MAX, |it| {
            Ok(Pause { by: it.text(Reason::stored)?, at_ms: it.u64()?, until_ms: it.option(Reader::u64)? })
        })?;
        let request = self.option(|it| {
            Ok(RunRequest {
                occurrence: it.text(Name::stored)?,
                scheduled_at_ms: it.u64()?,
                by: it.text(Reason::stored)?,
                at_ms: it.u64()?,
                attempts_before: it.u32()?,
                failures_before: it.u32()?,
            })
        })?;
        let occurrences = self.at_most(JOB_OCCURRENCES_MAX, |it| {
            Ok(OccurrenceSummary {
                attempts: it.u32()?,
                failures: it.u32()?,
                has_succeeded: it.flag()?,
                last: Attempt { token: it.token()?, holder: it.text(Holder::stored)?, report: it.report()? },
            })
        })?;
        let forgotten =
            self.option(|it| Ok(Forgotten { key: it.text(Name::stored)?, started_at_ms: it.u64()? }))?;
        let details =
            self.at_most(JOB_ATTEMPTS_MAX + 1 + JOB_OCCURRENCES_MAX, |it| Ok((it.token()?, it.details()?)))?;
        if !details.is_sorted_by(|a, b| a.0 < b.0) {
            return self.damaged();
        }
        Ok(JobRecord {
            registration,
            pauses,
            request,
            occurrences,
            forgotten,
            details: details.into_iter().collect(),
        })
    }

    /// Reads a count, and as many items.
    fn at_most<T>(
        &mut self,
        max: usize,
        read: fn(&mut Self) -> Result<T, DecodeError>,
    ) -> Result<Vec<T>, DecodeError> {
        let count = self.count(1)?;
        if count > max {
            return self.damaged_before(4);
        }
        (0..count).map(|_| read(self)).collect()
    }
}

/// Adds the records of one section to `table`. `last` is the key of the record decoded last.
pub(super) fn decode(
    reader: &mut Reader<'_>,
    table: &mut Table,
    last: &mut Option<Key>,
) -> Result<(), DecodeError> {
    let count = reader.count(RECORD_BYTES_MIN)?;
    if count == 0 || table.settings.cluster_version < JOB_RECORDS_SINCE {
        return reader.damaged();
    }
    for _ in 0..count {
        let key = reader.key()?;
        let record = reader.job_record()?;
        let fits = table.jobs.validate_capacity(&key.namespace, key.name.as_str(), || true).is_ok();
        let is_from_future = record.occurrences.iter().any(|it| it.last.token >= table.next_token);
        if !fits || is_from_future || last.as_ref() >= Some(&key) {
            return reader.damaged();
        }
        table.jobs.entry(key.clone()).record = Some(Box::new(record));
        *last = Some(key);
    }
    Ok(())
}
