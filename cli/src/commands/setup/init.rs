//! `tenure init`: creates a folder with certificates and a configuration. The `member` crate writes
//! the files; this module prints the next steps.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use command::connect::host;
use command::exit::{Exit, Failure};
use command::output::{say, write_out};
use command::parse::{self, Voters};
use command::shell::{quoted_path, source_path};
use member::config::{ClusterName, MANAGED_LIFETIME_DEFAULT};
use member::setup::existing::ExistingMember;
use member::setup::init::{
    FOLDER_DEFAULT, Host, Init as InitParams, InitError, MemberFolder, MemberKind, Renew, SYSTEM_FOLDER,
    SystemInstaller, init_operator, voters_in,
};

use super::serve::store_url;
use super::service::{self, START_SERVICE};

/// The default of `--operator`.
const OPERATOR_DEFAULT: &str = "admin";

/// The default of `--listen` when no `--host` is given.
const LOOPBACK: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), api::PORT_DEFAULT);

/// Create the certificates and configuration of a new cluster.
///
/// Creates a new folder for the first member, and prints the commands to run next. With --from and
/// --node, creates the folder of another member. With --from and --operator, creates a certificate
/// for another operator. With --sidecar, creates only the cluster in PostgreSQL.
#[derive(Debug, Args)]
pub(crate) struct Init {
    /// The folder to create [default: tenure; tenure-N with --node N; tenure-N-renewed with
    /// --renew; tenure-NAME with --from and --operator NAME].
    #[arg(value_name = "DIR")]
    folder: Option<PathBuf>,
    /// A host name or address that clients use for this member. Repeat the flag or use commas for
    /// several; the first is the one shown to clients [default: the member's host in --voters,
    /// localhost, 127.0.0.1, ::1 and this machine's name].
    #[arg(long = "host", value_name = "HOST", value_delimiter = ',', value_parser = parse::host())]
    hosts: Vec<Host>,
    /// The listen address for clients [default: 127.0.0.1:7400, or 0.0.0.0:7400 with a non-local
    /// --host].
    #[arg(long, value_name = "ADDRESS:PORT", value_parser = parse::listen())]
    listen: Option<SocketAddr>,
    /// The initial voters and their peer addresses: 1=HOST:PORT,2=HOST:PORT,3=HOST:PORT. The new
    /// folder is for the first of them [default: only member 1].
    #[arg(long, value_name = "VOTERS", conflicts_with = "from", value_parser = parse::voters())]
    voters: Option<Voters>,
    /// Keep the leases in PostgreSQL: postgres://USER@HOST/DATABASE. Several servers can start
    /// from copies of the new folder, so name all of them in --host.
    #[arg(long, value_name = "URL", conflicts_with_all = ["from", "voters"])]
    store: Option<String>,
    /// Create the cluster in the database of --store or TENURE_STORE_URL, and no folder. Its servers
    /// are sidecars: see `tenure serve --app`.
    #[arg(long, conflicts_with_all = [
        "folder", "hosts", "listen", "voters", "operator", "node", "from", "system", "managed", "if_needed",
        "join", "renew", "old", "start", "cluster_name", "certificate_lifetime", "install",
    ])]
    sidecar: bool,
    /// The name in the operator's client certificate [default: admin].
    #[arg(long, value_name = "NAME", conflicts_with = "node", value_parser = parse::any_text())]
    operator: Option<String>,
    /// Create the folder for member N of an existing cluster.
    #[arg(long, value_name = "N", requires = "from", value_parser = parse::member())]
    node: Option<u64>,
    /// The folder of that cluster's first member, which has the CA keys.
    #[arg(long, value_name = "DIR")]
    from: Option<PathBuf>,
    /// With --node: the member is not an initial voter, and will join the running cluster with
    /// `tenure join`.
    #[arg(long, requires = "node", conflicts_with = "renew")]
    join: bool,
    /// With --node: renew the member's certificates for the same hosts. Afterwards, copy the files
    /// in node/ over the member's own.
    #[arg(long, requires = "node")]
    renew: bool,
    /// With --renew: the member's current node/server.crt [default: the one in --from].
    #[arg(long, requires = "renew", value_name = "CERT")]
    old: Option<PathBuf>,
    /// Set up this machine's systemd service: the configuration and certificates in /etc/tenure,
    /// and the data in /var/lib/tenure. Needs root.
    #[arg(long, conflicts_with_all = ["folder", "from"])]
    system: bool,
    /// With --system: also enable and start the service.
    #[arg(long, requires = "system")]
    start: bool,
    /// Let the members renew their own certificates, and join with an invitation. Each member then
    /// has the keys of the CAs.
    #[arg(long, requires = "hosts", conflicts_with_all = ["from", "install"])]
    managed: bool,
    /// With --managed: the name under which clients reach any member. It is a DNS record with each
    /// member's address, or a load balancer. Access files then outlast the machines.
    #[arg(long, value_name = "HOST[:PORT]", requires = "managed", conflicts_with_all = ["from", "install"],
          value_parser = parse::cluster_name())]
    cluster_name: Option<ClusterName>,
    /// If this member exists, succeed without a change, and leave stdout empty. --start still starts a
    /// stopped service.
    #[arg(long, conflicts_with_all = ["from", "install"])]
    if_needed: bool,
    /// With --managed: how long a member's certificate lasts [default: 8760h].
    #[arg(long, value_name = "TIME", requires = "managed", value_parser = parse::certificate_lifetime())]
    certificate_lifetime: Option<Duration>,
    /// With --system: install this member's folder from `tenure init`, instead of creating a
    /// cluster.
    #[arg(long, value_name = "DIR", requires = "system",
          conflicts_with_all = ["folder", "from", "hosts", "listen", "voters", "store", "operator"])]
    install: Option<PathBuf>,
}

pub(crate) fn init(args: &Init) -> Result<Exit, Failure> {
    if args.sidecar {
        return super::sidecar::init_sidecars(args.store.as_deref());
    }
    let folder = if args.system { SYSTEM_FOLDER.into() } else { args.folder(None) };
    if args.if_needed
        && let Some(member) = ExistingMember::in_folder(&folder)
    {
        return repeat(args, &member, &folder);
    }
    service::warn_of_underscores(&args.hosts);
    service::warn_of_underscores(args.cluster_name.as_slice());
    match (&args.from, args.node, &args.operator) {
        (Some(from), Some(node), _) if args.renew => renewed(args, node, from),
        (Some(from), Some(node), _) => {
            let further = if args.join { MemberKind::Joiner } else { MemberKind::New };
            // `member` reports an invalid configuration.
            let voters = voters_in(from).unwrap_or_default();
            let params = args.params(args.folder(Some(node.to_string())), voters.get(&node));
            let made = params.member(node, from, further)?;
            if params.listen != args.listen {
                say(format!("Without --host, this member serves only its own machine, at {LOOPBACK}."));
            }
            if super::destination::is_managed(from) {
                say(
                    "warning: this member will not renew its certificates. One from `tenure members invite` would.",
                );
            }
            member(&made, further)
        }
        (Some(from), None, Some(name)) => {
            let folder = args.folder(Some(name.clone()));
            init_operator(name, &folder, from)?;
            operator(&folder, name)
        }
        (Some(_), None, None) => Err(Failure::usage(
            "--from also needs --node N or --operator NAME, to say which certificate to create",
        )),
        (None, ..) if args.system => system(args),
        (None, ..) => {
            let made = args.create_cluster(folder)?;
            cluster(args, &made, &service::start_command(&made.folder, false))
        }
    }
}

fn system(args: &Init) -> Result<Exit, Failure> {
    let installer = SystemInstaller::new()?;
    if let Some(folder) = &args.install {
        installer.install(folder)?;
        if args.start {
            return service::start();
        }
        say(format!("installed {} in {SYSTEM_FOLDER}. Start the member with:", folder.display()));
        write_out(format!("  {START_SERVICE}\n").as_bytes())?;
        return Ok(Exit::Done);
    }
    let staging = tempfile::tempdir().map_err(|error| InitError::Io { path: std::env::temp_dir(), error })?;
    let made = args.create_cluster(staging.path().join(FOLDER_DEFAULT))?;
    installer.install(&made.folder)?;
    cluster(args, &MemberFolder { folder: SYSTEM_FOLDER.into(), ..made }, START_SERVICE)?;
    if args.start { service::start() } else { Ok(Exit::Done) }
}

/// `--if-needed` for a folder that has a member.
fn repeat(args: &Init, member: &ExistingMember, folder: &Path) -> Result<Exit, Failure> {
    let config = member.config();
    let mut params = InitParams { folder: folder.to_owned(), hosts: args.hosts.clone(), listen: args.listen };
    params.drop_cluster_name(args.cluster_name.as_ref(), None).map_err(Failure::usage)?;
    let store = args.store.as_deref().map(store_url).transpose()?;
    let options = [
        ("choice of --managed", args.managed == config.managed.is_some()),
        ("--cluster-name", args.cluster_name.is_none() || args.cluster_name == config.cluster_name),
        ("--host", member.has_hosts(&params.hosts)),
        ("--listen", args.listen.is_none_or(|listen| listen == config.listen)),
        ("--voters", args.voters.as_ref().is_none_or(|voters| voters.0 == config.peer_voters)),
        ("--store", store.map(|url| url.to_string()) == config.store.as_ref().map(ToString::to_string)),
        ("--certificate-lifetime", args.certificate_lifetime.is_none_or(|it| config.managed == Some(it))),
    ];
    service::check_existing(folder, &options)?;
    if args.start && !service::is_started() {
        service::start()?;
        write_out(b"started the service\n")?;
    }
    Ok(Exit::Done)
}

impl Init {
    fn create_cluster(&self, folder: PathBuf) -> Result<MemberFolder, Failure> {
        let voters = self.voters.clone().map_or_else(BTreeMap::new, |voters| voters.0);
        let mut params = self.params(folder, voters.get(&1));
        let operator = self.operator.as_deref().unwrap_or(OPERATOR_DEFAULT);
        let store = self.store.as_deref().map(store_url).transpose()?;
        if self.managed {
            if voters.keys().any(|id| *id != 1) {
                let message = "with --managed, --voters names only member 1: add the others with `tenure members invite`";
                return Err(Failure::usage(message));
            }
            let name = self.cluster_name.as_ref();
            params.drop_cluster_name(name, voters.get(&1).map(String::as_str)).map_err(Failure::usage)?;
            if let [first, _, ..] = &params.hosts[..]
                && name.is_none()
                && voters.is_empty()
                && store.is_none()
            {
                say(format!(
                    "warning: other members will connect to the first host, {first}. If that name can lead to another \
                     machine, start over, and give it as --cluster-name"
                ));
            }
            let lifetime = self.certificate_lifetime.unwrap_or(MANAGED_LIFETIME_DEFAULT);
            return Ok(params.managed_cluster(
                operator,
                store.as_ref(),
                voters.get(&1).cloned(),
                lifetime,
                name,
            )?);
        }
        if let Some(store) = &store {
            return Ok(params.cluster_in_database(operator, store)?);
        }
        Ok(params.cluster(operator, voters)?)
    }

    fn folder(&self, of: Option<String>) -> PathBuf {
        let default = || match of {
            None => FOLDER_DEFAULT.into(),
            Some(of) => format!("{FOLDER_DEFAULT}-{of}").into(),
        };
        self.folder.clone().unwrap_or_else(default)
    }

    /// `peer_address` is the member's address among the initial voters.
    fn params(&self, folder: PathBuf, peer_address: Option<&String>) -> InitParams {
        if !self.hosts.is_empty() {
            return InitParams { folder, hosts: self.hosts.clone(), listen: self.listen };
        }
        let mut hosts = hosts_default();
        if let Some(host) = peer_address.and_then(|address| Host::of_remote(address))
            && self.listen.is_none_or(|listen| !listen.ip().is_loopback())
        {
            hosts.retain(|other| *other != host);
            hosts.insert(0, host);
            return InitParams { folder, hosts, listen: self.listen };
        }
        // Listen on loopback by default, even though the default hosts include this machine's name.
        InitParams { folder, hosts, listen: self.listen.or(Some(LOOPBACK)) }
    }
}

/// The loopback names and this machine's host name.
fn hosts_default() -> Vec<Host> {
    let own = host();
    let names = ["localhost", "127.0.0.1", "::1", &own];
    let mut hosts: Vec<Host> = names.iter().filter_map(|name| name.parse().ok()).collect();
    hosts.dedup();
    hosts
}

/// Prints the next steps for a new cluster. `start` is the command that starts its first member.
fn cluster(args: &Init, made: &MemberFolder, start: &str) -> Result<Exit, Failure> {
    let start = if args.start { String::new() } else { format!("  {start}\n") };
    if args.managed {
        return managed_cluster(args, made, &start);
    }
    let contents = if args.store.is_some() {
        "the settings for all servers".to_owned()
    } else {
        format!("member {}", made.member)
    };
    let folder = made.folder.display();
    say(format!(
        "created {folder}: cluster {:032x}, {contents}, and an operator's token and certificate. The \
         keys in ca/*.key can sign any identity: keep them off the servers.",
        made.cluster
    ));
    let others: Vec<&u64> = made.voters.keys().filter(|id| **id != made.member).collect();
    if !others.is_empty() {
        say("Create a folder for each of the other voters, and copy it to that voter's machine:");
        for id in others {
            say(format!("  tenure init --node {id} --from {} --host HOST", quoted_path(&made.folder)));
        }
    }
    say(if args.system {
        "Now run these commands as root:"
    } else {
        "Now run these commands, the last two in another terminal:"
    });
    write_out(
        format!(
            "{start}  . {}\n  tenure claim db/primary --holder me\n",
            source_path(&made.folder.join("operator.env"))
        )
        .as_bytes(),
    )?;
    Ok(Exit::Done)
}

fn managed_cluster(args: &Init, made: &MemberFolder, start: &str) -> Result<Exit, Failure> {
    let place = if args.system { " as root" } else { ", the last two in another terminal" };
    say(format!(
        "created {}: cluster {:032x}, its first member, and an operator's access file. Keep the folder \
         secret: its keys can sign any identity. To add members, run these commands{place}:",
        made.folder.display(),
        made.cluster
    ));
    let operator = args.operator.as_deref().unwrap_or(OPERATOR_DEFAULT);
    let file = quoted_path(&made.folder.join(format!("operator/{operator}.json")));
    let invitees = if args.store.is_some() { "--servers 1" } else { "--voters 3" };
    write_out(
        format!("{start}  export TENURE_ACCESS_FILE={file}\n  tenure members invite {invitees}\n").as_bytes(),
    )?;
    Ok(Exit::Done)
}

fn member(made: &MemberFolder, further: MemberKind) -> Result<Exit, Failure> {
    let (folder, member) = (made.folder.display(), made.member);
    match further {
        MemberKind::New => {
            say(format!(
                "created {folder}: member {member} of cluster {:032x}. Copy it securely to that \
                 member's machine, and run there:",
                made.cluster
            ));
            write_out(
                format!("  tenure serve --config {}\n", quoted_path(&made.folder.join("tenure.toml")))
                    .as_bytes(),
            )?;
        }
        MemberKind::Joiner => {
            say(format!(
                "created {folder}: member {member}, ready to join cluster {:032x}. Copy it securely \
                 to that member's machine. Check that the other members can reach peer.listen in its \
                 tenure.toml. Run the first command against the cluster to get a join token, and the \
                 other two on the new machine:",
                made.cluster
            ));
            let config = quoted_path(&made.folder.join("tenure.toml"));
            write_out(
                format!(
                    "  tenure members invite {member}\n  tenure join --config {config} --address HOST:PORT --token TOKEN\n  tenure \
                     serve --config {config}\n"
                )
                .as_bytes(),
            )?;
        }
    }
    Ok(Exit::Done)
}

fn renewed(args: &Init, member: u64, from: &Path) -> Result<Exit, Failure> {
    let folder = args.folder(Some(format!("{member}-renewed")));
    let renew = Renew { folder: folder.clone(), member, hosts: args.hosts.clone(), old: args.old.clone() };
    let hosts: Vec<String> = renew.make(from)?.iter().map(Host::to_string).collect();
    let folder = folder.display();
    say(format!(
        "created {folder}: new certificates for member {member}, valid for {}. Copy the files in \
         {folder}/node over that member's own. It reloads them within a minute, or at once on SIGHUP.",
        hosts.join(", ")
    ));
    Ok(Exit::Done)
}

fn operator(folder: &Path, name: &str) -> Result<Exit, Failure> {
    say(format!(
        "created {}: a certificate for operator {name}. Copy it securely to the operator's machine, \
         check the paths in operator.env, and run there:",
        folder.display()
    ));
    write_out(format!("  . {}\n", source_path(&folder.join("operator.env"))).as_bytes())?;
    Ok(Exit::Done)
}
