//! The latency and the errors of client requests.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

use api::calls::Reply;
use api::wire::Code;
use replica::metrics::Histogram;

/// The counters that all protocols of a member share.
pub(crate) struct RequestMetrics {
    pub(crate) extend: Histogram,
    pub(crate) claim: Histogram,
    /// Indexed like [`Code::ALL`].
    rejections: [AtomicU64; Code::ALL.len()],
    etcd_calls: Mutex<EtcdCalls>,
}

/// The number of finished calls of etcd's API, by method and gRPC status code.
pub(super) type EtcdCalls = BTreeMap<(&'static str, i32), u64>;

impl Default for RequestMetrics {
    fn default() -> RequestMetrics {
        let rejections = std::array::from_fn(|_| AtomicU64::new(0));
        RequestMetrics {
            extend: Histogram::default(),
            claim: Histogram::default(),
            rejections,
            etcd_calls: Mutex::default(),
        }
    }
}

impl RequestMetrics {
    /// Counts one error response.
    pub(crate) fn count_rejection(&self, code: Code) {
        self.rejections[code as usize].fetch_add(1, Ordering::Relaxed);
    }

    /// Counts the errors in a reply. Each step of a bulk call counts separately.
    pub(crate) fn count_errors(&self, reply: &Reply) {
        match reply {
            Reply::Error(problem) => self.count_rejection(problem.code),
            Reply::Blocked(blocked) => self.count_rejection(blocked.problem.code),
            Reply::Bulk(steps) => steps.iter().for_each(|step| self.count_errors(step)),
            _ => {}
        }
    }

    /// Counts one finished call of etcd's API.
    pub(crate) fn count_etcd_call(&self, method: &'static str, code: i32) {
        *self.etcd_calls.lock().unwrap_or_else(PoisonError::into_inner).entry((method, code)).or_default() +=
            1;
    }

    /// The calls of etcd's API so far.
    pub(crate) fn etcd_calls(&self) -> EtcdCalls {
        self.etcd_calls.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The number of error responses for every code.
    pub(crate) fn rejections(&self) -> Vec<(Code, u64)> {
        Code::ALL
            .iter()
            .map(|code| (*code, self.rejections[*code as usize].load(Ordering::Relaxed)))
            .collect()
    }
}
