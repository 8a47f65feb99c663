//! Generated from a release by `tests/released/rust_types.py`. Do not edit it.

#![allow(deprecated, unused_imports, unused_qualifications, reason = "all released paths must work")]

/// Takes a pointer, because a reference to a `Box<T>` would coerce to a `&T`.
fn is<T>(_: *const T) {}

const _: fn(&tenure_client::Acquire) = |it| {
    let tenure_client::Acquire { namespace, name, holder, ttl, value, timeout } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<String>(holder);
    is::<std::time::Duration>(ttl);
    is::<Option<String>>(value);
    is::<Option<std::time::Duration>>(timeout);
};
const _: fn(&tenure_client::Bearer) = |it| {
    let tenure_client::Bearer { .. } = it;
};
const _: fn(&tenure_client::Checked) = |it| is::<api::Checked>(it);
const _: fn(&tenure_client::Claim) = |it| {
    let tenure_client::Claim { namespace, name, holder, ttl, value } = it;
    is::<String>(namespace);
    is::<String>(name);
    is::<String>(holder);
    is::<std::time::Duration>(ttl);
    is::<Option<String>>(value);
};
const _: fn(&tenure_client::ClientCertFiles) = |it| {
    let tenure_client::ClientCertFiles { cert, key } = it;
    is::<std::path::PathBuf>(cert);
    is::<std::path::PathBuf>(key);
};
use tenure_client::Clock as _;
const _: fn(&tenure_client::ClusterBinding) = |it| {
    let tenure_client::ClusterBinding { cluster, on_foreign } = it;
    is::<Option<String>>(cluster);
    is::<Option<tenure_client::OnForeign>>(on_foreign);
};
const _: fn(&tenure_client::Code) = |it| is::<api::Code>(it);
const _: fn(&tenure_client::ConnectionEvent<'static>) = |it| match it {
    tenure_client::ConnectionEvent::Reached { endpoint } => {
        is::<&str>(endpoint);
    }
    tenure_client::ConnectionEvent::Lost { endpoint, cause } => {
        is::<&str>(endpoint);
        is::<&str>(cause);
    }
};
const _: fn(&tenure_client::Count) = |it| is::<api::Count>(it);
const _: fn(&tenure_client::Counted) = |it| is::<api::Counted>(it);
const _: fn(&tenure_client::Download) = |it| {
    let tenure_client::Download { .. } = it;
};
const _: fn(&tenure_client::DownloadError) = |it| {
    let tenure_client::DownloadError { endpoint, cause } = it;
    is::<String>(endpoint);
    is::<String>(cause);
};
const _: fn(&tenure_client::Election) = |it| {
    let tenure_client::Election { .. } = it;
};
const _: fn(&tenure_client::Endpoint) = |it| {
    let tenure_client::Endpoint { .. } = it;
};
const _: fn(&tenure_client::EndpointError) = |it| {
    let tenure_client::EndpointError { endpoint, cause } = it;
    is::<String>(endpoint);
    is::<String>(cause);
};
const _: fn(&tenure_client::Ends) = |it| is::<api::Ends>(it);
const _: fn(&tenure_client::EnvError) = |it| {
    let tenure_client::EnvError { .. } = it;
};
const _: fn(&tenure_client::Error) = |it| match it {
    tenure_client::Error::Refused(field0) => {
        is::<api::Problem>(field0);
    }
    tenure_client::Error::Unavailable(field0) => {
        is::<tenure_client::Unavailable>(field0);
    }
    tenure_client::Error::Unknown(field0) => {
        is::<tenure_client::Unknown>(field0);
    }
};
const _: fn(&tenure_client::Event) = |it| is::<api::Event>(it);
const _: fn(&tenure_client::ForeignEndpoint) = |it| {
    let tenure_client::ForeignEndpoint { endpoint, cluster, own } = it;
    is::<String>(endpoint);
    is::<String>(cluster);
    is::<String>(own);
};
const _: fn(&tenure_client::Free) = |it| is::<api::Free>(it);
const _: fn(&tenure_client::GetQueue) = |it| is::<api::GetQueue>(it);
const _: fn(&tenure_client::Grant) = |it| {
    let tenure_client::Grant { .. } = it;
};
const _: fn(&tenure_client::Guard) = |it| {
    let tenure_client::Guard { .. } = it;
};
const _: fn(&tenure_client::Guards) = |it| {
    let tenure_client::Guards { .. } = it;
};
const _: fn(&tenure_client::Health) = |it| {
    let tenure_client::Health { healthy, leading, connected, reason, .. } = it;
    is::<bool>(healthy);
    is::<bool>(leading);
    is::<bool>(connected);
    is::<String>(reason);
};
const _: fn(&tenure_client::History) = |it| is::<api::History>(it);
const _: fn(&tenure_client::HolderClock) = |it| {
    let tenure_client::HolderClock { .. } = it;
};
const _: fn(&tenure_client::Instant) = |it| {
    let tenure_client::Instant { .. } = it;
};
const _: fn(&tenure_client::InvalidEndpoint) = |it| {
    let tenure_client::InvalidEndpoint { .. } = it;
};
const _: fn(&tenure_client::InvalidPeriod) = |it| {
    let tenure_client::InvalidPeriod { .. } = it;
};
const _: fn(&tenure_client::InvalidTimeUnit) = |it| {
    let tenure_client::InvalidTimeUnit { .. } = it;
};
const _: fn(&tenure_client::InvalidToken) = |it| {
    let tenure_client::InvalidToken = it;
};
const _: fn(&tenure_client::Job) = |it| {
    let tenure_client::Job { .. } = it;
};
const _: fn(&tenure_client::JobEnd) = |it| {
    let tenure_client::JobEnd { .. } = it;
};
const _: fn(&tenure_client::JobReceipt) = |it| {
    let tenure_client::JobReceipt { cooldown, release, .. } = it;
    is::<std::result::Result<Option<std::time::Duration>, tenure_client::Error>>(cooldown);
    is::<std::result::Result<(), tenure_client::Error>>(release);
};
const _: fn(&tenure_client::Kind) = |it| is::<api::Kind>(it);
const _: fn(&tenure_client::Leader) = |it| {
    let tenure_client::Leader { holder, token, value } = it;
    is::<String>(holder);
    is::<u64>(token);
    is::<Option<String>>(value);
};
const _: fn(&tenure_client::Lease) = |it| is::<api::wire::Lease>(it);
const _: fn(&tenure_client::LeaseQueue) = |it| is::<api::wire::LeaseQueue>(it);
const _: fn(&tenure_client::LeaseSet) = |it| {
    let tenure_client::LeaseSet { .. } = it;
};
const _: fn(&tenure_client::LeaseSetError) = |it| {
    let tenure_client::LeaseSetError { error, name, .. } = it;
    is::<tenure_client::Error>(error);
    is::<Option<String>>(name);
};
const _: fn(&tenure_client::List) = |it| is::<api::List>(it);
const _: fn(&tenure_client::Loss) = |it| {
    let tenure_client::Loss { token, why } = it;
    is::<u64>(token);
    is::<tenure_client::LossReason>(why);
};
const _: fn(&tenure_client::LossReason) = |it| match it {
    tenure_client::LossReason::Released => {}
    tenure_client::LossReason::Ended(field0) => {
        is::<api::Problem>(field0);
    }
    tenure_client::LossReason::Revoked { reason } => {
        is::<Option<String>>(reason);
    }
    tenure_client::LossReason::Replaced { by } => {
        is::<u64>(by);
    }
    tenure_client::LossReason::Expired => {}
};
const _: fn(&tenure_client::Namespace) = |it| {
    let tenure_client::Namespace { .. } = it;
};
const _: fn(&tenure_client::Observer) = |it| {
    let tenure_client::Observer { .. } = it;
};
const _: fn(&tenure_client::OnForeign) = |it| {
    is::<
        std::sync::Arc<
            dyn std::ops::Fn(&tenure_client::ForeignEndpoint) + std::marker::Send + std::marker::Sync,
        >,
    >(it)
};
const _: fn(&tenure_client::OnLink) = |it| {
    is::<
        std::sync::Arc<
            dyn std::ops::Fn(tenure_client::ConnectionEvent<'static>) + std::marker::Send + std::marker::Sync,
        >,
    >(it)
};
const _: fn(&tenure_client::Once) = |it| match it {
    tenure_client::Once::Due(field0) => {
        is::<tenure_client::Job>(field0);
    }
    tenure_client::Once::Done(field0) => {
        is::<api::Problem>(field0);
    }
};
const _: fn(&tenure_client::OnceOptions) = |it| {
    let tenure_client::OnceOptions { .. } = it;
};
const _: fn(&tenure_client::Options) = |it| {
    let tenure_client::Options {
        endpoints,
        home_after,
        tls,
        token,
        agent,
        deadline,
        connect_timeout,
        on_link,
        clock,
    } = it;
    is::<Vec<tenure_client::Endpoint>>(endpoints);
    is::<std::time::Duration>(home_after);
    is::<Option<tenure_client::Tls>>(tls);
    is::<Option<tenure_client::Bearer>>(token);
    is::<Option<String>>(agent);
    is::<std::time::Duration>(deadline);
    is::<std::time::Duration>(connect_timeout);
    is::<Option<tenure_client::OnLink>>(on_link);
    is::<Option<std::sync::Arc<dyn tenure_client::Clock>>>(clock);
};
const _: fn(&tenure_client::Page) = |it| is::<api::wire::Page>(it);
const _: fn(&tenure_client::Period) = |it| {
    let tenure_client::Period { .. } = it;
};
const _: fn(&tenure_client::Pin) = |it| is::<api::Pin>(it);
const _: fn(&tenure_client::PoolSizeWarning) = |it| {
    let tenure_client::PoolSizeWarning { pool, slots, holder, .. } = it;
    is::<String>(pool);
    is::<u32>(slots);
    is::<String>(holder);
};
const _: fn(&tenure_client::Problem) = |it| is::<api::Problem>(it);
const _: fn(&tenure_client::Revocation) = |it| match it {
    tenure_client::Revocation::Ended(field0) => {
        is::<api::Released>(field0);
    }
    tenure_client::Revocation::Ending(field0) => {
        is::<api::Ending>(field0);
    }
};
const _: fn(&tenure_client::Revoke) = |it| is::<api::Revoke>(it);
const _: fn(&tenure_client::Schedule) = |it| {
    let tenure_client::Schedule { .. } = it;
};
const _: fn(&tenure_client::ScheduledRun) = |it| {
    let tenure_client::ScheduledRun { .. } = it;
};
const _: fn(&tenure_client::Session) = |it| {
    let tenure_client::Session { .. } = it;
};
const _: fn(&tenure_client::Step) = |it| match it {
    tenure_client::Step::Claim(field0) => {
        is::<tenure_client::Claim>(field0);
    }
    tenure_client::Step::Extend(field0, field1) => {
        is::<tenure_client::Grant>(field0);
        is::<std::time::Duration>(field1);
    }
    tenure_client::Step::Release(field0) => {
        is::<tenure_client::Grant>(field0);
    }
};
const _: fn(&tenure_client::StepOutput) = |it| match it {
    tenure_client::StepOutput::Granted(field0) => {
        is::<tenure_client::Grant>(field0);
    }
    tenure_client::StepOutput::Released => {}
};
const _: fn(&tenure_client::Term) = |it| {
    let tenure_client::Term { .. } = it;
};
const _: fn(&tenure_client::TimeUnit) = |it| {
    let tenure_client::TimeUnit { .. } = it;
};
const _: fn(&tenure_client::Tls) = |it| {
    let tenure_client::Tls { .. } = it;
};
const _: fn(&tenure_client::TlsError) = |it| {
    let tenure_client::TlsError { .. } = it;
};
const _: fn(&tenure_client::TlsFiles) = |it| {
    let tenure_client::TlsFiles { ca, own } = it;
    is::<std::path::PathBuf>(ca);
    is::<Option<tenure_client::ClientCertFiles>>(own);
};
const _: fn(&tenure_client::Transfer) = |it| {
    let tenure_client::Transfer { to, force, ttl } = it;
    is::<String>(to);
    is::<bool>(force);
    is::<Option<std::time::Duration>>(ttl);
};
const _: fn(&tenure_client::Unavailable) = |it| match it {
    tenure_client::Unavailable::Answered(field0) => {
        is::<api::Problem>(field0);
    }
    tenure_client::Unavailable::Unreachable(field0) => {
        is::<Vec<tenure_client::EndpointError>>(field0);
    }
    tenure_client::Unavailable::Unanswered { endpoint, waited } => {
        is::<String>(endpoint);
        is::<std::time::Duration>(waited);
    }
    tenure_client::Unavailable::LetGo { token } => {
        is::<u64>(token);
    }
    tenure_client::Unavailable::Closed => {}
    tenure_client::Unavailable::NoClock { cause } => {
        is::<String>(cause);
    }
    tenure_client::Unavailable::Unread { limit } => {
        is::<usize>(limit);
    }
};
const _: fn(&tenure_client::Unknown) = |it| {
    let tenure_client::Unknown { unanswered, last } = it;
    is::<u32>(unanswered);
    is::<Option<api::Problem>>(last);
};
const _: fn(&tenure_client::Unpin) = |it| is::<api::Unpin>(it);
const _: fn(&tenure_client::Watch) = |it| is::<api::Watch>(it);
const _: fn(&tenure_client::Watcher) = |it| {
    let tenure_client::Watcher { .. } = it;
};
const _: fn(&tenure_client::What) = |it| is::<api::What>(it);
const _: fn(&tenure_client::api::Acquire) = |it| is::<api::Acquire>(it);
const _: fn(&tenure_client::api::Call) = |it| is::<api::Call>(it);
const _: fn(&tenure_client::api::CallerIdentity) = |it| is::<api::CallerIdentity>(it);
const _: fn(&tenure_client::api::Cancel) = |it| is::<api::Cancel>(it);
const _: fn(&tenure_client::api::ChangeMembers) = |it| is::<api::ChangeMembers>(it);
const _: fn(&tenure_client::api::ChangeNamespaces) = |it| is::<api::ChangeNamespaces>(it);
const _: fn(&tenure_client::api::ChangeTokens) = |it| is::<api::ChangeTokens>(it);
const _: fn(&tenure_client::api::Check) = |it| is::<api::Check>(it);
const _: fn(&tenure_client::api::Checked) = |it| is::<api::Checked>(it);
const _: fn(&tenure_client::api::Claim) = |it| is::<api::Claim>(it);
const _: fn(&tenure_client::api::ClientFrame) = |it| is::<api::ClientFrame>(it);
const _: fn(&tenure_client::api::ClusterStatus) = |it| is::<api::ClusterStatus>(it);
const _: fn(&tenure_client::api::Code) = |it| is::<api::Code>(it);
const _: fn(&tenure_client::api::Cooldown) = |it| is::<api::Cooldown>(it);
const _: fn(&tenure_client::api::Count) = |it| is::<api::Count>(it);
const _: fn(&tenure_client::api::Counted) = |it| is::<api::Counted>(it);
const _: fn(&tenure_client::api::CreateToken) = |it| is::<api::CreateToken>(it);
const _: fn(&tenure_client::api::DiskUsage) = |it| is::<api::DiskUsage>(it);
const _: fn(&tenure_client::api::End) = |it| is::<api::End>(it);
const _: fn(&tenure_client::api::EndOf) = |it| is::<api::EndOf>(it);
const _: fn(&tenure_client::api::Ending) = |it| is::<api::Ending>(it);
const _: fn(&tenure_client::api::Ends) = |it| is::<api::Ends>(it);
const _: fn(&tenure_client::api::ErrorBody) = |it| is::<api::ErrorBody>(it);
const _: fn(&tenure_client::api::Event) = |it| is::<api::Event>(it);
const _: fn(&tenure_client::api::EventEnding) = |it| is::<api::EventEnding>(it);
const _: fn(&tenure_client::api::EventGrant) = |it| is::<api::EventGrant>(it);
const _: fn(&tenure_client::api::EventPin) = |it| is::<api::EventPin>(it);
const _: fn(&tenure_client::api::EventToken) = |it| is::<api::EventToken>(it);
const _: fn(&tenure_client::api::EventValue) = |it| is::<api::EventValue>(it);
const _: fn(&tenure_client::api::Events) = |it| is::<api::Events>(it);
const _: fn(&tenure_client::api::Extend) = |it| is::<api::Extend>(it);
const _: fn(&tenure_client::api::Free) = |it| is::<api::Free>(it);
const _: fn(&tenure_client::api::Get) = |it| is::<api::Get>(it);
const _: fn(&tenure_client::api::GetQueue) = |it| is::<api::GetQueue>(it);
const _: fn(&tenure_client::api::Going) = |it| is::<api::Going>(it);
const _: fn(&tenure_client::api::Grant) = |it| is::<api::Grant>(it);
const _: fn(&tenure_client::api::GrantAge) = |it| is::<api::GrantAge>(it);
const _: fn(&tenure_client::api::HealthReason) = |it| is::<api::HealthReason>(it);
const _: fn(&tenure_client::api::Held) = |it| is::<api::Held>(it);
const _: fn(&tenure_client::api::Hello) = |it| is::<api::Hello>(it);
const _: fn(&tenure_client::api::History) = |it| is::<api::History>(it);
const _: fn(&tenure_client::api::JujuNamespace) = |it| is::<api::JujuNamespace>(it);
const _: fn(&tenure_client::api::Kind) = |it| is::<api::Kind>(it);
const _: fn(&tenure_client::api::LatencyHistogram) = |it| is::<api::LatencyHistogram>(it);
const _: fn(&tenure_client::api::Lease) = |it| is::<api::Lease>(it);
const _: fn(&tenure_client::api::LeaseQueue) = |it| is::<api::LeaseQueue>(it);
const _: fn(&tenure_client::api::List) = |it| is::<api::List>(it);
const _: fn(&tenure_client::api::Member) = |it| is::<api::Member>(it);
const _: fn(&tenure_client::api::MemberChange) = |it| is::<api::MemberChange>(it);
const _: fn(&tenure_client::api::MemberReport) = |it| is::<api::MemberReport>(it);
const _: fn(&tenure_client::api::MemberStatus) = |it| is::<api::MemberStatus>(it);
const _: fn(&tenure_client::api::Members) = |it| is::<api::Members>(it);
const _: fn(&tenure_client::api::NamespaceChange) = |it| is::<api::NamespaceChange>(it);
const _: fn(&tenure_client::api::NamespaceUsage) = |it| is::<api::NamespaceUsage>(it);
const _: fn(&tenure_client::api::NamespaceView) = |it| is::<api::NamespaceView>(it);
const _: fn(&tenure_client::api::Namespaces) = |it| is::<api::Namespaces>(it);
const _: fn(&tenure_client::api::NamespacesInUse) = |it| is::<api::NamespacesInUse>(it);
const _: fn(&tenure_client::api::Page) = |it| is::<api::Page>(it);
const _: fn(&tenure_client::api::Pin) = |it| is::<api::Pin>(it);
const _: fn(&tenure_client::api::Pinned) = |it| is::<api::Pinned>(it);
const _: fn(&tenure_client::api::Problem) = |it| is::<api::Problem>(it);
const _: fn(&tenure_client::api::Push) = |it| is::<api::Push>(it);
const _: fn(&tenure_client::api::QueuedWaiter) = |it| is::<api::QueuedWaiter>(it);
const _: fn(&tenure_client::api::Release) = |it| is::<api::Release>(it);
const _: fn(&tenure_client::api::Released) = |it| is::<api::Released>(it);
const _: fn(&tenure_client::api::Reply) = |it| is::<api::Reply>(it);
const _: fn(&tenure_client::api::Revoke) = |it| is::<api::Revoke>(it);
const _: fn(&tenure_client::api::ServerFrame) = |it| is::<api::ServerFrame>(it);
const _: fn(&tenure_client::api::Severity) = |it| is::<api::Severity>(it);
const _: fn(&tenure_client::api::Span) = |it| is::<api::Span>(it);
const _: fn(&tenure_client::api::Stale) = |it| is::<api::Stale>(it);
const _: fn(&tenure_client::api::Step) = |it| is::<api::Step>(it);
const _: fn(&tenure_client::api::TokenChange) = |it| is::<api::TokenChange>(it);
const _: fn(&tenure_client::api::TokenView) = |it| is::<api::TokenView>(it);
const _: fn(&tenure_client::api::Tokens) = |it| is::<api::Tokens>(it);
const _: fn(&tenure_client::api::Transfer) = |it| is::<api::Transfer>(it);
const _: fn(&tenure_client::api::Unpin) = |it| is::<api::Unpin>(it);
const _: fn(&tenure_client::api::Wait) = |it| is::<api::Wait>(it);
const _: fn(&tenure_client::api::Watch) = |it| is::<api::Watch>(it);
const _: fn(&tenure_client::api::Watching) = |it| is::<api::Watching>(it);
const _: fn(&tenure_client::api::Welcome) = |it| is::<api::Welcome>(it);
const _: fn(&tenure_client::api::What) = |it| is::<api::What>(it);
const _: fn(&tenure_client::api::YamlText<'static>) = |it| is::<api::YamlText<'static>>(it);
const _: fn(&tenure_client::api::binary::DecodeError) = |it| is::<api::binary::DecodeError>(it);
const _: fn(&tenure_client::api::calls::Call) = |it| is::<api::calls::Call>(it);
const _: fn(&tenure_client::api::calls::ClientFrame) = |it| is::<api::calls::ClientFrame>(it);
const _: fn(&tenure_client::api::calls::GetPlan) = |it| is::<api::calls::GetPlan>(it);
const _: fn(&tenure_client::api::calls::JobRecordPage) = |it| is::<api::calls::JobRecordPage>(it);
const _: fn(&tenure_client::api::calls::JobRecordView) = |it| is::<api::calls::JobRecordView>(it);
const _: fn(&tenure_client::api::calls::OccurrenceView) = |it| is::<api::calls::OccurrenceView>(it);
const _: fn(&tenure_client::api::calls::PauseJob) = |it| is::<api::calls::PauseJob>(it);
const _: fn(&tenure_client::api::calls::Plan) = |it| is::<api::calls::Plan>(it);
const _: fn(&tenure_client::api::calls::RegisterJob) = |it| is::<api::calls::RegisterJob>(it);
const _: fn(&tenure_client::api::calls::Reply) = |it| is::<api::calls::Reply>(it);
const _: fn(&tenure_client::api::calls::ReportAttempt) = |it| is::<api::calls::ReportAttempt>(it);
const _: fn(&tenure_client::api::calls::RequestedRun) = |it| is::<api::calls::RequestedRun>(it);
const _: fn(&tenure_client::api::calls::RunJob) = |it| is::<api::calls::RunJob>(it);
const _: fn(&tenure_client::api::calls::ServerFrame) = |it| is::<api::calls::ServerFrame>(it);
const _: fn(&tenure_client::api::calls::StartVerdict) = |it| is::<api::calls::StartVerdict>(it);
const _: fn(&tenure_client::api::calls::binary::DecodeError) = |it| is::<api::binary::DecodeError>(it);
const _: fn(&tenure_client::api::rules::Applied) = |it| is::<lease::Applied>(it);
const _: fn(&tenure_client::api::rules::Attempt) = |it| is::<lease::Attempt>(it);
const _: fn(&tenure_client::api::rules::AttemptEnd) = |it| is::<lease::AttemptEnd>(it);
const _: fn(&tenure_client::api::rules::AttemptOutcome) = |it| is::<lease::AttemptOutcome>(it);
const _: fn(&tenure_client::api::rules::Batch) = |it| is::<lease::Batch>(it);
const _: fn(&tenure_client::api::rules::BatchResult) = |it| is::<lease::BatchResult>(it);
const _: fn(&tenure_client::api::rules::Change) = |it| is::<lease::Change>(it);
const _: fn(&tenure_client::api::rules::Claim) = |it| is::<lease::Claim>(it);
const _: fn(&tenure_client::api::rules::ClaimAll) = |it| is::<lease::ClaimAll>(it);
const _: fn(&tenure_client::api::rules::Command) = |it| is::<lease::Command>(it);
const _: fn(&tenure_client::api::rules::CooldownView) = |it| is::<lease::CooldownView>(it);
const _: fn(&tenure_client::api::rules::Credential) = |it| is::<lease::Credential>(it);
const _: fn(&tenure_client::api::rules::CredentialId) = |it| is::<lease::CredentialId>(it);
const _: fn(&tenure_client::api::rules::DecodeError) = |it| is::<lease::DecodeError>(it);
const _: fn(&tenure_client::api::rules::End) = |it| is::<lease::End>(it);
const _: fn(&tenure_client::api::rules::EndReason) = |it| is::<lease::EndReason>(it);
const _: fn(&tenure_client::api::rules::Entity) = |it| is::<lease::Entity>(it);
const _: fn(&tenure_client::api::rules::EscapedText<'static>) = |it| is::<lease::EscapedText<'static>>(it);
const _: fn(&tenure_client::api::rules::Event) = |it| is::<lease::Event>(it);
const _: fn(&tenure_client::api::rules::EventKind) = |it| is::<lease::EventKind>(it);
const _: fn(&tenure_client::api::rules::Filter) = |it| is::<lease::Filter>(it);
const _: fn(&tenure_client::api::rules::Frozen) = |it| is::<lease::Frozen>(it);
const _: fn(&tenure_client::api::rules::FrozenTable) = |it| is::<lease::FrozenTable>(it);
const _: fn(&tenure_client::api::rules::Full) = |it| is::<lease::Full>(it);
const _: fn(&tenure_client::api::rules::GrantInfo) = |it| is::<lease::GrantInfo>(it);
const _: fn(&tenure_client::api::rules::GrantNext) = |it| is::<lease::GrantNext>(it);
const _: fn(&tenure_client::api::rules::GrantOf<'static>) = |it| is::<lease::GrantOf<'static>>(it);
const _: fn(&tenure_client::api::rules::GrantOwner<'static>) = |it| is::<lease::GrantOwner<'static>>(it);
const _: fn(&tenure_client::api::rules::GrantView) = |it| is::<lease::GrantView>(it);
const _: fn(&tenure_client::api::rules::Granted) = |it| is::<lease::Granted>(it);
const _: fn(&tenure_client::api::rules::Heir) = |it| is::<lease::Heir>(it);
const _: fn(&tenure_client::api::rules::Holder) = |it| is::<lease::Holder>(it);
const _: fn(&tenure_client::api::rules::Instance) = |it| is::<lease::Instance>(it);
const _: fn(&tenure_client::api::rules::InvalidName) = |it| is::<lease::InvalidName>(it);
const _: fn(&tenure_client::api::rules::Invitation) = |it| is::<lease::Invitation>(it);
const _: fn(&tenure_client::api::rules::InvitationPurpose) = |it| is::<lease::InvitationPurpose>(it);
const _: fn(&tenure_client::api::rules::Job) = |it| is::<lease::Job>(it);
const _: fn(&tenure_client::api::rules::Jobs) = |it| is::<lease::Jobs>(it);
const _: fn(&tenure_client::api::rules::Joiner) = |it| is::<lease::Joiner>(it);
const _: fn(&tenure_client::api::rules::JournalCursor) = |it| is::<lease::JournalCursor>(it);
const _: fn(&tenure_client::api::rules::Key) = |it| is::<lease::Key>(it);
const _: fn(&tenure_client::api::rules::LeaseView) = |it| is::<lease::LeaseView>(it);
const _: fn(&tenure_client::api::rules::Name) = |it| is::<lease::Name>(it);
const _: fn(&tenure_client::api::rules::Namespace) = |it| is::<lease::Namespace>(it);
const _: fn(&tenure_client::api::rules::NamespaceSettings) = |it| is::<lease::NamespaceSettings>(it);
const _: fn(&tenure_client::api::rules::Outcome) = |it| is::<lease::Outcome>(it);
const _: fn(&tenure_client::api::rules::Quoted<'static>) = |it| is::<lease::Quoted<'static>>(it);
const _: fn(&tenure_client::api::rules::Reason) = |it| is::<lease::Reason>(it);
const _: fn(&tenure_client::api::rules::Record<'static>) = |it| is::<lease::Record<'static>>(it);
const _: fn(&tenure_client::api::rules::Records) = |it| is::<lease::Records>(it);
const _: fn(&tenure_client::api::rules::Recovery) = |it| is::<lease::Recovery>(it);
const _: fn(&tenure_client::api::rules::Refusal) = |it| is::<lease::Refusal>(it);
const _: fn(&tenure_client::api::rules::Report) = |it| is::<lease::Report>(it);
const _: fn(&tenure_client::api::rules::Request) = |it| is::<lease::Request>(it);
const _: fn(&tenure_client::api::rules::Resource) = |it| is::<lease::Resource>(it);
const _: fn(&tenure_client::api::rules::Revision) = |it| is::<lease::Revision>(it);
const _: fn(&tenure_client::api::rules::RevokeWhen) = |it| is::<lease::RevokeWhen>(it);
const _: fn(&tenure_client::api::rules::Role) = |it| is::<lease::Role>(it);
const _: fn(&tenure_client::api::rules::ScheduleText) = |it| is::<lease::ScheduleText>(it);
const _: fn(&tenure_client::api::rules::SecretHash) = |it| is::<lease::SecretHash>(it);
const _: fn(&tenure_client::api::rules::Seq) = |it| is::<lease::Seq>(it);
const _: fn(&tenure_client::api::rules::Settings) = |it| is::<lease::Settings>(it);
const _: fn(&tenure_client::api::rules::SharedLimit) = |it| is::<lease::SharedLimit>(it);
const _: fn(&tenure_client::api::rules::Shown<'static>) = |it| is::<lease::EscapedText<'static>>(it);
const _: fn(&tenure_client::api::rules::StoredTexts<'static>) = |it| is::<lease::StoredTexts<'static>>(it);
const _: fn(&tenure_client::api::rules::Succeed) = |it| is::<lease::Succeed>(it);
const _: fn(&tenure_client::api::rules::Successor) = |it| is::<lease::Successor>(it);
const _: fn(&tenure_client::api::rules::Table) = |it| is::<lease::Table>(it);
const _: fn(&tenure_client::api::rules::Time) = |it| is::<lease::Time>(it);
const _: fn(&tenure_client::api::rules::Token) = |it| is::<lease::Token>(it);
const _: fn(&tenure_client::api::rules::Ttl) = |it| is::<lease::Ttl>(it);
const _: fn(&tenure_client::api::rules::Unused) = |it| is::<lease::Unused>(it);
const _: fn(&tenure_client::api::rules::Usage) = |it| is::<lease::Usage>(it);
const _: fn(&tenure_client::api::rules::Value) = |it| is::<lease::Value>(it);
const _: fn(&tenure_client::api::rules::What) = |it| is::<lease::What>(it);
const _: fn(&tenure_client::api::rules::Why) = |it| is::<lease::Why>(it);
const _: fn(&tenure_client::api::rules::batches::Batch) = |it| is::<lease::batches::Batch>(it);
const _: fn(&tenure_client::api::rules::batches::Command) = |it| is::<lease::batches::Command>(it);
const _: fn(&tenure_client::api::rules::batches::Request) = |it| is::<lease::batches::Request>(it);
const _: fn(&tenure_client::api::rules::job_records::AttemptDetails) =
    |it| is::<lease::job_records::AttemptDetails>(it);
const _: fn(&tenure_client::api::rules::job_records::Forgotten) =
    |it| is::<lease::job_records::Forgotten>(it);
const _: fn(&tenure_client::api::rules::job_records::JobChange) =
    |it| is::<lease::job_records::JobChange>(it);
const _: fn(&tenure_client::api::rules::job_records::JobRecord) =
    |it| is::<lease::job_records::JobRecord>(it);
const _: fn(&tenure_client::api::rules::job_records::OccurrenceSummary) =
    |it| is::<lease::job_records::OccurrenceSummary>(it);
const _: fn(&tenure_client::api::rules::job_records::Pause) = |it| is::<lease::job_records::Pause>(it);
const _: fn(&tenure_client::api::rules::job_records::Registration) =
    |it| is::<lease::job_records::Registration>(it);
const _: fn(&tenure_client::api::rules::job_records::RunRequest) =
    |it| is::<lease::job_records::RunRequest>(it);
const _: fn(&tenure_client::api::rules::keys::Branch) = |it| is::<lease::keys::Branch>(it);
const _: fn(&tenure_client::api::rules::keys::BranchResponse) = |it| is::<lease::keys::BranchResponse>(it);
const _: fn(&tenure_client::api::rules::keys::Bytes) = |it| is::<lease::keys::Bytes>(it);
const _: fn(&tenure_client::api::rules::keys::ChangePage) = |it| is::<lease::keys::ChangePage>(it);
const _: fn(&tenure_client::api::rules::keys::Compare) = |it| is::<lease::keys::Compare>(it);
const _: fn(&tenure_client::api::rules::keys::Decided) = |it| is::<lease::keys::Decided>(it);
const _: fn(&tenure_client::api::rules::keys::Entry) = |it| is::<lease::keys::Entry>(it);
const _: fn(&tenure_client::api::rules::keys::InvalidTxn) = |it| is::<lease::keys::InvalidTxn>(it);
const _: fn(&tenure_client::api::rules::keys::KeyChange) = |it| is::<lease::keys::KeyChange>(it);
const _: fn(&tenure_client::api::rules::keys::KeyError) = |it| is::<lease::keys::KeyError>(it);
const _: fn(&tenure_client::api::rules::keys::KeyRange) = |it| is::<lease::keys::KeyRange>(it);
const _: fn(&tenure_client::api::rules::keys::KeyspaceView<'static>) =
    |it| is::<lease::keys::KeyspaceView<'static>>(it);
const _: fn(&tenure_client::api::rules::keys::LeaseRef) = |it| is::<lease::keys::LeaseRef>(it);
const _: fn(&tenure_client::api::rules::keys::Operation) = |it| is::<lease::keys::Operation>(it);
const _: fn(&tenure_client::api::rules::keys::PutLease) = |it| is::<lease::keys::PutLease>(it);
const _: fn(&tenure_client::api::rules::keys::Relation) = |it| is::<lease::keys::Relation>(it);
const _: fn(&tenure_client::api::rules::keys::Response) = |it| is::<lease::keys::Response>(it);
const _: fn(&tenure_client::api::rules::keys::Target) = |it| is::<lease::keys::Target>(it);
const _: fn(&tenure_client::api::rules::keys::Txn) = |it| is::<lease::keys::Txn>(it);
const _: fn(&tenure_client::api::rules::keys::TxnResponse) = |it| is::<lease::keys::TxnResponse>(it);
const _: fn(&tenure_client::api::rules::mutants::Bug) = |it| is::<lease::mutants::Bug>(it);
const _: fn(&tenure_client::api::websocket::Decoder) = |it| is::<api::websocket::Decoder>(it);
const _: fn(&tenure_client::api::websocket::FrameError) = |it| is::<api::websocket::FrameError>(it);
const _: fn(&tenure_client::api::websocket::Message<'static>) =
    |it| is::<api::websocket::Message<'static>>(it);
const _: fn(&tenure_client::api::websocket::Opcode) = |it| is::<api::websocket::Opcode>(it);
const _: fn(&tenure_client::api::websocket::Role) = |it| is::<api::websocket::Role>(it);
const _: fn(&tenure_client::api::wire::Acquire) = |it| is::<api::wire::Acquire>(it);
const _: fn(&tenure_client::api::wire::AnyClaim) = |it| is::<api::wire::AnyClaim>(it);
const _: fn(&tenure_client::api::wire::ApplicationUsage) = |it| is::<api::wire::ApplicationUsage>(it);
const _: fn(&tenure_client::api::wire::Blocked) = |it| is::<api::wire::Blocked>(it);
const _: fn(&tenure_client::api::wire::Call) = |it| is::<api::wire::Call>(it);
const _: fn(&tenure_client::api::wire::CallerIdentity) = |it| is::<api::wire::CallerIdentity>(it);
const _: fn(&tenure_client::api::wire::Cancel) = |it| is::<api::Cancel>(it);
const _: fn(&tenure_client::api::wire::ChangeMembers) = |it| is::<api::ChangeMembers>(it);
const _: fn(&tenure_client::api::wire::ChangeNamespaces) = |it| is::<api::wire::ChangeNamespaces>(it);
const _: fn(&tenure_client::api::wire::ChangeTokens) = |it| is::<api::wire::ChangeTokens>(it);
const _: fn(&tenure_client::api::wire::Check) = |it| is::<api::Check>(it);
const _: fn(&tenure_client::api::wire::Checked) = |it| is::<api::Checked>(it);
const _: fn(&tenure_client::api::wire::Claim) = |it| is::<api::Claim>(it);
const _: fn(&tenure_client::api::wire::ClaimAll) = |it| is::<api::wire::ClaimAll>(it);
const _: fn(&tenure_client::api::wire::ClientFrame) = |it| is::<api::wire::ClientFrame>(it);
const _: fn(&tenure_client::api::wire::ClusterStatus) = |it| is::<api::ClusterStatus>(it);
const _: fn(&tenure_client::api::wire::Code) = |it| is::<api::Code>(it);
const _: fn(&tenure_client::api::wire::Contention) = |it| is::<api::wire::Contention>(it);
const _: fn(&tenure_client::api::wire::Cooldown) = |it| is::<api::Cooldown>(it);
const _: fn(&tenure_client::api::wire::Count) = |it| is::<api::Count>(it);
const _: fn(&tenure_client::api::wire::Counted) = |it| is::<api::Counted>(it);
const _: fn(&tenure_client::api::wire::CounterSample) = |it| is::<api::wire::CounterSample>(it);
const _: fn(&tenure_client::api::wire::CreateToken) = |it| is::<api::wire::CreateToken>(it);
const _: fn(&tenure_client::api::wire::DiskUsage) = |it| is::<api::DiskUsage>(it);
const _: fn(&tenure_client::api::wire::End) = |it| is::<api::End>(it);
const _: fn(&tenure_client::api::wire::EndOf) = |it| is::<api::EndOf>(it);
const _: fn(&tenure_client::api::wire::Ending) = |it| is::<api::Ending>(it);
const _: fn(&tenure_client::api::wire::Ends) = |it| is::<api::Ends>(it);
const _: fn(&tenure_client::api::wire::ErrorBody) = |it| is::<api::ErrorBody>(it);
const _: fn(&tenure_client::api::wire::Event) = |it| is::<api::Event>(it);
const _: fn(&tenure_client::api::wire::EventEnding) = |it| is::<api::EventEnding>(it);
const _: fn(&tenure_client::api::wire::EventGrant) = |it| is::<api::EventGrant>(it);
const _: fn(&tenure_client::api::wire::EventPin) = |it| is::<api::EventPin>(it);
const _: fn(&tenure_client::api::wire::EventToken) = |it| is::<api::EventToken>(it);
const _: fn(&tenure_client::api::wire::EventValue) = |it| is::<api::EventValue>(it);
const _: fn(&tenure_client::api::wire::Events) = |it| is::<api::Events>(it);
const _: fn(&tenure_client::api::wire::Extend) = |it| is::<api::wire::Extend>(it);
const _: fn(&tenure_client::api::wire::Folder) = |it| is::<api::wire::Folder>(it);
const _: fn(&tenure_client::api::wire::ForgetJob) = |it| is::<api::wire::ForgetJob>(it);
const _: fn(&tenure_client::api::wire::Free) = |it| is::<api::Free>(it);
const _: fn(&tenure_client::api::wire::Get) = |it| is::<api::Get>(it);
const _: fn(&tenure_client::api::wire::GetQueue) = |it| is::<api::GetQueue>(it);
const _: fn(&tenure_client::api::wire::GetSchedule) = |it| is::<api::wire::GetSchedule>(it);
const _: fn(&tenure_client::api::wire::Going) = |it| is::<api::Going>(it);
const _: fn(&tenure_client::api::wire::Grant) = |it| is::<api::wire::Grant>(it);
const _: fn(&tenure_client::api::wire::GrantAge) = |it| is::<api::GrantAge>(it);
const _: fn(&tenure_client::api::wire::Grants) = |it| is::<api::wire::Grants>(it);
const _: fn(&tenure_client::api::wire::HealthReason) = |it| is::<api::HealthReason>(it);
const _: fn(&tenure_client::api::wire::Held) = |it| is::<api::wire::Held>(it);
const _: fn(&tenure_client::api::wire::HeldSlot) = |it| is::<api::wire::HeldSlot>(it);
const _: fn(&tenure_client::api::wire::Hello) = |it| is::<api::wire::Hello>(it);
const _: fn(&tenure_client::api::wire::History) = |it| is::<api::History>(it);
const _: fn(&tenure_client::api::wire::InvitationChange) = |it| is::<api::wire::InvitationChange>(it);
const _: fn(&tenure_client::api::wire::InvitationView) = |it| is::<api::wire::InvitationView>(it);
const _: fn(&tenure_client::api::wire::Invitations) = |it| is::<api::wire::Invitations>(it);
const _: fn(&tenure_client::api::wire::Invitees) = |it| is::<api::wire::Invitees>(it);
const _: fn(&tenure_client::api::wire::JobAttempt) = |it| is::<api::wire::JobAttempt>(it);
const _: fn(&tenure_client::api::wire::JobPage) = |it| is::<api::wire::JobPage>(it);
const _: fn(&tenure_client::api::wire::JobView) = |it| is::<api::wire::JobView>(it);
const _: fn(&tenure_client::api::wire::Kind) = |it| is::<api::Kind>(it);
const _: fn(&tenure_client::api::wire::LatencyHistogram) = |it| is::<api::LatencyHistogram>(it);
const _: fn(&tenure_client::api::wire::Lease) = |it| is::<api::wire::Lease>(it);
const _: fn(&tenure_client::api::wire::LeaseKeys) = |it| is::<api::wire::LeaseKeys>(it);
const _: fn(&tenure_client::api::wire::LeaseQueue) = |it| is::<api::wire::LeaseQueue>(it);
const _: fn(&tenure_client::api::wire::LimitUsage) = |it| is::<api::wire::LimitUsage>(it);
const _: fn(&tenure_client::api::wire::List) = |it| is::<api::List>(it);
const _: fn(&tenure_client::api::wire::ListJobs) = |it| is::<api::wire::ListJobs>(it);
const _: fn(&tenure_client::api::wire::ListQueues) = |it| is::<api::wire::ListQueues>(it);
const _: fn(&tenure_client::api::wire::Member) = |it| is::<api::Member>(it);
const _: fn(&tenure_client::api::wire::MemberChange) = |it| is::<api::MemberChange>(it);
const _: fn(&tenure_client::api::wire::MemberReport) = |it| is::<api::MemberReport>(it);
const _: fn(&tenure_client::api::wire::MemberSamples) = |it| is::<api::wire::MemberSamples>(it);
const _: fn(&tenure_client::api::wire::MemberStatus) = |it| is::<api::MemberStatus>(it);
const _: fn(&tenure_client::api::wire::MemberTiming) = |it| is::<api::wire::MemberTiming>(it);
const _: fn(&tenure_client::api::wire::Members) = |it| is::<api::Members>(it);
const _: fn(&tenure_client::api::wire::NamespaceChange) = |it| is::<api::wire::NamespaceChange>(it);
const _: fn(&tenure_client::api::wire::NamespaceUsage) = |it| is::<api::NamespaceUsage>(it);
const _: fn(&tenure_client::api::wire::NamespaceView) = |it| is::<api::wire::NamespaceView>(it);
const _: fn(&tenure_client::api::wire::Namespaces) = |it| is::<api::wire::Namespaces>(it);
const _: fn(&tenure_client::api::wire::NamespacesInUse) = |it| is::<api::NamespacesInUse>(it);
const _: fn(&tenure_client::api::wire::NewerMessage) = |it| is::<api::wire::NewerMessage>(it);
const _: fn(&tenure_client::api::wire::Occurrence) = |it| is::<api::wire::Occurrence>(it);
const _: fn(&tenure_client::api::wire::Overview) = |it| is::<api::wire::Overview>(it);
const _: fn(&tenure_client::api::wire::Page) = |it| is::<api::wire::Page>(it);
const _: fn(&tenure_client::api::wire::Pin) = |it| is::<api::Pin>(it);
const _: fn(&tenure_client::api::wire::Pinned) = |it| is::<api::Pinned>(it);
const _: fn(&tenure_client::api::wire::PoolQueue) = |it| is::<api::wire::PoolQueue>(it);
const _: fn(&tenure_client::api::wire::Problem) = |it| is::<api::Problem>(it);
const _: fn(&tenure_client::api::wire::Push) = |it| is::<api::Push>(it);
const _: fn(&tenure_client::api::wire::QueueSummary) = |it| is::<api::wire::QueueSummary>(it);
const _: fn(&tenure_client::api::wire::QueuedWaiter) = |it| is::<api::wire::QueuedWaiter>(it);
const _: fn(&tenure_client::api::wire::RecentStatus) = |it| is::<api::wire::RecentStatus>(it);
const _: fn(&tenure_client::api::wire::Release) = |it| is::<api::wire::Release>(it);
const _: fn(&tenure_client::api::wire::Released) = |it| is::<api::Released>(it);
const _: fn(&tenure_client::api::wire::Reply) = |it| is::<api::wire::Reply>(it);
const _: fn(&tenure_client::api::wire::Report) = |it| is::<api::wire::Report>(it);
const _: fn(&tenure_client::api::wire::Revoke) = |it| is::<api::Revoke>(it);
const _: fn(&tenure_client::api::wire::RoundTrip) = |it| is::<api::wire::RoundTrip>(it);
const _: fn(&tenure_client::api::wire::SchedulePlan) = |it| is::<api::wire::SchedulePlan>(it);
const _: fn(&tenure_client::api::wire::ScheduleView) = |it| is::<api::wire::ScheduleView>(it);
const _: fn(&tenure_client::api::wire::Search) = |it| is::<api::wire::Search>(it);
const _: fn(&tenure_client::api::wire::SearchPage) = |it| is::<api::wire::SearchPage>(it);
const _: fn(&tenure_client::api::wire::SearchRow) = |it| is::<api::wire::SearchRow>(it);
const _: fn(&tenure_client::api::wire::ServerFrame) = |it| is::<api::wire::ServerFrame>(it);
const _: fn(&tenure_client::api::wire::Severity) = |it| is::<api::Severity>(it);
const _: fn(&tenure_client::api::wire::Span) = |it| is::<api::Span>(it);
const _: fn(&tenure_client::api::wire::Stale) = |it| is::<api::Stale>(it);
const _: fn(&tenure_client::api::wire::Step) = |it| is::<api::wire::Step>(it);
const _: fn(&tenure_client::api::wire::TokenChange) = |it| is::<api::wire::TokenChange>(it);
const _: fn(&tenure_client::api::wire::TokenView) = |it| is::<api::wire::TokenView>(it);
const _: fn(&tenure_client::api::wire::Tokens) = |it| is::<api::wire::Tokens>(it);
const _: fn(&tenure_client::api::wire::Transfer) = |it| is::<api::Transfer>(it);
const _: fn(&tenure_client::api::wire::Unpin) = |it| is::<api::Unpin>(it);
const _: fn(&tenure_client::api::wire::Upgrade) = |it| is::<api::wire::Upgrade>(it);
const _: fn(&tenure_client::api::wire::Upgraded) = |it| is::<api::wire::Upgraded>(it);
const _: fn(&tenure_client::api::wire::Wait) = |it| is::<api::Wait>(it);
const _: fn(&tenure_client::api::wire::Watch) = |it| is::<api::Watch>(it);
const _: fn(&tenure_client::api::wire::Watching) = |it| is::<api::Watching>(it);
const _: fn(&tenure_client::api::wire::Welcome) = |it| is::<api::wire::Welcome>(it);
const _: fn(&tenure_client::api::wire::What) = |it| is::<api::What>(it);
const _: fn(&tenure_client::machine::Config) = |it| {
    let tenure_client::machine::Config { endpoints, home_after, instance, seed, agent } = it;
    is::<Vec<String>>(endpoints);
    is::<std::time::Duration>(home_after);
    is::<u64>(instance);
    is::<u64>(seed);
    is::<Option<String>>(agent);
};
const _: fn(&tenure_client::machine::Effect) = |it| match it {
    tenure_client::machine::Effect::Open { link, endpoint } => {
        is::<tenure_client::machine::LinkId>(link);
        is::<usize>(endpoint);
    }
    tenure_client::machine::Effect::Send { link, frame } => {
        is::<tenure_client::machine::LinkId>(link);
        is::<api::wire::ClientFrame>(frame);
    }
    tenure_client::machine::Effect::Ping { link } => {
        is::<tenure_client::machine::LinkId>(link);
    }
    tenure_client::machine::Effect::Close { link } => {
        is::<tenure_client::machine::LinkId>(link);
    }
    tenure_client::machine::Effect::Done { op, result } => {
        is::<tenure_client::machine::OpId>(op);
        is::<std::result::Result<tenure_client::machine::Response, tenure_client::Error>>(result);
    }
    tenure_client::machine::Effect::Events { op, events } => {
        is::<tenure_client::machine::OpId>(op);
        is::<Vec<api::Event>>(events);
    }
    tenure_client::machine::Effect::WatchOver { op, failure } => {
        is::<tenure_client::machine::OpId>(op);
        is::<tenure_client::Error>(failure);
    }
    tenure_client::machine::Effect::Held { token, until } => {
        is::<u64>(token);
        is::<Option<tenure_client::Instant>>(until);
    }
    tenure_client::machine::Effect::Doomed { token, why } => {
        is::<u64>(token);
        is::<tenure_client::machine::End>(why);
    }
    tenure_client::machine::Effect::Over { token, why } => {
        is::<u64>(token);
        is::<tenure_client::machine::End>(why);
    }
    tenure_client::machine::Effect::Wake(field0) => {
        is::<tenure_client::Instant>(field0);
    }
};
const _: fn(&tenure_client::machine::End) = |it| match it {
    tenure_client::machine::End::LetGo => {}
    tenure_client::machine::End::Lost(field0) => {
        is::<api::Problem>(field0);
    }
    tenure_client::machine::End::Replaced(field0) => {
        is::<u64>(field0);
    }
    tenure_client::machine::End::Revoked(field0) => {
        is::<Option<String>>(field0);
    }
    tenure_client::machine::End::Expired => {}
};
const _: fn(&tenure_client::machine::ForeignEndpoint) = |it| is::<tenure_client::ForeignEndpoint>(it);
const _: fn(&tenure_client::machine::Input) = |it| match it {
    tenure_client::machine::Input::Ask { op, ask, ends } => {
        is::<tenure_client::machine::OpId>(op);
        is::<tenure_client::machine::Request>(ask);
        is::<Option<tenure_client::Instant>>(ends);
    }
    tenure_client::machine::Input::Abandon { op } => {
        is::<tenure_client::machine::OpId>(op);
    }
    tenure_client::machine::Input::Disown { namespace, name, token, instance } => {
        is::<String>(namespace);
        is::<String>(name);
        is::<u64>(token);
        is::<Option<tenure_client::machine::Instance>>(instance);
    }
    tenure_client::machine::Input::Keep { namespace, name, token, instance } => {
        is::<String>(namespace);
        is::<String>(name);
        is::<u64>(token);
        is::<Option<tenure_client::machine::Instance>>(instance);
    }
    tenure_client::machine::Input::Opened { link } => {
        is::<tenure_client::machine::LinkId>(link);
    }
    tenure_client::machine::Input::Lost { link, cause } => {
        is::<tenure_client::machine::LinkId>(link);
        is::<String>(cause);
    }
    tenure_client::machine::Input::Heard { link } => {
        is::<tenure_client::machine::LinkId>(link);
    }
    tenure_client::machine::Input::Answer { link, frame } => {
        is::<tenure_client::machine::LinkId>(link);
        is::<api::wire::ServerFrame>(frame);
    }
    tenure_client::machine::Input::Wake => {}
    tenure_client::machine::Input::Close => {}
};
const _: fn(&tenure_client::machine::Instance) = |it| {
    let tenure_client::machine::Instance(field0) = it;
    is::<u64>(field0);
};
const _: fn(&tenure_client::machine::LinkId) = |it| {
    let tenure_client::machine::LinkId(field0) = it;
    is::<u64>(field0);
};
const _: fn(&tenure_client::machine::Machine) = |it| {
    let tenure_client::machine::Machine { .. } = it;
};
const _: fn(&tenure_client::machine::OpId) = |it| {
    let tenure_client::machine::OpId(field0) = it;
    is::<u64>(field0);
};
const _: fn(&tenure_client::machine::Request) = |it| match it {
    tenure_client::machine::Request::Ready => {}
    tenure_client::machine::Request::HoldAll { claim, timeout } => {
        is::<api::wire::ClaimAll>(claim);
        is::<Option<std::time::Duration>>(timeout);
    }
    tenure_client::machine::Request::Call(field0) => {
        is::<api::wire::Call>(field0);
    }
};
const _: fn(&tenure_client::machine::Response) = |it| match it {
    tenure_client::machine::Response::Ready => {}
    tenure_client::machine::Response::Granted { grant, safe_until, instance } => {
        is::<api::wire::Grant>(grant);
        is::<Option<tenure_client::Instant>>(safe_until);
        is::<Option<tenure_client::machine::Instance>>(instance);
    }
    tenure_client::machine::Response::Reply(field0) => {
        is::<api::wire::Reply>(field0);
    }
    tenure_client::machine::Response::Bulk(field0) => {
        is::<Vec<std::result::Result<tenure_client::machine::Response, tenure_client::Error>>>(field0);
    }
};
const _: fn(&tenure_client::machine::steps::Config) = |it| is::<tenure_client::machine::Config>(it);
const _: fn(&tenure_client::machine::steps::Effect) = |it| match it {
    tenure_client::machine::steps::Effect::Open { link, endpoint } => {
        is::<tenure_client::machine::LinkId>(link);
        is::<usize>(endpoint);
    }
    tenure_client::machine::steps::Effect::Send { link, frame } => {
        is::<tenure_client::machine::LinkId>(link);
        is::<api::calls::ClientFrame>(frame);
    }
    tenure_client::machine::steps::Effect::Ping { link } => {
        is::<tenure_client::machine::LinkId>(link);
    }
    tenure_client::machine::steps::Effect::Close { link } => {
        is::<tenure_client::machine::LinkId>(link);
    }
    tenure_client::machine::steps::Effect::Done { op, result } => {
        is::<tenure_client::machine::OpId>(op);
        is::<std::result::Result<tenure_client::machine::steps::Response, tenure_client::Error>>(result);
    }
    tenure_client::machine::steps::Effect::Events { op, events } => {
        is::<tenure_client::machine::OpId>(op);
        is::<Vec<api::Event>>(events);
    }
    tenure_client::machine::steps::Effect::WatchOver { op, failure } => {
        is::<tenure_client::machine::OpId>(op);
        is::<tenure_client::Error>(failure);
    }
    tenure_client::machine::steps::Effect::Held { token, until } => {
        is::<u64>(token);
        is::<Option<tenure_client::Instant>>(until);
    }
    tenure_client::machine::steps::Effect::Doomed { token, why } => {
        is::<u64>(token);
        is::<tenure_client::machine::End>(why);
    }
    tenure_client::machine::steps::Effect::Over { token, why } => {
        is::<u64>(token);
        is::<tenure_client::machine::End>(why);
    }
    tenure_client::machine::steps::Effect::Wake(field0) => {
        is::<tenure_client::Instant>(field0);
    }
    _ => {}
};
const _: fn(&tenure_client::machine::steps::End) = |it| is::<tenure_client::machine::End>(it);
const _: fn(&tenure_client::machine::steps::Input) = |it| match it {
    tenure_client::machine::steps::Input::Ask { op, ask, ends } => {
        is::<tenure_client::machine::OpId>(op);
        is::<tenure_client::machine::steps::Request>(ask);
        is::<Option<tenure_client::Instant>>(ends);
    }
    tenure_client::machine::steps::Input::Abandon { op } => {
        is::<tenure_client::machine::OpId>(op);
    }
    tenure_client::machine::steps::Input::Disown { namespace, name, token, instance } => {
        is::<String>(namespace);
        is::<String>(name);
        is::<u64>(token);
        is::<Option<tenure_client::machine::Instance>>(instance);
    }
    tenure_client::machine::steps::Input::Keep { namespace, name, token, instance } => {
        is::<String>(namespace);
        is::<String>(name);
        is::<u64>(token);
        is::<Option<tenure_client::machine::Instance>>(instance);
    }
    tenure_client::machine::steps::Input::Opened { link } => {
        is::<tenure_client::machine::LinkId>(link);
    }
    tenure_client::machine::steps::Input::Lost { link, cause } => {
        is::<tenure_client::machine::LinkId>(link);
        is::<String>(cause);
    }
    tenure_client::machine::steps::Input::Heard { link } => {
        is::<tenure_client::machine::LinkId>(link);
    }
    tenure_client::machine::steps::Input::Answer { link, frame } => {
        is::<tenure_client::machine::LinkId>(link);
        is::<api::calls::ServerFrame>(frame);
    }
    tenure_client::machine::steps::Input::Wake => {}
    tenure_client::machine::steps::Input::Close => {}
    _ => {}
};
const _: fn(&tenure_client::machine::steps::LinkId) = |it| is::<tenure_client::machine::LinkId>(it);
const _: fn(&tenure_client::machine::steps::OpId) = |it| is::<tenure_client::machine::OpId>(it);
const _: fn(&tenure_client::machine::steps::Request) = |it| match it {
    tenure_client::machine::steps::Request::Ready => {}
    tenure_client::machine::steps::Request::Call(field0) => {
        is::<api::calls::Call>(field0);
    }
    tenure_client::machine::steps::Request::HoldAll { claim, timeout } => {
        is::<api::wire::ClaimAll>(claim);
        is::<Option<std::time::Duration>>(timeout);
    }
    _ => {}
};
const _: fn(&tenure_client::machine::steps::Response) = |it| match it {
    tenure_client::machine::steps::Response::Ready => {}
    tenure_client::machine::steps::Response::Granted { grant, safe_until, instance } => {
        is::<api::wire::Grant>(grant);
        is::<Option<tenure_client::Instant>>(safe_until);
        is::<Option<tenure_client::machine::Instance>>(instance);
    }
    tenure_client::machine::steps::Response::Reply(field0) => {
        is::<api::calls::Reply>(field0);
    }
    tenure_client::machine::steps::Response::Bulk(field0) => {
        is::<Vec<std::result::Result<tenure_client::machine::steps::Response, tenure_client::Error>>>(field0);
    }
    _ => {}
};
