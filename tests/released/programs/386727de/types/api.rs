//! Generated from a release by `tests/released/rust_types.py`. Do not edit it.

#![allow(deprecated, unused_imports, unused_qualifications, reason = "all released paths must work")]

/// Takes a pointer, because a reference to a `Box<T>` would coerce to a `&T`.
fn is<T>(_: *const T) {}

const _: fn(&api::Acquire) = |it| {
    let api::Acquire { namespace, name, holder, instance, seq, ttl_ms, value, timeout_ms } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<String>(holder);
    is::<Option<u64>>(instance);
    is::<Option<u64>>(seq);
    is::<Option<u64>>(ttl_ms);
    is::<Option<String>>(value);
    is::<Option<u64>>(timeout_ms);
};
const _: fn(&api::Call) = |it| match it {
    api::Call::Hello(field0) => {
        is::<api::Hello>(field0);
    }
    api::Call::Claim(field0) => {
        is::<api::Claim>(field0);
    }
    api::Call::Extend(field0) => {
        is::<api::Extend>(field0);
    }
    api::Call::Release(field0) => {
        is::<api::Release>(field0);
    }
    api::Call::Acquire(field0) => {
        is::<api::Acquire>(field0);
    }
    api::Call::Transfer(field0) => {
        is::<api::Transfer>(field0);
    }
    api::Call::Revoke(field0) => {
        is::<api::Revoke>(field0);
    }
    api::Call::Pin(field0) => {
        is::<api::Pin>(field0);
    }
    api::Call::Unpin(field0) => {
        is::<api::Unpin>(field0);
    }
    api::Call::Wait(field0) => {
        is::<api::Wait>(field0);
    }
    api::Call::Watch(field0) => {
        is::<api::Watch>(field0);
    }
    api::Call::Get(field0) => {
        is::<api::Get>(field0);
    }
    api::Call::List(field0) => {
        is::<api::List>(field0);
    }
    api::Call::Count(field0) => {
        is::<api::Count>(field0);
    }
    api::Call::History(field0) => {
        is::<api::History>(field0);
    }
    api::Call::Check(field0) => {
        is::<api::Check>(field0);
    }
    api::Call::Members(field0) => {
        is::<api::ChangeMembers>(field0);
    }
    api::Call::Tokens(field0) => {
        is::<api::ChangeTokens>(field0);
    }
    api::Call::Namespaces(field0) => {
        is::<api::ChangeNamespaces>(field0);
    }
    api::Call::Cancel(field0) => {
        is::<api::Cancel>(field0);
    }
    api::Call::Bulk(field0) => {
        is::<Vec<api::Step>>(field0);
    }
};
const _: fn(&api::CallerIdentity) = |it| {
    let api::CallerIdentity { principal, role, namespace, lease, authentication } = it;
    is::<String>(principal);
    is::<String>(role);
    is::<Option<String>>(namespace);
    is::<Option<String>>(lease);
    is::<String>(authentication);
};
const _: fn(&api::Cancel) = |it| {
    let api::Cancel { id } = it;
    is::<u64>(id);
};
const _: fn(&api::ChangeMembers) = |it| {
    let api::ChangeMembers { change, stale, deadline_ms } = it;
    is::<Option<api::MemberChange>>(change);
    is::<bool>(stale);
    is::<Option<u64>>(deadline_ms);
};
const _: fn(&api::ChangeNamespaces) = |it| {
    let api::ChangeNamespaces { change, deadline_ms } = it;
    is::<Option<api::NamespaceChange>>(change);
    is::<Option<u64>>(deadline_ms);
};
const _: fn(&api::ChangeTokens) = |it| {
    let api::ChangeTokens { change, deadline_ms } = it;
    is::<Option<api::TokenChange>>(change);
    is::<Option<u64>>(deadline_ms);
};
const _: fn(&api::Check) = |it| {
    let api::Check { namespace, name, token } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<u64>(token);
};
const _: fn(&api::Checked) = |it| {
    let api::Checked { token, holder, remaining_ms, revision } = it;
    is::<u64>(token);
    is::<String>(holder);
    is::<u64>(remaining_ms);
    is::<u64>(revision);
};
const _: fn(&api::Claim) = |it| {
    let api::Claim { namespace, name, holder, instance, seq, ttl_ms, value, deadline_ms } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<String>(holder);
    is::<Option<u64>>(instance);
    is::<Option<u64>>(seq);
    is::<Option<u64>>(ttl_ms);
    is::<Option<String>>(value);
    is::<Option<u64>>(deadline_ms);
};
const _: fn(&api::ClientFrame) = |it| {
    let api::ClientFrame { id, call } = it;
    is::<u64>(id);
    is::<api::Call>(call);
};
const _: fn(&api::ClusterStatus) = |it| {
    let api::ClusterStatus {
        cluster,
        store,
        member,
        leader,
        health,
        reasons,
        held,
        waiters,
        latency_bounds_ms,
        members,
    } = it;
    is::<String>(cluster);
    is::<String>(store);
    is::<u64>(member);
    is::<Option<u64>>(leader);
    is::<api::Severity>(health);
    is::<Vec<api::HealthReason>>(reasons);
    is::<u64>(held);
    is::<Option<u64>>(waiters);
    is::<Vec<f64>>(latency_bounds_ms);
    is::<Vec<api::MemberStatus>>(members);
};
const _: fn(&api::Code) = |it| match it {
    api::Code::Held => {}
    api::Code::Cooldown => {}
    api::Code::Queued => {}
    api::Code::StaleToken => {}
    api::Code::Lost => {}
    api::Code::Ending => {}
    api::Code::NotYours => {}
    api::Code::Full => {}
    api::Code::Version => {}
    api::Code::Conflict => {}
    api::Code::NotWaiting => {}
    api::Code::Members => {}
    api::Code::StillHeld => {}
    api::Code::Unauthenticated => {}
    api::Code::Forbidden => {}
    api::Code::BadRequest => {}
    api::Code::BadName => {}
    api::Code::BadTtl => {}
    api::Code::TooLarge => {}
    api::Code::NotFound => {}
    api::Code::IndexAhead => {}
    api::Code::Compacted => {}
    api::Code::Overloaded => {}
    api::Code::Late => {}
    api::Code::Behind => {}
    api::Code::NoLeader => {}
    api::Code::Draining => {}
    api::Code::Stopping => {}
    api::Code::DiskFull => {}
    api::Code::DiskStalled => {}
    api::Code::Unknown => {}
};
const _: fn(&api::Cooldown) = |it| {
    let api::Cooldown { admitted, remaining_ms } = it;
    is::<Option<String>>(admitted);
    is::<u64>(remaining_ms);
};
const _: fn(&api::Count) = |it| {
    let api::Count { namespace, prefix, holder, stale } = it;
    is::<Option<String>>(namespace);
    is::<Option<String>>(prefix);
    is::<Option<String>>(holder);
    is::<bool>(stale);
};
const _: fn(&api::Counted) = |it| {
    let api::Counted { held, revision, stale } = it;
    is::<u64>(held);
    is::<u64>(revision);
    is::<Option<api::Stale>>(stale);
};
const _: fn(&api::CreateToken) = |it| {
    let api::CreateToken { id, hash, principal, role, namespace, lease, valid_for_ms, claims_per_second } =
        it;
    is::<String>(id);
    is::<String>(hash);
    is::<String>(principal);
    is::<String>(role);
    is::<Option<String>>(namespace);
    is::<Option<String>>(lease);
    is::<Option<u64>>(valid_for_ms);
    is::<Option<u32>>(claims_per_second);
};
const _: fn(&api::DiskUsage) = |it| {
    let api::DiskUsage { free_bytes, size_bytes, log_bytes, snapshot_bytes } = it;
    is::<u64>(free_bytes);
    is::<u64>(size_bytes);
    is::<u64>(log_bytes);
    is::<u64>(snapshot_bytes);
};
const _: fn(&api::End) = |it| {
    let api::End { token, holder, why, reason, ago_ms, remained_ms } = it;
    is::<u64>(token);
    is::<String>(holder);
    is::<String>(why);
    is::<Option<String>>(reason);
    is::<u64>(ago_ms);
    is::<u64>(remained_ms);
};
const _: fn(&api::EndOf) = |it| {
    let api::EndOf { namespace, name, end } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<api::End>(end);
};
const _: fn(&api::Ending) = |it| {
    let api::Ending { token, remaining_ms } = it;
    is::<u64>(token);
    is::<u64>(remaining_ms);
};
const _: fn(&api::Ends) = |it| {
    let api::Ends { ends, revision } = it;
    is::<Vec<api::EndOf>>(ends);
    is::<u64>(revision);
};
const _: fn(&api::ErrorBody) = |it| {
    let api::ErrorBody { error } = it;
    is::<api::Problem>(error);
};
const _: fn(&api::Event) = |it| {
    let api::Event { revision, namespace, name, what } = it;
    is::<u64>(revision);
    is::<String>(namespace);
    is::<String>(name);
    is::<api::What>(what);
};
const _: fn(&api::EventEnding) = |it| {
    let api::EventEnding { token, reason, heir } = it;
    is::<u64>(token);
    is::<String>(reason);
    is::<Option<String>>(heir);
};
const _: fn(&api::EventGrant) = |it| {
    let api::EventGrant { token, holder, confirmed, value } = it;
    is::<u64>(token);
    is::<String>(holder);
    is::<bool>(confirmed);
    is::<Option<String>>(value);
};
const _: fn(&api::EventPin) = |it| {
    let api::EventPin { entity } = it;
    is::<String>(entity);
};
const _: fn(&api::EventToken) = |it| {
    let api::EventToken { token } = it;
    is::<u64>(token);
};
const _: fn(&api::EventValue) = |it| {
    let api::EventValue { token, value } = it;
    is::<u64>(token);
    is::<String>(value);
};
const _: fn(&api::Events) = |it| {
    let api::Events { id, events } = it;
    is::<u64>(id);
    is::<Vec<api::Event>>(events);
};
const _: fn(&api::Extend) = |it| {
    let api::Extend { namespace, name, token, instance, ttl_ms, deadline_ms } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<u64>(token);
    is::<Option<u64>>(instance);
    is::<Option<u64>>(ttl_ms);
    is::<Option<u64>>(deadline_ms);
};
const _: fn(&api::Free) = |it| {
    let api::Free { revision } = it;
    is::<u64>(revision);
};
const _: fn(&api::Get) = |it| {
    let api::Get { namespace, name, stale } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<bool>(stale);
};
const _: fn(&api::GetQueue) = |it| {
    let api::GetQueue { namespace, name, limit } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<Option<u64>>(limit);
};
const _: fn(&api::Going) = |it| {
    let api::Going { why, reconnect_after_ms } = it;
    is::<String>(why);
    is::<u64>(reconnect_after_ms);
};
const _: fn(&api::Grant) = |it| {
    let api::Grant { namespace, name, token, ttl_ms, hold_ms, extend_after_ms, confirmed } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<u64>(token);
    is::<u64>(ttl_ms);
    is::<u64>(hold_ms);
    is::<u64>(extend_after_ms);
    is::<bool>(confirmed);
};
const _: fn(&api::GrantAge) = |it| {
    let api::GrantAge { token, held_for_ms, exact } = it;
    is::<u64>(token);
    is::<u64>(held_for_ms);
    is::<bool>(exact);
};
const _: fn(&api::HealthReason) = |it| {
    let api::HealthReason { code, severity, message } = it;
    is::<String>(code);
    is::<api::Severity>(severity);
    is::<String>(message);
};
const _: fn(&api::Held) = |it| {
    let api::Held { holder, token, ttl_ms, remaining_ms, confirmed, ending, ending_heir, value } = it;
    is::<String>(holder);
    is::<u64>(token);
    is::<u64>(ttl_ms);
    is::<u64>(remaining_ms);
    is::<bool>(confirmed);
    is::<Option<String>>(ending);
    is::<Option<String>>(ending_heir);
    is::<Option<String>>(value);
};
const _: fn(&api::Hello) = |it| {
    let api::Hello { version, agent } = it;
    is::<u32>(version);
    is::<String>(agent);
};
const _: fn(&api::History) = |it| {
    let api::History { namespace, name, limit } = it;
    is::<String>(namespace);
    is::<Option<String>>(name);
    is::<Option<u64>>(limit);
};
const _: fn(&api::JujuNamespace) = |it| match it {
    api::JujuNamespace::ApplicationLeadership => {}
    api::JujuNamespace::SingularController => {}
};
const _: fn(&api::Kind) = |it| match it {
    api::Kind::Refused => {}
    api::Kind::Usage => {}
    api::Kind::Unavailable => {}
    api::Kind::Unknown => {}
};
const _: fn(&api::LatencyHistogram) = |it| {
    let api::LatencyHistogram { count, sum_ms, buckets } = it;
    is::<u64>(count);
    is::<u64>(sum_ms);
    is::<Vec<u64>>(buckets);
};
const _: fn(&api::Lease) = |it| {
    let api::Lease { namespace, name, held, cooldown, pins, last_end, revision, stale } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<Option<api::Held>>(held);
    is::<Option<api::Cooldown>>(cooldown);
    is::<Vec<api::Pinned>>(pins);
    is::<Option<api::End>>(last_end);
    is::<u64>(revision);
    is::<Option<api::Stale>>(stale);
};
const _: fn(&api::LeaseQueue) = |it| {
    let api::LeaseQueue { waiters, total, grant } = it;
    is::<Vec<api::QueuedWaiter>>(waiters);
    is::<u64>(total);
    is::<Option<api::GrantAge>>(grant);
};
const _: fn(&api::List) = |it| {
    let api::List { namespace, prefix, holder, limit, after, stale } = it;
    is::<Option<String>>(namespace);
    is::<Option<String>>(prefix);
    is::<Option<String>>(holder);
    is::<Option<u64>>(limit);
    is::<Option<String>>(after);
    is::<bool>(stale);
};
const _: fn(&api::Member) = |it| {
    let api::Member { id, address, voter, leads, draining, lacks, heard_ago_ms } = it;
    is::<u64>(id);
    is::<String>(address);
    is::<bool>(voter);
    is::<bool>(leads);
    is::<bool>(draining);
    is::<Option<u64>>(lacks);
    is::<Option<u64>>(heard_ago_ms);
};
const _: fn(&api::MemberChange) = |it| match it {
    api::MemberChange::Add { id, address } => {
        is::<u64>(id);
        is::<String>(address);
    }
    api::MemberChange::Promote { ids } => {
        is::<Vec<u64>>(ids);
    }
    api::MemberChange::Remove { ids } => {
        is::<Vec<u64>>(ids);
    }
    api::MemberChange::Replace { old, new } => {
        is::<u64>(old);
        is::<u64>(new);
    }
    api::MemberChange::SetAddress { id, address } => {
        is::<u64>(id);
        is::<String>(address);
    }
    api::MemberChange::Drain { id, end } => {
        is::<u64>(id);
        is::<bool>(end);
    }
    api::MemberChange::TransferLeadership { to } => {
        is::<Option<u64>>(to);
    }
};
const _: fn(&api::MemberReport) = |it| {
    let api::MemberReport {
        version,
        uptime_ms,
        leads,
        term,
        applied,
        held,
        waiters,
        sessions,
        connections,
        connections_limit,
        memory_bytes,
        cpu_ms,
        disk,
        certificate_expires_in_ms,
        token_expires_in_ms,
        audit_lines_lost,
        grants,
        ends,
        rejections,
        latency,
    } = it;
    is::<String>(version);
    is::<u64>(uptime_ms);
    is::<bool>(leads);
    is::<u64>(term);
    is::<u64>(applied);
    is::<u64>(held);
    is::<u64>(waiters);
    is::<u64>(sessions);
    is::<u64>(connections);
    is::<u64>(connections_limit);
    is::<Option<u64>>(memory_bytes);
    is::<Option<u64>>(cpu_ms);
    is::<Option<api::DiskUsage>>(disk);
    is::<Option<i64>>(certificate_expires_in_ms);
    is::<Option<i64>>(token_expires_in_ms);
    is::<u64>(audit_lines_lost);
    is::<u64>(grants);
    is::<std::collections::BTreeMap<String, u64>>(ends);
    is::<std::collections::BTreeMap<String, u64>>(rejections);
    is::<std::collections::BTreeMap<String, api::LatencyHistogram>>(latency);
};
const _: fn(&api::MemberStatus) = |it| {
    let api::MemberStatus { id, address, role, draining, lag_entries, health, reasons, report } = it;
    is::<u64>(id);
    is::<String>(address);
    is::<String>(role);
    is::<bool>(draining);
    is::<Option<u64>>(lag_entries);
    is::<api::Severity>(health);
    is::<Vec<api::HealthReason>>(reasons);
    is::<Option<api::MemberReport>>(report);
};
const _: fn(&api::Members) = |it| {
    let api::Members { members, cluster, removed, peer_ca, stale } = it;
    is::<Vec<api::Member>>(members);
    is::<String>(cluster);
    is::<Vec<u64>>(removed);
    is::<Vec<String>>(peer_ca);
    is::<Option<api::Stale>>(stale);
};
const _: fn(&api::NamespaceChange) = |it| {
    let api::NamespaceChange {
        namespace,
        from_defaults,
        ttl_ms_min,
        ttl_ms_max,
        cooldown_ms,
        leases_max,
        history_max,
    } = it;
    is::<String>(namespace);
    is::<bool>(from_defaults);
    is::<Option<u64>>(ttl_ms_min);
    is::<Option<u64>>(ttl_ms_max);
    is::<Option<u64>>(cooldown_ms);
    is::<Option<u64>>(leases_max);
    is::<Option<u32>>(history_max);
};
const _: fn(&api::NamespaceUsage) = |it| {
    let api::NamespaceUsage { namespace, held } = it;
    is::<String>(namespace);
    is::<u64>(held);
};
const _: fn(&api::NamespaceView) = |it| {
    let api::NamespaceView { namespace, ttl_ms_min, ttl_ms_max, cooldown_ms, leases_max, history_max } = it;
    is::<String>(namespace);
    is::<u64>(ttl_ms_min);
    is::<u64>(ttl_ms_max);
    is::<u64>(cooldown_ms);
    is::<u64>(leases_max);
    is::<u32>(history_max);
};
const _: fn(&api::Namespaces) = |it| {
    let api::Namespaces { namespaces } = it;
    is::<Vec<api::NamespaceView>>(namespaces);
};
const _: fn(&api::NamespacesInUse) = |it| {
    let api::NamespacesInUse { namespaces } = it;
    is::<Vec<api::NamespaceUsage>>(namespaces);
};
const _: fn(&api::Page) = |it| {
    let api::Page { leases, next, revision, stale } = it;
    is::<Vec<api::Lease>>(leases);
    is::<Option<String>>(next);
    is::<u64>(revision);
    is::<Option<api::Stale>>(stale);
};
const _: fn(&api::Pin) = |it| {
    let api::Pin { namespace, name, entity, why, deadline_ms } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<String>(entity);
    is::<String>(why);
    is::<Option<u64>>(deadline_ms);
};
const _: fn(&api::Pinned) = |it| {
    let api::Pinned { entity, why } = it;
    is::<String>(entity);
    is::<String>(why);
};
const _: fn(&api::Problem) = |it| {
    let api::Problem {
        code,
        message,
        field,
        holder,
        token,
        remaining_ms,
        by_you,
        end,
        retry_after_ms,
        revision,
    } = it;
    is::<api::Code>(code);
    is::<String>(message);
    is::<Option<String>>(field);
    is::<Option<String>>(holder);
    is::<Option<u64>>(token);
    is::<Option<u64>>(remaining_ms);
    is::<Option<bool>>(by_you);
    is::<Option<Box<api::End>>>(end);
    is::<Option<u64>>(retry_after_ms);
    is::<Option<u64>>(revision);
};
const _: fn(&api::Push) = |it| match it {
    api::Push::Going(field0) => {
        is::<api::Going>(field0);
    }
    api::Push::Events(field0) => {
        is::<api::Events>(field0);
    }
    api::Push::Unreadable(field0) => {
        is::<api::Problem>(field0);
    }
};
const _: fn(&api::QueuedWaiter) = |it| {
    let api::QueuedWaiter { holder, connected } = it;
    is::<String>(holder);
    is::<bool>(connected);
};
const _: fn(&api::Release) = |it| {
    let api::Release { namespace, name, token, instance, deadline_ms } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<u64>(token);
    is::<Option<u64>>(instance);
    is::<Option<u64>>(deadline_ms);
};
const _: fn(&api::Released) = |it| {
    let api::Released { token } = it;
    is::<u64>(token);
};
const _: fn(&api::Reply) = |it| match it {
    api::Reply::Welcome(field0) => {
        is::<api::Welcome>(field0);
    }
    api::Reply::Granted(field0) => {
        is::<api::Grant>(field0);
    }
    api::Reply::Released(field0) => {
        is::<api::Released>(field0);
    }
    api::Reply::Ending(field0) => {
        is::<api::Ending>(field0);
    }
    api::Reply::Free(field0) => {
        is::<api::Free>(field0);
    }
    api::Reply::Page(field0) => {
        is::<api::Page>(field0);
    }
    api::Reply::Counted(field0) => {
        is::<api::Counted>(field0);
    }
    api::Reply::Watching(field0) => {
        is::<api::Watching>(field0);
    }
    api::Reply::Ends(field0) => {
        is::<api::Ends>(field0);
    }
    api::Reply::Members(field0) => {
        is::<api::Members>(field0);
    }
    api::Reply::Tokens(field0) => {
        is::<api::Tokens>(field0);
    }
    api::Reply::Namespaces(field0) => {
        is::<api::Namespaces>(field0);
    }
    api::Reply::Checked(field0) => {
        is::<api::Checked>(field0);
    }
    api::Reply::Error(field0) => {
        is::<api::Problem>(field0);
    }
    api::Reply::Lease(field0) => {
        is::<Box<api::Lease>>(field0);
    }
    api::Reply::Bulk(field0) => {
        is::<Vec<api::Reply>>(field0);
    }
    api::Reply::Done => {}
    api::Reply::Cancelled => {}
};
const _: fn(&api::Revoke) = |it| {
    let api::Revoke { namespace, name, token, why, now, heir, heir_ttl_ms, deadline_ms } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<u64>(token);
    is::<String>(why);
    is::<bool>(now);
    is::<Option<String>>(heir);
    is::<Option<u64>>(heir_ttl_ms);
    is::<Option<u64>>(deadline_ms);
};
const _: fn(&api::ServerFrame) = |it| {
    let api::ServerFrame { id, reply, push } = it;
    is::<Option<u64>>(id);
    is::<Option<api::Reply>>(reply);
    is::<Option<api::Push>>(push);
};
const _: fn(&api::Severity) = |it| match it {
    api::Severity::Ok => {}
    api::Severity::Unknown => {}
    api::Severity::Warning => {}
    api::Severity::Critical => {}
};
const _: fn(&api::Span) = |it| {
    let api::Span(field0) = it;
    is::<u64>(field0);
};
const _: fn(&api::Stale) = |it| {
    let api::Stale { member, heard_ago_ms } = it;
    is::<u64>(member);
    is::<Option<u64>>(heard_ago_ms);
};
const _: fn(&api::Step) = |it| match it {
    api::Step::Claim(field0) => {
        is::<api::Claim>(field0);
    }
    api::Step::Extend(field0) => {
        is::<api::Extend>(field0);
    }
    api::Step::Release(field0) => {
        is::<api::Release>(field0);
    }
};
const _: fn(&api::TokenChange) = |it| match it {
    api::TokenChange::Create(field0) => {
        is::<api::CreateToken>(field0);
    }
    api::TokenChange::Revoke { id } => {
        is::<String>(id);
    }
    api::TokenChange::Forget { id } => {
        is::<String>(id);
    }
};
const _: fn(&api::TokenView) = |it| {
    let api::TokenView { id, principal, role, namespace, lease, expires_in_ms, revoked, claims_per_second } =
        it;
    is::<String>(id);
    is::<String>(principal);
    is::<String>(role);
    is::<Option<String>>(namespace);
    is::<Option<String>>(lease);
    is::<Option<u64>>(expires_in_ms);
    is::<bool>(revoked);
    is::<Option<u32>>(claims_per_second);
};
const _: fn(&api::Tokens) = |it| {
    let api::Tokens { tokens } = it;
    is::<Vec<api::TokenView>>(tokens);
};
const _: fn(&api::Transfer) = |it| {
    let api::Transfer { namespace, name, token, instance, to, force, ttl_ms, deadline_ms } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<u64>(token);
    is::<u64>(instance);
    is::<String>(to);
    is::<bool>(force);
    is::<Option<u64>>(ttl_ms);
    is::<Option<u64>>(deadline_ms);
};
const _: fn(&api::Unpin) = |it| {
    let api::Unpin { namespace, name, entity, deadline_ms } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<String>(entity);
    is::<Option<u64>>(deadline_ms);
};
const _: fn(&api::Wait) = |it| {
    let api::Wait { namespace, name, after, timeout_ms } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<Option<u64>>(after);
    is::<Option<u64>>(timeout_ms);
};
const _: fn(&api::Watch) = |it| {
    let api::Watch { namespace, name, prefix, after } = it;
    is::<String>(namespace);
    is::<Option<String>>(name);
    is::<Option<String>>(prefix);
    is::<Option<u64>>(after);
};
const _: fn(&api::Watching) = |it| {
    let api::Watching { revision } = it;
    is::<u64>(revision);
};
const _: fn(&api::Welcome) = |it| {
    let api::Welcome { version, server, cluster, member } = it;
    is::<u32>(version);
    is::<String>(server);
    is::<String>(cluster);
    is::<u64>(member);
};
const _: fn(&api::What) = |it| match it {
    api::What::Granted(field0) => {
        is::<api::EventGrant>(field0);
    }
    api::What::Confirmed(field0) => {
        is::<api::EventToken>(field0);
    }
    api::What::Valued(field0) => {
        is::<api::EventValue>(field0);
    }
    api::What::Ended(field0) => {
        is::<api::End>(field0);
    }
    api::What::Ending(field0) => {
        is::<api::EventEnding>(field0);
    }
    api::What::Pinned(field0) => {
        is::<api::EventPin>(field0);
    }
    api::What::Unpinned(field0) => {
        is::<api::EventPin>(field0);
    }
};
const _: fn(&api::YamlText<'static>) = |it| {
    let api::YamlText(field0) = it;
    is::<&str>(field0);
};
const _: fn(&api::binary::DecodeError) = |it| match it {
    api::binary::DecodeError::Truncated => {}
    api::binary::DecodeError::TrailingBytes(field0) => {
        is::<usize>(field0);
    }
    api::binary::DecodeError::UnknownTag(field0) => {
        is::<u8>(field0);
    }
    api::binary::DecodeError::BadFlag => {}
    api::binary::DecodeError::NotUtf8 => {}
    _ => {}
};
const _: fn(&api::calls::Call) = |it| match it {
    api::calls::Call::Hello(field0) => {
        is::<api::wire::Hello>(field0);
    }
    api::calls::Call::Claim(field0) => {
        is::<api::Claim>(field0);
    }
    api::calls::Call::ClaimAll(field0) => {
        is::<api::wire::ClaimAll>(field0);
    }
    api::calls::Call::Extend(field0) => {
        is::<api::wire::Extend>(field0);
    }
    api::calls::Call::Release(field0) => {
        is::<api::wire::Release>(field0);
    }
    api::calls::Call::Acquire(field0) => {
        is::<api::wire::Acquire>(field0);
    }
    api::calls::Call::Transfer(field0) => {
        is::<api::Transfer>(field0);
    }
    api::calls::Call::Revoke(field0) => {
        is::<api::Revoke>(field0);
    }
    api::calls::Call::Pin(field0) => {
        is::<api::Pin>(field0);
    }
    api::calls::Call::Unpin(field0) => {
        is::<api::Unpin>(field0);
    }
    api::calls::Call::Wait(field0) => {
        is::<api::Wait>(field0);
    }
    api::calls::Call::Watch(field0) => {
        is::<api::Watch>(field0);
    }
    api::calls::Call::Get(field0) => {
        is::<api::Get>(field0);
    }
    api::calls::Call::List(field0) => {
        is::<api::List>(field0);
    }
    api::calls::Call::Count(field0) => {
        is::<api::Count>(field0);
    }
    api::calls::Call::History(field0) => {
        is::<api::History>(field0);
    }
    api::calls::Call::Queue(field0) => {
        is::<api::GetQueue>(field0);
    }
    api::calls::Call::Queues(field0) => {
        is::<api::wire::ListQueues>(field0);
    }
    api::calls::Call::Search(field0) => {
        is::<api::wire::Search>(field0);
    }
    api::calls::Call::Report(field0) => {
        is::<api::wire::Report>(field0);
    }
    api::calls::Call::Jobs(field0) => {
        is::<api::wire::ListJobs>(field0);
    }
    api::calls::Call::Schedule(field0) => {
        is::<api::wire::GetSchedule>(field0);
    }
    api::calls::Call::ForgetJob(field0) => {
        is::<api::wire::ForgetJob>(field0);
    }
    api::calls::Call::Check(field0) => {
        is::<api::Check>(field0);
    }
    api::calls::Call::Members(field0) => {
        is::<api::ChangeMembers>(field0);
    }
    api::calls::Call::Tokens(field0) => {
        is::<api::wire::ChangeTokens>(field0);
    }
    api::calls::Call::Namespaces(field0) => {
        is::<api::wire::ChangeNamespaces>(field0);
    }
    api::calls::Call::Upgrade(field0) => {
        is::<api::wire::Upgrade>(field0);
    }
    api::calls::Call::Bulk(field0) => {
        is::<Vec<api::wire::Step>>(field0);
    }
    api::calls::Call::Cancel(field0) => {
        is::<api::Cancel>(field0);
    }
    api::calls::Call::Plan(field0) => {
        is::<Box<api::calls::GetPlan>>(field0);
    }
    api::calls::Call::MayStart(field0) => {
        is::<Box<api::calls::GetPlan>>(field0);
    }
    api::calls::Call::RegisterJob(field0) => {
        is::<api::calls::RegisterJob>(field0);
    }
    api::calls::Call::ReportAttempt(field0) => {
        is::<api::calls::ReportAttempt>(field0);
    }
    api::calls::Call::JobRecords(field0) => {
        is::<api::wire::ListJobs>(field0);
    }
    api::calls::Call::RunJob(field0) => {
        is::<api::calls::RunJob>(field0);
    }
    api::calls::Call::PauseJob(field0) => {
        is::<api::calls::PauseJob>(field0);
    }
    _ => {}
};
const _: fn(&api::calls::ClientFrame) = |it| {
    let api::calls::ClientFrame { id, call, .. } = it;
    is::<u64>(id);
    is::<api::calls::Call>(call);
};
const _: fn(&api::calls::GetPlan) = |it| {
    let api::calls::GetPlan {
        namespace,
        name,
        cron,
        zone,
        now_ms,
        started_ms,
        repeat,
        catch_up_ms,
        after_ms,
        attempts,
        retry_after_ms,
        key,
        ..
    } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<String>(cron);
    is::<String>(zone);
    is::<u64>(now_ms);
    is::<u64>(started_ms);
    is::<bool>(repeat);
    is::<Option<u64>>(catch_up_ms);
    is::<Option<u64>>(after_ms);
    is::<Option<u32>>(attempts);
    is::<Option<u64>>(retry_after_ms);
    is::<Option<String>>(key);
};
const _: fn(&api::calls::JobRecordPage) = |it| {
    let api::calls::JobRecordPage { jobs, next, now_ms, .. } = it;
    is::<Vec<api::calls::JobRecordView>>(jobs);
    is::<Option<String>>(next);
    is::<u64>(now_ms);
};
const _: fn(&api::calls::JobRecordView) = |it| {
    let api::calls::JobRecordView {
        job,
        occurrences,
        reasons,
        attention,
        paused_by,
        paused_at_ms,
        request,
        ..
    } = it;
    is::<api::wire::JobView>(job);
    is::<Vec<api::calls::OccurrenceView>>(occurrences);
    is::<std::collections::BTreeMap<String, String>>(reasons);
    is::<Option<String>>(attention);
    is::<Option<String>>(paused_by);
    is::<Option<u64>>(paused_at_ms);
    is::<Option<api::calls::RequestedRun>>(request);
};
const _: fn(&api::calls::OccurrenceView) = |it| {
    let api::calls::OccurrenceView { key, scheduled_at_ms, state, attempts, failures, last, .. } = it;
    is::<String>(key);
    is::<Option<u64>>(scheduled_at_ms);
    is::<String>(state);
    is::<u32>(attempts);
    is::<u32>(failures);
    is::<Option<api::wire::JobAttempt>>(last);
};
const _: fn(&api::calls::PauseJob) = |it| {
    let api::calls::PauseJob { namespace, name, paused, deadline_ms, .. } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<bool>(paused);
    is::<Option<u64>>(deadline_ms);
};
const _: fn(&api::calls::Plan) = |it| {
    let api::calls::Plan { step, register, .. } = it;
    is::<api::wire::SchedulePlan>(step);
    is::<bool>(register);
};
const _: fn(&api::calls::RegisterJob) = |it| {
    let api::calls::RegisterJob { namespace, name, cron, zone, now_ms, deadline_ms, .. } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<String>(cron);
    is::<String>(zone);
    is::<u64>(now_ms);
    is::<Option<u64>>(deadline_ms);
};
const _: fn(&api::calls::Reply) = |it| match it {
    api::calls::Reply::Welcome(field0) => {
        is::<api::wire::Welcome>(field0);
    }
    api::calls::Reply::Granted(field0) => {
        is::<api::wire::Grant>(field0);
    }
    api::calls::Reply::Grants(field0) => {
        is::<Vec<api::wire::Grant>>(field0);
    }
    api::calls::Reply::Released(field0) => {
        is::<api::Released>(field0);
    }
    api::calls::Reply::Ending(field0) => {
        is::<api::Ending>(field0);
    }
    api::calls::Reply::Done => {}
    api::calls::Reply::Free(field0) => {
        is::<api::Free>(field0);
    }
    api::calls::Reply::Lease(field0) => {
        is::<Box<api::wire::Lease>>(field0);
    }
    api::calls::Reply::Page(field0) => {
        is::<api::wire::Page>(field0);
    }
    api::calls::Reply::Counted(field0) => {
        is::<api::Counted>(field0);
    }
    api::calls::Reply::Watching(field0) => {
        is::<api::Watching>(field0);
    }
    api::calls::Reply::Ends(field0) => {
        is::<api::Ends>(field0);
    }
    api::calls::Reply::Queue(field0) => {
        is::<api::wire::LeaseQueue>(field0);
    }
    api::calls::Reply::Queues(field0) => {
        is::<api::wire::Contention>(field0);
    }
    api::calls::Reply::Rows(field0) => {
        is::<api::wire::SearchPage>(field0);
    }
    api::calls::Reply::Jobs(field0) => {
        is::<api::wire::JobPage>(field0);
    }
    api::calls::Reply::Schedule(field0) => {
        is::<api::wire::SchedulePlan>(field0);
    }
    api::calls::Reply::Members(field0) => {
        is::<api::Members>(field0);
    }
    api::calls::Reply::Tokens(field0) => {
        is::<api::wire::Tokens>(field0);
    }
    api::calls::Reply::Namespaces(field0) => {
        is::<api::wire::Namespaces>(field0);
    }
    api::calls::Reply::Upgraded(field0) => {
        is::<api::wire::Upgraded>(field0);
    }
    api::calls::Reply::Checked(field0) => {
        is::<api::Checked>(field0);
    }
    api::calls::Reply::Bulk(field0) => {
        is::<Vec<api::calls::Reply>>(field0);
    }
    api::calls::Reply::Cancelled => {}
    api::calls::Reply::Plan(field0) => {
        is::<api::calls::Plan>(field0);
    }
    api::calls::Reply::Verdict(field0) => {
        is::<api::calls::StartVerdict>(field0);
    }
    api::calls::Reply::JobRecords(field0) => {
        is::<api::calls::JobRecordPage>(field0);
    }
    api::calls::Reply::Requested(field0) => {
        is::<api::calls::RequestedRun>(field0);
    }
    api::calls::Reply::Error(field0) => {
        is::<api::Problem>(field0);
    }
    api::calls::Reply::Blocked(field0) => {
        is::<api::wire::Blocked>(field0);
    }
    _ => {}
};
const _: fn(&api::calls::ReportAttempt) = |it| {
    let api::calls::ReportAttempt { report, reason, max_time_ms, attempts, once_each, deadline_ms, .. } = it;
    is::<Box<api::wire::Report>>(report);
    is::<Option<String>>(reason);
    is::<Option<u64>>(max_time_ms);
    is::<Option<u32>>(attempts);
    is::<bool>(once_each);
    is::<Option<u64>>(deadline_ms);
};
const _: fn(&api::calls::RequestedRun) = |it| {
    let api::calls::RequestedRun { key, by, at_ms, expires_at_ms, attempts_before, poll_ms, .. } = it;
    is::<String>(key);
    is::<String>(by);
    is::<u64>(at_ms);
    is::<u64>(expires_at_ms);
    is::<u32>(attempts_before);
    is::<u64>(poll_ms);
};
const _: fn(&api::calls::RunJob) = |it| {
    let api::calls::RunJob { namespace, name, key, deadline_ms, .. } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<Option<String>>(key);
    is::<Option<u64>>(deadline_ms);
};
const _: fn(&api::calls::ServerFrame) = |it| {
    let api::calls::ServerFrame { id, reply, push, .. } = it;
    is::<Option<u64>>(id);
    is::<Option<api::calls::Reply>>(reply);
    is::<Option<api::Push>>(push);
};
const _: fn(&api::calls::StartVerdict) = |it| {
    let api::calls::StartVerdict { verdict, wait_ms, message, .. } = it;
    is::<String>(verdict);
    is::<u64>(wait_ms);
    is::<String>(message);
};
const _: fn(&api::calls::binary::DecodeError) = |it| is::<api::binary::DecodeError>(it);
const _: fn(&api::rules::Applied) = |it| is::<lease::Applied>(it);
const _: fn(&api::rules::Attempt) = |it| is::<lease::Attempt>(it);
const _: fn(&api::rules::AttemptEnd) = |it| is::<lease::AttemptEnd>(it);
const _: fn(&api::rules::AttemptOutcome) = |it| is::<lease::AttemptOutcome>(it);
const _: fn(&api::rules::Batch) = |it| is::<lease::Batch>(it);
const _: fn(&api::rules::BatchResult) = |it| is::<lease::BatchResult>(it);
const _: fn(&api::rules::Change) = |it| is::<lease::Change>(it);
const _: fn(&api::rules::Claim) = |it| is::<lease::Claim>(it);
const _: fn(&api::rules::ClaimAll) = |it| is::<lease::ClaimAll>(it);
const _: fn(&api::rules::Command) = |it| is::<lease::Command>(it);
const _: fn(&api::rules::CooldownView) = |it| is::<lease::CooldownView>(it);
const _: fn(&api::rules::Credential) = |it| is::<lease::Credential>(it);
const _: fn(&api::rules::CredentialId) = |it| is::<lease::CredentialId>(it);
const _: fn(&api::rules::DecodeError) = |it| is::<lease::DecodeError>(it);
const _: fn(&api::rules::End) = |it| is::<lease::End>(it);
const _: fn(&api::rules::EndReason) = |it| is::<lease::EndReason>(it);
const _: fn(&api::rules::Entity) = |it| is::<lease::Entity>(it);
const _: fn(&api::rules::EscapedText<'static>) = |it| is::<lease::EscapedText<'static>>(it);
const _: fn(&api::rules::Event) = |it| is::<lease::Event>(it);
const _: fn(&api::rules::EventKind) = |it| is::<lease::EventKind>(it);
const _: fn(&api::rules::Filter) = |it| is::<lease::Filter>(it);
const _: fn(&api::rules::Frozen) = |it| is::<lease::Frozen>(it);
const _: fn(&api::rules::FrozenTable) = |it| is::<lease::FrozenTable>(it);
const _: fn(&api::rules::Full) = |it| is::<lease::Full>(it);
const _: fn(&api::rules::GrantInfo) = |it| is::<lease::GrantInfo>(it);
const _: fn(&api::rules::GrantNext) = |it| is::<lease::GrantNext>(it);
const _: fn(&api::rules::GrantOf<'static>) = |it| is::<lease::GrantOf<'static>>(it);
const _: fn(&api::rules::GrantOwner<'static>) = |it| is::<lease::GrantOwner<'static>>(it);
const _: fn(&api::rules::GrantView) = |it| is::<lease::GrantView>(it);
const _: fn(&api::rules::Granted) = |it| is::<lease::Granted>(it);
const _: fn(&api::rules::Heir) = |it| is::<lease::Heir>(it);
const _: fn(&api::rules::Holder) = |it| is::<lease::Holder>(it);
const _: fn(&api::rules::Instance) = |it| is::<lease::Instance>(it);
const _: fn(&api::rules::InvalidName) = |it| is::<lease::InvalidName>(it);
const _: fn(&api::rules::Invitation) = |it| is::<lease::Invitation>(it);
const _: fn(&api::rules::InvitationPurpose) = |it| is::<lease::InvitationPurpose>(it);
const _: fn(&api::rules::Job) = |it| is::<lease::Job>(it);
const _: fn(&api::rules::Jobs) = |it| is::<lease::Jobs>(it);
const _: fn(&api::rules::Joiner) = |it| is::<lease::Joiner>(it);
const _: fn(&api::rules::JournalCursor) = |it| is::<lease::JournalCursor>(it);
const _: fn(&api::rules::Key) = |it| is::<lease::Key>(it);
const _: fn(&api::rules::LeaseView) = |it| is::<lease::LeaseView>(it);
const _: fn(&api::rules::Name) = |it| is::<lease::Name>(it);
const _: fn(&api::rules::Namespace) = |it| is::<lease::Namespace>(it);
const _: fn(&api::rules::NamespaceSettings) = |it| is::<lease::NamespaceSettings>(it);
const _: fn(&api::rules::Outcome) = |it| is::<lease::Outcome>(it);
const _: fn(&api::rules::Quoted<'static>) = |it| is::<lease::Quoted<'static>>(it);
const _: fn(&api::rules::Reason) = |it| is::<lease::Reason>(it);
const _: fn(&api::rules::Record<'static>) = |it| is::<lease::Record<'static>>(it);
const _: fn(&api::rules::Records) = |it| is::<lease::Records>(it);
const _: fn(&api::rules::Recovery) = |it| is::<lease::Recovery>(it);
const _: fn(&api::rules::Refusal) = |it| is::<lease::Refusal>(it);
const _: fn(&api::rules::Report) = |it| is::<lease::Report>(it);
const _: fn(&api::rules::Request) = |it| is::<lease::Request>(it);
const _: fn(&api::rules::Resource) = |it| is::<lease::Resource>(it);
const _: fn(&api::rules::Revision) = |it| is::<lease::Revision>(it);
const _: fn(&api::rules::RevokeWhen) = |it| is::<lease::RevokeWhen>(it);
const _: fn(&api::rules::Role) = |it| is::<lease::Role>(it);
const _: fn(&api::rules::ScheduleText) = |it| is::<lease::ScheduleText>(it);
const _: fn(&api::rules::SecretHash) = |it| is::<lease::SecretHash>(it);
const _: fn(&api::rules::Seq) = |it| is::<lease::Seq>(it);
const _: fn(&api::rules::Settings) = |it| is::<lease::Settings>(it);
const _: fn(&api::rules::SharedLimit) = |it| is::<lease::SharedLimit>(it);
const _: fn(&api::rules::Shown<'static>) = |it| is::<lease::EscapedText<'static>>(it);
const _: fn(&api::rules::StoredTexts<'static>) = |it| is::<lease::StoredTexts<'static>>(it);
const _: fn(&api::rules::Succeed) = |it| is::<lease::Succeed>(it);
const _: fn(&api::rules::Successor) = |it| is::<lease::Successor>(it);
const _: fn(&api::rules::Table) = |it| is::<lease::Table>(it);
const _: fn(&api::rules::Time) = |it| is::<lease::Time>(it);
const _: fn(&api::rules::Token) = |it| is::<lease::Token>(it);
const _: fn(&api::rules::Ttl) = |it| is::<lease::Ttl>(it);
const _: fn(&api::rules::Unused) = |it| is::<lease::Unused>(it);
const _: fn(&api::rules::Usage) = |it| is::<lease::Usage>(it);
const _: fn(&api::rules::Value) = |it| is::<lease::Value>(it);
const _: fn(&api::rules::What) = |it| is::<lease::What>(it);
const _: fn(&api::rules::Why) = |it| is::<lease::Why>(it);
const _: fn(&api::rules::batches::Batch) = |it| is::<lease::batches::Batch>(it);
const _: fn(&api::rules::batches::Command) = |it| is::<lease::batches::Command>(it);
const _: fn(&api::rules::batches::Request) = |it| is::<lease::batches::Request>(it);
const _: fn(&api::rules::job_records::AttemptDetails) = |it| is::<lease::job_records::AttemptDetails>(it);
const _: fn(&api::rules::job_records::Forgotten) = |it| is::<lease::job_records::Forgotten>(it);
const _: fn(&api::rules::job_records::JobChange) = |it| is::<lease::job_records::JobChange>(it);
const _: fn(&api::rules::job_records::JobRecord) = |it| is::<lease::job_records::JobRecord>(it);
const _: fn(&api::rules::job_records::OccurrenceSummary) =
    |it| is::<lease::job_records::OccurrenceSummary>(it);
const _: fn(&api::rules::job_records::Pause) = |it| is::<lease::job_records::Pause>(it);
const _: fn(&api::rules::job_records::Registration) = |it| is::<lease::job_records::Registration>(it);
const _: fn(&api::rules::job_records::RunRequest) = |it| is::<lease::job_records::RunRequest>(it);
const _: fn(&api::rules::keys::Branch) = |it| is::<lease::keys::Branch>(it);
const _: fn(&api::rules::keys::BranchResponse) = |it| is::<lease::keys::BranchResponse>(it);
const _: fn(&api::rules::keys::Bytes) = |it| is::<lease::keys::Bytes>(it);
const _: fn(&api::rules::keys::ChangePage) = |it| is::<lease::keys::ChangePage>(it);
const _: fn(&api::rules::keys::Compare) = |it| is::<lease::keys::Compare>(it);
const _: fn(&api::rules::keys::Decided) = |it| is::<lease::keys::Decided>(it);
const _: fn(&api::rules::keys::Entry) = |it| is::<lease::keys::Entry>(it);
const _: fn(&api::rules::keys::InvalidTxn) = |it| is::<lease::keys::InvalidTxn>(it);
const _: fn(&api::rules::keys::KeyChange) = |it| is::<lease::keys::KeyChange>(it);
const _: fn(&api::rules::keys::KeyError) = |it| is::<lease::keys::KeyError>(it);
const _: fn(&api::rules::keys::KeyRange) = |it| is::<lease::keys::KeyRange>(it);
const _: fn(&api::rules::keys::KeyspaceView<'static>) = |it| is::<lease::keys::KeyspaceView<'static>>(it);
const _: fn(&api::rules::keys::LeaseRef) = |it| is::<lease::keys::LeaseRef>(it);
const _: fn(&api::rules::keys::Operation) = |it| is::<lease::keys::Operation>(it);
const _: fn(&api::rules::keys::PutLease) = |it| is::<lease::keys::PutLease>(it);
const _: fn(&api::rules::keys::Relation) = |it| is::<lease::keys::Relation>(it);
const _: fn(&api::rules::keys::Response) = |it| is::<lease::keys::Response>(it);
const _: fn(&api::rules::keys::Target) = |it| is::<lease::keys::Target>(it);
const _: fn(&api::rules::keys::Txn) = |it| is::<lease::keys::Txn>(it);
const _: fn(&api::rules::keys::TxnResponse) = |it| is::<lease::keys::TxnResponse>(it);
const _: fn(&api::rules::mutants::Bug) = |it| is::<lease::mutants::Bug>(it);
const _: fn(&api::websocket::Decoder) = |it| {
    let api::websocket::Decoder { .. } = it;
};
const _: fn(&api::websocket::FrameError) = |it| match it {
    api::websocket::FrameError::TooLarge { size, limit } => {
        is::<u64>(size);
        is::<usize>(limit);
    }
    api::websocket::FrameError::NotUtf8 => {}
    api::websocket::FrameError::Protocol(field0) => {
        is::<&str>(field0);
    }
};
const _: fn(&api::websocket::Message<'static>) = |it| match it {
    api::websocket::Message::Text(field0) => {
        is::<std::borrow::Cow<'static, str>>(field0);
    }
    api::websocket::Message::Binary(field0) => {
        is::<std::borrow::Cow<'static, [u8]>>(field0);
    }
    api::websocket::Message::Ping(field0) => {
        is::<&[u8]>(field0);
    }
    api::websocket::Message::Pong => {}
    api::websocket::Message::Close(field0, field1) => {
        is::<Option<u16>>(field0);
        is::<&str>(field1);
    }
    api::websocket::Message::Fragment => {}
};
const _: fn(&api::websocket::Opcode) = |it| match it {
    api::websocket::Opcode::Text => {}
    api::websocket::Opcode::Binary => {}
    api::websocket::Opcode::Close => {}
    api::websocket::Opcode::Ping => {}
    api::websocket::Opcode::Pong => {}
};
const _: fn(&api::websocket::Role) = |it| match it {
    api::websocket::Role::Client => {}
    api::websocket::Role::Server => {}
};
const _: fn(&api::wire::Acquire) = |it| {
    let api::wire::Acquire {
        namespace,
        name,
        slots,
        holder,
        instance,
        seq,
        ttl_ms,
        value,
        timeout_ms,
        standby,
        direct,
    } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<Option<u32>>(slots);
    is::<String>(holder);
    is::<Option<u64>>(instance);
    is::<Option<u64>>(seq);
    is::<Option<u64>>(ttl_ms);
    is::<Option<String>>(value);
    is::<Option<u64>>(timeout_ms);
    is::<Option<bool>>(standby);
    is::<Option<bool>>(direct);
};
const _: fn(&api::wire::AnyClaim) = |it| match it {
    api::wire::AnyClaim::One(field0) => {
        is::<api::Claim>(field0);
    }
    api::wire::AnyClaim::All(field0) => {
        is::<api::wire::ClaimAll>(field0);
    }
};
const _: fn(&api::wire::ApplicationUsage) = |it| {
    let api::wire::ApplicationUsage { application, used } = it;
    is::<String>(application);
    is::<u64>(used);
};
const _: fn(&api::wire::Blocked) = |it| {
    let api::wire::Blocked { name, problem } = it;
    is::<String>(name);
    is::<api::Problem>(problem);
};
const _: fn(&api::wire::Call) = |it| match it {
    api::wire::Call::Hello(field0) => {
        is::<api::wire::Hello>(field0);
    }
    api::wire::Call::Claim(field0) => {
        is::<api::Claim>(field0);
    }
    api::wire::Call::ClaimAll(field0) => {
        is::<api::wire::ClaimAll>(field0);
    }
    api::wire::Call::Extend(field0) => {
        is::<api::wire::Extend>(field0);
    }
    api::wire::Call::Release(field0) => {
        is::<api::wire::Release>(field0);
    }
    api::wire::Call::Acquire(field0) => {
        is::<api::wire::Acquire>(field0);
    }
    api::wire::Call::Transfer(field0) => {
        is::<api::Transfer>(field0);
    }
    api::wire::Call::Revoke(field0) => {
        is::<api::Revoke>(field0);
    }
    api::wire::Call::Pin(field0) => {
        is::<api::Pin>(field0);
    }
    api::wire::Call::Unpin(field0) => {
        is::<api::Unpin>(field0);
    }
    api::wire::Call::Wait(field0) => {
        is::<api::Wait>(field0);
    }
    api::wire::Call::Watch(field0) => {
        is::<api::Watch>(field0);
    }
    api::wire::Call::Get(field0) => {
        is::<api::Get>(field0);
    }
    api::wire::Call::List(field0) => {
        is::<api::List>(field0);
    }
    api::wire::Call::Count(field0) => {
        is::<api::Count>(field0);
    }
    api::wire::Call::History(field0) => {
        is::<api::History>(field0);
    }
    api::wire::Call::Queue(field0) => {
        is::<api::GetQueue>(field0);
    }
    api::wire::Call::Queues(field0) => {
        is::<api::wire::ListQueues>(field0);
    }
    api::wire::Call::Search(field0) => {
        is::<api::wire::Search>(field0);
    }
    api::wire::Call::Report(field0) => {
        is::<api::wire::Report>(field0);
    }
    api::wire::Call::Jobs(field0) => {
        is::<api::wire::ListJobs>(field0);
    }
    api::wire::Call::Schedule(field0) => {
        is::<api::wire::GetSchedule>(field0);
    }
    api::wire::Call::ForgetJob(field0) => {
        is::<api::wire::ForgetJob>(field0);
    }
    api::wire::Call::Check(field0) => {
        is::<api::Check>(field0);
    }
    api::wire::Call::Members(field0) => {
        is::<api::ChangeMembers>(field0);
    }
    api::wire::Call::Tokens(field0) => {
        is::<api::wire::ChangeTokens>(field0);
    }
    api::wire::Call::Namespaces(field0) => {
        is::<api::wire::ChangeNamespaces>(field0);
    }
    api::wire::Call::Upgrade(field0) => {
        is::<api::wire::Upgrade>(field0);
    }
    api::wire::Call::Bulk(field0) => {
        is::<Vec<api::wire::Step>>(field0);
    }
    api::wire::Call::Cancel(field0) => {
        is::<api::Cancel>(field0);
    }
};
const _: fn(&api::wire::CallerIdentity) = |it| {
    let api::wire::CallerIdentity { principal, role, namespace, lease, leases, authentication } = it;
    is::<String>(principal);
    is::<String>(role);
    is::<Option<String>>(namespace);
    is::<Option<String>>(lease);
    is::<Option<Vec<String>>>(leases);
    is::<String>(authentication);
};
const _: fn(&api::wire::Cancel) = |it| is::<api::Cancel>(it);
const _: fn(&api::wire::ChangeMembers) = |it| is::<api::ChangeMembers>(it);
const _: fn(&api::wire::ChangeNamespaces) = |it| {
    let api::wire::ChangeNamespaces { change, deadline_ms } = it;
    is::<Option<api::wire::NamespaceChange>>(change);
    is::<Option<u64>>(deadline_ms);
};
const _: fn(&api::wire::ChangeTokens) = |it| {
    let api::wire::ChangeTokens { change, deadline_ms } = it;
    is::<Option<api::wire::TokenChange>>(change);
    is::<Option<u64>>(deadline_ms);
};
const _: fn(&api::wire::Check) = |it| is::<api::Check>(it);
const _: fn(&api::wire::Checked) = |it| is::<api::Checked>(it);
const _: fn(&api::wire::Claim) = |it| is::<api::Claim>(it);
const _: fn(&api::wire::ClaimAll) = |it| {
    let api::wire::ClaimAll { namespace, names, holder, instance, seq, ttl_ms, value, deadline_ms } = it;
    is::<String>(namespace);
    is::<Vec<String>>(names);
    is::<String>(holder);
    is::<Option<u64>>(instance);
    is::<Option<u64>>(seq);
    is::<Option<u64>>(ttl_ms);
    is::<Option<String>>(value);
    is::<Option<u64>>(deadline_ms);
};
const _: fn(&api::wire::ClientFrame) = |it| {
    let api::wire::ClientFrame { id, call } = it;
    is::<u64>(id);
    is::<api::wire::Call>(call);
};
const _: fn(&api::wire::ClusterStatus) = |it| is::<api::ClusterStatus>(it);
const _: fn(&api::wire::Code) = |it| is::<api::Code>(it);
const _: fn(&api::wire::Contention) = |it| {
    let api::wire::Contention { queues, total, truncated } = it;
    is::<Vec<api::wire::QueueSummary>>(queues);
    is::<u64>(total);
    is::<bool>(truncated);
};
const _: fn(&api::wire::Cooldown) = |it| is::<api::Cooldown>(it);
const _: fn(&api::wire::Count) = |it| is::<api::Count>(it);
const _: fn(&api::wire::Counted) = |it| is::<api::Counted>(it);
const _: fn(&api::wire::CounterSample) = |it| {
    let api::wire::CounterSample { ago_ms, uptime_ms, grants, ends, rejections, latency } = it;
    is::<u64>(ago_ms);
    is::<u64>(uptime_ms);
    is::<u64>(grants);
    is::<std::collections::BTreeMap<String, u64>>(ends);
    is::<std::collections::BTreeMap<String, u64>>(rejections);
    is::<std::collections::BTreeMap<String, api::LatencyHistogram>>(latency);
};
const _: fn(&api::wire::CreateToken) = |it| {
    let api::wire::CreateToken {
        id,
        hash,
        principal,
        role,
        namespace,
        lease,
        leases,
        valid_for_ms,
        claims_per_second,
    } = it;
    is::<String>(id);
    is::<String>(hash);
    is::<String>(principal);
    is::<String>(role);
    is::<Option<String>>(namespace);
    is::<Option<String>>(lease);
    is::<Option<Vec<String>>>(leases);
    is::<Option<u64>>(valid_for_ms);
    is::<Option<u32>>(claims_per_second);
};
const _: fn(&api::wire::DiskUsage) = |it| is::<api::DiskUsage>(it);
const _: fn(&api::wire::End) = |it| is::<api::End>(it);
const _: fn(&api::wire::EndOf) = |it| is::<api::EndOf>(it);
const _: fn(&api::wire::Ending) = |it| is::<api::Ending>(it);
const _: fn(&api::wire::Ends) = |it| is::<api::Ends>(it);
const _: fn(&api::wire::ErrorBody) = |it| is::<api::ErrorBody>(it);
const _: fn(&api::wire::Event) = |it| is::<api::Event>(it);
const _: fn(&api::wire::EventEnding) = |it| is::<api::EventEnding>(it);
const _: fn(&api::wire::EventGrant) = |it| is::<api::EventGrant>(it);
const _: fn(&api::wire::EventPin) = |it| is::<api::EventPin>(it);
const _: fn(&api::wire::EventToken) = |it| is::<api::EventToken>(it);
const _: fn(&api::wire::EventValue) = |it| is::<api::EventValue>(it);
const _: fn(&api::wire::Events) = |it| is::<api::Events>(it);
const _: fn(&api::wire::Extend) = |it| {
    let api::wire::Extend { namespace, name, token, instance, ttl_ms, value, deadline_ms, patience_ms } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<u64>(token);
    is::<Option<u64>>(instance);
    is::<Option<u64>>(ttl_ms);
    is::<Option<String>>(value);
    is::<Option<u64>>(deadline_ms);
    is::<Option<u64>>(patience_ms);
};
const _: fn(&api::wire::Folder) = |it| {
    let api::wire::Folder { leases, held, pool } = it;
    is::<u64>(leases);
    is::<u64>(held);
    is::<bool>(pool);
};
const _: fn(&api::wire::ForgetJob) = |it| {
    let api::wire::ForgetJob { namespace, name, deadline_ms } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<Option<u64>>(deadline_ms);
};
const _: fn(&api::wire::Free) = |it| is::<api::Free>(it);
const _: fn(&api::wire::Get) = |it| is::<api::Get>(it);
const _: fn(&api::wire::GetQueue) = |it| is::<api::GetQueue>(it);
const _: fn(&api::wire::GetSchedule) = |it| {
    let api::wire::GetSchedule {
        namespace,
        name,
        cron,
        zone,
        now_ms,
        started_ms,
        repeat,
        catch_up_ms,
        after_ms,
    } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<String>(cron);
    is::<String>(zone);
    is::<u64>(now_ms);
    is::<u64>(started_ms);
    is::<bool>(repeat);
    is::<Option<u64>>(catch_up_ms);
    is::<Option<u64>>(after_ms);
};
const _: fn(&api::wire::Going) = |it| is::<api::Going>(it);
const _: fn(&api::wire::Grant) = |it| {
    let api::wire::Grant { namespace, name, slot, token, ttl_ms, hold_ms, extend_after_ms, confirmed } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<Option<u32>>(slot);
    is::<u64>(token);
    is::<u64>(ttl_ms);
    is::<u64>(hold_ms);
    is::<u64>(extend_after_ms);
    is::<bool>(confirmed);
};
const _: fn(&api::wire::GrantAge) = |it| is::<api::GrantAge>(it);
const _: fn(&api::wire::Grants) = |it| {
    let api::wire::Grants { grants } = it;
    is::<Vec<api::wire::Grant>>(grants);
};
const _: fn(&api::wire::HealthReason) = |it| is::<api::HealthReason>(it);
const _: fn(&api::wire::Held) = |it| {
    let api::wire::Held {
        holder,
        token,
        ttl_ms,
        held_for_ms,
        remaining_ms,
        confirmed,
        ending,
        ending_heir,
        value,
    } = it;
    is::<String>(holder);
    is::<u64>(token);
    is::<u64>(ttl_ms);
    is::<Option<u64>>(held_for_ms);
    is::<u64>(remaining_ms);
    is::<bool>(confirmed);
    is::<Option<String>>(ending);
    is::<Option<String>>(ending_heir);
    is::<Option<String>>(value);
};
const _: fn(&api::wire::HeldSlot) = |it| {
    let api::wire::HeldSlot { slot, holder, token } = it;
    is::<u32>(slot);
    is::<String>(holder);
    is::<u64>(token);
};
const _: fn(&api::wire::Hello) = |it| {
    let api::wire::Hello { version, agent, needs } = it;
    is::<u32>(version);
    is::<String>(agent);
    is::<Option<u32>>(needs);
};
const _: fn(&api::wire::History) = |it| is::<api::History>(it);
const _: fn(&api::wire::InvitationChange) = |it| match it {
    api::wire::InvitationChange::Create { id, hash, invitees, valid_for_ms } => {
        is::<String>(id);
        is::<String>(hash);
        is::<api::wire::Invitees>(invitees);
        is::<u64>(valid_for_ms);
    }
    api::wire::InvitationChange::Revoke { id } => {
        is::<String>(id);
    }
};
const _: fn(&api::wire::InvitationView) = |it| {
    let api::wire::InvitationView { id, invitees, uses_left, expires_in_ms } = it;
    is::<String>(id);
    is::<api::wire::Invitees>(invitees);
    is::<u8>(uses_left);
    is::<u64>(expires_in_ms);
};
const _: fn(&api::wire::Invitations) = |it| {
    let api::wire::Invitations { invitations, ca } = it;
    is::<Vec<api::wire::InvitationView>>(invitations);
    is::<String>(ca);
};
const _: fn(&api::wire::Invitees) = |it| match it {
    api::wire::Invitees::Voters(field0) => {
        is::<u8>(field0);
    }
    api::wire::Invitees::Replace(field0) => {
        is::<u64>(field0);
    }
    api::wire::Invitees::Servers(field0) => {
        is::<u8>(field0);
    }
};
const _: fn(&api::wire::JobAttempt) = |it| {
    let api::wire::JobAttempt { occurrence, holder, token, started_at_ms, ran_ms, state, exit_code } = it;
    is::<String>(occurrence);
    is::<String>(holder);
    is::<u64>(token);
    is::<u64>(started_at_ms);
    is::<Option<u64>>(ran_ms);
    is::<String>(state);
    is::<Option<u8>>(exit_code);
};
const _: fn(&api::wire::JobPage) = |it| {
    let api::wire::JobPage { jobs, next, now_ms } = it;
    is::<Vec<api::wire::JobView>>(jobs);
    is::<Option<String>>(next);
    is::<u64>(now_ms);
};
const _: fn(&api::wire::JobView) = |it| {
    let api::wire::JobView { namespace, name, attempts, last_success, schedule } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<Vec<api::wire::JobAttempt>>(attempts);
    is::<Option<api::wire::JobAttempt>>(last_success);
    is::<Option<api::wire::ScheduleView>>(schedule);
};
const _: fn(&api::wire::Kind) = |it| is::<api::Kind>(it);
const _: fn(&api::wire::LatencyHistogram) = |it| is::<api::LatencyHistogram>(it);
const _: fn(&api::wire::Lease) = |it| {
    let api::wire::Lease {
        namespace,
        name,
        held,
        cooldown,
        pins,
        last_end,
        release_cooldown_ms_max,
        keys,
        revision,
        stale,
    } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<Option<api::wire::Held>>(held);
    is::<Option<api::Cooldown>>(cooldown);
    is::<Vec<api::Pinned>>(pins);
    is::<Option<api::End>>(last_end);
    is::<Option<u64>>(release_cooldown_ms_max);
    is::<Option<api::wire::LeaseKeys>>(keys);
    is::<u64>(revision);
    is::<Option<api::Stale>>(stale);
};
const _: fn(&api::wire::LeaseKeys) = |it| {
    let api::wire::LeaseKeys { count, first } = it;
    is::<u64>(count);
    is::<Vec<String>>(first);
};
const _: fn(&api::wire::LeaseQueue) = |it| {
    let api::wire::LeaseQueue { waiters, total, grant, pool } = it;
    is::<Vec<api::wire::QueuedWaiter>>(waiters);
    is::<u64>(total);
    is::<Option<api::GrantAge>>(grant);
    is::<Option<api::wire::PoolQueue>>(pool);
};
const _: fn(&api::wire::LimitUsage) = |it| {
    let api::wire::LimitUsage { name, namespace, member, used, limit, largest } = it;
    is::<String>(name);
    is::<Option<String>>(namespace);
    is::<Option<u64>>(member);
    is::<u64>(used);
    is::<u64>(limit);
    is::<Option<api::wire::ApplicationUsage>>(largest);
};
const _: fn(&api::wire::List) = |it| is::<api::List>(it);
const _: fn(&api::wire::ListJobs) = |it| {
    let api::wire::ListJobs { namespace, name, prefix, limit, after, attempts } = it;
    is::<Option<String>>(namespace);
    is::<Option<String>>(name);
    is::<Option<String>>(prefix);
    is::<Option<u64>>(limit);
    is::<Option<String>>(after);
    is::<Option<u64>>(attempts);
};
const _: fn(&api::wire::ListQueues) = |it| {
    let api::wire::ListQueues { namespace, prefix, limit, standbys } = it;
    is::<Option<String>>(namespace);
    is::<Option<String>>(prefix);
    is::<Option<u64>>(limit);
    is::<bool>(standbys);
};
const _: fn(&api::wire::Member) = |it| is::<api::Member>(it);
const _: fn(&api::wire::MemberChange) = |it| is::<api::MemberChange>(it);
const _: fn(&api::wire::MemberReport) = |it| is::<api::MemberReport>(it);
const _: fn(&api::wire::MemberSamples) = |it| {
    let api::wire::MemberSamples { id, samples } = it;
    is::<u64>(id);
    is::<Vec<api::wire::CounterSample>>(samples);
};
const _: fn(&api::wire::MemberStatus) = |it| is::<api::MemberStatus>(it);
const _: fn(&api::wire::MemberTiming) = |it| {
    let api::wire::MemberTiming {
        member,
        round_trips,
        database_round_trip_ms,
        write_ms,
        election_timeout_ms,
        stall_timeout_ms,
    } = it;
    is::<u64>(member);
    is::<Vec<api::wire::RoundTrip>>(round_trips);
    is::<Option<u64>>(database_round_trip_ms);
    is::<u64>(write_ms);
    is::<u64>(election_timeout_ms);
    is::<u64>(stall_timeout_ms);
};
const _: fn(&api::wire::Members) = |it| is::<api::Members>(it);
const _: fn(&api::wire::NamespaceChange) = |it| {
    let api::wire::NamespaceChange {
        namespace,
        from_defaults,
        ttl_ms_min,
        ttl_ms_max,
        cooldown_ms,
        leases_max,
        history_max,
        release_cooldown_ms_max,
    } = it;
    is::<String>(namespace);
    is::<bool>(from_defaults);
    is::<Option<u64>>(ttl_ms_min);
    is::<Option<u64>>(ttl_ms_max);
    is::<Option<u64>>(cooldown_ms);
    is::<Option<u64>>(leases_max);
    is::<Option<u32>>(history_max);
    is::<Option<u64>>(release_cooldown_ms_max);
};
const _: fn(&api::wire::NamespaceUsage) = |it| is::<api::NamespaceUsage>(it);
const _: fn(&api::wire::NamespaceView) = |it| {
    let api::wire::NamespaceView {
        namespace,
        ttl_ms_min,
        ttl_ms_max,
        cooldown_ms,
        leases_max,
        history_max,
        release_cooldown_ms_max,
    } = it;
    is::<String>(namespace);
    is::<u64>(ttl_ms_min);
    is::<u64>(ttl_ms_max);
    is::<u64>(cooldown_ms);
    is::<u64>(leases_max);
    is::<u32>(history_max);
    is::<Option<u64>>(release_cooldown_ms_max);
};
const _: fn(&api::wire::Namespaces) = |it| {
    let api::wire::Namespaces { namespaces } = it;
    is::<Vec<api::wire::NamespaceView>>(namespaces);
};
const _: fn(&api::wire::NamespacesInUse) = |it| is::<api::NamespacesInUse>(it);
const _: fn(&api::wire::NewerMessage) = |it| {
    let api::wire::NewerMessage { .. } = it;
};
const _: fn(&api::wire::Occurrence) = |it| {
    let api::wire::Occurrence { key, scheduled_at_ms } = it;
    is::<String>(key);
    is::<u64>(scheduled_at_ms);
};
const _: fn(&api::wire::Overview) = |it| {
    let api::wire::Overview { status, timing, limits, issuers, endpoints, backup_age_ms } = it;
    is::<api::ClusterStatus>(status);
    is::<Vec<api::wire::MemberTiming>>(timing);
    is::<Vec<api::wire::LimitUsage>>(limits);
    is::<std::collections::BTreeMap<String, Vec<String>>>(issuers);
    is::<std::collections::BTreeMap<String, String>>(endpoints);
    is::<Option<u64>>(backup_age_ms);
};
const _: fn(&api::wire::Page) = |it| {
    let api::wire::Page { leases, next, revision, stale } = it;
    is::<Vec<api::wire::Lease>>(leases);
    is::<Option<String>>(next);
    is::<u64>(revision);
    is::<Option<api::Stale>>(stale);
};
const _: fn(&api::wire::Pin) = |it| is::<api::Pin>(it);
const _: fn(&api::wire::Pinned) = |it| is::<api::Pinned>(it);
const _: fn(&api::wire::PoolQueue) = |it| {
    let api::wire::PoolQueue { slots, held, waiters, total } = it;
    is::<Option<u32>>(slots);
    is::<Vec<api::wire::HeldSlot>>(held);
    is::<Vec<api::wire::QueuedWaiter>>(waiters);
    is::<u64>(total);
};
const _: fn(&api::wire::Problem) = |it| is::<api::Problem>(it);
const _: fn(&api::wire::Push) = |it| is::<api::Push>(it);
const _: fn(&api::wire::QueueSummary) = |it| {
    let api::wire::QueueSummary { namespace, name, slots, held, holder, waiters, standbys, first } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<Option<u32>>(slots);
    is::<u64>(held);
    is::<Option<String>>(holder);
    is::<u64>(waiters);
    is::<Option<u64>>(standbys);
    is::<api::wire::QueuedWaiter>(first);
};
const _: fn(&api::wire::QueuedWaiter) = |it| {
    let api::wire::QueuedWaiter { holder, connected, waited_ms, exact } = it;
    is::<String>(holder);
    is::<bool>(connected);
    is::<Option<u64>>(waited_ms);
    is::<Option<bool>>(exact);
};
const _: fn(&api::wire::RecentStatus) = |it| {
    let api::wire::RecentStatus { members } = it;
    is::<Vec<api::wire::MemberSamples>>(members);
};
const _: fn(&api::wire::Release) = |it| {
    let api::wire::Release { namespace, name, token, instance, cooldown_ms, deadline_ms } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<u64>(token);
    is::<Option<u64>>(instance);
    is::<Option<u64>>(cooldown_ms);
    is::<Option<u64>>(deadline_ms);
};
const _: fn(&api::wire::Released) = |it| is::<api::Released>(it);
const _: fn(&api::wire::Reply) = |it| match it {
    api::wire::Reply::Welcome(field0) => {
        is::<api::wire::Welcome>(field0);
    }
    api::wire::Reply::Granted(field0) => {
        is::<api::wire::Grant>(field0);
    }
    api::wire::Reply::Grants(field0) => {
        is::<Vec<api::wire::Grant>>(field0);
    }
    api::wire::Reply::Released(field0) => {
        is::<api::Released>(field0);
    }
    api::wire::Reply::Ending(field0) => {
        is::<api::Ending>(field0);
    }
    api::wire::Reply::Free(field0) => {
        is::<api::Free>(field0);
    }
    api::wire::Reply::Lease(field0) => {
        is::<Box<api::wire::Lease>>(field0);
    }
    api::wire::Reply::Page(field0) => {
        is::<api::wire::Page>(field0);
    }
    api::wire::Reply::Counted(field0) => {
        is::<api::Counted>(field0);
    }
    api::wire::Reply::Watching(field0) => {
        is::<api::Watching>(field0);
    }
    api::wire::Reply::Ends(field0) => {
        is::<api::Ends>(field0);
    }
    api::wire::Reply::Queue(field0) => {
        is::<api::wire::LeaseQueue>(field0);
    }
    api::wire::Reply::Queues(field0) => {
        is::<api::wire::Contention>(field0);
    }
    api::wire::Reply::Rows(field0) => {
        is::<api::wire::SearchPage>(field0);
    }
    api::wire::Reply::Jobs(field0) => {
        is::<api::wire::JobPage>(field0);
    }
    api::wire::Reply::Schedule(field0) => {
        is::<api::wire::SchedulePlan>(field0);
    }
    api::wire::Reply::Members(field0) => {
        is::<api::Members>(field0);
    }
    api::wire::Reply::Tokens(field0) => {
        is::<api::wire::Tokens>(field0);
    }
    api::wire::Reply::Namespaces(field0) => {
        is::<api::wire::Namespaces>(field0);
    }
    api::wire::Reply::Upgraded(field0) => {
        is::<api::wire::Upgraded>(field0);
    }
    api::wire::Reply::Checked(field0) => {
        is::<api::Checked>(field0);
    }
    api::wire::Reply::Error(field0) => {
        is::<api::Problem>(field0);
    }
    api::wire::Reply::Blocked(field0) => {
        is::<api::wire::Blocked>(field0);
    }
    api::wire::Reply::Bulk(field0) => {
        is::<Vec<api::wire::Reply>>(field0);
    }
    api::wire::Reply::Done => {}
    api::wire::Reply::Cancelled => {}
};
const _: fn(&api::wire::Report) = |it| {
    let api::wire::Report {
        namespace,
        name,
        token,
        instance,
        occurrence,
        started_at_ms,
        ran_ms,
        outcome,
        exit_code,
        cron,
        zone,
        deadline_ms,
    } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<u64>(token);
    is::<Option<u64>>(instance);
    is::<String>(occurrence);
    is::<u64>(started_at_ms);
    is::<Option<u64>>(ran_ms);
    is::<Option<String>>(outcome);
    is::<Option<u8>>(exit_code);
    is::<Option<String>>(cron);
    is::<Option<String>>(zone);
    is::<Option<u64>>(deadline_ms);
};
const _: fn(&api::wire::Revoke) = |it| is::<api::Revoke>(it);
const _: fn(&api::wire::RoundTrip) = |it| {
    let api::wire::RoundTrip { member, round_trip_ms } = it;
    is::<u64>(member);
    is::<u64>(round_trip_ms);
};
const _: fn(&api::wire::SchedulePlan) = |it| {
    let api::wire::SchedulePlan {
        cron,
        zone,
        due,
        next,
        remember_ms,
        timeout_ms,
        wait_ms,
        after_ms,
        warnings,
    } = it;
    is::<String>(cron);
    is::<String>(zone);
    is::<Option<api::wire::Occurrence>>(due);
    is::<Vec<api::wire::Occurrence>>(next);
    is::<u64>(remember_ms);
    is::<u64>(timeout_ms);
    is::<u64>(wait_ms);
    is::<u64>(after_ms);
    is::<Vec<String>>(warnings);
};
const _: fn(&api::wire::ScheduleView) = |it| {
    let api::wire::ScheduleView { cron, zone, next_at_ms, missed, overdue } = it;
    is::<String>(cron);
    is::<String>(zone);
    is::<u64>(next_at_ms);
    is::<Vec<String>>(missed);
    is::<u64>(overdue);
};
const _: fn(&api::wire::Search) = |it| {
    let api::wire::Search { namespace, prefix, text, holder, state, tree, markers, limit, after, stale } = it;
    is::<Option<String>>(namespace);
    is::<Option<String>>(prefix);
    is::<Option<String>>(text);
    is::<Option<String>>(holder);
    is::<Option<String>>(state);
    is::<bool>(tree);
    is::<bool>(markers);
    is::<Option<u64>>(limit);
    is::<Option<String>>(after);
    is::<bool>(stale);
};
const _: fn(&api::wire::SearchPage) = |it| {
    let api::wire::SearchPage { rows, matches, next, revision, stale } = it;
    is::<Vec<api::wire::SearchRow>>(rows);
    is::<u64>(matches);
    is::<Option<String>>(next);
    is::<u64>(revision);
    is::<Option<api::Stale>>(stale);
};
const _: fn(&api::wire::SearchRow) = |it| {
    let api::wire::SearchRow { namespace, name, lease, folder } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<Option<api::wire::Lease>>(lease);
    is::<Option<api::wire::Folder>>(folder);
};
const _: fn(&api::wire::ServerFrame) = |it| {
    let api::wire::ServerFrame { id, reply, push } = it;
    is::<Option<u64>>(id);
    is::<Option<api::wire::Reply>>(reply);
    is::<Option<api::Push>>(push);
};
const _: fn(&api::wire::Severity) = |it| is::<api::Severity>(it);
const _: fn(&api::wire::Span) = |it| is::<api::Span>(it);
const _: fn(&api::wire::Stale) = |it| is::<api::Stale>(it);
const _: fn(&api::wire::Step) = |it| match it {
    api::wire::Step::Claim(field0) => {
        is::<api::Claim>(field0);
    }
    api::wire::Step::Extend(field0) => {
        is::<api::wire::Extend>(field0);
    }
    api::wire::Step::Release(field0) => {
        is::<api::wire::Release>(field0);
    }
};
const _: fn(&api::wire::TokenChange) = |it| match it {
    api::wire::TokenChange::Create(field0) => {
        is::<api::wire::CreateToken>(field0);
    }
    api::wire::TokenChange::Revoke { id } => {
        is::<String>(id);
    }
    api::wire::TokenChange::Forget { id } => {
        is::<String>(id);
    }
};
const _: fn(&api::wire::TokenView) = |it| {
    let api::wire::TokenView {
        id,
        principal,
        role,
        namespace,
        lease,
        leases,
        created_at_ms,
        valid_for_ms,
        idle_ms,
        open,
        expires_in_ms,
        revoked,
        claims_per_second,
    } = it;
    is::<String>(id);
    is::<String>(principal);
    is::<String>(role);
    is::<Option<String>>(namespace);
    is::<Option<String>>(lease);
    is::<Option<Vec<String>>>(leases);
    is::<Option<u64>>(created_at_ms);
    is::<Option<u64>>(valid_for_ms);
    is::<Option<u64>>(idle_ms);
    is::<Option<u64>>(open);
    is::<Option<u64>>(expires_in_ms);
    is::<bool>(revoked);
    is::<Option<u32>>(claims_per_second);
};
const _: fn(&api::wire::Tokens) = |it| {
    let api::wire::Tokens { tokens, silent_members } = it;
    is::<Vec<api::wire::TokenView>>(tokens);
    is::<Vec<String>>(silent_members);
};
const _: fn(&api::wire::Transfer) = |it| is::<api::Transfer>(it);
const _: fn(&api::wire::Unpin) = |it| is::<api::Unpin>(it);
const _: fn(&api::wire::Upgrade) = |it| {
    let api::wire::Upgrade { to, deadline_ms } = it;
    is::<Option<u32>>(to);
    is::<Option<u64>>(deadline_ms);
};
const _: fn(&api::wire::Upgraded) = |it| {
    let api::wire::Upgraded { cluster_version } = it;
    is::<u32>(cluster_version);
};
const _: fn(&api::wire::Wait) = |it| is::<api::Wait>(it);
const _: fn(&api::wire::Watch) = |it| is::<api::Watch>(it);
const _: fn(&api::wire::Watching) = |it| is::<api::Watching>(it);
const _: fn(&api::wire::Welcome) = |it| {
    let api::wire::Welcome {
        version,
        server,
        cluster,
        predecessors,
        member,
        cluster_version,
        cluster_version_max,
        holder,
    } = it;
    is::<u32>(version);
    is::<String>(server);
    is::<String>(cluster);
    is::<Vec<String>>(predecessors);
    is::<u64>(member);
    is::<Option<u32>>(cluster_version);
    is::<Option<u32>>(cluster_version_max);
    is::<Option<String>>(holder);
};
const _: fn(&api::wire::What) = |it| is::<api::What>(it);
