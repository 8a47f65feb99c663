//! The response to `hello`: the cluster's id and its *predecessors*, the clusters from which it
//! inherited grants.
//!
//! A client keeps its grants from another cluster only if that cluster is a predecessor. A newly
//! joined member does not know the predecessors, so it accepts no session until it has received the
//! cluster's state.

use api::calls::Reply;
use api::wire::{Code, Hello, Problem, Welcome};

use crate::identity::Caller;
use crate::service::Service;

impl Service {
    /// Sets whether this member joins, or has joined, an existing cluster.
    pub(crate) fn joining(self, joins: bool) -> Service {
        Service { joins, ..self }
    }

    /// Responds to `hello` from local state, without checking `needs`.
    pub(crate) fn hello(&self, caller: &Caller, hello: &Hello) -> Reply {
        caller.record_agent(&hello.agent);
        if hello.version == api::VERSION {
            let predecessors = self.predecessors().iter().map(|id| format!("{id:032x}")).collect();
            return Reply::Welcome(Welcome {
                predecessors,
                holder: caller.only().map(|holder| holder.to_string()),
                cluster_version: Some(self.cluster_version()),
                ..self.welcome.clone()
            });
        }
        let message = format!("version {} is not supported: use version {}", hello.version, api::VERSION);
        Reply::Error(Problem::new(Code::BadRequest, message).in_field("call.hello.version"))
    }

    /// The clusters from which this one inherited grants.
    fn predecessors(&self) -> Vec<u128> {
        let mut ids = Vec::new();
        self.backend.peek(&mut |table, _| ids.extend(table.settings().predecessors()));
        ids
    }

    /// Checks that this member has enough state to accept a session.
    ///
    /// # Errors
    /// `no_leader`. The client can use another member, or retry shortly.
    pub(crate) fn knows_its_cluster(&self) -> Result<(), Problem> {
        if self.joins && self.backend.status().applied == 0 {
            let message = "this member has joined, but has not received the cluster's state yet: use another \
                     member, or try again";
            Err(Problem::new(Code::NoLeader, message).retry_after_ms(500))
        } else {
            Ok(())
        }
    }

    /// Whether client certificates of `cluster` are accepted: it is this cluster, a predecessor, or
    /// configured as a former cluster.
    pub(crate) fn accepts_certificates_of(&self, cluster: u128) -> bool {
        cluster == self.cluster || self.former.contains(&cluster) || self.predecessors().contains(&cluster)
    }

    /// Also accepts client certificates of these clusters.
    pub(crate) fn accepting_clients_of(self, former: std::collections::BTreeSet<u128>) -> Service {
        Service { former, ..self }
    }
}
