//! The hello exchange, which opens a connection between members. Both sides state their identity
//! and protocol versions, and the listener accepts or rejects the caller. The parent module shows
//! the format.

use std::sync::LazyLock;
use std::{fmt, io};

use auth::tls;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::stream::Stream;
use super::{HELLO_WITHIN, INBOUND_MAX, PeerIdentity};

/// The protocol versions that this program supports.
pub(super) const OURS: Versions = Versions { oldest: 3, newest: 3 };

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
        if self.oldest == self.newest {
            write!(f, "{}", self.newest)
        } else {
            write!(f, "{} to {}", self.oldest, self.newest)
        }
    }
}

/// The caller's hello.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CallerHello {
    pub(super) versions: Versions,
    pub(super) caller: PeerIdentity,
    pub(super) target: u64,
}

/// The listener's hello.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ListenerHello {
    pub(super) versions: Versions,
    pub(super) listener: PeerIdentity,
    pub(super) verdict: u8,
}

/// Why a connection was not established. Both sides use this type; `ours` is the local value.
#[derive(Debug, thiserror::Error)]
pub(super) enum HelloError {
    /// The members have no protocol version in common.
    #[error(
        "it speaks version {theirs} of the peer protocol, but this member speaks {ours}: upgrade the \
         older one"
    )]
    Version { theirs: Versions, ours: Versions },
    /// The members belong to different clusters.
    #[error(
        "wrong cluster: it belongs to {theirs:032x}, and this member to {ours:032x}: correct the address, \
         or give one of them its own data folder"
    )]
    Cluster { theirs: u128, ours: u128 },
    /// The listener is not the member that the caller expected.
    #[error(
        "wrong member: expected member {target}, but member {listens} listens there: correct the address"
    )]
    Member { listens: u64, target: u64 },
    /// A member connected to itself, or two members have the same id.
    #[error(
        "wrong member: member {0} connected to itself, or to another member with the same id: correct the \
         address or the id"
    )]
    SelfConnection(u64),
    /// The peer's certificate does not match its claimed or expected identity.
    #[error(
        "its certificate is for {found}, not {wanted}: correct the address, or give each member its own \
         certificate"
    )]
    Certificate { found: PeerIdentity, wanted: PeerIdentity },
    /// The listener reports that this member's certificate does not match its hello.
    #[error(
        "it reports that this member uses another member's certificate: give this member its own; the \
         peer's log names the certificate"
    )]
    CertificateRejected,
    /// The listener has reached its connection limit.
    #[error("it has reached the limit of {INBOUND_MAX} peer connections: close some of them")]
    Full,
    /// The peer is not a Tenure member, or sent a verdict that this version does not know.
    #[error("{0}: correct the address")]
    Unrecognized(&'static str),
    /// No connection could be made.
    #[error("no connection: {}", describe(_0))]
    Unconnected(io::Error),
    /// The peer sent no hello before the timeout.
    #[error("it did not identify itself within {HELLO_WITHIN:?}")]
    Timeout,
    /// The connection failed during the exchange.
    #[error("the connection ended before it identified itself: {}", describe(_0))]
    Io(#[from] io::Error),
}

impl HelloError {
    /// Whether the other member's protocol is older than any that this program speaks.
    pub(super) fn is_outdated(&self) -> bool {
        matches!(self, HelloError::Version { theirs, ours } if theirs.newest < ours.oldest)
    }

    fn verdict(&self) -> u8 {
        match self {
            HelloError::Version { .. } => 1,
            HelloError::Cluster { .. } => 2,
            HelloError::Member { .. } => 3,
            HelloError::SelfConnection(_) => 4,
            HelloError::Full => 5,
            HelloError::Certificate { .. } | HelloError::CertificateRejected => 6,
            HelloError::Unrecognized(_)
            | HelloError::Unconnected(_)
            | HelloError::Timeout
            | HelloError::Io(_) => 0,
        }
    }
}

/// Describes an I/O error, with a clearer message for TLS failures.
fn describe(error: &io::Error) -> String {
    tls::describe_handshake_error(tls::PEER_CA, error).unwrap_or_else(|| error.to_string())
}

/// Exchanges the hellos and the process ids, as the caller.
pub(super) async fn call(
    stream: &mut Stream,
    caller: PeerIdentity,
    process: ProcessId,
    target: u64,
) -> Result<(), HelloError> {
    identify(stream, caller, target).await?;
    Ok(send_process(stream, process).await?)
}

/// Returns the listener's process id. This does not replace the caller's regular connection, because
/// the listener still waits for the caller's process id.
pub(super) async fn identify(
    stream: &mut Stream,
    caller: PeerIdentity,
    target: u64,
) -> Result<ProcessId, HelloError> {
    let hello = exchange(stream, CallerHello { versions: OURS, caller, target }).await?;
    check_listener(hello, caller, target)?;
    Ok(ProcessId(stream.read_u64_le().await?))
}

pub(super) async fn send_process(stream: &mut Stream, process: ProcessId) -> io::Result<()> {
    stream.write_u64_le(process.0).await?;
    stream.flush().await
}

async fn exchange(stream: &mut Stream, hello: CallerHello) -> Result<ListenerHello, HelloError> {
    stream.write_all(&hello.encode()).await?;
    stream.flush().await?;
    let mut bytes = [0; ANSWER_BYTES];
    stream.read_exact(&mut bytes).await?;
    ListenerHello::decode(&bytes).ok_or(HelloError::Unrecognized("this is not the peer port of a member"))
}

fn check_listener(hello: ListenerHello, caller: PeerIdentity, target: u64) -> Result<(), HelloError> {
    let ListenerHello { versions, listener, verdict } = hello;
    let member = HelloError::Member { listens: listener.member, target };
    match verdict {
        0 if listener.cluster != caller.cluster => {
            Err(HelloError::Cluster { theirs: listener.cluster, ours: caller.cluster })
        }
        0 if listener.member != target => Err(member),
        0 => Ok(()),
        1 => Err(HelloError::Version { theirs: versions, ours: OURS }),
        2 => Err(HelloError::Cluster { theirs: listener.cluster, ours: caller.cluster }),
        3 => Err(member),
        4 => Err(HelloError::SelfConnection(listener.member)),
        5 => Err(HelloError::Full),
        6 => Err(HelloError::CertificateRejected),
        _ => Err(HelloError::Unrecognized(
            "it rejected the connection for a reason that this version does not know",
        )),
    }
}

/// Reads the caller's hello and sends the verdict. `proven` is the identity in the caller's
/// certificate. `room` says whether another connection is allowed.
pub(super) async fn answer(
    stream: &mut Stream,
    listener: PeerIdentity,
    proven: Option<PeerIdentity>,
    room: bool,
) -> Result<HelloOutcome, HelloError> {
    let mut bytes = [0; CALL_BYTES];
    stream.read_exact(&mut bytes).await?;
    let call = CallerHello::decode(&bytes).ok_or(HelloError::Unrecognized("the caller is not a member"))?;
    let result = check_caller(call, listener, proven, room);
    let verdict = result.as_ref().map_or_else(HelloError::verdict, |()| 0);
    stream.write_all(&ListenerHello { versions: OURS, listener, verdict }.encode()).await?;
    stream.flush().await?;
    Ok(HelloOutcome { caller: call.caller.member, result })
}

/// Sends this process's id to an accepted caller, and returns the caller's.
pub(super) async fn exchange_processes(stream: &mut Stream) -> io::Result<ProcessId> {
    send_process(stream, ProcessId::own()).await?;
    stream.read_u64_le().await.map(ProcessId)
}

/// The caller's id and the verdict.
pub(super) struct HelloOutcome {
    pub(super) caller: u64,
    pub(super) result: Result<(), HelloError>,
}

fn check_caller(
    call: CallerHello,
    listener: PeerIdentity,
    proven: Option<PeerIdentity>,
    room: bool,
) -> Result<(), HelloError> {
    let CallerHello { versions, caller, target } = call;
    if !OURS.has_common(versions) {
        return Err(HelloError::Version { theirs: versions, ours: OURS });
    }
    if let Some(found) = proven.filter(|found| *found != caller) {
        return Err(HelloError::Certificate { found, wanted: caller });
    }
    if caller.cluster != listener.cluster {
        return Err(HelloError::Cluster { theirs: caller.cluster, ours: listener.cluster });
    }
    if target != listener.member {
        return Err(HelloError::Member { listens: listener.member, target });
    }
    if caller.member == listener.member {
        return Err(HelloError::SelfConnection(listener.member));
    }
    if room { Ok(()) } else { Err(HelloError::Full) }
}

impl CallerHello {
    pub(super) fn encode(self) -> Vec<u8> {
        let mut to = start(CALLS, self.versions, self.caller.cluster);
        to.extend(self.caller.member.to_le_bytes());
        to.extend(self.target.to_le_bytes());
        to
    }

    pub(super) fn decode(bytes: &[u8; CALL_BYTES]) -> Option<CallerHello> {
        let (versions, cluster, rest) = read_start(CALLS, bytes)?;
        let (member, target) = rest.split_first_chunk()?;
        let caller = PeerIdentity { cluster, member: u64::from_le_bytes(*member) };
        Some(CallerHello { versions, caller, target: u64::from_le_bytes(*target.first_chunk()?) })
    }
}

impl ListenerHello {
    pub(super) fn encode(self) -> Vec<u8> {
        let mut to = start(ANSWERS, self.versions, self.listener.cluster);
        to.extend(self.listener.member.to_le_bytes());
        to.push(self.verdict);
        to
    }

    pub(super) fn decode(bytes: &[u8; ANSWER_BYTES]) -> Option<ListenerHello> {
        let (versions, cluster, rest) = read_start(ANSWERS, bytes)?;
        let (member, verdict) = rest.split_first_chunk()?;
        let listener = PeerIdentity { cluster, member: u64::from_le_bytes(*member) };
        Some(ListenerHello { versions, listener, verdict: *verdict.first()? })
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

/// Tells apart two processes with one member id, such as a member and a clone of its machine.
/// A random number that a process draws once, or one of the constants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ProcessId(pub(super) u64);

impl ProcessId {
    /// `tenure join`, which calls with the id of a member that may already run.
    pub(super) const JOIN: ProcessId = ProcessId(1);
    /// The caller only reports that it has refused another process with the listener's member id.
    pub(super) const DUPLICATE_NOTICE: ProcessId = ProcessId(2);

    pub(super) fn own() -> ProcessId {
        static OWN: LazyLock<u64> = LazyLock::new(|| rand::random_range(256..=u64::MAX));
        ProcessId(*OWN)
    }
}
