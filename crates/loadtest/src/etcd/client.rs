//! A gRPC connection to one member of etcd, or to Tenure's etcd port. It makes the same calls for
//! a lease as etcd's client library.
//!
//! ```text
//!     claim    LeaseGrant ─▶ id;  Txn: if the key is absent, put it with that lease
//!     extend   LeaseKeepAlive on a stream
//!     wait     Watch from a revision until the key is deleted
//! ```

use std::rc::Rc;

use etcd::wire::*;
use futures_util::stream;
use http::uri::PathAndQuery;
use prost::Message;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tonic::client::Grpc;
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Status, Streaming};
use tonic_prost::ProstCodec;

use crate::pipeline::Pipeline;

/// Keys in one page.
const PAGE_KEYS: i64 = 10_000;

/// A connection. Clones share it.
#[derive(Clone)]
pub struct Client {
    grpc: Grpc<Channel>,
}

/// The outcome of a claim.
pub enum ClaimOutcome {
    /// The key was created with this lease id.
    Created(i64),
    /// The key already existed at this revision.
    Held(i64),
}

impl Client {
    /// Connects to `url`.
    ///
    /// # Errors
    /// The connection failed.
    pub async fn connect(url: &str) -> Result<Client, String> {
        let endpoint = Endpoint::from_shared(url.to_owned()).map_err(|error| error.to_string())?;
        let channel = endpoint.tcp_nodelay(true).connect().await.map_err(|error| chain(&error))?;
        Ok(Client { grpc: Grpc::new(channel) })
    }

    /// Creates a lease, and creates the key with it. If the key already exists, revokes the new
    /// lease.
    pub async fn claim(&mut self, key: &str, value: &str, ttl_s: i64) -> Result<ClaimOutcome, Status> {
        let id = self.grant(ttl_s).await?;
        let Some(revision) = self.create(&[(key.to_owned(), id)], value).await? else {
            return Ok(ClaimOutcome::Created(id));
        };
        let _: LeaseRevokeResponse =
            self.call("/etcdserverpb.Lease/LeaseRevoke", LeaseRevokeRequest { id }).await?;
        Ok(ClaimOutcome::Held(revision))
    }

    /// Creates a lease, and returns its id.
    pub async fn grant(&mut self, ttl_s: i64) -> Result<i64, Status> {
        let grant = LeaseGrantRequest { ttl: ttl_s, id: 0 };
        let granted: LeaseGrantResponse = self.call("/etcdserverpb.Lease/LeaseGrant", grant).await?;
        if granted.error.is_empty() { Ok(granted.id) } else { Err(Status::unknown(granted.error)) }
    }

    /// Creates keys with the given lease ids, in one transaction. If a key exists, creates none and
    /// returns the revision of that conflict.
    pub async fn create(&mut self, keys: &[(String, i64)], value: &str) -> Result<Option<i64>, Status> {
        let mut txn = TxnRequest::default();
        for (key, lease) in keys {
            let key = key.as_bytes();
            let absent = Compare {
                target: CompareTarget::Create as i32,
                key: key.into(),
                create_revision: Some(0),
                ..Compare::default()
            };
            let put =
                PutRequest { key: key.into(), value: value.into(), lease: *lease, ..PutRequest::default() };
            txn.compare.push(absent);
            txn.success.push(RequestOp { request_put: Some(put), ..RequestOp::default() });
        }
        let response: TxnResponse = self.call("/etcdserverpb.KV/Txn", txn).await?;
        Ok((!response.succeeded).then(|| response.header.map_or(0, |header| header.revision)))
    }

    /// Whether this member considers itself the leader.
    pub(crate) async fn is_leader(&mut self) -> Result<bool, Status> {
        Ok(self.term_and_leads().await?.1)
    }

    /// This member's Raft term, and whether it considers itself the leader.
    pub async fn term_and_leads(&mut self) -> Result<(u64, bool), Status> {
        let status: StatusResponse = self.call("/etcdserverpb.Maintenance/Status", StatusRequest {}).await?;
        Ok((status.raft_term, status.header.is_some_and(|header| header.member_id == status.leader)))
    }

    /// Returns the key's lease id, if any, and the revision of the read.
    pub async fn holder_of(&mut self, key: &str) -> Result<(Option<i64>, i64), Status> {
        let range = RangeRequest { key: key.into(), ..RangeRequest::default() };
        let response: RangeResponse = self.call("/etcdserverpb.KV/Range", range).await?;
        let revision = response.header.map_or(0, |header| header.revision);
        Ok((response.kvs.first().map(|found| found.lease), revision))
    }

    /// Lists the keys under `prefix`, with their lease ids.
    pub async fn keys(&mut self, prefix: &str) -> Result<Vec<(String, i64)>, Status> {
        let mut found: Vec<(String, i64)> = Vec::new();
        let mut key: Vec<u8> = prefix.into();
        loop {
            let range =
                RangeRequest { key, range_end: end_of(prefix), limit: PAGE_KEYS, ..RangeRequest::default() };
            let page: RangeResponse = self.call("/etcdserverpb.KV/Range", range).await?;
            found.extend(page.kvs.iter().map(|found| (text(&found.key), found.lease)));
            match page.kvs.last() {
                Some(last) if page.more => {
                    key = last.key.clone();
                    key.push(0);
                }
                _ => return Ok(found),
            }
        }
    }

    /// Opens the stream on which leases are kept alive.
    pub async fn keep_alive(&mut self) -> Result<KeepAlive, Status> {
        let (request, mut pending) = unbounded_channel();
        let requests = stream::poll_fn(move |cx| pending.poll_recv(cx));
        self.ready().await?;
        let path = PathAndQuery::from_static("/etcdserverpb.Lease/LeaseKeepAlive");
        // etcd sends the response headers only with the first message. Request a nonexistent lease
        // to trigger one.
        let _ = request.send(LeaseKeepAliveRequest { id: 0 });
        let responses = self.grpc.streaming(Request::new(requests), path, ProstCodec::default()).await?;
        let mut responses = responses.into_inner();
        responses.message().await?;
        Ok(KeepAlive(Pipeline::new(request, responses)))
    }

    /// Waits until the key is deleted at or after `start_revision`.
    pub async fn until_deleted(&mut self, key: &str, start_revision: i64) -> Result<(), Status> {
        self.watch(key, Vec::new(), start_revision).await?.next().await.map(drop)
    }

    async fn watch(
        &mut self,
        key: &str,
        range_end: Vec<u8>,
        start_revision: i64,
    ) -> Result<Deletions, Status> {
        let create = WatchCreateRequest {
            key: key.into(),
            range_end,
            start_revision,
            ..WatchCreateRequest::default()
        };
        let (request, mut pending) = unbounded_channel();
        let _ = request.send(WatchRequest { create_request: Some(create), ..WatchRequest::default() });
        let requests = stream::poll_fn(move |cx| pending.poll_recv(cx));
        self.ready().await?;
        let path = PathAndQuery::from_static("/etcdserverpb.Watch/Watch");
        let responses = self.grpc.streaming(Request::new(requests), path, ProstCodec::default()).await?;
        Ok(Deletions { responses: responses.into_inner(), _requests: request })
    }

    async fn call<A, B>(&mut self, path: &'static str, request: A) -> Result<B, Status>
    where
        A: Message + Send + Sync + 'static,
        B: Message + Default + Send + Sync + 'static,
    {
        self.ready().await?;
        let path = PathAndQuery::from_static(path);
        Ok(self.grpc.unary(Request::new(request), path, ProstCodec::default()).await?.into_inner())
    }

    async fn ready(&mut self) -> Result<(), Status> {
        self.grpc.ready().await.map_err(|error| Status::unavailable(chain(&error)))
    }
}

/// The stream on which leases are kept alive. Clones share it.
#[derive(Clone)]
pub struct KeepAlive(Rc<Pipeline<LeaseKeepAliveRequest, Streaming<LeaseKeepAliveResponse>>>);

impl KeepAlive {
    /// Renews a lease for its ttl. Returns false if the lease no longer exists.
    pub async fn extend(&self, id: i64) -> Result<bool, Status> {
        let gone = || Status::unavailable("the stream of keep-alives ended");
        let mut responses = self.0.send(LeaseKeepAliveRequest { id }).await.ok_or_else(gone)?;
        let response = responses.message().await?.ok_or_else(gone)?;
        if response.id == id {
            Ok(response.ttl > 0)
        } else {
            Err(Status::internal(format!("a keep-alive for lease {id} returned lease {}", response.id)))
        }
    }
}

/// A watch that reports only deletions.
pub(crate) struct Deletions {
    responses: Streaming<WatchResponse>,
    /// Keeps the stream of requests open.
    _requests: UnboundedSender<WatchRequest>,
}

impl Deletions {
    /// Waits for a response with deletions, and returns their keys.
    pub(crate) async fn next(&mut self) -> Result<Vec<String>, Status> {
        while let Some(response) = self.responses.message().await? {
            if response.canceled {
                return Err(Status::aborted(response.cancel_reason));
            }
            let deletions =
                response.events.into_iter().filter(|event| event.kind == EventType::Delete as i32);
            let keys: Vec<String> = deletions.map(|event| text(&event.kv.unwrap_or_default().key)).collect();
            if !keys.is_empty() {
                return Ok(keys);
            }
        }
        Err(Status::aborted("the watch ended"))
    }
}

/// The first key after a prefix. Our prefixes are ASCII, so the increment cannot overflow.
fn end_of(prefix: &str) -> Vec<u8> {
    let mut end: Vec<u8> = prefix.into();
    if let Some(last) = end.last_mut() {
        *last += 1;
    }
    end
}

fn text(key: &[u8]) -> String {
    String::from_utf8_lossy(key).into_owned()
}

/// Formats an error with its sources, where tonic puts the cause of a failed connection.
fn chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut next = error.source();
    while let Some(cause) = next {
        text = format!("{text}: {cause}");
        next = cause.source();
    }
    text
}
