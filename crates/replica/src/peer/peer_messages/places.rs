//! Encodes the places of absent waiters in the forms that 0.1.5 knows. Such a member closes
//! the connection on any other frame.
//!
//! | message | sent as |
//! |---|---|
//! | handover, until the upgrade has finished | a sync request for the term 2^64 - 1, with a join for each place |
//! | keeps its place | the change "left", with bit 63 of the id set |
//!
//! In both, bit 62 of the id is set if the waiter is awaited. The lower bits are the acquire's id
//! or, in a handover, the rest of the retention in nanoseconds.

use lease::Ttl;

use super::{SyncRequest, WaiterChange};
use crate::queue::{Absence, Place};

const KEEPS_PLACE: u64 = 1 << 63;
const AWAITED: u64 = 1 << 62;
const HANDOVER_TERM: u64 = u64::MAX;

fn pack(number: u64, absence: Absence) -> u64 {
    match absence {
        Absence::Skipped => KEEPS_PLACE | number,
        Absence::Awaited => KEEPS_PLACE | AWAITED | number,
    }
}

fn unpack(id: u64) -> Option<(u64, Absence)> {
    let absence = if id & AWAITED == 0 { Absence::Skipped } else { Absence::Awaited };
    (id & KEEPS_PLACE != 0).then_some((id & !(KEEPS_PLACE | AWAITED), absence))
}

/// The change "left" that stands for [`WaiterChange::KeepsPlace`].
pub(super) fn as_left(id: u64, absence: Absence) -> WaiterChange {
    WaiterChange::Left(pack(id, absence))
}

/// The meaning of a change "left" with this id.
pub(super) fn left(id: u64) -> WaiterChange {
    unpack(id).map_or(WaiterChange::Left(id), |(id, absence)| WaiterChange::KeepsPlace(id, absence))
}

/// The sync request that stands for a handover.
pub(crate) fn as_sync(places: &[Place]) -> SyncRequest {
    let join = |place: &Place| WaiterChange::Joins {
        id: pack(place.remaining.as_nanos(), place.absence),
        claim: place.claim.clone(),
        pool: place.pool,
        ticket: Some(place.ticket),
        is_direct: false,
        credential: None,
    };
    SyncRequest {
        member: 0,
        incarnation: 0,
        registration: 0,
        term: HANDOVER_TERM,
        session_id: 0,
        next_update: 0,
        from: 0,
        changes: places.iter().map(join).collect(),
    }
}

/// The places of a handover; `None` unless [`as_sync`] can have made the request.
pub(crate) fn places_of(request: &SyncRequest) -> Option<Vec<Place>> {
    if request.term != HANDOVER_TERM {
        return None;
    }
    let place = |change: &WaiterChange| {
        let WaiterChange::Joins { id, claim, pool, ticket, .. } = change else { return None };
        let (nanos, absence) = unpack(*id)?;
        let remaining = Ttl::from_nanos(nanos);
        Some(Place { claim: claim.clone(), pool: *pool, ticket: (*ticket)?, absence, remaining })
    };
    let places = request.changes.iter().map(place).collect::<Option<Vec<_>>>()?;
    (as_sync(&places) == *request).then_some(places)
}
