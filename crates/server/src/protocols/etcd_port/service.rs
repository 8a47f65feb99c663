//! Implements [`etcd::Service`] with the member's credentials, rights and replica.

use std::sync::Arc;

use auth::identity::{AccessDenied, AuthFailure, Caller, Operation, Scope, Source};
use axum::http::request::Parts;
use etcd::{AccessError, Contact, Member, Right, Write};
use input::spelling::composed;
use lease::{Holder, Namespace, Quoted, RETRY_AFTER_MIN};
use member::connection_limit::Permit;
use replica::shares::Account;
use replica::{Answer, Handle, Unavailable};
use tokio::sync::oneshot;

use super::client_urls::ClientUrls;
use super::health::HealthNotices;
use crate::protocols::authentication::{AuthError, ConnectionInfo, principal_of};
use crate::protocols::http::health::why_not;
use crate::service::{Monitor, Service};

/// The namespace of a caller that cannot state one: it has no credential, or only a certificate
/// without a namespace.
const NAMESPACE_DEFAULT: &str = "etcd";
const OVERLOADED: AccessError =
    AccessError::Unavailable(Unavailable::Overloaded { retry_after: RETRY_AFTER_MIN });

/// The member, as etcd's API sees it.
pub(super) struct EtcdService {
    service: Arc<Service>,
    monitor: Arc<Monitor>,
    handle: Handle,
    notices: HealthNotices,
    urls: ClientUrls,
}

/// An authenticated client of the etcd port.
#[derive(Clone)]
pub(super) struct EtcdCaller {
    caller: Arc<Caller>,
    namespace: Namespace,
    holder: Holder,
}

impl etcd::Caller for EtcdCaller {
    fn namespace(&self) -> &Namespace {
        &self.namespace
    }

    fn must_state_keyspace(&self) -> bool {
        let principal = &self.caller.principal;
        principal.namespace.is_none()
            && !matches!(principal.source, Source::Certificate { .. } | Source::Unasked)
    }

    fn holder(&self) -> &Holder {
        &self.holder
    }

    fn account(&self) -> Option<&Arc<Account>> {
        self.caller.account.as_ref()
    }
}

impl EtcdCaller {
    /// `None` if the principal's names are not valid for a lease.
    fn new(caller: Caller) -> Option<EtcdCaller> {
        let principal = &caller.principal;
        let namespace = Namespace::parse(principal.namespace.as_deref().unwrap_or(NAMESPACE_DEFAULT)).ok()?;
        let holder = match (principal.source, caller.peer) {
            (Source::Unasked, Some(peer)) => Holder::parse(&peer.ip().to_canonical().to_string()),
            _ => Holder::parse(&principal.name),
        };
        Some(EtcdCaller { namespace, holder: holder.ok()?, caller: Arc::new(caller) })
    }
}

impl EtcdService {
    pub(super) fn new(
        service: Arc<Service>,
        monitor: Arc<Monitor>,
        handle: Handle,
        notices: HealthNotices,
        urls: ClientUrls,
    ) -> EtcdService {
        EtcdService { service, monitor, handle, notices, urls }
    }
}

impl etcd::Service for EtcdService {
    type Caller = EtcdCaller;

    fn handle(&self) -> &Handle {
        &self.handle
    }

    fn authenticates(&self) -> bool {
        !self.service.access_control.is_open()
    }

    async fn authenticate(&self, request: &Parts, token: Option<&str>) -> Result<EtcdCaller, AccessError> {
        let (access, connection) = (&self.service.access_control, request.extensions.get::<ConnectionInfo>());
        let peer = connection.map(|connection| connection.peer);
        let presented = connection.and_then(|connection| connection.presented.as_deref());
        let caller = match principal_of(&self.service, token, peer, presented).await {
            Ok(principal) => access.admit(principal, peer),
            Err(AuthError::Unknown(why)) => {
                let is_missing = matches!(why, AuthFailure::Nothing | AuthFailure::Nameless)
                    || (token.is_none() && matches!(why, AuthFailure::Unbound(_)));
                access.audit_auth_failure(peer, why);
                return Err(if is_missing { AccessError::Missing } else { AccessError::Invalid });
            }
            Err(AuthError::TooMany(_)) => return Err(OVERLOADED),
            Err(AuthError::NotYet) => return Err(AccessError::Unavailable(Unavailable::NoLeader)),
        };
        // This second check registers the credential's expiry with the cache.
        if !access.is_authenticated(&caller) {
            return Err(AccessError::Invalid);
        }
        if let Some(permit) = request.extensions.get::<Arc<Permit>>() {
            permit.assign(&caller).map_err(|_| OVERLOADED)?;
        }
        EtcdCaller::new(caller).ok_or(AccessError::Denied)
    }

    fn select_keyspace(&self, caller: EtcdCaller, keyspace: &str) -> Result<EtcdCaller, AccessError> {
        let invalid = |why: String| {
            AccessError::InvalidKeyspace(format!("the NAME in the user name keyspace=NAME is invalid: {why}"))
        };
        input::variables::check_namespace(keyspace).map_err(invalid)?;
        let namespace = Namespace::parse(&composed(keyspace)).map_err(|why| invalid(why.to_string()))?;
        let caller = EtcdCaller { namespace, ..caller };
        let stated = caller.namespace.as_str();
        if let Some(own) = caller.caller.principal.namespace.as_deref().filter(|own| *own != stated) {
            // This audits the denial.
            drop(self.authorize(&caller, Right::ReadKeys));
            return Err(AccessError::OtherKeyspace(format!(
                "the user name states the keyspace {}, but the token belongs to the namespace {}; use a \
                 token of the stated namespace",
                Quoted(stated),
                Quoted(own)
            )));
        }
        Ok(caller)
    }

    fn authorize(&self, caller: &EtcdCaller, right: Right) -> Result<(), AccessError> {
        let operation = match right {
            Right::ReadKeys => Operation::ReadKeys,
            Right::WriteKeys => Operation::WriteKeys,
        };
        let scope = Scope::Namespace(Some(caller.namespace.as_str()));
        self.service.access_control.check(&caller.caller, operation, scope).map_err(access_error)?;
        // A write is counted when it is proposed.
        if operation == Operation::ReadKeys {
            caller.caller.record_call(operation, scope);
        }
        Ok(())
    }

    fn propose(
        &self,
        caller: &EtcdCaller,
        write: Write,
    ) -> impl Future<Output = Result<Answer, AccessError>> + Send + 'static + use<> {
        let (sender, answer) = oneshot::channel();
        let proposed = self.service.propose_for_etcd(&caller.caller, &caller.namespace, write, sender);
        async move {
            proposed.map_err(access_error)?;
            Ok(answer.await.unwrap_or(Answer::Unknown))
        }
    }

    fn interrupted(
        &self,
        caller: &EtcdCaller,
        tolerated: Contact,
    ) -> impl Future<Output = AccessError> + Send + 'static + use<> {
        let (access, caller) = (Arc::clone(&self.service.access_control), Arc::clone(&caller.caller));
        let notice = self.notices.next(tolerated);
        async move {
            tokio::select! {
                () = access.credential_ended(&caller) => AccessError::Invalid,
                why = notice => AccessError::Unavailable(why),
            }
        }
    }

    fn stopping(&self) -> impl Future<Output = ()> + Send + 'static + use<> {
        self.notices.stopping()
    }

    fn contact(&self) -> Contact {
        self.notices.contact()
    }

    fn identity(&self) -> (u64, u64) {
        let (cluster, member) = self.service.identity();
        (cluster as u64, member)
    }

    fn members(&self, request: &Parts) -> Vec<Member> {
        self.urls.members(self.service.identity().1, &self.handle.members(), request)
    }

    fn is_ready(&self) -> bool {
        why_not(&self.service, &self.service.status()).is_none() && self.monitor.expired_port().is_none()
    }

    fn count_call(&self, method: &'static str, code: i32) {
        self.service.requests.count_etcd_call(method, code);
    }
}

fn access_error(why: AccessDenied) -> AccessError {
    match why {
        AccessDenied::Ended(_) => AccessError::Invalid,
        AccessDenied::Denied(_) => AccessError::Denied,
        AccessDenied::RateExceeded(_) | AccessDenied::InflightQuotaExceeded(_) => OVERLOADED,
    }
}
