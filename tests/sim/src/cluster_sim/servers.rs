//! Starts and stops the stateless servers of the PostgreSQL store.

use std::sync::Arc;

use openraft_rt::{AsyncRuntime as _, Select2};
use replica::Window;
use replica::World as _;
use replica::postgres::{self, Member, Options, Parts, Server, StoreError};
use tokio::sync::oneshot;

use super::cluster::{Cluster, address};
use super::database::{CLUSTER_ID, Client, SimDatabase};
use super::executor::{Incarnation, now, spawn_in};
use super::network::PeerPort;
use super::runtime::SimRuntime;
use super::{SimWorld, checker};
use crate::counters::Counter;

impl Cluster {
    /// Starts a server with a new id. In traces, m1203 is incarnation 12 on host 3.
    pub(crate) fn start_server(&self, host: u64, database: &SimDatabase) {
        let incarnation = self.new_incarnation();
        self.host(host, |host| host.incarnation = incarnation);
        let id = incarnation * 100 + host;
        // Frames for the host's earlier servers must not reach this one.
        self.network.listen_only(host, address(id));
        let options = Options {
            cluster: CLUSTER_ID,
            server: Server { id, address: address(id), ..Server::default() },
            window: Window { events: 0, bytes: 0, ..Window::default() },
            snapshot_log_bytes: self.parameters.snapshot_log_bytes,
            entries_kept: SimWorld::entries_kept(),
            commands: lease::QUEUE_MAX,
        };
        let parts = Parts::<SimWorld> {
            clock: self.new_clock(host),
            network: self.network.port(host, id),
            database: Arc::new(Client::new(host, database, &self.network)),
        };
        checker::trace_event(|| format!("m{host} starts as m{id}"));
        let cluster = self.clone();
        spawn_in(incarnation, async move {
            let why = match postgres::start(options, parts).await {
                Ok(server) => cluster.supervise_server(host, incarnation, server).await,
                Err(StoreError::Database(error)) => Ok(error.to_string()),
                Err(error) => Err(error.to_string()),
            };
            match why {
                Ok(why) => cluster.die(host, incarnation, &why),
                Err(why) => {
                    checker::record_check("no fault is fatal to a server", Err(format!("m{id}: {why}")))
                }
            }
        });
    }

    /// Connects a server to the cluster, and returns why it ended. Returns an error if the server
    /// ends without a stop request.
    async fn supervise_server(
        &self,
        host: u64,
        incarnation: Incarnation,
        mut server: Member<SimWorld>,
    ) -> Result<String, String> {
        spawn_in(incarnation, server.handle().relay());
        let (stop, stop_requested) = oneshot::channel();
        self.network.join(host, incarnation, PeerPort::Postgres(server.peers()));
        self.host(host, |host| {
            (host.handle, host.up_at, host.stop) = (Some(server.handle()), now(), Some(stop))
        });
        if let Select2::First(why) = SimRuntime::select2(Box::pin(server.ended()), stop_requested).await {
            return Err(why.unwrap_or_else(|| "it ended without a reason".to_owned()));
        }
        checker::count(Counter::ServerStopped);
        checker::record_disruption(now());
        server.stop().await;
        Ok("it was asked to stop".to_owned())
    }

    /// Asks a server to shut down gracefully, like SIGTERM. It restarts later.
    pub(crate) fn stop_server(&self, host: u64) {
        if let Some(stop) = self.host(host, |host| host.stop.take()).flatten() {
            checker::trace_event(|| format!("m{host} is asked to stop"));
            let _ = stop.send(());
        }
    }
}
