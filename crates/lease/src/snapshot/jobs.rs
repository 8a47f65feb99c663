//! Encodes and decodes the attempts of jobs. The parent module describes the format.

use crate::codec::{Reader, Writer};
use crate::{Attempt, DecodeError, Holder, JOBS_SINCE, Key, Name, Namespace, Table};

/// The minimum size of an encoded attempt.
const ATTEMPT_BYTES_MIN: usize = 2 * 2 + 8 + 2 + 2 + 8 + 1;

impl Writer<'_> {
    pub(super) fn attempt(&mut self, (namespace, name, attempt): (&Namespace, &Name, &Attempt)) {
        self.text(namespace.as_str());
        self.text(name.as_str());
        self.u64(attempt.token.as_u64());
        self.text(attempt.holder.as_str());
        self.report(&attempt.report);
    }
}

/// Adds the attempts of one section to `table`. `last` is the key of the attempt decoded last.
pub(super) fn decode(
    reader: &mut Reader<'_>,
    table: &mut Table,
    last: &mut Option<Key>,
) -> Result<(), DecodeError> {
    let count = reader.count(ATTEMPT_BYTES_MIN)?;
    if count == 0 || table.settings.cluster_version < JOBS_SINCE {
        return reader.damaged();
    }
    for _ in 0..count {
        let (key, token) = (reader.key()?, reader.token()?);
        let attempt = Attempt { token, holder: reader.text(Holder::stored)?, report: reader.report()? };
        let oldest =
            |table: &Table| Some(table.jobs.get(&key.namespace, key.name.as_str())?.attempts.last()?.token);
        let fits = match oldest(table) {
            Some(newer) => token < newer,
            None => table
                .jobs
                .validate_capacity(&key.namespace, key.name.as_str(), || table.has_reserves())
                .is_ok(),
        };
        let is_supported = attempt.report.since() <= table.settings.cluster_version;
        if !fits || !is_supported || token >= table.next_token || last.as_ref() > Some(&key) {
            return reader.damaged();
        }
        table.jobs.entry(key.clone()).add(attempt);
        // The job has dropped an attempt that no table would have kept.
        if oldest(table) != Some(token) {
            return reader.damaged();
        }
        *last = Some(key);
    }
    Ok(())
}
