//! The frames between the servers of one database. Integers are little-endian.
//!
//! ```text
//! request   64 relay   term u64 │ a frame of `peer_messages`     response: as in `peer_messages`
//!           65 probe   no body                                   response: status
//!           66 drain   on u8                                     response: status
//! status    65 │ applied index u64 │ highest supported cluster version u32 │ leads u8 │ drains u8
//! ```
//!
//! Each frame starts with the header of `frame`.

use crate::peer::frame::{WireError, expect_end, new_frame, put_u64, read_header};

const RELAY: u8 = 64;
const PROBE: u8 = 65;
const DRAIN: u8 = 66;

/// A request to another server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Request<'a> {
    /// A request of the driver, with the term of the sender's state.
    Relay { term: u64, frame: &'a [u8] },
    /// Requests the receiver's status.
    Probe,
    /// Starts or ends the receiver's draining.
    Drain(bool),
}

impl Request<'_> {
    pub(super) fn encode(self) -> Vec<u8> {
        let mut to = new_frame();
        match self {
            Request::Relay { term, frame } => {
                to.push(RELAY);
                put_u64(term, &mut to);
                to.extend_from_slice(frame);
            }
            Request::Probe => to.push(PROBE),
            Request::Drain(on) => to.extend([DRAIN, u8::from(on)]),
        }
        to
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Request<'_>, WireError> {
        let mut from = read_header(bytes)?;
        let request = match from.u8()? {
            RELAY => Request::Relay { term: from.u64()?, frame: from.rest() },
            PROBE => Request::Probe,
            DRAIN => Request::Drain(from.flag()?),
            _ => return Err(from.damaged().into()),
        };
        expect_end(&from).map(|()| request)
    }
}

/// A server's response to a probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ServerStatus {
    pub(super) applied: u64,
    pub(super) cluster_version: u32,
    pub(super) leads: bool,
    pub(super) drains: bool,
}

impl ServerStatus {
    pub(super) fn encode(self) -> Vec<u8> {
        let mut to = new_frame();
        to.push(PROBE);
        put_u64(self.applied, &mut to);
        to.extend(self.cluster_version.to_le_bytes());
        to.extend([self.leads, self.drains].map(u8::from));
        to
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<ServerStatus, WireError> {
        let mut from = read_header(bytes)?;
        if from.u8()? != PROBE {
            return Err(from.damaged().into());
        }
        let status = ServerStatus {
            applied: from.u64()?,
            cluster_version: from.u32()?,
            leads: from.flag()?,
            drains: from.flag()?,
        };
        expect_end(&from).map(|()| status)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn messages_decode_to_themselves() {
        for request in [Request::Relay { term: 7, frame: b"abc" }, Request::Probe, Request::Drain(true)] {
            assert_eq!(Request::decode(&request.encode()), Ok(request));
        }
        let status = ServerStatus { applied: 9, cluster_version: 2, leads: true, drains: false };
        assert_eq!(ServerStatus::decode(&status.encode()), Ok(status));
    }

    proptest! {
        #[test]
        fn accepted_frames_encode_to_the_same_bytes(kind in 63..68_u8, rest in prop::collection::vec(0..3_u8, 0..16)) {
            let bytes = [new_frame(), vec![kind], rest].concat();
            prop_assert!(Request::decode(&bytes).ok().is_none_or(|it| it.encode() == bytes));
            prop_assert!(ServerStatus::decode(&bytes).ok().is_none_or(|it| it.encode() == bytes));
        }
    }
}
