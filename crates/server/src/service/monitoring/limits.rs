//! Reads how full the shared limits are, and which name prefix or credential name fills each.

use api::wire::{ApplicationUsage, LimitUsage};
use lease::Usage;

use crate::metrics::keep_fullest;
use crate::service::Service;

/// The limits that this member's clients share.
pub(super) fn of_member(service: &Service) -> Vec<LimitUsage> {
    let limits = service.access_control.shares.usage().into_iter().map(|usage| LimitUsage {
        name: usage.name.to_owned(),
        namespace: None,
        member: Some(service.identity().1),
        used: usage.used,
        limit: usage.limit,
        largest: usage.users.into_iter().next().map(largest_user),
    });
    limits.collect()
}

/// The fullest limits of the table. This takes too long for a client thread.
pub(super) fn of_table(service: &Service) -> Vec<LimitUsage> {
    let mut all = Vec::new();
    service.backend.peek(&mut |table, _| all = table.usage());
    let mut limits: Vec<_> = all.iter().map(|usage| (usage, convert(usage))).collect();
    keep_fullest(&mut limits, |(_, limit)| limit);
    // Each limit takes the table's lock anew, so that the replica can apply entries in between.
    for (usage, limit) in &mut limits {
        service
            .backend
            .peek(&mut |table, _| limit.largest = table.largest_application(usage).map(largest_user));
    }
    limits.into_iter().map(|(_, limit)| limit).collect()
}

fn convert(usage: &Usage) -> LimitUsage {
    LimitUsage {
        name: usage.limit.as_str().to_owned(),
        namespace: usage.namespace.as_ref().map(|namespace| namespace.as_str().to_owned()),
        used: usage.used,
        limit: usage.max,
        ..LimitUsage::default()
    }
}

fn largest_user((application, used): (String, u64)) -> ApplicationUsage {
    ApplicationUsage { application, used }
}
