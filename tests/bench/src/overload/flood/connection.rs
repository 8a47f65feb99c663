//! One connection of the flood. It sends frames of claims, and parses only the response fields that
//! are counted.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use futures_util::stream::SplitStream;
use futures_util::{SinkExt as _, StreamExt as _};
use loadtest::{RunError, broken};
use serde::Deserialize;
use tenure_client::Endpoint;
use tokio::net::TcpStream;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::{WebSocketStream, client_async_with_config};

use super::WITHIN;

/// The ttl of the claims. They are never extended.
const TTL: Duration = Duration::from_secs(10);
/// The library zeroes its buffer before each read, which is costly at the default of 128 KiB.
const READ_BYTES: usize = 8 * 1024;

type Socket = WebSocketStream<TcpStream>;

/// A connection. Clones share it.
#[derive(Clone)]
pub(super) struct Connection(Rc<Inner>);

struct Inner {
    /// The text of a frame, split wherever its id belongs.
    template: Vec<String>,
    next: Cell<u64>,
    out: mpsc::UnboundedSender<Message>,
    waiting: Rc<RefCell<BTreeMap<u64, oneshot::Sender<FrameOutcome>>>>,
}

/// The outcomes of the claims in one frame.
#[derive(Debug, Default)]
pub(super) struct FrameOutcome {
    /// The granted tokens.
    pub(super) granted: Vec<u64>,
    pub(super) overloaded: u64,
    /// Overload rejections without `retry_after_ms`.
    pub(super) without_retry_after: u64,
    /// The code and message of every other error.
    pub(super) other: Vec<(String, String)>,
}

impl Connection {
    /// Connects. Must run in a `LocalSet`. Every claim uses a new name under `prefix`.
    pub(super) async fn open(
        endpoint: &Endpoint,
        prefix: String,
        frame: usize,
    ) -> Result<Connection, RunError> {
        let tcp = TcpStream::connect((endpoint.host(), endpoint.port())).await?;
        tcp.set_nodelay(true)?;
        let url = format!("ws://{}:{}/v1/session", endpoint.host(), endpoint.port());
        let config = WebSocketConfig::default().read_buffer_size(READ_BYTES);
        let (socket, _) = client_async_with_config(url, tcp, Some(config)).await.map_err(broken)?;
        let (mut sink, stream) = socket.split();
        let (out, mut outbox) = mpsc::unbounded_channel();
        let waiting = Rc::new(RefCell::new(BTreeMap::new()));
        tokio::task::spawn_local(async move {
            while let Some(message) = outbox.recv().await {
                // Pending claims then time out.
                if sink.send(message).await.is_err() {
                    break;
                }
            }
        });
        tokio::task::spawn_local(read(stream, Rc::clone(&waiting), frame));
        Ok(Connection(Rc::new(Inner {
            template: template(&prefix, frame),
            next: Cell::new(1),
            out,
            waiting,
        })))
    }

    /// Sends one frame of claims. Returns `None` if no response arrives within `time_limit`.
    pub(super) async fn claim(&self, time_limit: Duration) -> Option<FrameOutcome> {
        let id = self.0.next.get();
        self.0.next.set(id + 1);
        let (answer, answered) = oneshot::channel();
        self.0.waiting.borrow_mut().insert(id, answer);
        let sent = self.0.out.send(Message::text(self.0.template.join(&id.to_string())));
        let answered = timeout(time_limit, answered).await.ok().and_then(Result::ok);
        self.0.waiting.borrow_mut().remove(&id);
        sent.ok().and(answered)
    }
}

/// Formats a frame of `claims` claims. The prefix has no `$`, and needs no JSON escaping.
fn template(prefix: &str, claims: usize) -> Vec<String> {
    let (ttl, within) = (TTL.as_millis(), WITHIN.as_millis());
    let claim = |number| {
        format!(
            r#"{{"claim":{{"name":"{prefix}$/{number}","holder":"claimer","instance":"1","seq":"1","ttl_ms":{ttl},"deadline_ms":{within}}}}}"#
        )
    };
    let steps = (0..claims).map(claim).collect::<Vec<_>>().join(",");
    format!(r#"{{"id":$,"call":{{"bulk":[{steps}]}}}}"#).split('$').map(str::to_owned).collect()
}

async fn read(
    mut stream: SplitStream<Socket>,
    waiting: Rc<RefCell<BTreeMap<u64, oneshot::Sender<FrameOutcome>>>>,
    frame: usize,
) {
    while let Some(Ok(message)) = stream.next().await {
        let Message::Text(text) = message else { continue };
        let Ok(Frame { id, reply }) = serde_json::from_str(text.as_str()) else { continue };
        if let Some(answer) = waiting.borrow_mut().remove(&id) {
            // The caller may have timed out.
            let _ = answer.send(FrameOutcome::of(reply, frame));
        }
    }
}

#[derive(Deserialize)]
struct Frame {
    id: u64,
    reply: Reply,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Reply {
    Bulk(Vec<Step>),
    Error(api::wire::Problem),
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Step {
    Granted(Grant),
    Error(api::wire::Problem),
}

#[derive(Deserialize)]
struct Grant {
    token: String,
}

impl FrameOutcome {
    fn of(reply: Reply, frame: usize) -> FrameOutcome {
        let mut answered = FrameOutcome::default();
        match reply {
            // The error applies to every claim in the frame.
            Reply::Error(problem) => (0..frame).for_each(|_| answered.refused(&problem)),
            Reply::Bulk(steps) => steps.iter().for_each(|step| match step {
                Step::Granted(grant) => answered.granted.extend(grant.token.parse::<u64>().ok()),
                Step::Error(problem) => answered.refused(problem),
            }),
        }
        answered
    }

    fn refused(&mut self, problem: &api::wire::Problem) {
        match problem.code {
            api::wire::Code::Overloaded => {
                self.overloaded += 1;
                self.without_retry_after += u64::from(problem.retry_after_ms.is_none());
            }
            code => self.other.push((code.to_string(), problem.to_string())),
        }
    }
}
