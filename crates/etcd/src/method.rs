//! etcd's methods, and their paths in both protocols.

/// Declares [`Method`] from each method's gRPC service and its JSON paths.
macro_rules! methods {
    ($($method:ident $service:literal $($json:literal)|+,)+) => {
        /// A method that Tenure serves. It has etcd's name.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Method {
            $($method),+
        }

        impl Method {
            pub(crate) fn name(self) -> &'static str {
                match self {
                    $(Method::$method => stringify!($method)),+
                }
            }

            pub(crate) fn of_grpc(path: &str) -> Option<Method> {
                match path {
                    $(concat!("/", $service, "/", stringify!($method)) => Some(Method::$method),)+
                    _ => None,
                }
            }

            /// `path` is the part after `/v3/`.
            pub(crate) fn of_json(path: &str) -> Option<Method> {
                match path {
                    $($($json)|+ => Some(Method::$method),)+
                    _ => None,
                }
            }
        }
    };
}

methods! {
    Range "etcdserverpb.KV" "kv/range",
    Put "etcdserverpb.KV" "kv/put",
    DeleteRange "etcdserverpb.KV" "kv/deleterange",
    Txn "etcdserverpb.KV" "kv/txn",
    Compact "etcdserverpb.KV" "kv/compaction",
    Watch "etcdserverpb.Watch" "watch",
    LeaseGrant "etcdserverpb.Lease" "lease/grant",
    LeaseRevoke "etcdserverpb.Lease" "lease/revoke" | "kv/lease/revoke",
    LeaseKeepAlive "etcdserverpb.Lease" "lease/keepalive",
    LeaseTimeToLive "etcdserverpb.Lease" "lease/timetolive" | "kv/lease/timetolive",
    LeaseLeases "etcdserverpb.Lease" "lease/leases" | "kv/lease/leases",
    Lock "v3lockpb.Lock" "lock/lock",
    Unlock "v3lockpb.Lock" "lock/unlock",
    Campaign "v3electionpb.Election" "election/campaign",
    Proclaim "v3electionpb.Election" "election/proclaim",
    Leader "v3electionpb.Election" "election/leader",
    Observe "v3electionpb.Election" "election/observe",
    Resign "v3electionpb.Election" "election/resign",
    MemberList "etcdserverpb.Cluster" "cluster/member/list",
    Status "etcdserverpb.Maintenance" "maintenance/status",
    Alarm "etcdserverpb.Maintenance" "maintenance/alarm",
    Defragment "etcdserverpb.Maintenance" "maintenance/defragment",
    Authenticate "etcdserverpb.Auth" "auth/authenticate",
    AuthStatus "etcdserverpb.Auth" "auth/status",
}

/// The name under which all other methods are counted.
pub(crate) const UNSUPPORTED: &str = "Unsupported";

/// What to use instead of etcd's other methods, by the start of their gRPC or JSON path.
const ALTERNATIVES: [(&str, &str, &str); 6] = [
    ("/etcdserverpb.Auth/", "auth/", "manage access with `tenure token`, and use a token as the password"),
    ("/etcdserverpb.Cluster/", "cluster/member/", "use `tenure members`"),
    ("/etcdserverpb.Maintenance/Snapshot", "maintenance/snapshot", "use `tenure backup`"),
    ("/etcdserverpb.Maintenance/Hash", "maintenance/hash", "use `tenure backup --check` to verify the data"),
    (
        "/etcdserverpb.Maintenance/MoveLeader",
        "maintenance/transfer-leadership",
        "use `tenure members transfer-leadership`",
    ),
    (
        "/etcdserverpb.Maintenance/Downgrade",
        "maintenance/downgrade",
        "`tenure members upgrade` only raises the cluster version",
    ),
];

/// The advice for a method of etcd that Tenure does not serve. `None` if etcd has no such method.
pub(crate) fn alternative(path: &str) -> Option<&'static str> {
    let found = ALTERNATIVES.iter().find(|(grpc, json, _)| path.starts_with(grpc) || path.starts_with(json));
    found.map(|(_, _, advice)| *advice)
}

impl Method {
    /// Whether it responds with a stream.
    pub(crate) fn streams(self) -> bool {
        matches!(self, Method::Watch | Method::LeaseKeepAlive | Method::Observe)
    }
}
