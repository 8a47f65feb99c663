//! Property checks for public parsers. Those for private parsers are in `replica::parsers` and
//! `server::parsers`.
//!
//! Each function returns whether its input was accepted, and panics if accepted input violates a
//! property.

use api::calls::ServerFrame;
use api::calls::binary;
use api::websocket::{Decoder, Message, Role};
use input::duration::GoDuration;
use juju::snapshot::Snapshot;
use lease::batches::Batch;
use lease::{Outcome, Table};

/// Checks the batch decoder.
pub fn batch(bytes: &[u8]) -> bool {
    let Ok(batch) = Batch::decode(bytes) else { return false };
    let mut again = Vec::new();
    batch.encode(&mut again);
    assert!(again == bytes, "{bytes:?} was accepted as {batch:?}");
    true
}

/// Checks the outcome decoder.
pub fn outcome(bytes: &[u8]) -> bool {
    let Ok(outcome) = Outcome::decode(bytes) else { return false };
    let mut again = Vec::new();
    outcome.encode(&mut again);
    assert!(again == bytes, "{bytes:?} was accepted as {outcome:?}");
    true
}

/// Checks the table decoder. `bytes` is a sequence of sections, each a u16 length, a tag, a version
/// and a body.
pub fn table(mut bytes: &[u8]) -> bool {
    let mut sections = Vec::new();
    while let Some((&[low, high, tag, version], rest)) = bytes.split_first_chunk() {
        let length = usize::from(u16::from_le_bytes([low, high])).min(rest.len());
        let (body, rest) = rest.split_at(length);
        let mut section = vec![tag, version];
        section.extend_from_slice(&(length as u32).to_le_bytes());
        section.extend_from_slice(body);
        sections.push(section);
        bytes = rest;
    }
    let Ok(table) = Table::thaw(sections.into_iter().map(Ok)) else { return false };
    assert_eq!(table.check(), Ok(()));
    // The input may split sections differently than the encoder, so compare the second round trip.
    let again: Vec<Vec<u8>> = table.freeze().sections().collect();
    let thawed = Table::thaw(again.iter().cloned().map(Ok));
    assert!(thawed.is_ok_and(|table| table.freeze().sections().eq(again)), "the table does not round-trip");
    true
}

/// Checks the client's parser of session frames.
pub fn server_frame(text: &str) -> bool {
    let Ok(frame) = serde_json::from_str::<ServerFrame>(text) else { return false };
    let again = serde_json::to_string(&frame).unwrap_or_default();
    assert_eq!(serde_json::from_str::<ServerFrame>(&again).ok(), Some(frame));
    true
}

/// Checks the parser of crontabs. Names must reach every job, and change nothing else.
pub fn crontab(text: &str) -> bool {
    let jobs = |text: &str| -> Vec<_> { crontab::parse(text, false).into_iter().flatten().collect() };
    let before = jobs(text);
    let after = jobs(&crontab::with_names(text, &before, "cron"));
    assert_eq!(before.len(), after.len(), "{text}");
    for (before, after) in before.iter().zip(after) {
        assert!(after.comment.is_some(), "{text}");
        assert_eq!(*before, crontab::Job { line: before.line, comment: before.comment.clone(), ..after });
    }
    !before.is_empty() || crontab::parse(text, true).iter().any(Result::is_ok)
}

/// Checks the duration parser.
pub fn duration(text: &str) -> bool {
    let Ok(duration) = GoDuration::parse(text) else { return false };
    assert_eq!(GoDuration::parse(&duration.to_string()), Ok(duration), "{text}");
    true
}

/// Checks the parser of Juju's lease snapshots.
pub fn juju_snapshot(text: &str) -> bool {
    let Ok(snapshot) = Snapshot::read(text) else { return false };
    // Juju writes no duplicate entities and no empty pin lists.
    let again = snapshot.to_string();
    let mut kept = snapshot.clone();
    kept.pinned.retain(|_, entities| !entities.is_empty());
    assert_eq!(Snapshot::read(&again), Ok(kept), "{again}");
    let import = snapshot.import();
    assert!(import.wanted.len() + import.over <= snapshot.entries.len() + snapshot.pinned.len());
    true
}

/// Checks the decoders of binary calls and replies.
pub fn binary_frame(bytes: &[u8]) -> bool {
    let call = binary::decode_call(bytes).map(|frame| {
        let mut again = Vec::new();
        binary::encode_call(frame.id, &frame.call, &mut again);
        assert!(again == bytes, "{bytes:?} was accepted as {frame:?}");
    });
    let reply = binary::decode_reply(bytes).map(|frame| {
        let mut again = Vec::new();
        if let (Some(id), Some(reply)) = (frame.id, &frame.reply) {
            binary::encode_reply(id, reply, &mut again);
        }
        assert!(again == bytes, "{bytes:?} was accepted as {frame:?}");
    });
    call.is_ok() || reply.is_ok()
}

/// Checks the WebSocket decoder in both roles: each frame consumes input, and no message exceeds
/// the limit.
pub fn websocket(bytes: &[u8]) -> bool {
    const BYTES_MAX: usize = 256;
    let accepts = |role| {
        let (mut decoder, mut input, mut offset) = (Decoder::new(role, BYTES_MAX), bytes.to_vec(), 0);
        while let Ok(Some((length, message))) = decoder.decode(&mut input[offset..]) {
            match message {
                Message::Text(text) => assert!(text.len() <= BYTES_MAX),
                Message::Binary(payload) => assert!(payload.len() <= BYTES_MAX),
                _ => {}
            }
            assert!(length >= 2, "a frame has a header");
            offset += length;
        }
        offset == bytes.len()
    };
    [Role::Client, Role::Server].map(accepts).contains(&true)
}
