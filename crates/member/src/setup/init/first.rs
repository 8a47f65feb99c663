//! The folder of a new cluster's first member, with the CAs and an operator.

use std::collections::BTreeMap;
use std::time::Duration;

use auth::identity::Secret;
use auth::tls::Role;
use database::Url;
use input::access::AccessFile;

use super::templates::{StartMode, TlsNames};
use super::{
    Authority, Host, Init, InitError, MemberFolder, StagedFolder, check_voter, operator_name, shell_quoted,
    write_operator,
};
use crate::config::{ClusterName, PERMIT_FILE};
use crate::store::first_start;

/// What a cluster begins with.
pub(in crate::setup) struct Founding<'a> {
    pub(in crate::setup) cluster: u128,
    /// The client CA, which also says whether certificates are managed. A restore may keep the old one.
    pub(in crate::setup) clients: Authority,
    pub(in crate::setup) mode: StartMode,
    pub(in crate::setup) names: TlsNames<'a>,
}

impl Init {
    /// Creates the first folder of a new cluster, with the CAs, member 1 and an operator. If
    /// `voters` is empty, member 1 is the only member.
    ///
    /// # Errors
    /// The options are invalid, or the file system failed. Nothing is left behind.
    pub fn cluster(&self, operator: &str, voters: BTreeMap<u64, String>) -> Result<MemberFolder, InitError> {
        check_voter(1, &voters)?;
        self.first_folder(operator, Founding::new(StartMode::With(voters), None)?, None)
    }

    /// Like [`Init::cluster`], for servers that keep their log in the database at `store`. The
    /// database is not contacted: the first server creates the schema.
    ///
    /// # Errors
    /// As [`Init::cluster`].
    pub fn cluster_in_database(&self, operator: &str, store: &Url) -> Result<MemberFolder, InitError> {
        self.first_folder(operator, Founding::new(StartMode::Database(store.expose()), None)?, Some(store))
    }

    /// Creates the first folder of a cluster whose members renew their certificates, each for
    /// `lifetime`. With Raft, `address` is the peer address, by default at the first host. The hosts
    /// must have passed [`Init::drop_cluster_name`].
    ///
    /// # Errors
    /// As [`Init::cluster`].
    pub fn managed_cluster(
        &self,
        operator: &str,
        store: Option<&Url>,
        address: Option<String>,
        lifetime: Duration,
        name: Option<&ClusterName>,
    ) -> Result<MemberFolder, InitError> {
        let mut founding = Founding::new(self.alone(store, address)?, Some(lifetime))?;
        founding.names.cluster_name = name;
        self.first_folder(operator, founding, store)
    }

    /// Removes the cluster's `name` from the hosts, because the first of them is the default peer address.
    ///
    /// # Errors
    /// No other host is left, or the name is in the peer `address`.
    pub fn drop_cluster_name(
        &mut self,
        name: Option<&ClusterName>,
        address: Option<&str>,
    ) -> Result<(), String> {
        let Some(name) = name else { return Ok(()) };
        self.hosts.retain(|host| !name.is(&host.to_string()));
        let peer = address.and_then(|address| address.rsplit_once(':'));
        if self.hosts.is_empty() || peer.is_some_and(|(host, _)| name.is(host)) {
            return Err(format!(
                "{} is the name of the whole cluster, but other members must reach this machine: give its own name",
                name.host()
            ));
        }
        Ok(())
    }

    /// How the only member of a managed cluster starts.
    pub(in crate::setup) fn alone(
        &self,
        store: Option<&Url>,
        address: Option<String>,
    ) -> Result<StartMode, InitError> {
        Ok(match store {
            Some(url) => StartMode::Database(url.expose()),
            None => StartMode::With([(1, address.unwrap_or(self.peer_address()?))].into()),
        })
    }

    fn first_folder(
        &self,
        operator: &str,
        founding: Founding<'_>,
        store: Option<&Url>,
    ) -> Result<MemberFolder, InitError> {
        let operator = operator_name(operator)?;
        let folder = StagedFolder::begin(&self.folder)?;
        if let Some(url) = store {
            folder.write(PERMIT_FILE, &first_start::permit(founding.cluster, url))?;
        }
        let made = self.found(&folder, founding, &operator, &Secret::draw())?;
        folder.commit()?;
        Ok(made)
    }

    /// Writes the CAs, member 1's files and those of the operator, whose token is `secret`.
    pub(in crate::setup) fn found(
        &self,
        folder: &StagedFolder,
        founding: Founding<'_>,
        operator: &str,
        secret: &Secret,
    ) -> Result<MemberFolder, InitError> {
        let Founding { cluster, clients, mode, names } = founding;
        let peers = Authority::new(cluster, Role::PeerCa, clients.managed)?;
        folder.write_pair("ca/client", &clients.issued())?;
        folder.write_pair("ca/peer", &peers.issued())?;
        let first = format!("{}-{}-{operator}", secret.id(), secret.hash_hex());
        let made = self.node(folder, (cluster, 1), (&clients, &peers), (mode, Some(&first)), names)?;
        if clients.managed.is_none() {
            let endpoint = shell_quoted(&made.endpoint);
            write_operator(folder, &self.folder, &clients, (operator, Some(secret)), &endpoint)?;
        }
        let port = self.listen.map_or(api::PORT_DEFAULT, |listen| listen.port());
        let named = names.cluster_name.map(|name| name.endpoint(port));
        let access = AccessFile {
            endpoints: named.into_iter().chain(self.endpoints(&made, port)).collect(),
            ca: Some(clients.issued().cert),
            namespace: None,
            token: secret.reveal(),
        };
        folder.write(&format!("operator/{operator}.json"), &access.to_json())?;
        Ok(made)
    }

    /// The endpoints of all voters, if the first serves clients at the host of its peer address. The
    /// others are assumed to do the same, at the same port.
    fn endpoints(&self, first: &MemberFolder, port: u16) -> Vec<String> {
        let hosts: Vec<Host> = first.voters.values().filter_map(|address| Host::of_remote(address)).collect();
        if hosts.first().is_none_or(|own| !self.hosts.contains(own)) {
            return vec![first.endpoint.clone()];
        }
        hosts.iter().map(|host| format!("https://{}:{port}", host.in_url())).collect()
    }
}

impl Founding<'_> {
    /// A random id, and a new client CA.
    pub(in crate::setup) fn new(mode: StartMode, managed: Option<Duration>) -> Result<Self, InitError> {
        let cluster = rand::random();
        let clients = Authority::new(cluster, Role::ClientCa, managed)?;
        Ok(Founding { cluster, clients, mode, names: TlsNames::default() })
    }
}
