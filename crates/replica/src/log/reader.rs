//! Reads and validates all segments of a log, without changing any file.
//!
//! * Segments are numbered without gaps. Segments below a gap must be fully purged, and `repair`
//!   removes them.
//! * A segment is written only after the previous one is closed, so only a spare can follow an open
//!   segment. A valid batch in that spare means that the open segment has lost its end.

use std::collections::VecDeque;
use std::sync::Arc;

use super::batch::space_for;
use super::disk::Disk;
use super::entry_reader::EntryReader;
use super::error::{Cut, CutKind, OpenError};
use super::format::{BATCH_ALIGN, FIRST_BATCH, FORMAT_VERSION, Identity, SegmentHeader};
use super::options::{ExpectedContents, Options, UnprovableTail};
use super::preallocate::{SegmentFile, segment_name, segment_number};
use super::replay::Replay;
use super::scan::{Chain, Scan, SegmentEnd};
use super::segment_reader::SegmentReader;
use super::writer::ClosedSegment;

/// The state of reading a log's segments in order.
pub(super) struct LogReader {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) identity: Identity,
    pub(super) options: Options,
    /// The numbers of the newest segments without a gap, oldest first.
    run: Vec<u64>,
    /// The numbers of older segments, below a gap.
    pub(super) stray: Vec<u64>,
    pub(super) replay: Replay,
    pub(super) chain: Option<Chain>,
    pub(super) retired: VecDeque<ClosedSegment>,
    pub(super) tail: Option<Tail>,
    /// The blank segment after the tail, if it is usable.
    pub(super) spare: Option<SegmentFile>,
    /// Unusable segments after the tail.
    pub(super) unusable: Vec<u64>,
}

/// The newest segment that has been written to.
pub(super) struct Tail {
    pub(super) segment: SegmentFile,
    pub(super) scan: Scan,
    pub(super) index_max: Option<u64>,
}

impl LogReader {
    pub(super) fn new(
        disk: Arc<dyn Disk>,
        identity: Identity,
        options: Options,
    ) -> Result<LogReader, OpenError> {
        options.check().map_err(OpenError::Options)?;
        let names = disk.list().map_err(|error| OpenError::io(&disk, "reading the folder", "", error))?;
        let mut stray: Vec<u64> = names.iter().filter_map(|name| segment_number(name)).collect();
        stray.sort_unstable();
        let gap = stray.windows(2).rposition(|pair| pair[0] + 1 != pair[1]).map_or(0, |at| at + 1);
        let run = stray.split_off(gap);
        let chain = (run.first() == Some(&1)).then_some(Chain::START);
        let (replay, retired, unusable) = (Replay::default(), VecDeque::new(), Vec::new());
        let (tail, spare) = (None, None);
        Ok(LogReader { disk, identity, options, run, stray, replay, chain, retired, tail, spare, unusable })
    }

    pub(super) fn read(mut self) -> Result<LogReader, OpenError> {
        for number in self.run.clone() {
            let file = SegmentReader::open(&self.disk, number, self.identity.group, &self.options)?;
            let is_blank = file.is_blank_from(FIRST_BATCH)?;
            let header = self.check_header(&file, is_blank);
            match &self.tail {
                Some(tail) if !matches!(tail.scan.end, SegmentEnd::Closed { .. }) => {
                    self.read_spare(header, file, is_blank)?
                }
                _ => {
                    header?;
                    self.read_next(file, is_blank)?;
                }
            }
        }
        Ok(self)
    }

    /// Reads the first segment, or a segment that follows a closed one.
    fn read_next(&mut self, file: SegmentReader, is_blank: bool) -> Result<(), OpenError> {
        if let Some(empty) = &self.spare {
            // A spare is created only after the previous segment has been written to.
            let what = format!("it is empty, but segment {} follows it", file.segment.number);
            return Err(self.damaged(empty.number, FIRST_BATCH, what));
        }
        if self.tail.is_some() && is_blank {
            self.spare = Some(file.segment);
            return Ok(());
        }
        self.read_segment(file)
    }

    fn read_segment(&mut self, file: SegmentReader) -> Result<(), OpenError> {
        let number = file.segment.number;
        let replay = &mut self.replay;
        (replay.segment, replay.index_max) = (number, None);
        let scan = file.scan(&mut self.chain, |offset, found| replay.add(offset, found))?;
        let index_max = replay.index_max;
        if let SegmentEnd::Damaged { offset, what } = &scan.end {
            return Err(self.damaged(number, *offset, what.clone()));
        }
        let tail = Tail { segment: file.segment, scan, index_max };
        if let Some(before) = self.tail.replace(tail) {
            self.retired
                .push_back(ClosedSegment { number: before.segment.number, index_max: before.index_max });
        }
        Ok(())
    }

    /// Reads a segment that follows the open tail. A spare has no data, so even a damaged header
    /// loses nothing.
    fn read_spare(
        &mut self,
        header: Result<(), OpenError>,
        file: SegmentReader,
        is_blank: bool,
    ) -> Result<(), OpenError> {
        if !is_blank && let (Some(batch), Some(tail)) = (file.first_batch()?, &self.tail) {
            let what =
                format!("its end is lost: batch {} follows in segment {}", batch.number, file.segment.number);
            return Err(self.damaged(tail.segment.number, tail.scan.offset, what));
        }
        let usable = match header {
            Ok(()) => is_blank && self.spare.is_none() && self.unusable.is_empty(),
            Err(OpenError::Damaged { .. } | OpenError::WrongLength { .. }) => false,
            Err(error) => return Err(error),
        };
        if usable {
            self.spare = Some(file.segment);
        } else {
            self.unusable.push(file.segment.number);
        }
        Ok(())
    }

    fn check_header(&self, reader: &SegmentReader, is_blank: bool) -> Result<(), OpenError> {
        let number = reader.segment.number;
        let file = self.disk.path(&segment_name(number));
        let Some(header) = SegmentHeader::decode(&reader.read(0, FIRST_BATCH)?) else {
            return Err(self.damaged(
                number,
                0,
                "the segment's header does not match its checksum".to_string(),
            ));
        };
        if header.version > FORMAT_VERSION {
            return Err(OpenError::NewerFormat { file, found: header.version });
        }
        if header.identity != self.identity {
            return Err(OpenError::NotOurs { file, found: header.identity, wanted: self.identity });
        }
        if header.number != number {
            let what = format!("the header says that this is segment {}", header.number);
            return Err(self.damaged(number, 0, what));
        }
        let (found, wanted) = (reader.segment.bytes, header.bytes);
        // Version 0.1.0 could write a seal and the `closed` record beyond the end of a full
        // segment. The scan verifies these bytes like all others.
        let is_overfilled = || {
            (wanted..=wanted.saturating_add(space_for(0))).contains(&found)
                && found.is_multiple_of(BATCH_ALIGN)
                && !is_blank
        };
        if found != wanted && !is_overfilled() {
            return Err(OpenError::WrongLength { file, found, wanted, index: self.replay.state.next });
        }
        Ok(())
    }

    /// Checks that the log may be opened. Returns the tail to cut off, if any.
    pub(super) fn validate(&self) -> Result<Option<Cut>, OpenError> {
        let missing = |number| {
            let index = self.replay.first_missing();
            Err(OpenError::MissingSegment { file: self.disk.path(&segment_name(number)), index })
        };
        let nothing = !self.replay.began;
        let Some(tail) = &self.tail else { return self.expect_none().map(|()| None) };
        if nothing && tail.segment.number > 1 {
            return missing(tail.segment.number - 1);
        }
        if let SegmentEnd::Closed { next } = tail.scan.end
            && self.run.last() == Some(&tail.segment.number)
        {
            return Err(OpenError::MissingSegment {
                file: self.disk.path(&segment_name(next)),
                index: self.replay.state.next,
            });
        }
        if !self.replay.is_complete() {
            return missing(self.run.first().map_or(1, |first| first.saturating_sub(1)));
        }
        let cut = self.cut(tail);
        match cut {
            Some(cut)
                if cut.kind == CutKind::Unprovable
                    && self.options.unprovable_tail == UnprovableTail::Refuse =>
            {
                Err(OpenError::UnprovableTail(cut))
            }
            cut if nothing => self.expect_none().map(|()| cut),
            cut => Ok(cut),
        }
    }

    fn expect_none(&self) -> Result<(), OpenError> {
        match self.options.expect {
            ExpectedContents::Any => Ok(()),
            ExpectedContents::Log => Err(OpenError::NoLog { folder: self.disk.path("") }),
        }
    }

    fn cut(&self, tail: &Tail) -> Option<Cut> {
        let SegmentEnd::Cut { kind, what, bytes, seen } = tail.scan.end else { return None };
        Some(Cut {
            file: self.disk.path(&segment_name(tail.segment.number)),
            offset: tail.scan.offset,
            bytes,
            from_index: self.replay.state.next,
            seen,
            kind,
            what,
        })
    }

    pub(super) fn entry_reader(&self) -> EntryReader {
        EntryReader { disk: Arc::clone(&self.disk), group: self.identity.group }
    }

    fn damaged(&self, number: u64, offset: u64, what: String) -> OpenError {
        let file = self.disk.path(&segment_name(number));
        OpenError::Damaged { file, offset, index: self.replay.state.next, what }
    }
}
