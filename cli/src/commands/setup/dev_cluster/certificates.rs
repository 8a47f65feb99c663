//! Certificates for `dev-cluster --tls`. Each member gets a folder with the layout of
//! `tenure init`. The first folder also has the operator's credentials.
//!
//! ```text
//!   DIR/tls/1/   ca/client.crt  node/server.crt  node/peer.crt  operator/admin.crt  operator.env
//!   DIR/tls/2/   ca/client.crt  node/server.crt  node/peer.crt
//! ```

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use command::exit::Failure;
use member::setup::init::{Host, Init, MemberKind};
use tenure_client::{ClientCertFiles, Tls, TlsFiles};

use super::ports::Member;

/// The subfolder for certificates.
const FOLDER: &str = "tls";
/// The operator's name.
const OPERATOR: &str = "admin";
/// The host names in each server certificate.
const HOSTS: [&str; 2] = ["127.0.0.1", "localhost"];

/// Creates the certificates of all members, and returns the cluster id in them.
pub(super) fn make(folder: &Path, members: &[Member]) -> Result<String, Failure> {
    let tls = folder.join(FOLDER);
    std::fs::create_dir_all(&tls)
        .map_err(|error| Failure::unavailable(format!("{}: {error}", tls.display())))?;
    let making = |member: &Member| Init {
        folder: member_folder(folder, member.id),
        hosts: HOSTS.iter().filter_map(|host| host.parse::<Host>().ok()).collect(),
        listen: Some(member.clients),
    };
    let voters = members.iter().filter(|member| !member.observer);
    let voters: BTreeMap<u64, String> = voters.map(|member| (member.id, member.peers.to_string())).collect();
    let Some((first, others)) = members.split_first() else {
        return Err(Failure::usage("a cluster needs at least one member"));
    };
    let made = making(first).cluster(OPERATOR, voters)?;
    for member in others {
        let further = if member.observer { MemberKind::Joiner } else { MemberKind::New };
        making(member).member(member.id, &member_folder(folder, first.id), further)?;
    }
    Ok(format!("{:032x}", made.cluster))
}

/// A member's TLS settings as TOML. Paths are relative to the cluster's folder.
pub(super) fn settings(folder: &Path, member: Member) -> String {
    let first = member_folder(folder, 1).join("tenure.toml");
    let first = std::fs::read_to_string(first).unwrap_or_default();
    // Accept the operator's token too. Folders from older versions have none.
    let token = first.lines().find_map(|line| line.strip_prefix("first_token = "));
    let token = token.map_or(String::new(), |token| format!("auth.first_token = {token}\n"));
    let member_folder = member_folder(Path::new(""), member.id);
    let member_folder = member_folder.display();
    format!(
        "tls.cert = \"{member_folder}/node/server.crt\"\ntls.key = \"{member_folder}/node/server.key\"\ntls.client_ca = \"{member_folder}/ca/client.crt\"\n\
         peer.tls.cert = \"{member_folder}/node/peer.crt\"\npeer.tls.key = \"{member_folder}/node/peer.key\"\npeer.tls.ca = \"{member_folder}/ca/peer.crt\"\n{token}"
    )
}

/// The operator's TLS configuration.
pub(super) fn operator(folder: &Path) -> Result<Tls, Failure> {
    let member_folder = member_folder(folder, 1);
    let own = |end: &str| member_folder.join("operator").join(format!("{OPERATOR}.{end}"));
    let own = ClientCertFiles { cert: own("crt"), key: own("key") };
    Tls::load(TlsFiles { ca: client_ca(folder), own: Some(own) })
        .map_err(|error| Failure::usage(error.to_string()))
}

/// The CA of the client ports.
pub(super) fn client_ca(folder: &Path) -> PathBuf {
    member_folder(folder, 1).join("ca/client.crt")
}

/// The file that a shell sources to act as the operator.
pub(super) fn environment(folder: &Path) -> PathBuf {
    member_folder(folder, 1).join("operator.env")
}

fn member_folder(folder: &Path, member: u64) -> PathBuf {
    folder.join(FOLDER).join(member.to_string())
}
