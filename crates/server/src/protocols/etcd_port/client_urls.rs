//! The client URLs in etcd's member list. Members do not know each other's etcd ports, so the URLs
//! are configured, or derived from the peer addresses.

use std::net::SocketAddr;

use axum::http::header;
use axum::http::request::Parts;
use axum::http::uri::Authority;
use etcd::Member;
use replica::MemberView;

/// What the URLs are made from.
pub(super) struct ClientUrls {
    /// `etcd.client_urls`.
    pub(super) configured: Vec<String>,
    /// The address of this member's etcd port.
    pub(super) address: SocketAddr,
    pub(super) has_tls: bool,
}

impl ClientUrls {
    /// The member list of member `own`, which knows of the members `views`.
    pub(super) fn members(&self, own: u64, views: &[MemberView], request: &Parts) -> Vec<Member> {
        let mut members: Vec<Member> = views
            .iter()
            .map(|view| Member { id: view.id, client_urls: self.derived(view), is_voter: view.is_voter })
            .collect();
        // A member that has applied no entry yet knows no members, not even itself.
        if members.iter().all(|member| member.id != own) {
            members.push(Member { id: own, client_urls: Vec::new(), is_voter: true });
        }
        let is_alone = members.len() == 1;
        for (position, member) in members.iter_mut().enumerate() {
            if !self.configured.is_empty() {
                member.client_urls = if position == 0 { self.configured.clone() } else { Vec::new() };
            } else if member.id == own && (is_alone || member.client_urls.is_empty()) {
                // A single member's peer address is often missing, or on loopback.
                member.client_urls = vec![self.requested(request)];
            }
        }
        members
    }

    /// The member's peer host with this member's etcd port.
    fn derived(&self, view: &MemberView) -> Vec<String> {
        let Some((host, _)) = view.address.rsplit_once(':') else { return Vec::new() };
        vec![format!("{}://{host}:{}", self.scheme(), self.address.port())]
    }

    /// The URL under which the client reached this member.
    fn requested(&self, request: &Parts) -> String {
        let host = || request.headers.get(header::HOST)?.to_str().ok()?.parse::<Authority>().ok();
        match request.uri.authority().cloned().or_else(host).filter(|it| it.port().is_some()) {
            Some(authority) => format!("{}://{authority}", self.scheme()),
            None => format!("{}://{}", self.scheme(), self.address),
        }
    }

    fn scheme(&self) -> &'static str {
        if self.has_tls { "https" } else { "http" }
    }
}
