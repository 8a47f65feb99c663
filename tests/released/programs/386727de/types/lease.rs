//! Generated from a release by `tests/released/rust_types.py`. Do not edit it.

#![allow(deprecated, unused_imports, unused_qualifications, reason = "all released paths must work")]

/// Takes a pointer, because a reference to a `Box<T>` would coerce to a `&T`.
fn is<T>(_: *const T) {}

const _: fn(&lease::Applied) = |it| is::<lease::BatchResult>(it);
const _: fn(&lease::Attempt) = |it| {
    let lease::Attempt { token, holder, report } = it;
    is::<lease::Token>(token);
    is::<lease::Holder>(holder);
    is::<lease::Report>(report);
};
const _: fn(&lease::AttemptEnd) = |it| {
    let lease::AttemptEnd { outcome, ran_ms, exit_code } = it;
    is::<lease::AttemptOutcome>(outcome);
    is::<u64>(ran_ms);
    is::<Option<u8>>(exit_code);
};
const _: fn(&lease::AttemptOutcome) = |it| match it {
    lease::AttemptOutcome::Succeeded => {}
    lease::AttemptOutcome::Failed => {}
    lease::AttemptOutcome::Terminated => {}
    lease::AttemptOutcome::TimedOut => {}
    lease::AttemptOutcome::WaitTimedOut => {}
};
const _: fn(&lease::Batch) = |it| {
    let lease::Batch { term, stamp, sweep, requests } = it;
    is::<u64>(term);
    is::<lease::Time>(stamp);
    is::<u32>(sweep);
    is::<Vec<lease::Request>>(requests);
};
const _: fn(&lease::BatchResult) = |it| {
    let lease::BatchResult { outcomes, events, freed, changed_keys } = it;
    is::<Vec<lease::Outcome>>(outcomes);
    is::<Vec<lease::Event>>(events);
    is::<Vec<lease::Key>>(freed);
    is::<Vec<(lease::Namespace, lease::keys::KeyChange)>>(changed_keys);
};
const _: fn(&lease::Change) = |it| match it {
    lease::Change::ClusterVersion(field0) => {
        is::<u32>(field0);
    }
    lease::Change::Namespace(field0, field1) => {
        is::<lease::Namespace>(field0);
        is::<Option<lease::NamespaceSettings>>(field1);
    }
    lease::Change::Credential(field0, field1) => {
        is::<lease::CredentialId>(field0);
        is::<Option<lease::Credential>>(field1);
    }
    lease::Change::ReleaseCooldownMax(field0, field1) => {
        is::<lease::Namespace>(field0);
        is::<lease::Ttl>(field1);
    }
    lease::Change::FirstToken(field0) => {
        is::<lease::CredentialId>(field0);
    }
    lease::Change::Invitation(field0, field1) => {
        is::<lease::CredentialId>(field0);
        is::<Option<lease::Invitation>>(field1);
    }
};
const _: fn(&lease::Claim) = |it| {
    let lease::Claim { key, holder, instance, seq, ttl, value } = it;
    is::<lease::Key>(key);
    is::<lease::Holder>(holder);
    is::<lease::Instance>(instance);
    is::<lease::Seq>(seq);
    is::<lease::Ttl>(ttl);
    is::<Option<lease::Value>>(value);
};
const _: fn(&lease::ClaimAll) = |it| {
    let lease::ClaimAll { .. } = it;
};
const _: fn(&lease::Command) = |it| match it {
    lease::Command::Claim(field0) => {
        is::<lease::Claim>(field0);
    }
    lease::Command::ClaimAll(field0) => {
        is::<lease::ClaimAll>(field0);
    }
    lease::Command::GrantNext(field0) => {
        is::<lease::GrantNext>(field0);
    }
    lease::Command::Txn(field0) => {
        is::<lease::keys::Txn>(field0);
    }
    lease::Command::Reclaim(field0) => {
        is::<lease::Unused>(field0);
    }
    lease::Command::Extend { token, ttl } => {
        is::<lease::Token>(token);
        is::<lease::Ttl>(ttl);
    }
    lease::Command::ExtendWithValue { token, ttl, value } => {
        is::<lease::Token>(token);
        is::<lease::Ttl>(ttl);
        is::<lease::Value>(value);
    }
    lease::Command::Release { token } => {
        is::<lease::Token>(token);
    }
    lease::Command::ReleaseWithCooldown { token, cooldown } => {
        is::<lease::Token>(token);
        is::<lease::Ttl>(cooldown);
    }
    lease::Command::Transfer { token, to } => {
        is::<lease::Token>(token);
        is::<lease::Successor>(to);
    }
    lease::Command::Revoke { token, why, when, heir } => {
        is::<lease::Token>(token);
        is::<lease::Reason>(why);
        is::<lease::RevokeWhen>(when);
        is::<Option<lease::Successor>>(heir);
    }
    lease::Command::EndCooldown { token } => {
        is::<lease::Token>(token);
    }
    lease::Command::Pin { key, entity, why } => {
        is::<lease::Key>(key);
        is::<lease::Entity>(entity);
        is::<lease::Reason>(why);
    }
    lease::Command::Unpin { key, entity } => {
        is::<lease::Key>(key);
        is::<lease::Entity>(entity);
    }
    lease::Command::Set { version, changes } => {
        is::<u64>(version);
        is::<Vec<lease::Change>>(changes);
    }
    lease::Command::Initialize { cluster_version } => {
        is::<u32>(cluster_version);
    }
    lease::Command::Report { token, report } => {
        is::<lease::Token>(token);
        is::<lease::Report>(report);
    }
    lease::Command::ForgetJob { key } => {
        is::<lease::Key>(key);
    }
};
const _: fn(&lease::CooldownView) = |it| {
    let lease::CooldownView { until, admitted, why } = it;
    is::<lease::Time>(until);
    is::<Option<lease::Holder>>(admitted);
    is::<lease::EndReason>(why);
};
const _: fn(&lease::Credential) = |it| {
    let lease::Credential {
        hash,
        principal,
        role,
        namespace,
        lease,
        leases,
        audience,
        created_ms,
        expires,
        revoked,
        claims_per_second,
    } = it;
    is::<lease::SecretHash>(hash);
    is::<lease::Holder>(principal);
    is::<lease::Role>(role);
    is::<Option<lease::Namespace>>(namespace);
    is::<Option<lease::Name>>(lease);
    is::<Vec<lease::Name>>(leases);
    is::<u128>(audience);
    is::<Option<u64>>(created_ms);
    is::<Option<u64>>(expires);
    is::<bool>(revoked);
    is::<Option<u32>>(claims_per_second);
};
const _: fn(&lease::CredentialId) = |it| {
    let lease::CredentialId(field0) = it;
    is::<u64>(field0);
};
const _: fn(&lease::DecodeError) = |it| {
    let lease::DecodeError { what, offset, newer } = it;
    is::<&str>(what);
    is::<usize>(offset);
    is::<Option<(u8, u8)>>(newer);
};
const _: fn(&lease::End) = |it| {
    let lease::End { token, holder, instance, seq, why, at, remained } = it;
    is::<lease::Token>(token);
    is::<lease::Holder>(holder);
    is::<lease::Instance>(instance);
    is::<lease::Seq>(seq);
    is::<lease::EndReason>(why);
    is::<lease::Time>(at);
    is::<lease::Ttl>(remained);
};
const _: fn(&lease::EndReason) = |it| match it {
    lease::EndReason::Expired => {}
    lease::EndReason::Unconfirmed => {}
    lease::EndReason::Released => {}
    lease::EndReason::Transferred => {}
    lease::EndReason::Revoked(field0) => {
        is::<lease::Reason>(field0);
    }
    lease::EndReason::Restored => {}
};
const _: fn(&lease::Entity) = |it| {
    let lease::Entity { .. } = it;
};
const _: fn(&lease::EscapedText<'static>) = |it| {
    let lease::EscapedText(field0) = it;
    is::<&str>(field0);
};
const _: fn(&lease::Event) = |it| {
    let lease::Event { revision, what } = it;
    is::<lease::Revision>(revision);
    is::<lease::EventKind>(what);
};
const _: fn(&lease::EventKind) = |it| match it {
    lease::EventKind::Granted { key, holder, token, confirmed, value } => {
        is::<lease::Key>(key);
        is::<lease::Holder>(holder);
        is::<lease::Token>(token);
        is::<bool>(confirmed);
        is::<Option<lease::Value>>(value);
    }
    lease::EventKind::Confirmed { key, token } => {
        is::<lease::Key>(key);
        is::<lease::Token>(token);
    }
    lease::EventKind::Valued { key, token, value } => {
        is::<lease::Key>(key);
        is::<lease::Token>(token);
        is::<lease::Value>(value);
    }
    lease::EventKind::Ended { key, end } => {
        is::<lease::Key>(key);
        is::<lease::End>(end);
    }
    lease::EventKind::Ending { key, token, why, heir } => {
        is::<lease::Key>(key);
        is::<lease::Token>(token);
        is::<lease::Reason>(why);
        is::<Option<lease::Holder>>(heir);
    }
    lease::EventKind::Pinned { key, entity } => {
        is::<lease::Key>(key);
        is::<lease::Entity>(entity);
    }
    lease::EventKind::Unpinned { key, entity } => {
        is::<lease::Key>(key);
        is::<lease::Entity>(entity);
    }
    lease::EventKind::Settings { version } => {
        is::<u64>(version);
    }
};
const _: fn(&lease::Filter) = |it| {
    let lease::Filter { namespace, prefix, holder, other_holders, roots } = it;
    is::<Option<lease::Namespace>>(namespace);
    is::<Option<String>>(prefix);
    is::<Option<lease::Holder>>(holder);
    is::<Vec<lease::Holder>>(other_holders);
    is::<Option<Vec<String>>>(roots);
};
const _: fn(&lease::Frozen) = |it| is::<lease::FrozenTable>(it);
const _: fn(&lease::FrozenTable) = |it| {
    let lease::FrozenTable { .. } = it;
};
const _: fn(&lease::Full) = |it| is::<lease::Resource>(it);
const _: fn(&lease::GrantInfo) = |it| {
    let lease::GrantInfo { token, ttl, deadline, confirmed } = it;
    is::<lease::Token>(token);
    is::<lease::Ttl>(ttl);
    is::<lease::Time>(deadline);
    is::<bool>(confirmed);
};
const _: fn(&lease::GrantNext) = |it| {
    let lease::GrantNext { key, to, seq } = it;
    is::<lease::Key>(key);
    is::<lease::Successor>(to);
    is::<lease::Seq>(seq);
};
const _: fn(&lease::GrantOf<'static>) = |it| is::<lease::GrantOwner<'static>>(it);
const _: fn(&lease::GrantOwner<'static>) = |it| {
    let lease::GrantOwner { namespace, name, instance } = it;
    is::<&lease::Namespace>(namespace);
    is::<&str>(name);
    is::<lease::Instance>(instance);
};
const _: fn(&lease::GrantView) = |it| {
    let lease::GrantView {
        holder,
        instance,
        seq,
        token,
        ttl,
        deadline,
        since,
        confirmed,
        ending,
        heir,
        value,
    } = it;
    is::<lease::Holder>(holder);
    is::<lease::Instance>(instance);
    is::<lease::Seq>(seq);
    is::<lease::Token>(token);
    is::<lease::Ttl>(ttl);
    is::<lease::Time>(deadline);
    is::<Option<lease::Time>>(since);
    is::<bool>(confirmed);
    is::<Option<lease::Reason>>(ending);
    is::<Option<lease::Holder>>(heir);
    is::<Option<lease::Value>>(value);
};
const _: fn(&lease::Granted) = |it| is::<lease::GrantInfo>(it);
const _: fn(&lease::Heir) = |it| is::<lease::Successor>(it);
const _: fn(&lease::Holder) = |it| {
    let lease::Holder { .. } = it;
};
const _: fn(&lease::Instance) = |it| {
    let lease::Instance(field0) = it;
    is::<u64>(field0);
};
const _: fn(&lease::InvalidName) = |it| match it {
    lease::InvalidName::Empty => {}
    lease::InvalidName::TooLong { bytes, limit } => {
        is::<usize>(bytes);
        is::<usize>(limit);
    }
    lease::InvalidName::Forbidden { offset, character } => {
        is::<usize>(offset);
        is::<char>(character);
    }
    lease::InvalidName::Surrounded { offset } => {
        is::<usize>(offset);
    }
    lease::InvalidName::Dots { offset, segment } => {
        is::<usize>(offset);
        is::<&str>(segment);
    }
};
const _: fn(&lease::Invitation) = |it| {
    let lease::Invitation { hash, creator, expires, purpose, uses_left, joiners } = it;
    is::<lease::SecretHash>(hash);
    is::<Option<lease::CredentialId>>(creator);
    is::<u64>(expires);
    is::<lease::InvitationPurpose>(purpose);
    is::<u8>(uses_left);
    is::<Vec<lease::Joiner>>(joiners);
};
const _: fn(&lease::InvitationPurpose) = |it| match it {
    lease::InvitationPurpose::Servers => {}
    lease::InvitationPurpose::Voters(field0) => {
        is::<u8>(field0);
    }
    lease::InvitationPurpose::Replace(field0) => {
        is::<u64>(field0);
    }
};
const _: fn(&lease::Job) = |it| {
    let lease::Job { .. } = it;
};
const _: fn(&lease::Jobs) = |it| {
    let lease::Jobs { .. } = it;
};
const _: fn(&lease::Joiner) = |it| {
    let lease::Joiner { key, member } = it;
    is::<[u8; 32]>(key);
    is::<u64>(member);
};
const _: fn(&lease::JournalCursor) = |it| {
    let lease::JournalCursor { .. } = it;
};
const _: fn(&lease::Key) = |it| {
    let lease::Key { namespace, name } = it;
    is::<lease::Namespace>(namespace);
    is::<lease::Name>(name);
};
const _: fn(&lease::LeaseView) = |it| {
    let lease::LeaseView { key, grant, cooldown, pins, last_end } = it;
    is::<lease::Key>(key);
    is::<Option<lease::GrantView>>(grant);
    is::<Option<lease::CooldownView>>(cooldown);
    is::<Vec<(lease::Entity, lease::Reason)>>(pins);
    is::<Option<lease::End>>(last_end);
};
const _: fn(&lease::Name) = |it| {
    let lease::Name { .. } = it;
};
const _: fn(&lease::Namespace) = |it| {
    let lease::Namespace { .. } = it;
};
const _: fn(&lease::NamespaceSettings) = |it| {
    let lease::NamespaceSettings { ttl_min, ttl_max, cooldown, leases_max, history_max } = it;
    is::<lease::Ttl>(ttl_min);
    is::<lease::Ttl>(ttl_max);
    is::<lease::Ttl>(cooldown);
    is::<u64>(leases_max);
    is::<u32>(history_max);
};
const _: fn(&lease::Outcome) = |it| match it {
    lease::Outcome::Granted(field0) => {
        is::<lease::GrantInfo>(field0);
    }
    lease::Outcome::GrantedAll(field0) => {
        is::<Vec<lease::GrantInfo>>(field0);
    }
    lease::Outcome::Extended(field0) => {
        is::<lease::GrantInfo>(field0);
    }
    lease::Outcome::Released { token } => {
        is::<lease::Token>(token);
    }
    lease::Outcome::Ending { token, deadline } => {
        is::<lease::Token>(token);
        is::<lease::Time>(deadline);
    }
    lease::Outcome::Done => {}
    lease::Outcome::Set { version } => {
        is::<u64>(version);
    }
    lease::Outcome::Written { revision } => {
        is::<i64>(revision);
    }
    lease::Outcome::Refused(field0) => {
        is::<lease::Refusal>(field0);
    }
};
const _: fn(&lease::Quoted<'static>) = |it| {
    let lease::Quoted(field0) = it;
    is::<&str>(field0);
};
const _: fn(&lease::Reason) = |it| {
    let lease::Reason { .. } = it;
};
const _: fn(&lease::Record<'static>) = |it| {
    let lease::Record { .. } = it;
};
const _: fn(&lease::Records) = |it| {
    let lease::Records { .. } = it;
};
const _: fn(&lease::Recovery) = |it| match it {
    lease::Recovery::Restore => {}
    lease::Recovery::SoleSurvivor => {}
    lease::Recovery::DiscardGrants => {}
};
const _: fn(&lease::Refusal) = |it| match it {
    lease::Refusal::Held { holder, token, remaining, by_you } => {
        is::<lease::Holder>(holder);
        is::<lease::Token>(token);
        is::<lease::Ttl>(remaining);
        is::<bool>(by_you);
    }
    lease::Refusal::Cooldown { holder, remaining } => {
        is::<Option<lease::Holder>>(holder);
        is::<lease::Ttl>(remaining);
    }
    lease::Refusal::Done { remaining, end } => {
        is::<lease::Ttl>(remaining);
        is::<Box<lease::End>>(end);
    }
    lease::Refusal::OneOf { name, refusal } => {
        is::<lease::Name>(name);
        is::<Box<lease::Refusal>>(refusal);
    }
    lease::Refusal::ClusterVersion { needed, current } => {
        is::<u32>(needed);
        is::<u32>(current);
    }
    lease::Refusal::StaleToken { current } => {
        is::<lease::Token>(current);
    }
    lease::Refusal::Lost { end } => {
        is::<Option<lease::End>>(end);
    }
    lease::Refusal::NeverGiven { newest } => {
        is::<Option<lease::Token>>(newest);
    }
    lease::Refusal::Ending { deadline } => {
        is::<lease::Time>(deadline);
    }
    lease::Refusal::NotDone => {}
    lease::Refusal::Late => {}
    lease::Refusal::Retry => {}
    lease::Refusal::Ttl { ttl, min, max } => {
        is::<lease::Ttl>(ttl);
        is::<lease::Ttl>(min);
        is::<lease::Ttl>(max);
    }
    lease::Refusal::Full { what, limit } => {
        is::<lease::Resource>(what);
        is::<u64>(limit);
    }
    lease::Refusal::Version { current } => {
        is::<u64>(current);
    }
    lease::Refusal::Settings(field0) => {
        is::<String>(field0);
    }
    lease::Refusal::Unchanged { revision } => {
        is::<i64>(revision);
    }
    lease::Refusal::Keys(field0) => {
        is::<lease::keys::KeyError>(field0);
    }
};
const _: fn(&lease::Report) = |it| {
    let lease::Report { occurrence, started_at_ms, end, schedule } = it;
    is::<lease::Name>(occurrence);
    is::<u64>(started_at_ms);
    is::<Option<lease::AttemptEnd>>(end);
    is::<Option<Box<lease::ScheduleText>>>(schedule);
};
const _: fn(&lease::Request) = |it| {
    let lease::Request { not_after, command } = it;
    is::<Option<lease::Time>>(not_after);
    is::<lease::Command>(command);
};
const _: fn(&lease::Resource) = |it| match it {
    lease::Resource::Leases => {}
    lease::Resource::Pins => {}
    lease::Resource::Namespaces => {}
    lease::Resource::Jobs => {}
};
const _: fn(&lease::Revision) = |it| {
    let lease::Revision(field0) = it;
    is::<u64>(field0);
};
const _: fn(&lease::RevokeWhen) = |it| match it {
    lease::RevokeWhen::AtDeadline => {}
    lease::RevokeWhen::Now => {}
};
const _: fn(&lease::Role) = |it| match it {
    lease::Role::Unit => {}
    lease::Role::AppAdmin => {}
    lease::Role::Reader => {}
    lease::Role::Operator => {}
    lease::Role::Auditor => {}
    lease::Role::Backup => {}
    lease::Role::App => {}
};
const _: fn(&lease::ScheduleText) = |it| {
    let lease::ScheduleText { cron, zone } = it;
    is::<lease::Name>(cron);
    is::<lease::Name>(zone);
};
const _: fn(&lease::SecretHash) = |it| {
    let lease::SecretHash(field0) = it;
    is::<[u8; 32]>(field0);
};
const _: fn(&lease::Seq) = |it| {
    let lease::Seq(field0) = it;
    is::<u64>(field0);
};
const _: fn(&lease::Settings) = |it| {
    let lease::Settings {
        version,
        cluster_version,
        namespaces,
        release_cooldown_limits,
        credentials,
        first_tokens,
        invitations,
    } = it;
    is::<u64>(version);
    is::<u32>(cluster_version);
    is::<std::collections::BTreeMap<lease::Namespace, lease::NamespaceSettings>>(namespaces);
    is::<std::collections::BTreeMap<lease::Namespace, lease::Ttl>>(release_cooldown_limits);
    is::<std::sync::Arc<std::collections::BTreeMap<lease::CredentialId, lease::Credential>>>(credentials);
    is::<std::collections::BTreeSet<lease::CredentialId>>(first_tokens);
    is::<std::collections::BTreeMap<lease::CredentialId, lease::Invitation>>(invitations);
};
const _: fn(&lease::SharedLimit) = |it| match it {
    lease::SharedLimit::Leases => {}
    lease::SharedLimit::Jobs => {}
    lease::SharedLimit::Keys => {}
    lease::SharedLimit::KeyBytes => {}
    lease::SharedLimit::Namespaces => {}
    lease::SharedLimit::JobNamespaces => {}
    lease::SharedLimit::Keyspaces => {}
    lease::SharedLimit::Credentials => {}
};
const _: fn(&lease::Shown<'static>) = |it| is::<lease::EscapedText<'static>>(it);
const _: fn(&lease::StoredTexts<'static>) = |it| {
    let lease::StoredTexts { namespace, name, holder } = it;
    is::<&lease::Namespace>(namespace);
    is::<&str>(name);
    is::<&str>(holder);
};
const _: fn(&lease::Succeed) = |it| is::<lease::GrantNext>(it);
const _: fn(&lease::Successor) = |it| {
    let lease::Successor { holder, instance, ttl, confirm } = it;
    is::<lease::Holder>(holder);
    is::<lease::Instance>(instance);
    is::<lease::Ttl>(ttl);
    is::<lease::Ttl>(confirm);
};
const _: fn(&lease::Table) = |it| {
    let lease::Table { .. } = it;
};
const _: fn(&lease::Time) = |it| {
    let lease::Time { .. } = it;
};
const _: fn(&lease::Token) = |it| {
    let lease::Token { .. } = it;
};
const _: fn(&lease::Ttl) = |it| {
    let lease::Ttl { .. } = it;
};
const _: fn(&lease::Unused) = |it| match it {
    lease::Unused::Namespace { namespace, last } => {
        is::<lease::Namespace>(namespace);
        is::<lease::Token>(last);
    }
    lease::Unused::Keyspace { namespace, revision } => {
        is::<lease::Namespace>(namespace);
        is::<i64>(revision);
    }
};
const _: fn(&lease::Usage) = |it| {
    let lease::Usage { limit, namespace, used, max, reserve } = it;
    is::<lease::SharedLimit>(limit);
    is::<Option<lease::Namespace>>(namespace);
    is::<u64>(used);
    is::<u64>(max);
    is::<u64>(reserve);
};
const _: fn(&lease::Value) = |it| {
    let lease::Value { .. } = it;
};
const _: fn(&lease::What) = |it| is::<lease::EventKind>(it);
const _: fn(&lease::Why) = |it| is::<lease::EndReason>(it);
const _: fn(&lease::batches::Batch) = |it| {
    let lease::batches::Batch { term, stamp, sweep, requests, .. } = it;
    is::<u64>(term);
    is::<lease::Time>(stamp);
    is::<u32>(sweep);
    is::<Vec<lease::batches::Request>>(requests);
};
const _: fn(&lease::batches::Command) = |it| match it {
    lease::batches::Command::Claim(field0) => {
        is::<lease::Claim>(field0);
    }
    lease::batches::Command::ClaimAll(field0) => {
        is::<lease::ClaimAll>(field0);
    }
    lease::batches::Command::GrantNext(field0) => {
        is::<lease::GrantNext>(field0);
    }
    lease::batches::Command::Extend { token, ttl } => {
        is::<lease::Token>(token);
        is::<lease::Ttl>(ttl);
    }
    lease::batches::Command::ExtendWithValue { token, ttl, value } => {
        is::<lease::Token>(token);
        is::<lease::Ttl>(ttl);
        is::<lease::Value>(value);
    }
    lease::batches::Command::Release { token } => {
        is::<lease::Token>(token);
    }
    lease::batches::Command::ReleaseWithCooldown { token, cooldown } => {
        is::<lease::Token>(token);
        is::<lease::Ttl>(cooldown);
    }
    lease::batches::Command::Transfer { token, to } => {
        is::<lease::Token>(token);
        is::<lease::Successor>(to);
    }
    lease::batches::Command::Revoke { token, why, when, heir } => {
        is::<lease::Token>(token);
        is::<lease::Reason>(why);
        is::<lease::RevokeWhen>(when);
        is::<Option<lease::Successor>>(heir);
    }
    lease::batches::Command::EndCooldown { token } => {
        is::<lease::Token>(token);
    }
    lease::batches::Command::Pin { key, entity, why } => {
        is::<lease::Key>(key);
        is::<lease::Entity>(entity);
        is::<lease::Reason>(why);
    }
    lease::batches::Command::Unpin { key, entity } => {
        is::<lease::Key>(key);
        is::<lease::Entity>(entity);
    }
    lease::batches::Command::Set { version, changes } => {
        is::<u64>(version);
        is::<Vec<lease::Change>>(changes);
    }
    lease::batches::Command::Initialize { cluster_version } => {
        is::<u32>(cluster_version);
    }
    lease::batches::Command::Report { token, report } => {
        is::<lease::Token>(token);
        is::<lease::Report>(report);
    }
    lease::batches::Command::ReportAttempt { token, report, details } => {
        is::<lease::Token>(token);
        is::<lease::Report>(report);
        is::<Box<lease::job_records::AttemptDetails>>(details);
    }
    lease::batches::Command::ChangeJob { key, at_ms, change } => {
        is::<lease::Key>(key);
        is::<u64>(at_ms);
        is::<Box<lease::job_records::JobChange>>(change);
    }
    lease::batches::Command::ForgetJob { key } => {
        is::<lease::Key>(key);
    }
    lease::batches::Command::Txn(field0) => {
        is::<lease::keys::Txn>(field0);
    }
    lease::batches::Command::Reclaim(field0) => {
        is::<lease::Unused>(field0);
    }
    _ => {}
};
const _: fn(&lease::batches::Request) = |it| {
    let lease::batches::Request { not_after, command, .. } = it;
    is::<Option<lease::Time>>(not_after);
    is::<lease::batches::Command>(command);
};
const _: fn(&lease::job_records::AttemptDetails) = |it| {
    let lease::job_records::AttemptDetails {
        reported_at_ms,
        reason,
        max_time_ms,
        attempts_max,
        is_once_each,
        is_respelled,
        ..
    } = it;
    is::<u64>(reported_at_ms);
    is::<Option<lease::Reason>>(reason);
    is::<Option<u64>>(max_time_ms);
    is::<Option<u32>>(attempts_max);
    is::<bool>(is_once_each);
    is::<bool>(is_respelled);
};
const _: fn(&lease::job_records::Forgotten) = |it| {
    let lease::job_records::Forgotten { key, started_at_ms, .. } = it;
    is::<lease::Name>(key);
    is::<u64>(started_at_ms);
};
const _: fn(&lease::job_records::JobChange) = |it| match it {
    lease::job_records::JobChange::Register { schedule, is_respelled } => {
        is::<lease::ScheduleText>(schedule);
        is::<bool>(is_respelled);
    }
    lease::job_records::JobChange::Pause { by } => {
        is::<lease::Reason>(by);
    }
    lease::job_records::JobChange::Resume => {}
    lease::job_records::JobChange::Run { occurrence, scheduled_at_ms, by } => {
        is::<lease::Name>(occurrence);
        is::<u64>(scheduled_at_ms);
        is::<lease::Reason>(by);
    }
    _ => {}
};
const _: fn(&lease::job_records::JobRecord) = |it| {
    let lease::job_records::JobRecord {
        registration, pauses, request, occurrences, forgotten, details, ..
    } = it;
    is::<Option<lease::job_records::Registration>>(registration);
    is::<Vec<lease::job_records::Pause>>(pauses);
    is::<Option<lease::job_records::RunRequest>>(request);
    is::<Vec<lease::job_records::OccurrenceSummary>>(occurrences);
    is::<Option<lease::job_records::Forgotten>>(forgotten);
    is::<std::collections::BTreeMap<lease::Token, lease::job_records::AttemptDetails>>(details);
};
const _: fn(&lease::job_records::OccurrenceSummary) = |it| {
    let lease::job_records::OccurrenceSummary { attempts, failures, has_succeeded, last, .. } = it;
    is::<u32>(attempts);
    is::<u32>(failures);
    is::<bool>(has_succeeded);
    is::<lease::Attempt>(last);
};
const _: fn(&lease::job_records::Pause) = |it| {
    let lease::job_records::Pause { by, at_ms, until_ms, .. } = it;
    is::<lease::Reason>(by);
    is::<u64>(at_ms);
    is::<Option<u64>>(until_ms);
};
const _: fn(&lease::job_records::Registration) = |it| {
    let lease::job_records::Registration { schedule, since_ms, registered_at_ms, .. } = it;
    is::<lease::ScheduleText>(schedule);
    is::<u64>(since_ms);
    is::<Option<u64>>(registered_at_ms);
};
const _: fn(&lease::job_records::RunRequest) = |it| {
    let lease::job_records::RunRequest {
        occurrence,
        scheduled_at_ms,
        by,
        at_ms,
        attempts_before,
        failures_before,
        ..
    } = it;
    is::<lease::Name>(occurrence);
    is::<u64>(scheduled_at_ms);
    is::<lease::Reason>(by);
    is::<u64>(at_ms);
    is::<u32>(attempts_before);
    is::<u32>(failures_before);
};
const _: fn(&lease::keys::Branch) = |it| {
    let lease::keys::Branch { compares, success, failure } = it;
    is::<Vec<lease::keys::Compare>>(compares);
    is::<Vec<lease::keys::Operation>>(success);
    is::<Vec<lease::keys::Operation>>(failure);
};
const _: fn(&lease::keys::BranchResponse) = |it| {
    let lease::keys::BranchResponse { succeeded, responses } = it;
    is::<bool>(succeeded);
    is::<Vec<lease::keys::Response>>(responses);
};
const _: fn(&lease::keys::Bytes) = |it| is::<std::sync::Arc<[u8]>>(it);
const _: fn(&lease::keys::ChangePage) = |it| {
    let lease::keys::ChangePage { changes, next } = it;
    is::<Vec<lease::keys::KeyChange>>(changes);
    is::<i64>(next);
};
const _: fn(&lease::keys::Compare) = |it| {
    let lease::keys::Compare { keys, relation, target } = it;
    is::<lease::keys::KeyRange>(keys);
    is::<lease::keys::Relation>(relation);
    is::<lease::keys::Target>(target);
};
const _: fn(&lease::keys::Decided) = |it| match it {
    lease::keys::Decided::Written(field0) => {
        is::<i64>(field0);
    }
    lease::keys::Decided::Unchanged(field0) => {
        is::<i64>(field0);
    }
};
const _: fn(&lease::keys::Entry) = |it| {
    let lease::keys::Entry { key, value, create_revision, mod_revision, version, lease } = it;
    is::<lease::keys::Bytes>(key);
    is::<lease::keys::Bytes>(value);
    is::<i64>(create_revision);
    is::<i64>(mod_revision);
    is::<i64>(version);
    is::<Option<lease::keys::LeaseRef>>(lease);
};
const _: fn(&lease::keys::InvalidTxn) = |it| match it {
    lease::keys::InvalidTxn::EmptyKey => {}
    lease::keys::InvalidTxn::KeyTooLong { bytes } => {
        is::<usize>(bytes);
    }
    lease::keys::InvalidTxn::TooManyOperations => {}
    lease::keys::InvalidTxn::TooDeep => {}
    lease::keys::InvalidTxn::TooLarge { bytes } => {
        is::<usize>(bytes);
    }
    lease::keys::InvalidTxn::DuplicateKey => {}
    lease::keys::InvalidTxn::PastRevision => {}
};
const _: fn(&lease::keys::KeyChange) = |it| {
    let lease::keys::KeyChange { revision, key, before, after } = it;
    is::<i64>(revision);
    is::<lease::keys::Bytes>(key);
    is::<Option<std::sync::Arc<lease::keys::Entry>>>(before);
    is::<Option<std::sync::Arc<lease::keys::Entry>>>(after);
};
const _: fn(&lease::keys::KeyError) = |it| match it {
    lease::keys::KeyError::LeaseNotFound => {}
    lease::keys::KeyError::KeyNotFound => {}
    lease::keys::KeyError::Full => {}
    lease::keys::KeyError::TooManyVisits => {}
    lease::keys::KeyError::Compacted => {}
    lease::keys::KeyError::FutureRevision => {}
};
const _: fn(&lease::keys::KeyRange) = |it| {
    let lease::keys::KeyRange { key, end } = it;
    is::<lease::keys::Bytes>(key);
    is::<lease::keys::Bytes>(end);
};
const _: fn(&lease::keys::KeyspaceView<'static>) = |it| {
    let lease::keys::KeyspaceView { .. } = it;
};
const _: fn(&lease::keys::LeaseRef) = |it| {
    let lease::keys::LeaseRef { id, token } = it;
    is::<i64>(id);
    is::<lease::Token>(token);
};
const _: fn(&lease::keys::Operation) = |it| match it {
    lease::keys::Operation::Range { keys, revision } => {
        is::<lease::keys::KeyRange>(keys);
        is::<i64>(revision);
    }
    lease::keys::Operation::Put { key, value, lease } => {
        is::<lease::keys::Bytes>(key);
        is::<Option<lease::keys::Bytes>>(value);
        is::<lease::keys::PutLease>(lease);
    }
    lease::keys::Operation::Delete(field0) => {
        is::<lease::keys::KeyRange>(field0);
    }
    lease::keys::Operation::Branch(field0) => {
        is::<lease::keys::Branch>(field0);
    }
};
const _: fn(&lease::keys::PutLease) = |it| match it {
    lease::keys::PutLease::None => {}
    lease::keys::PutLease::Keep => {}
    lease::keys::PutLease::Grant(field0) => {
        is::<lease::keys::LeaseRef>(field0);
    }
};
const _: fn(&lease::keys::Relation) = |it| match it {
    lease::keys::Relation::Equal => {}
    lease::keys::Relation::Greater => {}
    lease::keys::Relation::Less => {}
    lease::keys::Relation::NotEqual => {}
};
const _: fn(&lease::keys::Response) = |it| match it {
    lease::keys::Response::Range { revision, entries } => {
        is::<i64>(revision);
        is::<Vec<std::sync::Arc<lease::keys::Entry>>>(entries);
    }
    lease::keys::Response::Put { revision, before } => {
        is::<i64>(revision);
        is::<Option<std::sync::Arc<lease::keys::Entry>>>(before);
    }
    lease::keys::Response::Delete { revision, before } => {
        is::<i64>(revision);
        is::<Vec<std::sync::Arc<lease::keys::Entry>>>(before);
    }
    lease::keys::Response::Branch(field0) => {
        is::<lease::keys::BranchResponse>(field0);
    }
};
const _: fn(&lease::keys::Target) = |it| match it {
    lease::keys::Target::Version(field0) => {
        is::<i64>(field0);
    }
    lease::keys::Target::Create(field0) => {
        is::<i64>(field0);
    }
    lease::keys::Target::Mod(field0) => {
        is::<i64>(field0);
    }
    lease::keys::Target::Value(field0) => {
        is::<lease::keys::Bytes>(field0);
    }
    lease::keys::Target::Lease(field0) => {
        is::<i64>(field0);
    }
};
const _: fn(&lease::keys::Txn) = |it| {
    let lease::keys::Txn { .. } = it;
};
const _: fn(&lease::keys::TxnResponse) = |it| {
    let lease::keys::TxnResponse { revision, branch } = it;
    is::<i64>(revision);
    is::<lease::keys::BranchResponse>(branch);
};
const _: fn(&lease::mutants::Bug) = |it| match it {
    lease::mutants::Bug::None => {}
    lease::mutants::Bug::StampBeforeLastCommand => {}
    lease::mutants::Bug::BatchOfAnotherTerm => {}
    lease::mutants::Bug::StampNotClamped => {}
    lease::mutants::Bug::GraceJumps => {}
    lease::mutants::Bug::InstanceIgnored => {}
    lease::mutants::Bug::BeliefAfterTransfer => {}
    lease::mutants::Bug::LateRelease => {}
    lease::mutants::Bug::RevokeWithoutToken => {}
    lease::mutants::Bug::PinKeepsUnconfirmed => {}
    lease::mutants::Bug::ClaimPastQueue => {}
    lease::mutants::Bug::DeadlineFromReceipt => {}
    lease::mutants::Bug::ToldTwice => {}
    lease::mutants::Bug::TokensCountedAnew => {}
    lease::mutants::Bug::GraceOfWholeTtl => {}
    lease::mutants::Bug::DoneKeyClaimed => {}
    lease::mutants::Bug::WaitersOutlastDone => {}
    lease::mutants::Bug::CooldownBeforeSuccessor => {}
    lease::mutants::Bug::AnyTokenEndsCooldown => {}
    lease::mutants::Bug::ExtendMovesSince => {}
    lease::mutants::Bug::ValueWithoutToken => {}
    lease::mutants::Bug::PartialClaim => {}
    lease::mutants::Bug::ClaimAllPastQueue => {}
    lease::mutants::Bug::NamesNotSorted => {}
    lease::mutants::Bug::SlotOfferNotMarked => {}
    lease::mutants::Bug::SlotOfferNotCleared => {}
    lease::mutants::Bug::FreedSlotForgotten => {}
    lease::mutants::Bug::PoolSizeIgnored => {}
    lease::mutants::Bug::HeldSlotIgnored => {}
    lease::mutants::Bug::PoolServedLast => {}
    lease::mutants::Bug::VersionNotChecked => {}
    lease::mutants::Bug::OnlyLastEndKnown => {}
    lease::mutants::Bug::WaiterSeqDropped => {}
    lease::mutants::Bug::UnknownReleaseStartsJob => {}
    lease::mutants::Bug::ReleaseEndsWithBelief => {}
    lease::mutants::Bug::MarkerLossIgnored => {}
    lease::mutants::Bug::JobOutlivesLease => {}
    lease::mutants::Bug::FailureCountsAsDone => {}
    lease::mutants::Bug::MarkerKeptAtTimeout => {}
    lease::mutants::Bug::PlacesNotHandedOver => {}
    lease::mutants::Bug::ClosedRequestLosesPlace => {}
    lease::mutants::Bug::AwaitedWaiterSkipped => {}
    lease::mutants::Bug::WaitAfterRead => {}
    lease::mutants::Bug::AckBeforeSync => {}
    lease::mutants::Bug::VoteNotSynced => {}
    lease::mutants::Bug::TruncationNotWritten => {}
    lease::mutants::Bug::ReadWithoutIndex => {}
    lease::mutants::Bug::TokensNotRestored => {}
    lease::mutants::Bug::ClockNotRestored => {}
    lease::mutants::Bug::InstallKeepsState => {}
    lease::mutants::Bug::WaitsNotRechecked => {}
    lease::mutants::Bug::RemovedIdTaken => {}
    lease::mutants::Bug::PurgeBeyondSnapshot => {}
    lease::mutants::Bug::LogChecksumIgnored => {}
    lease::mutants::Bug::SnapshotChecksumIgnored => {}
    lease::mutants::Bug::DamageTakenForTorn => {}
    lease::mutants::Bug::SnapshotNameNotSynced => {}
    lease::mutants::Bug::OtherOrder => {}
    lease::mutants::Bug::StampOfMachine => {}
    lease::mutants::Bug::TimeoutsIgnoreRoundTrips => {}
    lease::mutants::Bug::LateAnswerIgnored => {}
    lease::mutants::Bug::PauseCountsAsSilence => {}
    lease::mutants::Bug::SlowLeaderResigns => {}
    lease::mutants::Bug::HungLeaderStays => {}
    lease::mutants::Bug::TransferTimeoutFixed => {}
    lease::mutants::Bug::TermWithoutClock => {}
    lease::mutants::Bug::TokensNotRaised => {}
    lease::mutants::Bug::IdentityIgnored => {}
    lease::mutants::Bug::TermOutlivesTimeline => {}
    lease::mutants::Bug::BarrierWithoutEntry => {}
    lease::mutants::Bug::WarningIgnored => {}
    lease::mutants::Bug::FoundEntryConfirmed => {}
    lease::mutants::Bug::UnknownAsNotAppended => {}
    lease::mutants::Bug::FirstRowNotCompared => {}
    lease::mutants::Bug::WriterNotUnblocked => {}
    lease::mutants::Bug::KeysOutliveGrant => {}
    lease::mutants::Bug::HeaderOfBatch => {}
    lease::mutants::Bug::LeaseGoneWithoutBarrier => {}
    lease::mutants::Bug::HistoryNotInSnapshot => {}
    lease::mutants::Bug::RestoreFreesLock => {}
};
