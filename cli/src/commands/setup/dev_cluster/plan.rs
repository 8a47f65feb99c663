//! The members and ports of a development cluster. They are chosen at the first start and saved in
//! `cluster.json`, because the members remember each other's addresses.

use std::path::{Path, PathBuf};
use std::{fs, io};

use command::exit::{Failure, quoted};
use serde::{Deserialize, Serialize};
use tenure_client::Tls;
use tokio::net::TcpSocket;

use super::certificates;
use super::ports::{DefaultPorts, JujuPorts, Member, reserve};

const FILE: &str = "cluster.json";
const MEMBERS: u64 = 3;
/// The limit on observers, each of which is a local process.
pub(super) const OBSERVERS_MAX: u64 = 9;

/// The options from the command line. `None` means the saved value, or the default for a new
/// cluster.
#[derive(Clone, Copy, Debug)]
pub(super) struct PlanOptions {
    /// The number of voters.
    pub(super) members: Option<u64>,
    pub(super) observers: Option<u64>,
    pub(super) listen_from: Option<u16>,
    /// Whether a new cluster without `listen_from` starts at the default port if that is free.
    pub(super) prefers_default_port: bool,
    /// Whether a new cluster uses TLS.
    pub(super) tls: bool,
    /// Whether the members serve etcd's API. Only the ports are saved.
    pub(super) etcd: bool,
    /// Whether the members serve Juju agents. This is not saved.
    pub(super) juju: bool,
    pub(super) load_test_any_holder: bool,
}

/// The layout of a cluster, with its ports reserved.
#[derive(Debug)]
pub(super) struct Plan {
    /// An absolute path, so that the generated files work from any directory.
    folder: PathBuf,
    /// The folder as the user typed it, for suggested commands.
    shown: PathBuf,
    manifest: Manifest,
    /// Extra TOML for each member, from the options that are not saved.
    extra_settings: String,
    /// Whether the members serve etcd's API. If so, each has a port for it.
    serves_etcd: bool,
    /// Empty without `--juju`.
    pub(super) juju_ports: JujuPorts,
    /// The reservations of all other ports.
    _ports: Vec<TcpSocket>,
    _default_ports: Option<DefaultPorts>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Manifest {
    cluster: String,
    members: Vec<Member>,
    /// Whether clients and peers use TLS.
    #[serde(default)]
    tls: bool,
}

impl PlanOptions {
    /// The number of voters and observers of a new cluster.
    fn count(self) -> u64 {
        self.members.unwrap_or(MEMBERS) + self.observers.unwrap_or(0)
    }

    /// The TOML settings for `--juju`.
    fn juju(self) -> String {
        if self.juju {
            format!(
                "juju.enabled = true\njuju.agent_ratelimit_max = 0\njuju.load_test_any_holder = {}\n",
                self.load_test_any_holder
            )
        } else {
            String::new()
        }
    }
}

impl Plan {
    /// Loads the cluster in `folder`, or creates one.
    pub(super) fn open(folder: &Path, options: PlanOptions) -> Result<Plan, Failure> {
        let failed = |error: io::Error| Failure::unavailable(format!("{}: {error}", folder.display()));
        fs::create_dir_all(folder).map_err(failed)?;
        let shown = folder.to_owned();
        let folder = folder.canonicalize().map_err(failed)?;
        let mut _default_ports = None;
        let (mut manifest, mut ports) = match fs::read_to_string(folder.join(FILE)) {
            Ok(text) => Manifest::load(&folder, &text, options)?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                check_empty(&folder)?;
                if options.prefers_default_port && options.listen_from.is_none() {
                    _default_ports = DefaultPorts::take(2 * options.count() as u16);
                }
                let listen_from = options.listen_from.or(_default_ports.as_ref().map(|_| api::PORT_DEFAULT));
                let (mut manifest, ports) = Manifest::new(PlanOptions { listen_from, ..options })?;
                if manifest.tls {
                    manifest.cluster = certificates::make(&folder, &manifest.members)?;
                }
                (manifest, ports)
            }
            Err(error) => return Err(failed(error)),
        };
        if options.etcd {
            ports.extend(manifest.reserve_etcd_ports(options.listen_from)?);
        }
        if !crate::system::SHARES_BOUND_PORTS {
            ports.clear();
        }
        let juju_ports = if options.juju {
            JujuPorts::reserve(manifest.members.len() as u8, options.prefers_default_port)
        } else {
            JujuPorts::default()
        };
        let (extra_settings, serves_etcd) = (options.juju(), options.etcd);
        let plan = Plan {
            folder,
            shown,
            manifest,
            extra_settings,
            serves_etcd,
            juju_ports,
            _ports: ports,
            _default_ports,
        };
        plan.write().map_err(failed)?;
        Ok(plan)
    }

    pub(super) fn members(&self) -> impl Iterator<Item = Member> + use<> {
        self.manifest.members.clone().into_iter()
    }

    /// The members that are added after bootstrap.
    pub(super) fn observers(&self) -> impl Iterator<Item = Member> + use<> {
        self.members().filter(|member| member.observer)
    }

    /// A member's data folder.
    pub(super) fn data(&self, member: Member) -> PathBuf {
        self.folder.join(member.id.to_string())
    }

    /// A member's log file.
    pub(super) fn log(&self, member: Member) -> PathBuf {
        self.folder.join(format!("{}.log", member.id))
    }

    /// A member's configuration file.
    pub(super) fn settings(&self, member: Member) -> PathBuf {
        self.folder.join(format!("{}.toml", member.id))
    }

    /// The path of a member's configuration file, for messages. It starts with the folder as the
    /// user typed it.
    pub(super) fn settings_shown(&self, member: Member) -> PathBuf {
        self.shown.join(format!("{}.toml", member.id))
    }

    /// A member's address in the syntax of `--endpoints`.
    pub(super) fn endpoint(&self, member: Member) -> String {
        let scheme = if self.manifest.tls { "https://" } else { "" };
        format!("{scheme}{}", member.clients)
    }

    /// The URL of a member's etcd port, if that is on.
    pub(super) fn etcd_url(&self, member: Member) -> Option<String> {
        let scheme = if self.manifest.tls { "https" } else { "http" };
        member.etcd_clients.filter(|_| self.serves_etcd).map(|address| format!("{scheme}://{address}"))
    }

    /// The comma-separated URLs of all etcd ports.
    pub(super) fn etcd_urls(&self) -> String {
        self.members().filter_map(|member| self.etcd_url(member)).collect::<Vec<_>>().join(",")
    }

    /// The CA of the client ports, if the cluster uses TLS.
    pub(super) fn client_ca(&self) -> Option<PathBuf> {
        self.manifest.tls.then(|| certificates::client_ca(&self.folder))
    }

    /// The operator's TLS configuration, if the cluster uses TLS.
    pub(super) fn trust(&self) -> Result<Option<Tls>, Failure> {
        self.manifest.tls.then(|| certificates::operator(&self.folder)).transpose()
    }

    /// The operator's environment file, if the cluster uses TLS.
    pub(super) fn environment_shown(&self) -> Option<PathBuf> {
        self.manifest.tls.then(|| certificates::environment(&self.shown))
    }

    /// The address of the first member's dashboard.
    pub(super) fn dashboard(&self) -> Option<String> {
        let scheme = if self.manifest.tls { "https" } else { "http" };
        self.members().next().map(|member| format!("{scheme}://{}", member.clients))
    }

    /// Writes `cluster.json`, `.gitignore` and each member's configuration.
    fn write(&self) -> io::Result<()> {
        let aside = self.folder.join(format!("{FILE}.tmp"));
        fs::write(&aside, serde_json::to_string_pretty(&self.manifest)? + "\n")?;
        fs::rename(&aside, self.folder.join(FILE))?;
        os::git_ignore::ignore_in_git(&self.folder)?;
        self.members().try_for_each(|member| fs::write(self.settings(member), self.toml(member)?))
    }

    fn toml(&self, member: Member) -> io::Result<String> {
        let data = self.data(member);
        let data =
            data.to_str().ok_or_else(|| io::Error::other("the path is not UTF-8; use another folder"))?;
        let certificates =
            if self.manifest.tls { certificates::settings(&self.folder, member) } else { String::new() };
        let etcd = member.etcd_clients.filter(|_| self.serves_etcd).map_or(String::new(), |address| {
            format!("etcd.listen = \"{address}\"\netcd.client_urls = \"{}\"\n", self.etcd_urls())
        });
        let juju = self
            .juju_ports
            .of(member)
            .map_or(String::new(), |address| format!("juju.listen = \"{address}\"\n"));
        let begins = if member.observer {
            "peer.join = true".to_owned()
        } else {
            format!("peer.voters = \"{}\"", self.voters())
        };
        Ok(format!(
            "# Member {} of a cluster run by `tenure dev-cluster`, which rewrites this file at each start.\n\
             data = {}\nlisten = \"{}\"\ncluster = \"{}\"\nmember = {}\npeer.listen = \"{}\"\n{begins}\n{certificates}{etcd}{juju}{}",
            member.id,
            // A JSON string is also a valid TOML string.
            serde_json::to_string(data)?,
            member.clients,
            self.manifest.cluster,
            member.id,
            member.peers,
            self.extra_settings,
        ))
    }

    fn voters(&self) -> String {
        let voters = self.members().filter(|member| !member.observer);
        voters.map(|Member { id, peers, .. }| format!("{id}={peers}")).collect::<Vec<_>>().join(",")
    }
}

impl Manifest {
    fn new(options: PlanOptions) -> Result<(Manifest, Vec<TcpSocket>), Failure> {
        let (voters, count) = (options.members.unwrap_or(MEMBERS), options.count());
        let first = options.listen_from.unwrap_or(0);
        let (each, in_words) = if options.etcd { (3, "three") } else { (2, "two") };
        let last = u64::from(first) + each * count - 1;
        if first > 0 && last > u64::from(u16::MAX) {
            return Err(Failure::usage(format!(
                "--listen-from {first} is too high for {count} members with {in_words} ports each; use at \
                 most {}",
                u64::from(u16::MAX) + 1 - each * count
            )));
        }
        let ports = (0..2 * count).map(|at| if first == 0 { 0 } else { first + at as u16 });
        let (addresses, sockets): (Vec<_>, Vec<_>) =
            ports.map(reserve).collect::<Result<Vec<_>, _>>()?.into_iter().unzip();
        let (clients, peers) = addresses.split_at(count as usize);
        let pairs = clients.iter().zip(peers);
        let members = (1..).zip(pairs).map(|(id, (clients, peers))| Member {
            id,
            clients: *clients,
            peers: *peers,
            etcd_clients: None,
            observer: id > voters,
        });
        let cluster = format!("{:032x}", rand::random::<u128>());
        Ok((Manifest { cluster, members: members.collect(), tls: options.tls }, sockets))
    }

    /// Reserves each member's etcd port. With `listen_from`, new ones follow the other ports if there
    /// is room.
    fn reserve_etcd_ports(&mut self, listen_from: Option<u16>) -> Result<Vec<TcpSocket>, Failure> {
        let others = 2 * self.members.len();
        let reserve_one = |(at, member): (usize, &mut Member)| {
            let next = listen_from.and_then(|first| u16::try_from(usize::from(first) + others + at).ok());
            let (address, socket) = reserve(member.etcd_clients.map(|it| it.port()).or(next).unwrap_or(0))?;
            member.etcd_clients = Some(address);
            Ok(socket)
        };
        self.members.iter_mut().enumerate().map(reserve_one).collect()
    }

    fn load(folder: &Path, text: &str, options: PlanOptions) -> Result<(Manifest, Vec<TcpSocket>), Failure> {
        let unreadable = |cause: String| {
            let file = folder.join(FILE);
            Failure::usage(format!("cannot read {}: {cause}; use another folder", file.display()))
        };
        let manifest: Manifest = serde_json::from_str(text).map_err(|error| unreadable(error.to_string()))?;
        let Some(first) = manifest.members.first() else {
            return Err(unreadable("it has no members".to_owned()));
        };
        let observers = manifest.members.iter().filter(|member| member.observer).count() as u64;
        let voters = manifest.members.len() as u64 - observers;
        let counts = [("members", options.members, voters), ("observers", options.observers, observers)];
        for (what, requested, count) in counts {
            if requested.is_some_and(|requested| requested != count) {
                // `members` counts the voters.
                let counted = match (what, count) {
                    ("observers", 0) => "no observers".to_owned(),
                    ("observers", 1) => "1 observer".to_owned(),
                    ("observers", _) => format!("{count} observers"),
                    (_, 1) => "1 voter".to_owned(),
                    _ => format!("{count} voters"),
                };
                return Err(Failure::usage(format!(
                    "{} contains a cluster with {counted}; omit --{what}, or use another folder",
                    folder.display()
                )));
            }
        }
        if options.tls && !manifest.tls {
            return Err(Failure::usage(format!(
                "{} contains a cluster without certificates; omit --tls, or use another folder",
                folder.display()
            )));
        }
        if options.listen_from.is_some_and(|from| from != first.clients.port()) {
            return Err(Failure::usage(format!(
                "{} contains a cluster with fixed ports starting at {}; omit --listen-from, or use \
                 another folder",
                folder.display(),
                first.clients.port()
            )));
        }
        let ports = manifest.members.iter().flat_map(|member| [member.clients.port(), member.peers.port()]);
        let sockets = ports.map(|port| reserve(port).map(|(_, socket)| socket)).collect::<Result<_, _>>()?;
        Ok((manifest, sockets))
    }
}

/// Rejects a folder with unrelated content, which was probably given by mistake.
fn check_empty(folder: &Path) -> Result<(), Failure> {
    let unreadable = |error: io::Error| Failure::unavailable(format!("{}: {error}", folder.display()));
    let mut entries = fs::read_dir(folder).map_err(unreadable)?;
    match entries.find(|entry| !entry.as_ref().is_ok_and(|it| os::git_ignore::is_own_git_ignore(&it.path())))
    {
        None => Ok(()),
        Some(found) => Err(Failure::usage(format!(
            "{} has no {FILE} but contains {}; use a new or empty folder",
            folder.display(),
            quoted(&found.map_err(unreadable)?.file_name().to_string_lossy())
        ))),
    }
}
