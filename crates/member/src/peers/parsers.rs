//! Properties of the hello and frame parsers; see `server::parsers`.

use super::hello::{CallerHello, ListenerHello};

/// Parses a hello of either side, and checks that it round-trips.
pub fn hello(bytes: &[u8]) -> bool {
    let call = bytes.first_chunk().and_then(|bytes| Some((CallerHello::decode(bytes)?.encode(), &bytes[..])));
    let answer =
        bytes.first_chunk().and_then(|bytes| Some((ListenerHello::decode(bytes)?.encode(), &bytes[..])));
    for (again, bytes) in call.iter().chain(&answer) {
        assert!(again == bytes, "{bytes:?} is written as {again:?}");
    }
    call.is_some() || answer.is_some()
}

#[cfg(test)]
mod tests {
    use edits::{edited, edits, within_bounds};
    use proptest::prelude::*;

    use super::super::PeerIdentity;
    use super::super::frame::{self, FrameError};
    use super::super::hello::Versions;
    use super::*;

    const ME: PeerIdentity = PeerIdentity { cluster: 0xabc, member: 1 };
    const VERSIONS: Versions = Versions { oldest: 1, newest: 3 };

    proptest! {
        #[test]
        fn mutated_hello_is_parsed_or_rejected(edits in edits(), which in any::<bool>()) {
            let call = CallerHello { versions: VERSIONS, caller: ME, target: 2 }.encode();
            let answer = ListenerHello { versions: VERSIONS, listener: ME, verdict: 6 }.encode();
            assert!(hello(&call) && hello(&answer));
            let bytes = edited(if which { &call } else { &answer }, &edits);
            within_bounds(bytes.len(), || hello(&bytes));
        }

        #[test]
        fn frame_memory_is_bounded_by_received_bytes(edits in edits(), more in any::<u8>()) {
            let mut bytes = Vec::new();
            for body in [&b"an ask"[..], &[more; 300]] {
                bytes.extend((body.len() as u32).to_le_bytes());
                bytes.extend(7_u64.to_le_bytes());
                bytes.extend(body);
            }
            let bytes = edited(&bytes, &edits);
            within_bounds(bytes.len(), || read_all(&bytes));
        }
    }

    /// Reads frames until the first error, and returns it.
    fn read_all(bytes: &[u8]) -> FrameError {
        use futures_util::FutureExt as _;
        let (mut from, mut frame) = (bytes, Vec::new());
        loop {
            let read = frame::read(&mut from, &mut frame).now_or_never();
            if let Err(broken) = read.expect("reading a slice never blocks") {
                return broken;
            }
            assert!(bytes.windows(frame.len().max(1)).any(|window| window == frame) || frame.is_empty());
        }
    }

    #[test]
    fn huge_frame_length_is_rejected_without_allocation() {
        let head = |length: u32| [&length.to_le_bytes()[..], &[0; 8], b"and a few bytes"].concat();
        let most = replica::PEER_FRAME_BYTES_MAX as u32;
        for (length, what) in
            [(u32::MAX, "TooLong(4294967295)"), (most + 1, "TooLong(67108865)"), (most, "Cut")]
        {
            let bytes = head(length);
            let broken = within_bounds(bytes.len(), || read_all(&bytes));
            assert_eq!(format!("{broken:?}"), what);
        }
    }
}
