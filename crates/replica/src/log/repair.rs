//! Prepares a validated log for writing: cuts off a torn tail, makes the last batch durable, and
//! removes leftover files.
//!
//! The last batch is rewritten before its contents are reported. After a failed sync, the kernel
//! may serve pages that it considers clean but never wrote. Only another write puts them on disk.
//! At most one batch can be in that state, because each is synced before the next is written.

use std::io;

use super::batch::ActiveSegment;
use super::error::{Cut, OpenError};
use super::failure::WriteError;
use super::preallocate::{SPARE_NAME, Spare, segment_name};
use super::reader::{LogReader, Tail};
use super::replay::LogContents;
use super::scan::{Chain, SegmentEnd};
use super::writer::{ClosedSegment, Writer};

pub(super) fn repair(mut reader: LogReader, cut: Option<Cut>) -> Result<(LogContents, Writer), OpenError> {
    let disk = reader.disk.clone();
    let failed = |what, number| {
        let disk = disk.clone();
        move |error| OpenError::io(&disk, what, &segment_name(number), error)
    };
    let number = reader.tail.as_ref().map_or(1, |tail| tail.segment.number);
    if let Some(tail) = &reader.tail {
        repair_tail(tail, cut.as_ref()).map_err(failed("repairing the log's tail", number))?;
    }
    remove_leftovers(&reader, number).map_err(failed("removing old files", number))?;
    let mut spare = reader.spare.take().map_or(Spare::None, Spare::Ready);
    let active = match resume_tail(&mut reader, &mut spare) {
        Some(active) => active,
        None => begin(&mut reader, &mut spare).map_err(failed("starting a segment", number))?,
    };
    let (state, chain) = (reader.replay.state, reader.chain.unwrap_or(Chain::START));
    let entry_reader = reader.entry_reader();
    let recovered = reader.replay.finish(cut, entry_reader);
    let writer = Writer {
        disk: reader.disk,
        identity: reader.identity,
        options: reader.options,
        active,
        retired: reader.retired,
        spare,
        state,
        chain,
        buffer: Vec::new(),
        disk_full: None,
        fatal: None,
    };
    Ok((recovered, writer))
}

fn repair_tail(tail: &Tail, cut: Option<&Cut>) -> io::Result<()> {
    if let Some(cut) = cut {
        // Zero the whole discarded range, because a shorter new batch would leave part of it
        // behind.
        tail.segment.file.write_at(cut.offset, &vec![0; cut.bytes as usize])?;
        tail.segment.file.sync_data()?;
    }
    if let Some((offset, bytes)) = &tail.scan.last {
        tail.segment.file.write_at(*offset, bytes)?;
    }
    tail.segment.file.sync_data()
}

fn remove_leftovers(reader: &LogReader, tail: u64) -> io::Result<()> {
    // If the last written segment is closed, the next segment must exist at all times. Keep that
    // file until a rename replaces it.
    let unusable = reader.unusable.iter().filter(|number| **number != tail + 1);
    for number in reader.stray.iter().chain(unusable) {
        reader.disk.remove(&segment_name(*number))?;
    }
    match reader.disk.remove(SPARE_NAME) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    reader.disk.sync_folder()
}

/// Returns the tail segment if it can take more batches.
fn resume_tail(reader: &mut LogReader, spare: &mut Spare) -> Option<ActiveSegment> {
    let tail = reader.tail.take()?;
    let blank = tail.segment;
    if tail.scan.last.is_none() {
        // The segment's checkpoint was never completed, so the segment is blank again after the
        // cut.
        *spare = Spare::Ready(blank);
        return None;
    }
    if let SegmentEnd::Closed { .. } = tail.scan.end {
        reader.retired.push_back(ClosedSegment { number: blank.number, index_max: tail.index_max });
        return None;
    }
    Some(ActiveSegment { offset: tail.scan.offset, index_max: tail.index_max, ..ActiveSegment::new(blank) })
}

/// Starts the next (or first) segment and writes its checkpoint.
fn begin(reader: &mut LogReader, spare: &mut Spare) -> io::Result<ActiveSegment> {
    let number = reader.retired.back().map_or(1, |last| last.number + 1);
    let blank = loop {
        match std::mem::take(spare) {
            Spare::Ready(blank) => break blank,
            started => *spare = started,
        }
        spare
            .step(&reader.disk, reader.identity, number, reader.options.segment_size(number))
            .map_err(WriteError::into_io)?;
    };
    let mut active = ActiveSegment::new(blank);
    let mut chain = reader.chain.unwrap_or(Chain::START);
    let begun = active.begin(&mut chain, &mut Vec::new(), &reader.replay.state, reader.identity.group);
    reader.chain = Some(chain);
    begun.map(|()| active).map_err(WriteError::into_io)
}
