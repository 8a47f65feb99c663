//! The hello exchange, which opens a connection between members. Both sides state their identity
//! and protocol versions, and the listener accepts or rejects the caller. The parent module shows
//! the format.

use std::fmt;
use std::io;

use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::secure::VerifiedIdentity;
use super::stream::Stream;
use super::{HELLO_WITHIN, INBOUND_MAX, PeerIdentity};
use crate::tls;

/// The protocol versions that this program supports.
const OURS: Versions = Versions { oldest: 1, newest: 1 };

const MAGIC: [u8; 6] = *b"TENURE";
const CALLS: u8 = 1;
const ANSWERS: u8 = 2;
/// The length of the prefix that both hellos share: magic, kind, versions and cluster.
const START_BYTES: usize = MAGIC.len() + 1 + 2 + 16;
const CALL_BYTES: usize = START_BYTES + 8 + 8;
const ANSWER_BYTES: usize = START_BYTES + 8 + 1;

/// An inclusive range of protocol versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Versions {
    pub(super) oldest: u8,
    pub(super) newest: u8,
}

impl Versions {
    fn has_common(self, other: Versions) -> bool {
        self.oldest.max(other.oldest) <= self.newest.min(other.newest)
    }
}

impl fmt::Display for Versions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.oldest == self.newest {
            true => write!(f, "{}", self.newest),
            false => write!(f, "{} to {}", self.oldest, self.newest),
        }
    }
}

/// The caller's hello.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Call {
    pub(super) versions: Versions,
    pub(super) caller: PeerIdentity,
    pub(super) meant: u64,
}

/// The listener's hello.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Answer {
    pub(super) versions: Versions,
    pub(super) listener: PeerIdentity,
    pub(super) verdict: u8,
}

/// Why a connection was not established. Both sides use this type; `ours` is the local value.
#[derive(Debug)]
pub(super) enum Refusal {
    /// The members have no protocol version in common.
    Version { theirs: Versions, ours: Versions },
    /// The members belong to different clusters.
    Cluster { theirs: u128, ours: u128 },
    /// The listener is not the member that the caller expected.
    Member { listens: u64, meant: u64 },
    /// A member called itself, or two have the same id.
    Itself(u64),
    /// The peer's certificate does not match its claimed or expected identity.
    Certificate { found: PeerIdentity, wanted: PeerIdentity },
    /// The listener reports that this member's certificate does not match its hello.
    Disbelieved,
    /// The listener has reached its connection limit.
    Full,
    /// The peer is not a Tenure member, or sent a verdict that this version does not know.
    Strange(&'static str),
    /// No connection could be made.
    Unconnected(io::Error),
    /// The peer sent no hello before the timeout.
    Silent,
    /// The connection failed during the exchange.
    Io(io::Error),
}

impl Refusal {
    fn verdict(&self) -> u8 {
        match self {
            Refusal::Version { .. } => 1,
            Refusal::Cluster { .. } => 2,
            Refusal::Member { .. } => 3,
            Refusal::Itself(_) => 4,
            Refusal::Full => 5,
            Refusal::Certificate { .. } | Refusal::Disbelieved => 6,
            Refusal::Strange(_) | Refusal::Unconnected(_) | Refusal::Silent | Refusal::Io(_) => 0,
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Refusal::Version { theirs, ours } => write!(
                f,
                "it speaks version {theirs} of the peer protocol, but this member speaks {ours}: \
                 upgrade the older one"
            ),
            Refusal::Cluster { theirs, ours } => write!(
                f,
                "wrong cluster: it belongs to {theirs:032x}, and this member to {ours:032x}: correct \
                 the address, or give one of them its own data folder"
            ),
            Refusal::Member { listens, meant } => write!(
                f,
                "wrong member: expected member {meant}, but member {listens} listens there: correct \
                 the address"
            ),
            Refusal::Itself(member) => write!(
                f,
                "wrong member: member {member} connected to itself, or to another member with the \
                 same id: correct the address or the id"
            ),
            Refusal::Certificate { found, wanted } => write!(
                f,
                "its certificate is for {found}, not {wanted}: correct the address, or give each \
                 member its own certificate"
            ),
            Refusal::Disbelieved => f.write_str(
                "it reports that this member uses another member's certificate: give this member its \
                 own; the peer's log names the certificate",
            ),
            Refusal::Full => {
                write!(f, "it has reached the limit of {INBOUND_MAX} peer connections: close some of them")
            }
            Refusal::Strange(what) => write!(f, "{what}: correct the address"),
            Refusal::Unconnected(error) => write!(f, "no connection: {}", said(error)),
            Refusal::Silent => write!(f, "it did not identify itself within {HELLO_WITHIN:?}"),
            Refusal::Io(error) => {
                write!(f, "the connection ended before it identified itself: {}", said(error))
            }
        }
    }
}

/// Describes an I/O error, with a clearer message for TLS failures.
fn said(error: &io::Error) -> String {
    tls::words(tls::PEER_CA, error).unwrap_or_else(|| error.to_string())
}

impl From<io::Error> for Refusal {
    fn from(error: io::Error) -> Refusal {
        Refusal::Io(error)
    }
}

/// Sends the caller's hello, and checks the listener's response.
pub(super) async fn call(stream: &mut Stream, caller: PeerIdentity, meant: u64) -> Result<(), Refusal> {
    stream.write_all(&Call { versions: OURS, caller, meant }.encode()).await?;
    stream.flush().await?;
    let mut bytes = [0; ANSWER_BYTES];
    stream.read_exact(&mut bytes).await?;
    let Answer { versions, listener, verdict } =
        Answer::decode(&bytes).ok_or(Refusal::Strange("this is not the peer port of a member"))?;
    let member = Refusal::Member { listens: listener.member, meant };
    match verdict {
        0 if listener.cluster != caller.cluster => {
            Err(Refusal::Cluster { theirs: listener.cluster, ours: caller.cluster })
        }
        0 if listener.member != meant => Err(member),
        0 => Ok(()),
        1 => Err(Refusal::Version { theirs: versions, ours: OURS }),
        2 => Err(Refusal::Cluster { theirs: listener.cluster, ours: caller.cluster }),
        3 => Err(member),
        4 => Err(Refusal::Itself(listener.member)),
        5 => Err(Refusal::Full),
        6 => Err(Refusal::Disbelieved),
        _ => Err(Refusal::Strange("it rejected the connection for a reason that this version does not know")),
    }
}

/// Reads the caller's hello and sends the verdict. `proven` is the identity in the caller's
/// certificate. `room` says whether another connection is allowed.
pub(super) async fn answer(
    stream: &mut Stream,
    listener: PeerIdentity,
    proven: VerifiedIdentity,
    room: bool,
) -> Result<Called, Refusal> {
    let mut bytes = [0; CALL_BYTES];
    stream.read_exact(&mut bytes).await?;
    let call = Call::decode(&bytes).ok_or(Refusal::Strange("the caller is not a member"))?;
    let judged = judge(call, listener, proven, room);
    let verdict = judged.as_ref().map_or_else(Refusal::verdict, |()| 0);
    stream.write_all(&Answer { versions: OURS, listener, verdict }.encode()).await?;
    stream.flush().await?;
    Ok(Called { caller: call.caller.member, judged })
}

/// The caller's id and the verdict.
pub(super) struct Called {
    pub(super) caller: u64,
    pub(super) judged: Result<(), Refusal>,
}

fn judge(call: Call, listener: PeerIdentity, proven: VerifiedIdentity, room: bool) -> Result<(), Refusal> {
    let Call { versions, caller, meant } = call;
    if !OURS.has_common(versions) {
        return Err(Refusal::Version { theirs: versions, ours: OURS });
    }
    if let Some(found) = proven.filter(|found| *found != caller) {
        return Err(Refusal::Certificate { found, wanted: caller });
    }
    if caller.cluster != listener.cluster {
        return Err(Refusal::Cluster { theirs: caller.cluster, ours: listener.cluster });
    }
    if meant != listener.member {
        return Err(Refusal::Member { listens: listener.member, meant });
    }
    if caller.member == listener.member {
        return Err(Refusal::Itself(listener.member));
    }
    if room { Ok(()) } else { Err(Refusal::Full) }
}

impl Call {
    pub(super) fn encode(self) -> Vec<u8> {
        let mut to = start(CALLS, self.versions, self.caller.cluster);
        to.extend(self.caller.member.to_le_bytes());
        to.extend(self.meant.to_le_bytes());
        to
    }

    pub(super) fn decode(bytes: &[u8; CALL_BYTES]) -> Option<Call> {
        let (versions, cluster, rest) = read_start(CALLS, bytes)?;
        let (member, meant) = rest.split_first_chunk()?;
        let caller = PeerIdentity { cluster, member: u64::from_le_bytes(*member) };
        Some(Call { versions, caller, meant: u64::from_le_bytes(*meant.first_chunk()?) })
    }
}

impl Answer {
    pub(super) fn encode(self) -> Vec<u8> {
        let mut to = start(ANSWERS, self.versions, self.listener.cluster);
        to.extend(self.listener.member.to_le_bytes());
        to.push(self.verdict);
        to
    }

    pub(super) fn decode(bytes: &[u8; ANSWER_BYTES]) -> Option<Answer> {
        let (versions, cluster, rest) = read_start(ANSWERS, bytes)?;
        let (member, verdict) = rest.split_first_chunk()?;
        let listener = PeerIdentity { cluster, member: u64::from_le_bytes(*member) };
        Some(Answer { versions, listener, verdict: *verdict.first()? })
    }
}

fn start(what: u8, versions: Versions, cluster: u128) -> Vec<u8> {
    let mut to = MAGIC.to_vec();
    to.extend([what, versions.oldest, versions.newest]);
    to.extend(cluster.to_le_bytes());
    to
}

fn read_start(what: u8, bytes: &[u8]) -> Option<(Versions, u128, &[u8])> {
    let [found, oldest, newest, rest @ ..] = bytes.strip_prefix(&MAGIC)? else { return None };
    let (cluster, rest) = rest.split_first_chunk()?;
    let versions = Versions { oldest: *oldest, newest: *newest };
    (*found == what).then_some((versions, u128::from_le_bytes(*cluster), rest))
}
