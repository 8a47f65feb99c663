//! Stores histories as one JSON object per line. Each process writes as it runs, and a kill damages
//! at most its last line.

use std::fmt;
use std::io::{self, BufRead, Write};

use super::Record;

/// The number of characters of an invalid line that an error shows.
const SHOWN: usize = 120;

/// Appends one record as a line, in one write.
///
/// # Errors
/// The writer's error.
pub fn write(out: &mut impl Write, record: &Record) -> io::Result<()> {
    let mut line = serde_json::to_vec(record)?;
    line.push(b'\n');
    out.write_all(&line)
}

/// Reads all records. Ignores an unterminated last line, which a killed process may leave.
///
/// # Errors
/// A line is invalid or cannot be read.
pub fn read(mut input: impl BufRead) -> Result<Vec<Record>, BadLine> {
    let mut records = Vec::new();
    let mut line = String::new();
    for number in 1.. {
        line.clear();
        let unread = |error: io::Error| BadLine { number, cause: error.to_string() };
        if input.read_line(&mut line).map_err(unread)? == 0 || !line.ends_with('\n') {
            break;
        }
        let no_record = |error| {
            let start: String = line.trim_end().chars().take(SHOWN).collect();
            BadLine { number, cause: format!("{error}: {start}") }
        };
        let record = serde_json::from_str(&line).map_err(no_record)?;
        records.push(record);
    }
    Ok(records)
}

/// A line that is not a valid record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BadLine {
    /// The line number, from 1.
    pub number: usize,
    /// What is wrong with it.
    pub cause: String,
}

impl fmt::Display for BadLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {} of the history is not a record: {}", self.number, self.cause)
    }
}

impl std::error::Error for BadLine {}

#[cfg(test)]
mod tests {
    use super::super::{Answer, BeliefUpdate, Call, Change, Event, Fact, Fault, Invoke, Return};
    use super::*;

    fn samples() -> Vec<Record> {
        let (client, lease) = ("h1".to_owned(), "a".to_owned());
        let call = Call::Wait { after: None, timeout_ms: 3_000 };
        let invoke =
            Invoke { value: Some("v".to_owned()), set: Some(3), ..Invoke::new(u64::MAX, "h1", "a", call) };
        let answer = Answer::Refused { code: "held".to_owned(), token: Some(u64::MAX) };
        let believe =
            BeliefUpdate { client, lease: lease.clone(), token: 7, until: 9, ttl_ms: 1_000, kept: true };
        let change = Change::Ended { token: 7, why: "expired".to_owned() };
        let (kind, target) = ("kill".to_owned(), "member 2".to_owned());
        let facts = [
            Fact::Invoke(invoke),
            Fact::Return(Return { op: u64::MAX, answer, lease: Some("a/1".to_owned()) }),
            Fact::Believe(believe),
            Fact::Event(Event { member: 1, watch: 1, revision: 3, lease, change }),
            Fact::Fault(Fault { fault: 1, kind, target, on: true, beyond_rho: false }),
        ];
        facts.into_iter().zip(1..).map(|(what, at)| Record { at, what }).collect()
    }

    #[test]
    fn records_round_trip() {
        let mut text = Vec::new();
        samples().iter().for_each(|record| write(&mut text, record).unwrap());
        assert_eq!(read(&text[..]).unwrap(), samples());
    }

    #[test]
    fn truncated_last_line_is_ignored() {
        let mut text = Vec::new();
        samples().iter().for_each(|record| write(&mut text, record).unwrap());
        for cut in 1..20 {
            let read = read(&text[..text.len() - cut]).unwrap();
            assert_eq!(read, samples()[..samples().len() - 1], "{cut} bytes are missing");
        }
    }

    #[test]
    fn invalid_line_is_reported_with_its_number() {
        let text = "{\"at\":1,\"gone\":{\"client\":\"h1\"}}\n{\"at\":2,\"gune\":{}}\n";
        let error = read(text.as_bytes()).unwrap_err();
        assert_eq!(error.number, 2);
        assert!(error.to_string().contains("gune"), "{error}");
    }
}
