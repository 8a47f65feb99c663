//! Failures under Juju's API, for both stores. Like Juju's own clients, these agents never retry
//! and never reconnect.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use serde_json::{Value, json};
use support::juju::{Juju, MODEL, model_path};
use support::{Server, get, http, post_request, until};

/// The settings of each server.
pub(crate) const SETTINGS: [(&str, &str); 2] =
    [("TENURE_JUJU_ENABLED", "true"), ("TENURE_JUJU_AGENT_RATELIMIT_MAX", "0")];
const PAUSE: Duration = Duration::from_secs(4);
/// How long the front end waits for the end of a failover.
const FAILOVER_WITHIN: Duration = Duration::from_secs(10);
/// The pause between the calls of one agent.
const PACE: Duration = Duration::from_millis(10);

fn login(server: &Server, tag: &str) -> Juju {
    let mut juju = Juju::open_at(server.clients(), &model_path(MODEL));
    let reply = juju.try_login(tag, "");
    assert!(reply["error"].is_null(), "{reply}");
    juju
}

/// Waits until all servers are ready and agree on a leader, and returns its position.
fn leader(servers: &[Server]) -> usize {
    let mut found = None;
    until("all servers follow one leader", || {
        let states: Vec<Value> =
            servers.iter().map(|server| get(server.clients(), "/readyz").json()).collect();
        let leader = &states[0]["leader"];
        found = states.iter().position(|state| state["member"] == *leader);
        found.is_some() && states.iter().all(|state| state["ready"] == true && state["leader"] == *leader)
    });
    found.unwrap()
}

/// A thread that repeats a step until it is stopped.
struct Worker {
    steps: Arc<AtomicU64>,
    stop: Arc<AtomicBool>,
    thread: JoinHandle<()>,
}

impl Worker {
    fn start(mut step: impl FnMut() + Send + 'static) -> Worker {
        let steps = Arc::new(AtomicU64::new(0));
        let stop = Arc::new(AtomicBool::new(false));
        let shared = (Arc::clone(&steps), Arc::clone(&stop));
        let thread = std::thread::spawn(move || {
            let (steps, stop) = shared;
            while !stop.load(Ordering::Relaxed) {
                step();
                steps.fetch_add(1, Ordering::Relaxed);
                std::thread::sleep(PACE);
            }
        });
        Worker { steps, stop, thread }
    }

    /// Waits for a step that began after this call.
    fn wait_for_progress(&self) {
        let goal = self.steps.load(Ordering::Relaxed) + 2;
        until("the agent is served", || {
            assert!(!self.thread.is_finished(), "an agent got an error, or lost its connection");
            self.steps.load(Ordering::Relaxed) >= goal
        });
    }

    fn finish(self) {
        self.stop.store(true, Ordering::Relaxed);
        self.thread.join().expect("the agent got no error, and kept its connection");
    }
}

/// Logs in as the unit of a new application, and makes its first claim.
fn first_claims(server: &Server) -> Worker {
    static APPLICATIONS: AtomicU64 = AtomicU64::new(0);
    let address = server.clients();
    Worker::start(move || {
        let application = format!("a{}", APPLICATIONS.fetch_add(1, Ordering::Relaxed));
        let mut juju = Juju::open_at(address, &model_path(MODEL));
        assert!(juju.try_login(&format!("unit-{application}-0"), "")["error"].is_null());
        assert_eq!(juju.claim(&format!("{application}/0"), 5.0), Value::Null);
    })
}

fn extends(server: &Server) -> Worker {
    let mut juju = login(server, "unit-mysql-0");
    Worker::start(move || assert_eq!(juju.claim("mysql/0", 300.0), Value::Null))
}

fn singular_claims(server: &Server) -> Worker {
    let mut juju = login(server, "machine-0");
    let claim = json!({"entity-tag": format!("model-{MODEL}"), "claimant-tag": "machine-0", "duration": 60_000_000_000_u64});
    Worker::start(move || {
        let reply = juju.call("Singular", 2, "Claim", &json!({"claims": [claim]}));
        assert_eq!(reply["response"], json!({"results": [{}]}), "{reply}");
    })
}

/// Pins and unpins, and reads the result of each.
fn pins(server: &Server, machine: usize) -> Worker {
    let mut juju = login(server, &format!("machine-{machine}"));
    let mut user = login(server, "user-admin");
    let application = format!("pinned{machine}");
    Worker::start(move || {
        for (method, is_pinned) in [("PinMachineApplications", true), ("UnpinMachineApplications", false)] {
            let reply = juju.call("LeadershipPinning", 1, method, &json!({"applications": [application]}));
            assert_eq!(reply["response"], json!({"results": [{"application-name": application}]}), "{reply}");
            let reply = user.call("LeadershipPinning", 1, "PinnedLeadership", &json!({}));
            assert!(reply["error"].is_null(), "{reply}");
            assert_eq!(reply["response"]["result"].get(&application).is_some(), is_pinned, "{reply}");
        }
    })
}

/// The holders and waiters of one server.
struct Agents {
    workers: [Worker; 3],
    /// Waits for `mysql`.
    unit: Juju,
    /// Waits for the model's singular lease.
    machine: Juju,
}

impl Agents {
    fn start(server: &Server) -> Agents {
        let workers = [first_claims(server), extends(server), singular_claims(server)];
        workers.iter().for_each(Worker::wait_for_progress);
        let mut unit = login(server, "unit-mysql-1");
        unit.block("mysql");
        let mut machine = login(server, "machine-1");
        machine.begin("Singular", 2, "Wait", &json!({"entities": [{"tag": format!("model-{MODEL}")}]}));
        Agents { workers, unit, machine }
    }

    fn check(&mut self) {
        self.workers.iter().for_each(Worker::wait_for_progress);
        // A ping fails if the response to a wait precedes its own.
        self.unit.ping();
        self.machine.ping();
    }

    /// Stops the holders, and returns the waiters.
    fn finish(self) -> (Juju, Juju) {
        self.workers.into_iter().for_each(Worker::finish);
        (self.unit, self.machine)
    }
}

/// Three servers, each with agents.
pub(crate) struct Trial {
    agents: Vec<Agents>,
    servers: [Server; 3],
}

impl Trial {
    pub(crate) fn start(servers: [Server; 3]) -> Trial {
        leader(&servers);
        Trial { agents: servers.iter().map(Agents::start).collect(), servers }
    }

    /// Expects that all agents have outlasted a failure.
    pub(crate) fn check(&mut self) {
        self.agents.iter_mut().for_each(Agents::check);
    }

    /// Pauses two servers: first both followers, and then the leader and a follower.
    pub(crate) fn pause_majorities(&mut self) {
        let pins: Vec<Worker> = (0..3).map(|at| pins(&self.servers[at], at)).collect();
        for offset in [0, 1] {
            let spared = (leader(&self.servers) + offset) % 3;
            let majority = [1, 2].map(|step| &self.servers[(spared + step) % 3]);
            majority.iter().for_each(|server| server.signal(Signal::SIGSTOP));
            std::thread::sleep(PAUSE);
            majority.iter().for_each(|server| server.signal(Signal::SIGCONT));
            self.check();
            pins.iter().for_each(Worker::wait_for_progress);
        }
        pins.into_iter().for_each(Worker::finish);
    }

    /// Kills the leader, and starts it again once the others serve.
    pub(crate) fn kill_leader(&mut self) {
        let at = leader(&self.servers);
        self.agents.remove(at).finish();
        self.servers[at].signal(Signal::SIGKILL);
        self.servers[at].wait();
        self.check();
        self.servers[at].start_again();
        self.agents.insert(at, Agents::start(&self.servers[at]));
    }

    /// Frees both leases, and expects each wait to complete.
    pub(crate) fn finish(self) {
        let waiters: Vec<_> = self.agents.into_iter().map(Agents::finish).collect();
        let address = self.servers[leader(&self.servers)].clients();
        for (kind, name) in [("application-leadership", "mysql"), ("singular-controller", MODEL)] {
            let namespace = format!("{kind}:{MODEL}");
            let token = &get(address, &format!("/v1/leases/{namespace}/{name}")).json()["held"]["token"];
            let body =
                json!({"namespace": namespace, "name": name, "token": token, "why": "done", "now": true});
            assert_eq!(http(address, &post_request("/v1/revoke", &body)).status, 200);
        }
        for (mut unit, mut machine) in waiters {
            assert_eq!(unit.next()["response"], json!({}));
            assert_eq!(machine.next()["response"], json!({"results": [{}]}));
        }
    }
}

/// Expects errors, and the end of all connections, but only after the front end has waited.
/// `cut_off` takes the store away from the first server.
pub(crate) fn lasting_outage(servers: &[Server], cut_off: impl FnOnce()) {
    leader(servers);
    let mut holder = login(&servers[0], "unit-mysql-0");
    assert_eq!(holder.claim("mysql/0", 300.0), Value::Null);
    let mut waiter = login(&servers[0], "unit-mysql-1");
    let id = waiter.block("mysql");
    let began = Instant::now();
    cut_off();
    let waiter = std::thread::spawn(move || (waiter.rest(), began.elapsed()));
    assert_eq!(holder.claim("mysql/0", 300.0)["message"], "lease operation timed out");
    assert!(began.elapsed() >= FAILOVER_WITHIN, "the claim failed after {:?}", began.elapsed());
    let latecomer = login(&servers[0], "unit-mysql-2");
    assert_eq!(holder.rest(), (vec![], Some(1001)));
    let stopped =
        json!({"request-id": id, "response": {"error": {"message": "lease manager stopped", "code": ""}}});
    let (rest, waited) = waiter.join().unwrap();
    assert_eq!(rest, (vec![stopped], Some(1001)));
    assert!(waited >= FAILOVER_WITHIN, "the wait ended after {waited:?}");
    assert_eq!(latecomer.rest(), (vec![], Some(1001)));
    assert!(began.elapsed() >= 2 * FAILOVER_WITHIN, "each connection gets the whole time");
}
