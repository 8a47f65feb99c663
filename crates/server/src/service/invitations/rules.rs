//! Decides whom an invitation admits, and what the leader does for it. This module is pure.

use api::wire::Invitees;
use auth::identity::Secret;
use lease::InvitationPurpose::{Replace, Servers, Voters};
use lease::{Change, CredentialId, Invitation, Joiner, SecretHash, Settings};
use replica::{MEMBERS_MAX, MemberChange, MemberView, VOTERS_MAX, is_address};

/// The members at one time.
pub(super) struct Roster {
    /// Empty with the PostgreSQL store, whose servers need no membership change.
    pub(super) members: Vec<MemberView>,
    pub(super) removed: Vec<u64>,
    /// The wall clock, in Unix seconds.
    pub(super) now: u64,
}

/// A machine that asks to join, and has proved that it has its key.
#[derive(Clone)]
pub(crate) struct Applicant {
    pub(crate) secret: Secret,
    pub(crate) key: [u8; 32],
    /// Its peer address.
    pub(crate) address: String,
}

/// Used invitations are deleted, so a member cannot tell these cases apart.
pub(super) const UNKNOWN: &str = "the invitation was used, revoked or replaced, or has expired: create another with \
     `tenure members invite`";

impl Roster {
    fn voters(&self) -> usize {
        self.members.iter().filter(|member| member.is_voter).count()
    }

    fn member(&self, id: u64) -> Option<&MemberView> {
        self.members.iter().find(|member| member.id == id)
    }

    fn observer(&self, joiner: &Joiner) -> Option<&MemberView> {
        self.member(joiner.member).filter(|member| !member.is_voter)
    }

    /// An expiry far in the future comes from a wrong clock, and must not keep a secret valid for years.
    fn has_expired(&self, invitation: &Invitation) -> bool {
        let left_max = 2 * lease::JOIN_TOKEN_LIFE_MAX.as_millis() / 1_000;
        !(1..=left_max).contains(&invitation.expires.saturating_sub(self.now))
    }

    /// A new invitation, if its purpose can be reached.
    pub(super) fn draft(
        &self,
        invitees: Invitees,
        hash: SecretHash,
        seconds: u64,
    ) -> Result<Invitation, String> {
        if let Some(MemberView { id, .. }) = self.members.iter().find(|member| !is_address(&member.address)) {
            return Err(format!(
                "member {id} has no peer address: check that it has peer.listen, and run `tenure members \
                 set-address {id} HOST:PORT`"
            ));
        }
        let voters = self.voters() as u8;
        let (purpose, uses_left) = match invitees {
            Invitees::Servers(count) if (1..MEMBERS_MAX).contains(&count.into()) => Ok((Servers, count)),
            Invitees::Servers(count) => Err(format!("invite 1 to {} servers, not {count}", MEMBERS_MAX - 1)),
            _ if voters == 0 => Err("the PostgreSQL store has no voters: use --servers".to_owned()),
            Invitees::Voters(count) if count.is_multiple_of(2) || usize::from(count) > VOTERS_MAX => {
                Err(format!("ask for an odd number of voters, at most {VOTERS_MAX}, not {count}"))
            }
            Invitees::Voters(count) if count > voters => Ok((Voters(count), count - voters)),
            Invitees::Voters(_) => {
                Err(format!("the number of voters is {voters} already: ask for more, or use --replace"))
            }
            Invitees::Replace(old) if self.member(old).is_none_or(|member| !member.is_voter) => {
                Err(format!("member {old} is not a voter: see `tenure members list`"))
            }
            Invitees::Replace(_) if voters == 1 => {
                Err("the only voter cannot be replaced: use --voters 3 first".to_owned())
            }
            Invitees::Replace(old) => Ok((Replace(old), 1)),
        }?;
        Ok(Invitation {
            hash,
            creator: None,
            expires: self.now + seconds,
            purpose,
            uses_left,
            joiners: Vec::new(),
        })
    }

    /// Stores a draft. It takes over the observers of an earlier invitation with the same purpose.
    pub(super) fn store(&self, settings: &Settings, id: CredentialId, mut new: Invitation) -> Vec<Change> {
        let mut changes = Vec::new();
        for (earlier_id, earlier) in &settings.invitations {
            let is_same = match new.purpose {
                Servers => false,
                Voters(_) => matches!(earlier.purpose, Voters(_)),
                Replace(_) => earlier.purpose == new.purpose,
            };
            if is_same {
                new.joiners.extend(earlier.joiners.iter().filter(|joiner| self.observer(joiner).is_some()));
                changes.push(Change::Invitation(*earlier_id, None));
            }
        }
        new.uses_left = new.uses_left.saturating_sub(new.joiners.len() as u8);
        changes.push(Change::Invitation(id, Some(new)));
        changes
    }

    /// Spends a use, and binds it to the applicant's key. `None` if that key has spent one before.
    pub(super) fn spend(&self, settings: &Settings, applicant: &Applicant) -> Result<Option<Change>, String> {
        let Applicant { secret, key, address } = applicant;
        let mut invitation = settings
            .invitations
            .get(&secret.id())
            .filter(|it| secret.is_of(&it.hash))
            .ok_or(UNKNOWN)?
            .clone();
        if invitation
            .creator
            .is_some_and(|id| settings.credentials.get(&id).is_none_or(|token| token.revoked))
        {
            return Err(
                "the token that created the invitation was revoked: create another invitation".to_owned()
            );
        }
        if self.has_expired(&invitation) {
            return Err("the invitation has expired: create another with `tenure members invite`".to_owned());
        }
        if let Some(Joiner { member, .. }) = invitation.joiners.iter().find(|joiner| joiner.key == *key) {
            // An empty folder with a voter's id would have forgotten its votes.
            let votes = self.member(*member).is_some_and(|it| it.is_voter);
            return if votes {
                Err(format!("this machine has joined as member {member}, which votes: start that member"))
            } else {
                Ok(None)
            };
        }
        let used_up = "the invitation is used up: create another with `tenure members invite`";
        invitation.uses_left = invitation.uses_left.checked_sub(1).ok_or(used_up)?;
        let is_rival =
            |other: &&MemberView| other.address == *address && invitation.purpose != Replace(other.id);
        if let Some(MemberView { id, is_voter, .. }) = self.members.iter().find(is_rival) {
            let remedy = if *is_voter { "invite --replace" } else { "remove" };
            return Err(format!(
                "{address} is the address of member {id}: correct --host, or run `tenure members {remedy} {id}`"
            ));
        }
        let promised = settings.invitations.values().flat_map(|it| &it.joiners).map(|joiner| &joiner.member);
        let last = self.members.iter().map(|member| &member.id).chain(&self.removed).chain(promised).max();
        invitation.joiners.push(Joiner { key: *key, member: last.unwrap_or(&1).saturating_add(1) });
        Ok(Some(Change::Invitation(secret.id(), Some(invitation))))
    }

    /// Whether an invitation can be deleted. A wish for voters outlives the secret.
    pub(super) fn is_finished(&self, invitation: &Invitation) -> bool {
        let has_expired = self.has_expired(invitation);
        match invitation.purpose {
            Servers => has_expired,
            Voters(count) => self.voters() >= count.into(),
            Replace(old) => {
                self.removed.contains(&old)
                    || (has_expired && invitation.joiners.iter().all(|it| self.observer(it).is_none()))
            }
        }
    }

    /// The next change for an unfinished invitation. The replica refuses it while an observer lags.
    pub(super) fn next_change(&self, invitation: &Invitation) -> Option<MemberChange> {
        let observers = invitation.joiners.iter().filter_map(|joiner| self.observer(joiner));
        let mut started: Vec<_> =
            observers.filter(|it| it.lacks.is_some() && it.heard_ago.is_some()).collect();
        started.sort_by_key(|member| member.heard_ago);
        match (invitation.purpose, &started[..]) {
            (Voters(_), [first, second, ..]) => Some(MemberChange::Promote([first.id, second.id].into())),
            (Replace(old), [_, ..]) if self.member(old)?.leads => Some(MemberChange::Lead(None)),
            (Replace(old), [new, ..]) => Some(MemberChange::Replace { old, new: new.id }),
            _ => None,
        }
    }
}
