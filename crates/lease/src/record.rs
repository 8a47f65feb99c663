//! The record of one lease: its grant or cooldown, its pins, and its last end.
//!
//! ```text
//!              grant                         confirm
//!     free ────────────▶ held, unconfirmed ──────────▶ held, confirmed ◀─┐ extend
//!      ▲ │                 │         │                   │         │     │
//!      │ └─────────────────┼─────────┼───────────────────┼──▶ ·····┴─────┘
//!      │      claim        │ revoke  ▼                   │ revoke
//!      │                   │       ending ◀──────────────┘
//!      │◀──────────────────┴─────────┴── release, deadline ──▶ expired: cooldown ──▶ free
//! ```
//!
//! A record exists while its key is held, pinned or in a cooldown, or its last end is in the
//! history. A table holds millions of records, so the struct is limited to 88 bytes. The name and
//! holder are in a buffer that records share, and rarely used fields are boxed.

use std::num::NonZeroU64;
use std::sync::Arc;

use crate::span::Span;
use crate::{
    Claim, End, EndReason, Entity, GrantOptions, Holder, Instance, Reason, Seq, Successor, Time, Token, Ttl,
    Value,
};

/// A record's position in the slab.
pub(crate) type Slot = u32;

/// A namespace's internal id.
pub(crate) type NamespaceId = u16;

#[derive(Clone, Debug)]
pub(crate) struct Lease {
    /// The buffer with the name and the holder. Other records of the page may share it.
    texts: Arc<str>,
    /// This record's part of `texts`.
    span: Span,
    pub(crate) space: NamespaceId,
    pub(crate) grant: Option<Grant>,
    pub(crate) extras: Option<Box<Extras>>,
    /// Whether the grant is confirmed; false without a grant. The flag is stored here because
    /// padding would make it take 8 bytes in [`Grant`].
    pub(crate) confirmed: bool,
    /// See [`GrantOptions::needs_instance`]; false without a grant.
    pub(crate) needs_instance: bool,
}

const _: () = assert!(size_of::<Option<Lease>>() == 88, "records must stay small");

#[derive(Clone, Debug)]
pub(crate) struct Grant {
    pub(crate) instance: Instance,
    pub(crate) seq: Seq,
    pub(crate) token: Token,
    /// The ttl that the deadline came from.
    pub(crate) ttl: Ttl,
    pub(crate) deadline: Time,
    /// The time left at the last extend, or the full duration before the first extend.
    pub(crate) remained: Ttl,
    /// When the grant began. Unknown if the cluster version was too low then.
    pub(crate) since: StartTime,
}

/// An optional [`Time`], stored as nanoseconds plus one. It is never zero, so an `Option<Grant>`
/// needs no tag, and the field adds nothing to the size of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct StartTime(NonZeroU64);

impl StartTime {
    pub(crate) const UNKNOWN: StartTime = StartTime(NonZeroU64::MAX);

    pub(crate) fn new(time: Time) -> StartTime {
        StartTime(NonZeroU64::MIN.saturating_add(time.as_nanos()))
    }

    pub(crate) fn get(self) -> Option<Time> {
        (self != StartTime::UNKNOWN).then(|| Time::from_nanos(self.0.get() - 1))
    }
}

/// Fields that most leases do not need.
#[derive(Clone, Debug, Default)]
pub(crate) struct Extras {
    pub(crate) value: Option<Value>,
    pub(crate) last_end: Option<Arc<End>>,
    /// Sorted by entity.
    pub(crate) pins: Vec<(Entity, Reason)>,
    /// Set while the grant is ending.
    pub(crate) revoked: Option<Box<Revocation>>,
    pub(crate) cooldown: Option<Box<Cooldown>>,
    /// See [`GrantOptions::pool_size`]; `None` without a grant.
    pub(crate) pool_size: Option<u32>,
}

#[derive(Clone, Debug)]
pub(crate) struct Revocation {
    pub(crate) why: Reason,
    pub(crate) heir: Option<Successor>,
}

impl Revocation {
    /// Merges with an earlier revoke of the same grant. Omitted fields keep their earlier values.
    pub(crate) fn after(self, before: Option<&Revocation>) -> Revocation {
        let Some(before) = before else { return self };
        let why = if self.why.as_str().is_empty() { before.why.clone() } else { self.why };
        Revocation { why, heir: self.heir.or_else(|| before.heir.clone()) }
    }

    /// The successor's name.
    pub(crate) fn successor_name(&self) -> Option<&Holder> {
        self.heir.as_ref().map(|heir| &heir.holder)
    }
}

/// A period in which claims of an unheld key are restricted.
#[derive(Clone, Debug)]
pub(crate) struct Cooldown {
    pub(crate) until: Time,
    /// The only holder that may claim the key. `None` refuses all claims.
    pub(crate) admitted: Option<Holder>,
    /// Why the preceding grant ended.
    pub(crate) why: EndReason,
    /// The preceding grant's token, which breaks ties in the sweep order.
    pub(crate) token: Token,
}

/// When a grant or cooldown expires. This is the sweep's sort key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Expiry {
    pub(crate) at: Time,
    pub(crate) token: Token,
}

/// Joins a name and a holder in a buffer of their own.
fn texts(name: &str, holder: &str) -> (Arc<str>, Span) {
    ([name, holder].concat().into(), Span::new(0, name.len(), holder.len()))
}

/// Moves the names and holders of `leases` into one new buffer.
pub(crate) fn pack_texts(leases: &mut [Option<Lease>]) {
    let parts: Vec<&str> =
        leases.iter().map(|lease| lease.as_ref().map_or("", Lease::name_and_holder)).collect();
    let texts: Arc<str> = parts.concat().into();
    let mut start = 0;
    for lease in leases.iter_mut().flatten() {
        lease.texts = Arc::clone(&texts);
        lease.span = Span::new(start, lease.span.name().len(), lease.span.holder().len());
        start = lease.span.holder().end;
    }
}

impl Lease {
    /// Creates a record without a grant. Passing the `holder` that is about to get one saves an
    /// allocation.
    pub(crate) fn new(space: NamespaceId, name: &str, holder: Option<&str>) -> Lease {
        let (texts, span) = texts(name, holder.unwrap_or_default());
        Lease { texts, span, space, grant: None, extras: None, confirmed: false, needs_instance: false }
    }

    pub(crate) fn name(&self) -> &str {
        &self.texts[self.span.name()]
    }

    /// The holder, or an empty string if there is none.
    pub(crate) fn holder(&self) -> &str {
        &self.texts[self.span.holder()]
    }

    fn name_and_holder(&self) -> &str {
        &self.texts[self.span.name().start..self.span.holder().end]
    }

    /// Identifies the text buffer, to detect that a change has replaced it.
    pub(crate) fn buffer_address(&self) -> usize {
        self.texts.as_ptr().addr()
    }

    /// Sets the grant and its holder. Does not change `confirmed`.
    pub(crate) fn hold(&mut self, holder: &str, grant: Grant) {
        self.grant = Some(grant);
        self.set_holder(holder);
    }

    fn set_holder(&mut self, holder: &str) {
        let name = self.span.name();
        // The end of a grant needs no new buffer, nor does a claim by the previous holder.
        if self.texts[name.end..].starts_with(holder) {
            self.span = Span::new(name.start, name.len(), holder.len());
        } else {
            (self.texts, self.span) = texts(self.name(), holder);
        }
    }

    /// Whether the key is held, pinned or in a cooldown, and so counts towards `leases_max`.
    pub(crate) fn counts(&self) -> bool {
        self.grant.is_some() || self.cooldown().is_some() || !self.pins().is_empty()
    }

    /// Whether a claim by anyone could be granted.
    pub(crate) fn is_free(&self) -> bool {
        self.grant.is_none() && self.cooldown().is_none()
    }

    /// Whether all claims are refused, because a holder may still believe in a grant from before a
    /// restore.
    pub(crate) fn is_unclaimable(&self) -> bool {
        self.cooldown().is_some_and(|cooldown| cooldown.why == EndReason::Restored)
    }

    pub(crate) fn is_unconfirmed(&self) -> bool {
        self.grant.is_some() && !self.confirmed
    }

    pub(crate) fn options(&self) -> GrantOptions {
        let pool_size = self.extras.as_ref().and_then(|extras| extras.pool_size);
        GrantOptions { pool_size, needs_instance: self.needs_instance }
    }

    pub(crate) fn set_options(&mut self, options: GrantOptions) {
        self.needs_instance = options.needs_instance;
        if options.pool_size.is_some() || self.extras.is_some() {
            self.extras_mut().pool_size = options.pool_size;
        }
    }

    /// The size that this slot gives its pool. A named successor counts too, because it gets its
    /// grant without another check.
    pub(crate) fn pool_size(&self) -> Option<u32> {
        self.options().pool_size.or_else(|| self.revoked()?.heir.as_ref()?.options.pool_size)
    }

    /// When the grant began, if there is one and its start is known.
    pub(crate) fn since(&self) -> Option<Time> {
        self.grant.as_ref()?.since.get()
    }

    /// When the grant or cooldown expires. A confirmed, pinned grant never does, unless it is
    /// ending.
    pub(crate) fn due(&self) -> Option<Expiry> {
        let confirmed = self.confirmed || crate::planted!(PinKeepsUnconfirmed);
        match (&self.grant, self.cooldown()) {
            (Some(_), _) if confirmed && !self.pins().is_empty() && self.revoked().is_none() => None,
            (Some(grant), _) => Some(Expiry { at: grant.deadline, token: grant.token }),
            (None, Some(cooldown)) => Some(Expiry { at: cooldown.until, token: cooldown.token }),
            (None, None) => None,
        }
    }

    /// Whether the grant or cooldown is over at `now`. It is still valid exactly at its deadline.
    pub(crate) fn is_over(&self, now: Time) -> bool {
        self.due().is_some_and(|due| due.at < now)
    }

    /// The reason to record when the grant ends at its deadline.
    pub(crate) fn why_over(&self) -> EndReason {
        match self.revoked() {
            Some(revoked) => EndReason::Revoked(revoked.why.clone()),
            None if self.confirmed => EndReason::Expired,
            None => EndReason::Unconfirmed,
        }
    }

    /// Ends the grant, if any. Clears its value and revocation, and keeps the pins.
    fn end(&mut self, now: Time, why: EndReason) -> Option<(Arc<End>, Option<Successor>)> {
        let grant = self.grant.take()?;
        self.confirmed = false;
        self.set_options(GrantOptions::default());
        let holder = Holder::unchecked(self.holder());
        self.set_holder("");
        // The waiter may never have learned of an unconfirmed grant, so its retry must stay valid.
        let is_unused = why == EndReason::Unconfirmed;
        let seq = if is_unused { self.inherited_seq(&holder, grant.instance) } else { grant.seq };
        let end = Arc::new(End {
            token: grant.token,
            holder,
            instance: grant.instance,
            seq,
            why,
            at: now,
            remained: grant.remained,
        });
        let extras = self.extras_mut();
        extras.value = None;
        extras.last_end = Some(end.clone());
        let heir = extras.revoked.take().and_then(|revoked| revoked.heir);
        Some((end, heir))
    }

    /// Ends the grant and returns the record of how it ended. Then grants the key to the successor
    /// with token `next`, or starts the cooldown after an expiry.
    pub(crate) fn finish(
        &mut self,
        now: Time,
        why: EndReason,
        heir: Option<Successor>,
        cooldown: Ttl,
        next: Token,
    ) -> Option<Arc<End>> {
        let (end, kept) = self.end(now, why)?;
        match heir.or(kept) {
            Some(heir) => self.grant_successor(now, next, &heir, Seq(0)),
            None if end.why == EndReason::Expired && cooldown > Ttl::ZERO => {
                self.cool_down(now.after(cooldown), &end)
            }
            None => {}
        }
        Some(end)
    }

    /// Like `Table::settle`, but updates no counters or indexes. Used on a copy, to predict an
    /// outcome.
    pub(crate) fn settle(&mut self, now: Time, cooldown: Ttl, next: Token) {
        if self.grant.is_some() {
            drop(self.finish(now, self.why_over(), None, cooldown, next))
        } else {
            self.end_cooldown()
        }
    }

    fn cool_down(&mut self, until: Time, end: &End) {
        let cooldown =
            Cooldown { until, admitted: Some(end.holder.clone()), why: end.why.clone(), token: end.token };
        self.extras_mut().cooldown = Some(Box::new(cooldown));
    }

    /// Starts a cooldown that refuses all claims. `why` and `token` describe the preceding grant.
    pub(crate) fn block(&mut self, until: Time, why: EndReason, token: Token) {
        self.extras_mut().cooldown = Some(Box::new(Cooldown { until, admitted: None, why, token }));
    }

    /// Gives the claimant a confirmed grant.
    pub(crate) fn grant_claim(&mut self, now: Time, token: Token, claim: &Claim) {
        self.end_cooldown();
        self.confirmed = true;
        let grant = Grant {
            instance: claim.instance,
            seq: claim.seq,
            token,
            ttl: claim.ttl,
            deadline: now.after(claim.ttl),
            remained: claim.ttl,
            since: StartTime::UNKNOWN,
        };
        self.hold(claim.holder.as_str(), grant);
        self.set_options(claim.options);
        if claim.value.is_some() {
            self.extras_mut().value.clone_from(&claim.value);
        }
    }

    /// Gives `heir` an unconfirmed grant. `seq` is that of its acquire, or zero if unknown.
    pub(crate) fn grant_successor(&mut self, now: Time, token: Token, heir: &Successor, seq: Seq) {
        self.end_cooldown();
        self.confirmed = false;
        let grant = Grant {
            instance: heir.instance,
            seq: seq.max(self.inherited_seq(&heir.holder, heir.instance)),
            token,
            ttl: heir.ttl,
            deadline: now.after(heir.confirm),
            remained: heir.confirm,
            since: StartTime::UNKNOWN,
        };
        self.hold(heir.holder.as_str(), grant);
        self.set_options(heir.options);
    }

    /// A successor's grant has no claim, so it inherits the last seq of the same holder and
    /// instance. Otherwise an old claim that is still in flight would look new after this grant
    /// ends.
    fn inherited_seq(&self, holder: &Holder, instance: Instance) -> Seq {
        match self.last_end() {
            Some(end) if end.holder == *holder && end.instance == instance => end.seq,
            _ => Seq::default(),
        }
    }

    /// Moves the deadline forward, never back. Returns true if this confirmed the grant.
    pub(crate) fn extend(&mut self, now: Time, ttl: Ttl) -> bool {
        let Some(grant) = &mut self.grant else { return false };
        grant.remained = now.until(grant.deadline);
        crate::planted!(ExtendMovesSince if grant.since.get().is_some() => grant.since = StartTime::new(now));
        let deadline = now.after(ttl);
        if deadline > grant.deadline {
            grant.deadline = deadline;
            grant.ttl = ttl;
        }
        !std::mem::replace(&mut self.confirmed, true)
    }

    pub(crate) fn forget_revoke(&mut self) {
        if self.revoked().is_some() {
            self.extras_mut().revoked = None;
        }
    }

    pub(crate) fn end_cooldown(&mut self) {
        if self.cooldown().is_some() {
            self.extras_mut().cooldown = None;
        }
    }

    pub(crate) fn extras_mut(&mut self) -> &mut Extras {
        self.extras.get_or_insert_default()
    }

    pub(crate) fn value(&self) -> Option<&Value> {
        self.extras.as_ref()?.value.as_ref()
    }

    pub(crate) fn last_end(&self) -> Option<&Arc<End>> {
        self.extras.as_ref()?.last_end.as_ref()
    }

    pub(crate) fn pins(&self) -> &[(Entity, Reason)] {
        self.extras.as_ref().map_or(&[], |extras| &extras.pins)
    }

    pub(crate) fn revoked(&self) -> Option<&Revocation> {
        self.extras.as_ref()?.revoked.as_deref()
    }

    pub(crate) fn cooldown(&self) -> Option<&Cooldown> {
        self.extras.as_ref()?.cooldown.as_deref()
    }
}
