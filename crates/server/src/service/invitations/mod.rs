//! Secret invitations (docs/internals/adr/0034).
//!
//! ```text
//! operator: create ─▶ joiner: spend a use ─▶ add an observer ─▶ leader: promote ─▶ delete
//! ```
//!
//! Each step is logged, and can be repeated after a failure or a change of leader.

mod rules;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use api::wire::{Code, InvitationChange, InvitationView, Invitees, Problem};
use auth::identity::{
    AuditOutcome, CallPermit, Caller, Operation, Principal, Scope, Secret, Source, hash_of_hex,
};
use lease::{
    Change, CredentialId, DEADLINE_DEFAULT, Invitation, InvitationPurpose, JOIN_TOKEN_LIFE_MAX, Settings,
};
use os::clock::wall_millis;
use replica::{MemberChange, MemberView, is_address};
use tokio::sync::oneshot;

use super::replies::responses::member_change_failed;
use super::{Service, unanswered};
use rules::{Roster, UNKNOWN};

pub(crate) use rules::Applicant;

/// The pause between the leader's attempts to promote observers.
const PAUSE: Duration = Duration::from_millis(500);

/// The calls of one member on the cluster's invitations.
#[derive(Clone)]
pub(crate) struct InvitationService {
    pub(crate) service: Arc<Service>,
    pub(crate) uses_raft: bool,
}

fn refused(why: impl Into<String>) -> Problem {
    Problem::new(Code::Members, why)
}

fn invalid(field: &str, expected: &str) -> Problem {
    Problem::new(Code::BadRequest, format!("{field} is invalid: give {expected}")).in_field(field)
}

fn parse_id(text: &str) -> Result<CredentialId, Problem> {
    let id = u64::from_str_radix(text, 16).ok().filter(|_| text.len() == 16);
    id.map(CredentialId).ok_or_else(|| invalid("id", "16 hexadecimal digits"))
}

impl InvitationService {
    /// The invitations in the local state.
    fn stored(&self) -> BTreeMap<CredentialId, Invitation> {
        let mut all = BTreeMap::new();
        self.service.backend.peek(&mut |table, _| all.clone_from(&table.settings().invitations));
        all
    }

    /// Lists the invitations in the local state.
    pub(crate) fn list(&self) -> Vec<InvitationView> {
        let view = |(id, it): (CredentialId, Invitation)| InvitationView {
            id: id.to_string(),
            invitees: match it.purpose {
                InvitationPurpose::Servers => {
                    Invitees::Servers(it.uses_left.saturating_add(it.joiners.len() as u8))
                }
                InvitationPurpose::Voters(count) => Invitees::Voters(count),
                InvitationPurpose::Replace(old) => Invitees::Replace(old),
            },
            uses_left: it.uses_left,
            expires_in_ms: it.expires.saturating_mul(1_000).saturating_sub(wall_millis()),
        };
        self.stored().into_iter().map(view).collect()
    }

    /// Applies an operator's change. `credential` is the operator's token.
    pub(crate) async fn change(
        &self,
        credential: Option<CredentialId>,
        change: InvitationChange,
    ) -> Result<(), Problem> {
        let (id, hash, invitees, valid_for_ms) = match change {
            InvitationChange::Revoke { id } => return self.delete(credential, parse_id(&id)?).await,
            InvitationChange::Create { id, hash, invitees, valid_for_ms } => {
                (parse_id(&id)?, hash, invitees, valid_for_ms)
            }
        };
        let hash = hash_of_hex(&hash).ok_or_else(|| invalid("hash", "64 lowercase hexadecimal digits"))?;
        if !(1_000..=JOIN_TOKEN_LIFE_MAX.as_millis()).contains(&valid_for_ms) {
            return Err(invalid(
                "valid_for_ms",
                &format!("1000 to {}, not {valid_for_ms}", JOIN_TOKEN_LIFE_MAX.as_millis()),
            ));
        }
        let roster = self.roster().await?;
        let draft = roster.draft(invitees, hash, valid_for_ms / 1_000).map_err(refused)?;
        self.update(credential, move |settings| match settings.invitations.get(&id) {
            Some(stored) if stored.hash == hash => Ok(Vec::new()),
            Some(_) => Err(format!("another invitation has the id {id}: choose a random one")),
            None => Ok(roster.store(settings, id, Invitation { creator: credential, ..draft.clone() })),
        })
        .await
    }

    /// Whether the cluster stores an invitation with this secret.
    ///
    /// # Errors
    /// `unauthenticated` if it does not.
    pub(crate) async fn authenticate(&self, secret: &Secret) -> Result<(), Problem> {
        self.service.barrier().await?;
        let is_known = self.stored().get(&secret.id()).is_some_and(|it| secret.is_of(&it.hash));
        if is_known { Ok(()) } else { Err(Problem::new(Code::Unauthenticated, UNKNOWN)) }
    }

    /// Spends a use of the applicant's invitation, adds the member, and returns its id.
    pub(crate) async fn admit(&self, applicant: Applicant) -> Result<u64, Problem> {
        let Applicant { secret, key, address } = applicant.clone();
        if !is_address(&address) {
            return Err(invalid("address", "HOST:PORT"));
        }
        let roster = self.roster().await?;
        self.update(None, move |settings| roster.spend(settings, &applicant).map(Vec::from_iter)).await?;
        // The invitation may have been revoked since.
        let invitation = self.stored().remove(&secret.id()).ok_or_else(|| refused(UNKNOWN))?;
        let id = invitation.joiners.iter().find(|it| it.key == key).ok_or_else(|| refused(UNKNOWN))?.member;
        let change = match invitation.purpose {
            _ if !self.uses_raft => return Ok(id),
            InvitationPurpose::Replace(old) => {
                MemberChange::AddSuccessor { id, address: address.clone(), old }
            }
            _ => MemberChange::Add { id, address: address.clone() },
        };
        let members = self.change_members(change).await?;
        // Raft keeps the first of two concurrent additions of an id, and reports success for both.
        if members.iter().any(|member| member.id == id && member.address != address) {
            return Err(refused(format!(
                "another member has just taken the id {id}: create another invitation"
            )));
        }
        Ok(id)
    }

    /// Starts the audit entry of a change that an invitation has authorized.
    pub(crate) fn audit_permit(&self, id: CredentialId, peer: Option<SocketAddr>) -> CallPermit {
        // Only the audit log sees this principal.
        let principal = Principal::certified(lease::Role::Operator, None, "invitation", 0);
        let caller = Caller::new(Arc::new(Principal { source: Source::Token(id), ..principal }), peer);
        let audit_entry =
            self.service.access_control.audit_entry(&caller, Operation::ChangeMembers, Scope::Cluster);
        CallPermit { audit_entry, ..CallPermit::default() }
    }

    /// While this member leads, promotes invited members, and deletes finished invitations.
    pub(crate) async fn pursue(self) {
        while !self.service.is_stopping() {
            os::upkeep::due().await;
            if !self.stored().is_empty() && self.service.status().leads {
                if let Err(why) = self.advance().await {
                    tracing::debug!(%why, "the invitations have to wait");
                }
                tokio::time::sleep(PAUSE).await;
            }
        }
    }

    async fn advance(&self) -> Result<(), Problem> {
        let roster = self.roster().await?;
        for (id, invitation) in self.stored() {
            if roster.is_finished(&invitation) {
                self.delete(None, id).await?;
            } else if let Some(change) = roster.next_change(&invitation) {
                match self.change_members(change.clone()).await {
                    Ok(_) => {
                        self.audit_permit(id, None)
                            .about(format!("{change:?}"))
                            .finish(AuditOutcome::Effective("done"), None);
                        tracing::info!(invitation = %id, ?change, "changed the members for an invitation");
                        // The roster is out of date now.
                        break;
                    }
                    Err(why) => tracing::debug!(invitation = %id, ?change, %why, "the change has to wait"),
                }
            }
        }
        Ok(())
    }

    async fn delete(&self, credential: Option<CredentialId>, id: CredentialId) -> Result<(), Problem> {
        let change =
            move |settings: &Settings| settings.invitations.get(&id).map(|_| Change::Invitation(id, None));
        self.update(credential, move |settings| Ok(Vec::from_iter(change(settings)))).await
    }

    async fn roster(&self) -> Result<Roster, Problem> {
        let mut members = Vec::new();
        if self.uses_raft {
            members = self.change_members(MemberChange::List).await?;
            // The local state then knows every removal that the leader's list reflects.
            self.service.barrier().await?;
        }
        Ok(Roster { members, removed: self.service.backend.removed(), now: wall_millis() / 1_000 })
    }

    async fn change_members(&self, change: MemberChange) -> Result<Vec<MemberView>, Problem> {
        let (sender, result) = oneshot::channel();
        self.service.backend.change_members(
            None,
            change,
            DEADLINE_DEFAULT,
            Box::new(|it| drop(sender.send(it))),
        );
        result.await.map_err(|_| unanswered(true))?.map_err(|error| {
            // Machines often join at the same time.
            if error.is_busy() {
                return Problem::new(Code::Overloaded, error.to_string()).retry_after_ms(500);
            }
            member_change_failed(error, rand::random())
        })
    }

    /// Applies the changes that `plan` derives from the current settings. The local state then has them.
    async fn update(
        &self,
        credential: Option<CredentialId>,
        plan: impl Fn(&Settings) -> Result<Vec<Change>, String> + Send + Sync + 'static,
    ) -> Result<(), Problem> {
        let changes = move |settings: &Settings| {
            Ok(Some(plan(settings).map_err(refused)?).filter(|changes| !changes.is_empty()))
        };
        self.service.change_settings(credential, Box::new(changes)).await
    }
}
