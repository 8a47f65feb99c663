//! The encoding of the changes and updates of waiter sync, and of places, as drawn in the parent module.

use lease::batches::{Command, Request};
use lease::{Claim, DecodeError, POOL_SLOTS_MAX, Ttl};

use super::answers::{answer, put_answer};
use super::{WaiterChange, WaiterUpdate, credential, places, put_credential};
use crate::codec::Reader;
use crate::peer::frame::{option, put_option, put_sized, put_u32, put_u64, sized};
use crate::queue::{Absence, Place, Ticket};
use crate::request::PoolRequest;

/// The flag in the kind of a join.
const DIRECT: u8 = 32;

pub(super) fn put_change(change: &WaiterChange, to: &mut Vec<u8>) {
    match change {
        WaiterChange::Joins { id, claim, pool, ticket, credential, is_direct } => {
            let kind = if pool.is_some() { 4 } else { 1 } + if credential.is_some() { 64 } else { 0 };
            to.push(if *is_direct { kind | DIRECT } else { kind });
            put_u64(*id, to);
            put_credential(*credential, to);
            put_option(ticket.as_ref(), to, put_ticket);
            put_claim(claim, to);
            if let Some(pool) = pool {
                put_pool_request(pool, to);
            }
        }
        WaiterChange::GivenUp(id) => {
            to.push(2);
            put_u64(*id, to);
        }
        WaiterChange::KeepsPlace(id, absence) => put_change(&places::as_left(*id, *absence), to),
        WaiterChange::Left(id) => {
            to.push(3);
            put_u64(*id, to);
        }
    }
}

pub(super) fn change(from: &mut Reader<'_>) -> Result<WaiterChange, DecodeError> {
    let (kind, id) = (from.u8()?, from.u64()?);
    let is_direct = kind & DIRECT != 0;
    let kind = kind & !DIRECT;
    Ok(match kind {
        1 | 4 | 65 | 68 => {
            let credential = credential(from, kind > 64)?;
            let ticket = option(from, ticket)?;
            let claim = claim(from)?;
            let pool = matches!(kind, 4 | 68).then(|| pool_request(from)).transpose()?;
            WaiterChange::Joins { id, claim, pool, ticket, credential, is_direct }
        }
        2 if !is_direct => WaiterChange::GivenUp(id),
        3 if !is_direct => places::left(id),
        _ => return Err(from.damaged()),
    })
}

pub(super) fn put_place(place: &Place, to: &mut Vec<u8>) {
    put_ticket(&place.ticket, to);
    put_u64(place.remaining.as_nanos(), to);
    to.push(u8::from(place.absence == Absence::Awaited));
    put_claim(&place.claim, to);
    put_option(place.pool.as_ref(), to, put_pool_request);
}

pub(super) fn place(from: &mut Reader<'_>) -> Result<Place, DecodeError> {
    Ok(Place {
        ticket: ticket(from)?,
        remaining: Ttl::from_nanos(from.u64()?),
        absence: if from.flag()? { Absence::Awaited } else { Absence::Skipped },
        claim: claim(from)?,
        pool: option(from, pool_request)?,
    })
}

fn put_claim(claim: &Claim, to: &mut Vec<u8>) {
    let request = Request::new(None, Command::Claim(claim.clone()));
    put_sized(to, |to| request.encode(to));
}

fn claim(from: &mut Reader<'_>) -> Result<Claim, DecodeError> {
    let length = from.u32()? as usize;
    match Request::decode(from.take(length)?)? {
        Request { not_after: None, command: Command::Claim(claim), .. } => Ok(claim),
        _ => Err(from.damaged()),
    }
}

fn put_pool_request(pool: &PoolRequest, to: &mut Vec<u8>) {
    put_u32(pool.slots as usize, to);
    to.push(u8::from(pool.waits));
}

fn pool_request(from: &mut Reader<'_>) -> Result<PoolRequest, DecodeError> {
    let pool = PoolRequest { slots: from.u32()?, waits: from.flag()? };
    if (1..=POOL_SLOTS_MAX).contains(&pool.slots) { Ok(pool) } else { Err(from.damaged()) }
}

pub(super) fn put_update(update: &WaiterUpdate, to: &mut Vec<u8>) {
    match update {
        WaiterUpdate::Ticket(id, ticket) => {
            to.push(1);
            put_u64(*id, to);
            put_ticket(ticket, to);
        }
        WaiterUpdate::Answer(id, answer) => {
            to.push(2);
            put_u64(*id, to);
            put_sized(to, |to| put_answer(answer, to));
        }
    }
}

pub(super) fn update(from: &mut Reader<'_>) -> Result<WaiterUpdate, DecodeError> {
    let (kind, id) = (from.u8()?, from.u64()?);
    Ok(match kind {
        1 => WaiterUpdate::Ticket(id, ticket(from)?),
        2 => WaiterUpdate::Answer(id, sized(from, answer)?),
        _ => return Err(from.damaged()),
    })
}

fn put_ticket(ticket: &Ticket, to: &mut Vec<u8>) {
    put_u64(ticket.term, to);
    put_u64(ticket.number, to);
}

fn ticket(from: &mut Reader<'_>) -> Result<Ticket, DecodeError> {
    Ok(Ticket { term: from.u64()?, number: from.u64()? })
}
