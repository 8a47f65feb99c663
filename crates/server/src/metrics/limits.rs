//! Selects the shared limits that are worth showing, and warns of those that are nearly full.

use std::collections::BTreeMap;

use api::wire::{HealthReason, LimitUsage, Severity};
use lease::Quoted;

use super::report::reason;
use crate::problems::{Finding, ProblemCode};

/// A limit is nearly full above this ratio.
const NEARLY_FULL: f64 = 0.8;
/// The most namespaces or members that are shown for one kind of limit.
const SHOWN_MAX: usize = 5;

/// How full a limit is. It exceeds 1 while the reserve is in use.
pub(super) fn ratio(usage: &LimitUsage) -> f64 {
    usage.used as f64 / usage.limit.max(1) as f64
}

pub(super) fn is_nearly_full(usage: &LimitUsage) -> bool {
    ratio(usage) > NEARLY_FULL
}

/// Sorts the limits, fullest first. Keeps the first of each kind, and a few that are nearly full.
pub(crate) fn keep_fullest<T>(limits: &mut Vec<T>, usage_of: fn(&T) -> &LimitUsage) {
    limits.sort_by(|one, other| ratio(usage_of(other)).total_cmp(&ratio(usage_of(one))));
    let mut ranks = BTreeMap::new();
    limits.retain(|item| {
        let usage = usage_of(item);
        let rank = ranks.entry(usage.name.clone()).or_insert(0);
        *rank += 1;
        *rank == 1 || (*rank <= SHOWN_MAX && is_nearly_full(usage))
    });
}

/// A finding for each limit that is nearly full.
pub(crate) fn full_limits(limits: &[LimitUsage]) -> impl Iterator<Item = Finding> {
    limits.iter().filter(|usage| is_nearly_full(usage)).map(|usage| {
        let namespace = usage.namespace.as_deref().unwrap_or_default();
        Finding::new(ProblemCode::LimitHigh, namespace, &usage.name, &warning(usage).message)
    })
}

pub(super) fn warning(usage: &LimitUsage) -> HealthReason {
    let LimitUsage { name, used, limit, .. } = usage;
    let scope = match (&usage.namespace, usage.member) {
        (Some(namespace), _) => format!("namespace {}", Quoted(namespace)),
        (None, Some(member)) => format!("member {member}"),
        (None, None) => "the cluster".to_owned(),
    };
    let mut message = format!("{scope} uses {used} of {limit} {name}");
    if let Some(largest) = &usage.largest {
        message += &format!(", and {} has about {} of them", Quoted(&largest.application), largest.used);
    }
    reason(Severity::Warning, ProblemCode::LimitHigh, format!("{message}: {}", limit_remedy(name)))
}

/// How an operator makes room in the limit with this [`LimitUsage::name`].
pub(crate) fn limit_remedy(name: &str) -> &'static str {
    match name {
        "leases" => {
            "end the cooldowns of finished jobs with `tenure revoke --cooldowns --prefix PREFIX -n NAMESPACE`, \
             or set a higher limit, which has no reserve, with `tenure namespace set NAMESPACE --leases-max N`"
        }
        "jobs" | "job_namespaces" => {
            "delete the reports of retired jobs with `tenure jobs --forget --prefix PREFIX -n NAMESPACE`"
        }
        "namespaces" => {
            "reset unneeded settings with `tenure namespace set NAMESPACE --defaults`. Namespaces without \
             leases and settings are reclaimed after a minute"
        }
        "keyspaces" => {
            "empty keyspaces are reclaimed after a minute. To empty one, use `etcdctl del --prefix PREFIX`"
        }
        "keys" | "key_bytes" => "delete unused keys with `etcdctl del --prefix PREFIX`",
        "tokens" => "remove revoked and expired tokens with `tenure token forget ID`",
        _ => "restart an application that leaks them, or disconnect it with `tenure token revoke ID`",
    }
}
