//! Three members with either store, which a test can stop and start.

use std::net::SocketAddr;

use support::folder::{Folder, Member};
use support::{Answer, Database, Port, done, http, post_request, until};

/// The members are numbered from 0 to 2. A member keeps its number when it restarts.
pub(crate) struct Cluster {
    members: [Option<Member>; 3],
    /// The flags of each member's `tenure serve`.
    flags: [String; 3],
    folder: Folder,
    _peers: Option<[Port; 3]>,
}

impl Cluster {
    pub(crate) fn raft() -> Cluster {
        let (peers, voters) = Port::of_voters();
        let shared = format!("--dev --cluster {:032x} --peer-voters {voters}", 7);
        let flags =
            |id: usize| format!("{shared} --member {id} --data {id} --peer-listen {}", peers[id - 1].address);
        Cluster::new([1, 2, 3].map(flags), Some(peers))
    }

    pub(crate) fn postgres(database: &Database) -> Cluster {
        Cluster::new([(); 3].map(|()| format!("--dev --store {}", database.url())), None)
    }

    fn new(flags: [String; 3], peers: Option<[Port; 3]>) -> Cluster {
        let folder = Folder::new();
        let members = flags.each_ref().map(|flags| Some(folder.serve(flags)));
        let cluster = Cluster { members, flags, folder, _peers: peers };
        for member in 0..3 {
            cluster.until_known(member);
        }
        cluster
    }

    fn member(&self, member: usize) -> &Member {
        self.members[member].as_ref().unwrap()
    }

    pub(crate) fn address(&self, member: usize) -> SocketAddr {
        self.member(member).server.clients()
    }

    /// Stops a member with SIGTERM, and waits for its exit.
    pub(crate) fn stop(&mut self, member: usize) {
        self.members[member].take().unwrap().stop();
    }

    /// Starts a member, and waits until it is ready and the leader knows it.
    pub(crate) fn start(&mut self, member: usize) {
        self.members[member] = Some(self.folder.serve(&self.flags[member]));
        self.until_known(member);
    }

    fn until_known(&self, member: usize) {
        let id = self.member(member).wait_until_ready();
        until("the leader knows the member", || self.get(member, "/v1/members").text.contains(&id));
    }

    /// Drains a member, which then transfers its leadership.
    pub(crate) fn drain(&self, member: usize) {
        let member = self.member(member);
        done(member.command(&format!("members drain {}", member.wait_until_ready())));
    }

    /// Waits until a member leads and is ready.
    pub(crate) fn leader(&self) -> usize {
        let mut leader = None;
        until("a member leads", || {
            leader = self.members.iter().position(|member| member.as_ref().is_some_and(Member::leads));
            leader.is_some()
        });
        leader.unwrap()
    }

    pub(crate) fn get(&self, member: usize, path: &str) -> Answer {
        support::get(self.address(member), path)
    }

    /// Sends a command, and repeats it while its outcome is open, as a client would.
    pub(crate) fn post(&self, member: usize, path: &str, body: &serde_json::Value) -> Answer {
        let mut answer = None;
        until("the command is decided", || {
            answer.insert(http(self.address(member), &post_request(path, body))).status < 500
        });
        answer.unwrap()
    }
}
