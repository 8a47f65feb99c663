//! Lists and changes client tokens.
//!
//! This module never sees a secret: the client generates it and sends only its hash.

use std::sync::Arc;

use api::calls::{Call, Reply};
use api::wire::{ChangeTokens, Code, CreateToken, Problem, TokenChange, Tokens};
use auth::identity::{Caller, UsageReport, hash_of_hex};
use futures_util::future::join_all;
use lease::{Change, Credential, CredentialId, Name, Quoted, Role, SecretHash, Settings, Ttl};
use os::clock::wall_millis;
use tokio::time::{Instant, timeout_at};

use super::settings::{SettingsUpdate, show};
use crate::service::calendars::lock;
use crate::service::peer_query::PeerQuery;
use crate::service::{CallResult, RESPONSE_SLACK, Responder, Service, parse, response_timeout};

/// The longest delay after which a repeated create still counts as a retry: a few request
/// deadlines.
const ASKED_AGAIN_WITHIN_SECONDS: u64 = 300;

fn view(settings: &Settings) -> CallResult {
    CallResult::Tokens(Arc::clone(&settings.credentials))
}

/// A validated change of the credentials.
#[derive(Clone, Debug)]
pub(crate) enum CredentialChange {
    /// Create this credential.
    Put(CredentialId, Box<Credential>),
    /// Revoke a credential.
    Revoked(CredentialId),
    /// Delete a credential from the cluster with this id.
    Gone(CredentialId, u128),
    /// Install the credential from `tenure init`, unless the cluster already has one.
    First(CredentialId, Box<Credential>),
}

impl Service {
    pub(in crate::service) fn tokens(
        &self,
        credential: Option<CredentialId>,
        request: ChangeTokens,
        responder: impl Responder,
    ) {
        let deadline = match parse::deadline(request.deadline_ms) {
            Ok(deadline) => deadline,
            Err(problem) => return responder.reject(problem),
        };
        match request.change.map(|change| wanted(change, self.cluster)).transpose() {
            Ok(None) => show(&self.backend, view, deadline, responder),
            Ok(Some(wanted)) => self.change_tokens(credential, wanted, deadline, responder),
            Err(problem) => responder.reject(problem),
        }
    }

    /// Whether the first operator token is still being installed. During that time, a token that
    /// this member does not know may turn out to be valid.
    pub(crate) fn waits_for_first_token(&self) -> bool {
        lock(&self.first_token).is_some()
    }

    /// Sets or clears the pending installation of the first operator token.
    pub(crate) fn set_pending_first_token(&self, installation: Option<CredentialChange>) {
        *lock(&self.first_token) = installation;
    }

    /// Applies a change and responds with the new credentials.
    pub(crate) fn change_tokens(
        &self,
        credential: Option<CredentialId>,
        wanted: CredentialChange,
        deadline: Ttl,
        responder: impl Responder,
    ) {
        // Any other token keeps the first one out for good, so a creation must not overtake it.
        let first = lock(&self.first_token).clone().filter(|_| matches!(wanted, CredentialChange::Put(..)));
        SettingsUpdate {
            backend: Arc::clone(&self.backend),
            changes: Box::new(move |settings| {
                let Some(own) = wanted.changes(settings)? else { return Ok(None) };
                let earlier = first.as_ref().map_or(Ok(None), |first| first.changes(settings))?;
                Ok(Some([earlier.unwrap_or_default(), own].concat()))
            }),
            credential,
            view,
            deadline,
        }
        .begin(responder);
    }
}

impl CredentialChange {
    /// The settings changes needed; `None` if the change is already applied.
    fn changes(&self, settings: &Settings) -> Result<Option<Vec<Change>>, Problem> {
        let present = &settings.credentials;
        let missing = |id| {
            Problem::new(Code::NotFound, format!("there is no token {id}: `tenure token list` shows them"))
        };
        let change = match self {
            CredentialChange::Put(id, credential) => match present.get(id) {
                // This may be a retry after a lost response.
                Some(there) => match difference(there, credential) {
                    None => return Ok(None),
                    Some(what) => return Err(conflict(*id, what)),
                },
                None => {
                    let mut changes = settings.credentials_to_reclaim(wall_millis() / 1_000);
                    changes.push(creation(*id, credential));
                    return Ok(Some(changes));
                }
            },
            CredentialChange::Revoked(id) => match present.get(id).ok_or_else(|| missing(id))? {
                there if there.revoked => return Ok(None),
                there => Change::Credential(*id, Some(Credential { revoked: true, ..there.clone() })),
            },
            CredentialChange::Gone(id, cluster) => {
                present.get(id).ok_or_else(|| missing(id))?;
                // Without tokens and without a record of the first one, a member would install that
                // token from its configuration again, even if it was revoked.
                let is_last = present.iter().all(|(other, it)| other == id || it.audience != *cluster);
                if is_last && settings.first_tokens.is_empty() {
                    let message = format!(
                        "{id} is the cluster's last token, and forgetting it would reinstall the \
                         first token: revoke it instead, or create another token first"
                    );
                    return Err(Problem::new(Code::BadRequest, message).in_field("id"));
                }
                Change::Credential(*id, None)
            }
            CredentialChange::First(id, credential) => {
                return Ok(first_token_changes(settings, *id, credential));
            }
        };
        Ok(Some(vec![change]))
    }
}

fn creation(id: CredentialId, credential: &Credential) -> Change {
    Change::Credential(id, Some(credential.clone()))
}

/// Installs the first token, unless an operator may have revoked it or replaced it with other tokens.
/// Records it in either case, because a restore deletes those other tokens.
fn first_token_changes(
    settings: &Settings,
    id: CredentialId,
    credential: &Credential,
) -> Option<Vec<Change>> {
    if settings.first_tokens.contains(&id) {
        return None;
    }
    let present = &settings.credentials;
    let mut changes = Vec::new();
    if !present.contains_key(&id) && present.values().all(|it| it.audience != credential.audience) {
        changes.push(creation(id, credential));
    }
    changes.push(Change::FirstToken(id));
    Some(changes)
}

/// The first field in which the stored credential differs from the requested one, or `None` if the
/// request is a retry. The expiry is computed from the time of the request, so it may be slightly
/// later in a retry.
fn difference(there: &Credential, request: &Credential) -> Option<&'static str> {
    let same_end = match (there.expires, request.expires) {
        (Some(there), Some(request)) => there.abs_diff(request) <= ASKED_AGAIN_WITHIN_SECONDS,
        (there, request) => there == request,
    };
    [
        (there.hash == request.hash, "another secret"),
        (!there.revoked, "a secret that was revoked"),
        (there.role == request.role, "another role"),
        (there.principal == request.principal, "another principal"),
        (there.namespace == request.namespace, "another namespace"),
        (there.lease == request.lease && there.leases == request.leases, "another lease"),
        (there.claims_per_second == request.claims_per_second, "another claims_per_second"),
        (same_end, "another expiry"),
    ]
    .into_iter()
    .find_map(|(is_same, what)| (!is_same).then_some(what))
}

fn conflict(id: CredentialId, what: &str) -> Problem {
    let message = format!(
        "token {id} already exists, with {what}. Nothing was changed; generate another token, or \
         forget the existing one first"
    );
    Problem::new(Code::Conflict, message).in_field("id")
}

fn wanted(change: TokenChange, audience: u128) -> Result<CredentialChange, Problem> {
    Ok(match change {
        TokenChange::Create(create) => {
            let id = id(&create.id)?;
            let role = Role::parse(&create.role).ok_or_else(|| {
                let roles = Role::KNOWN.iter().map(|role| role.as_str()).collect::<Vec<_>>().join(", ");
                let message = format!("there is no role {}: give one of {roles}", Quoted(&create.role));
                Problem::new(Code::BadRequest, message).in_field("role")
            })?;
            let now_ms = wall_millis();
            let (lease, leases) = leases(&create, role)?;
            let credential = Credential {
                hash: hash(&create.hash)?,
                principal: parse::holder_in("principal", &create.principal)?,
                role,
                namespace: create.namespace.as_deref().map(parse::namespace).transpose()?,
                lease,
                leases,
                audience,
                created_ms: Some(now_ms),
                expires: create
                    .valid_for_ms
                    .map(|valid| (now_ms / 1_000).saturating_add(valid.div_ceil(1_000))),
                revoked: false,
                claims_per_second: create.claims_per_second,
            };
            CredentialChange::Put(id, Box::new(credential))
        }
        TokenChange::Revoke { id: of } => CredentialChange::Revoked(id(&of)?),
        TokenChange::Forget { id: of } => CredentialChange::Gone(id(&of)?, audience),
    })
}

/// The credential's fields `lease` and `leases`. For an app, `lease` counts as one of `leases`.
fn leases(create: &CreateToken, role: Role) -> Result<(Option<Name>, Vec<Name>), Problem> {
    let mut lease = create.lease.as_deref().map(parse::name).transpose()?;
    let mut leases = Vec::from_iter(lease.take_if(|_| role == Role::App));
    for text in create.leases.iter().flatten() {
        leases.push(parse::name(text).map_err(|problem| problem.in_field("leases"))?);
    }
    let (field, roots) = if role == Role::App && leases.is_empty() {
        let own = parse::name(&create.principal).map_err(|problem| problem.in_field("principal"))?;
        ("principal", vec![own])
    } else {
        ("leases", leases.clone())
    };
    if let Some(root) = roots.iter().find(|root| root.as_str().ends_with(['/', '*'])) {
        let message = format!(
            "{} would not cover the names that start with it: give a name without a final / or *, such as \
             billing for billing/leader",
            Quoted(root.as_str())
        );
        return Err(Problem::new(Code::BadRequest, message).in_field(field));
    }
    Ok((lease, leases))
}

fn id(text: &str) -> Result<CredentialId, Problem> {
    let digits = (text.len() == 16).then(|| u64::from_str_radix(text, 16).ok()).flatten();
    digits.map(CredentialId).ok_or_else(|| {
        let message = format!(
            "id {} is not a token id: use the 16 hexadecimal digits that `tenure token list` shows",
            Quoted(text)
        );
        Problem::new(Code::BadRequest, message).in_field("id")
    })
}

fn hash(text: &str) -> Result<SecretHash, Problem> {
    // The error must not quote the text, which could be the secret sent by mistake.
    let wrong = || {
        Problem::new(Code::BadRequest, "hash is not the SHA-256 of a secret: give 64 hexadecimal digits")
            .in_field("hash")
    };
    hash_of_hex(text).ok_or_else(wrong)
}

impl Service {
    /// Lists the tokens. A member that does not respond within the deadline does not fail the call.
    pub(crate) async fn list_tokens(&self, caller: &Arc<Caller>, deadline_ms: Option<u64>) -> Reply {
        let call = Call::Tokens(ChangeTokens { change: None, deadline_ms });
        let deadline = Instant::now() + response_timeout(&call) - RESPONSE_SLACK;
        let mut reply = self.execute(caller, call).await;
        if let Reply::Tokens(tokens) = &mut reply {
            add_usage(tokens, &self.access_control.token_usage.report());
            for (member, report) in self.usage_of_others(deadline).await {
                match report {
                    Some(report) => add_usage(tokens, &report),
                    None => tokens.silent_members.push(member.to_string()),
                }
            }
        }
        reply
    }

    async fn usage_of_others(&self, deadline: Instant) -> Vec<(u64, Option<UsageReport>)> {
        let members = self.backend.members().into_iter().map(|view| view.id);
        let others = members.filter(|id| *id != self.welcome.member);
        let Some(_permit) = self.peers.overviews.enter() else {
            return others.map(|id| (id, None)).collect();
        };
        join_all(others.map(|id| async move {
            let report = timeout_at(deadline, self.peers.query(id, &PeerQuery::TokenUsage)).await;
            (id, report.ok().and_then(Result::ok))
        }))
        .await
    }
}

fn add_usage(tokens: &mut Tokens, report: &UsageReport) {
    for token in &mut tokens.tokens {
        if let Some(usage) = report.get(&token.id) {
            token.open = Some(usage.open + token.open.unwrap_or(0));
            token.idle_ms = Some(usage.idle_ms.min(token.idle_ms.unwrap_or(u64::MAX)));
        }
    }
}

#[cfg(test)]
mod tests {
    use member::config::{Config, Flags};
    use member::store::Store;

    use super::*;

    fn creation_of(id: u64) -> CredentialChange {
        let create = CreateToken {
            id: CredentialId(id).to_string(),
            hash: "f".repeat(64),
            principal: "new".to_owned(),
            role: "reader".to_owned(),
            ..CreateToken::default()
        };
        wanted(TokenChange::Create(create), 7).unwrap()
    }

    #[test]
    fn early_creation_also_installs_the_first_token() {
        let folder = support::folder_in_memory();
        let flags = Flags { dev: true, data: Some(folder.path().join("data")), ..Flags::default() };
        let (store, _) = Store::open(&Config::load(&flags).unwrap(), None).unwrap();
        let service = Service::new(Arc::new(store.replica.handle()), 7, 1);
        support::until("the member serves", || service.status().serving);
        let CredentialChange::Put(id, first) = creation_of(1) else { unreachable!() };
        service.set_pending_first_token(Some(CredentialChange::First(id, first)));

        let (sender, done) = tokio::sync::oneshot::channel();
        service.change_tokens(None, creation_of(2), lease::DEADLINE_DEFAULT, sender);

        let CallResult::Tokens(tokens) = done.blocking_recv().unwrap() else { panic!("refused") };
        assert_eq!(Vec::from_iter(tokens.keys().map(|id| id.0)), [1, 2]);
    }

    #[test]
    fn new_token_makes_room_among_expired_ones() {
        let put = creation_of(u64::MAX);
        let CredentialChange::Put(id, new) = &put else { panic!("{put:?}") };
        let expired = |at| (CredentialId(at), Credential { expires: Some(at), ..Credential::clone(new) });
        let credentials = Arc::new((0..lease::CREDENTIALS_MAX as u64).map(expired).collect());
        let settings = Settings { credentials, ..Settings::default() };
        let changes = put.changes(&settings).unwrap().unwrap();
        assert_eq!(changes.first(), Some(&Change::Credential(CredentialId(0), None)));
        assert_eq!(changes.last(), Some(&creation(*id, new)));
    }
}
