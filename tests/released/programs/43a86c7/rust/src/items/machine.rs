//! The public items of `tenure_client::machine`.

use std::error::Error as StdError;
use std::fmt::Debug;
use std::fmt::Display;
use std::hash::Hash;
use std::time::Duration;

use tenure_client as client;
use tenure_client::api;
use tenure_client::api::wire;
use tenure_client::machine::{
    Config, Effect, End, ForeignEndpoint, Input, Instance, LinkId, Machine, OpId, Request, Response,
    normalized,
};

use super::Shared;

exact_structs! {
    Config { endpoints: Vec<String>, home_after: Duration, instance: u64, seed: u64, agent: Option<String> }
    ForeignEndpoint { endpoint: String, cluster: String, own: String }
    Instance { 0: u64 }
    LinkId { 0: u64 }
    OpId { 0: u64 }
}

exact_enums! {
    Effect { Open { link: LinkId, endpoint: usize }, Send { link: LinkId, frame: wire::ClientFrame }, Ping {
        link: LinkId }, Close { link: LinkId }, Done { op: OpId, result: Result<Response, client::Error> },
        Events { op: OpId, events: Vec<api::Event> }, WatchOver { op: OpId, failure: client::Error }, Held {
        token: u64, until: Option<client::Instant> }, Doomed { token: u64, why: End }, Over { token: u64, why:
        End }, Wake(client::Instant) }
    End { LetGo, Lost(api::Problem), Replaced(u64), Revoked(Option<String>), Expired }
    Input { Ask { op: OpId, ask: Request, ends: Option<client::Instant> }, Abandon { op: OpId }, Disown {
        namespace: String, name: String, token: u64, instance: Option<Instance> }, Keep { namespace: String,
        name: String, token: u64, instance: Option<Instance> }, Opened { link: LinkId }, Lost { link: LinkId,
        cause: String }, Heard { link: LinkId }, Answer { link: LinkId, frame: wire::ServerFrame }, Wake,
        Close }
    Request { Ready, Call(wire::Call), HoldAll { claim: wire::ClaimAll, timeout: Option<Duration> } }
    Response { Ready, Granted { grant: wire::Grant, safe_until: Option<client::Instant>, instance:
        Option<Instance> }, Reply(wire::Reply), Bulk(Vec<Result<Response, client::Error>>) }
}

functions! {
    fn Machine::cluster(&Machine) -> Option<&str>;
    fn Machine::belong_to(&mut Machine, &str);
    fn Machine::take_foreign(&mut Machine) -> Option<ForeignEndpoint>;
    fn Machine::link(&Machine) -> Option<LinkId>;
    fn Machine::why_closed(&Machine, LinkId) -> Option<&str>;
    fn Machine::new(Config) -> Machine;
    fn Machine::step(&mut Machine, client::Instant, Input, &mut Vec<Effect>);
    fn Machine::next_wake(&Machine) -> Option<client::Instant>;
    fn Machine::is_held(&Machine, &str, &str, client::Instant) -> bool;
    iterator Machine::beliefs(&Machine) -> (&str, &str, u64, client::Instant);
    fn normalized(&str) -> String;
}

traits! {
    Config: [Clone + Debug + Shared];
    Effect, End: [Clone + Debug + Eq + Display + Shared];
    ForeignEndpoint: [Clone + Eq + StdError + Shared];
    Input, Request, Response: [Clone + Debug + Eq + Shared];
    Instance: [Copy + Ord + Debug + Shared];
    LinkId, OpId: [Copy + Debug + Ord + Hash + Shared];
    Machine: [Debug + Shared];
}
