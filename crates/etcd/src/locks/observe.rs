//! The stream of an election's leaders, and of the values that they proclaim.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::stream;
use lease::keys::{Entry, KeyChange, KeyRange};

use super::queue::{self, Contenders};
use crate::call::Call;
use crate::error::Error;
use crate::key_watch::Changes;
use crate::kv::shape::{entry_bytes, key_value};
use crate::service::{Right, Service};
use crate::transport::responses::Responses;
use crate::wire::{LeaderRequest, LeaderResponse};

pub(crate) fn serve<S: Service>(call: &Call<S>, request: &LeaderRequest) -> Result<Responses, Error> {
    call.authorize(Right::ReadKeys)?;
    let queue = queue::keys_of(&request.name);
    let observer = Observer { call: call.next_step(), queue, leader: None, changes: VecDeque::new() };
    Ok(call.stream(
        call.tolerated_contact(),
        stream::unfold(observer, |mut observer| async move { Some((observer.next().await, observer)) }),
    ))
}

/// Encodes a leader's key as of `revision`.
pub(super) async fn respond<S: Service>(
    call: &Call<S>,
    revision: i64,
    leader: Arc<Entry>,
) -> Result<Bytes, Error> {
    let header = call.header(revision);
    call.encode_large(entry_bytes(&leader), move || {
        Ok(LeaderResponse { header, kv: Some(key_value(&leader)) })
    })
    .await
}

struct Observer<S: Service> {
    call: Call<S>,
    queue: KeyRange,
    /// A watch of the last reported leader's key, until that key is deleted.
    leader: Option<Changes>,
    /// The changes of that key that are not reported yet.
    changes: VecDeque<KeyChange>,
}

impl<S: Service> Observer<S> {
    async fn next(&mut self) -> Result<Bytes, Error> {
        let (revision, leader) = match self.next_value().await? {
            Some(leader) => (leader.mod_revision, leader),
            None => {
                let (revision, leader) = self.next_leader().await?;
                self.leader = Some(Changes::after(&self.call, KeyRange::one(leader.key.clone()), revision)?);
                (revision, leader)
            }
        };
        respond(&self.call.next_step(), revision, leader).await
    }

    /// The leader's next proclamation, or `None` if the leader must be looked up.
    async fn next_value(&mut self) -> Result<Option<Arc<Entry>>, Error> {
        if self.changes.is_empty()
            && let Some(leader) = &self.leader
        {
            self.changes = leader.next().await?.unwrap_or_default().into();
        }
        let value = self.changes.pop_front().and_then(|change| change.after);
        if value.is_none() {
            self.leader = None;
            self.changes.clear();
        }
        Ok(value)
    }

    /// The current leader or, if there is none, the next contender.
    async fn next_leader(&mut self) -> Result<(i64, Arc<Entry>), Error> {
        loop {
            let contenders = Contenders::read_with_retries(&self.call, &self.queue).await?;
            if let Some(first) = contenders.first() {
                return Ok((contenders.revision, Arc::clone(first)));
            }
            let changes = Changes::after(&self.call, self.queue.clone(), contenders.revision)?.next().await?;
            if let Some(first) = changes.into_iter().flatten().find_map(|change| change.after) {
                return Ok((first.mod_revision, first));
            }
        }
    }
}
