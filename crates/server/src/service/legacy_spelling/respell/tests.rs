//! Names with several spellings, and leases stored under legacy keys.

use std::sync::{Arc, mpsc};

use api::calls::{Call, Reply};
use api::wire::{Acquire, Claim, Code, Extend, Get, List, Pin, Problem, Release, Revoke, Unpin, Wait};
use lease::batches::Command;
use lease::{Filter, Holder, Instance, Key, Name, Namespace, Seq, Token, Ttl};
use replica::{Answer, Proposal};

use crate::identity::Caller;
use crate::service::fake::Fake;
use crate::service::{Backend, Service};
use crate::spelling::is_same;

const COMPOSED: &str = "b\u{fc}ro";
const DECOMPOSED: &str = "bu\u{308}ro";
const SPELLINGS: [&str; 2] = [COMPOSED, DECOMPOSED];

struct Bench {
    fake: Arc<Fake>,
    service: Arc<Service>,
}

fn text(text: &str) -> String {
    text.to_owned()
}

impl Bench {
    fn new() -> Bench {
        let fake = Arc::new(Fake::new());
        Bench { service: Arc::new(Service::new(Arc::clone(&fake) as Arc<dyn Backend>, 7, 1)), fake }
    }

    fn call(&self, call: Call) -> Reply {
        let (sender, receiver) = mpsc::channel();
        self.service.submit(&Caller::anyone(), call, sender);
        receiver.try_recv().expect("the fake responds at once").reply(&mut || u32::MAX / 2)
    }

    fn claim(&self, name: &str, holder: &str) -> Reply {
        self.call(Call::Claim(claim(name, holder)))
    }

    fn code(&self, call: Call) -> Option<Code> {
        match self.call(call) {
            Reply::Error(Problem { code, .. }) => Some(code),
            _ => None,
        }
    }

    /// Applies a command without normalization, as an earlier version did.
    fn stored(&self, command: Command) -> Answer {
        let (sender, receiver) = mpsc::channel();
        self.fake.propose(Proposal::new(
            command,
            Ttl::from_millis(1_000),
            Box::new(move |answer| sender.send(answer).unwrap()),
        ));
        receiver.try_recv().unwrap()
    }

    fn stored_claim(&self, name: &str, holder: &str) -> u64 {
        let (holder, ttl) = (Holder::parse(holder).unwrap(), Ttl::from_millis(15_000));
        let claim =
            lease::Claim { key: key(name), holder, instance: Instance(1), seq: Seq(1), ttl, value: None };
        match self.stored(Command::Claim(claim)) {
            Answer::Decided { outcome: lease::Outcome::Granted(granted), .. } => granted.token.as_u64(),
            other => panic!("not granted: {other:?}"),
        }
    }

    /// The stored names of the held leases.
    fn held(&self) -> Vec<String> {
        let mut held = Vec::new();
        self.fake.peek(&mut |table, _| {
            let leases = table.list(&Filter::default(), None, 100);
            held = leases
                .iter()
                .filter(|lease| lease.grant.is_some())
                .map(|lease| text(lease.key.name.as_str()))
                .collect();
        });
        held
    }

    fn pins(&self, name: &str) -> Vec<String> {
        match self.call(Call::Get(get(name))) {
            Reply::Lease(lease) => lease.pins.into_iter().map(|pin| pin.entity).collect(),
            other => panic!("{other:?}"),
        }
    }
}

fn key(name: &str) -> Key {
    Key { namespace: Namespace::parse("n").unwrap(), name: Name::parse(name).unwrap() }
}

fn claim(name: &str, holder: &str) -> Claim {
    let instance = Some(holder.bytes().map(u64::from).sum());
    let (namespace, name, holder) = (text("n"), text(name), text(holder));
    Claim { namespace, name, holder, instance, seq: Some(1), ..Claim::default() }
}

fn get(name: &str) -> Get {
    Get { namespace: text("n"), name: text(name), stale: false }
}

fn release(name: &str, token: u64) -> Call {
    Call::Release(Release { namespace: text("n"), name: text(name), token, ..Release::default() })
}

#[test]
fn two_spellings_are_one_lease() {
    for (first, second) in [(COMPOSED, DECOMPOSED), (DECOMPOSED, COMPOSED)] {
        let bench = Bench::new();
        let Reply::Granted(grant) = bench.claim(first, "h1") else { panic!("the lease is free") };
        assert_eq!(grant.name, first, "the reply repeats the client's spelling");
        assert!(matches!(bench.claim(second, "h2"), Reply::Error(Problem { code: Code::Held, .. })));
        assert_eq!(bench.held(), [COMPOSED]);
        assert!(matches!(bench.call(release(second, grant.token)), Reply::Released(_)));
    }
}

#[test]
fn two_spellings_are_one_holder() {
    let bench = Bench::new();
    let claim = |holder| Claim { instance: Some(5), ..claim("a", holder) };
    let Reply::Granted(grant) = bench.call(Call::Claim(claim(COMPOSED))) else { panic!("the lease is free") };
    let again = bench.call(Call::Claim(claim(DECOMPOSED)));
    assert!(matches!(again, Reply::Granted(same) if same.token == grant.token));
}

#[test]
fn stored_spelling_is_held_found_and_ended_by_either() {
    for spelling in SPELLINGS {
        let bench = Bench::new();
        let token = bench.stored_claim(DECOMPOSED, "h1");
        let found = bench.call(Call::Get(get(spelling)));
        assert!(matches!(&found, Reply::Lease(it) if it.held.as_ref().is_some_and(|it| it.token == token)));
        let prefix = Some(spelling.chars().take(spelling.chars().count() - 2).collect());
        let list = List { namespace: Some(text("n")), prefix, ..List::default() };
        assert!(matches!(bench.call(Call::List(list)), Reply::Page(page) if page.leases.len() == 1));
        assert_eq!(bench.code(Call::Claim(claim(spelling, "h2"))), Some(Code::Held));
        let check = api::wire::Check { namespace: text("n"), name: text(spelling), token };
        assert!(matches!(bench.call(Call::Check(check)), Reply::Checked(_)));
        let extend = Extend { namespace: text("n"), name: text(spelling), token, ..Extend::default() };
        assert!(matches!(bench.call(Call::Extend(extend)), Reply::Granted(it) if it.token == token));
        assert!(matches!(bench.call(release(spelling, token)), Reply::Released(_)));
        let history = api::wire::History { namespace: text("n"), name: Some(text(spelling)), limit: None };
        assert!(matches!(bench.call(Call::History(history)), Reply::Ends(it) if it.ends.len() == 1));
        assert!(matches!(bench.claim(spelling, "h2"), Reply::Granted(_)));
        assert_eq!(bench.held(), [COMPOSED], "a legacy key is not granted again");
    }
}

#[test]
fn repeated_claim_keeps_a_legacy_grant() {
    for spelling in SPELLINGS {
        let bench = Bench::new();
        let token = bench.stored_claim(DECOMPOSED, DECOMPOSED);
        let own = Claim { instance: Some(1), seq: Some(2), ..claim(spelling, spelling) };
        assert!(matches!(bench.call(Call::Claim(own.clone())), Reply::Granted(it) if it.token == token));
        let valued = Claim { value: Some(text("v")), ..own.clone() };
        assert_eq!(bench.code(Call::Claim(valued)), Some(Code::BadRequest));
        let other_life = Claim { instance: Some(2), ..own };
        let refused = bench.call(Call::Claim(other_life));
        assert!(matches!(refused, Reply::Error(Problem { code: Code::Held, by_you: Some(true), .. })));
    }
}

#[test]
fn revoke_by_either_spelling_ends_a_stored_grant() {
    for spelling in SPELLINGS {
        let bench = Bench::new();
        let token = bench.stored_claim(DECOMPOSED, "h1");
        let revoke =
            Revoke { namespace: text("n"), name: text(spelling), token, now: true, ..Revoke::default() };
        let heir = Revoke { heir: Some(text("h2")), ..revoke.clone() };
        assert_eq!(bench.code(Call::Revoke(heir)), Some(Code::BadRequest));
        assert!(matches!(bench.call(Call::Revoke(revoke)), Reply::Released(_)));
        assert_eq!(bench.held(), [""; 0]);
    }
}

#[test]
fn legacy_pins_carry_over_to_the_next_holder() {
    for spelling in SPELLINGS {
        let bench = Bench::new();
        let token = bench.stored_claim(DECOMPOSED, "h1");
        let (entity, why) = (lease::Entity::parse(DECOMPOSED).unwrap(), lease::Reason::parse("").unwrap());
        bench.stored(Command::Pin { key: key(DECOMPOSED), entity, why });
        let pin = |entity| {
            let (namespace, name, entity) = (text("n"), text(spelling), text(entity));
            Call::Pin(Pin { namespace, name, entity, ..Pin::default() })
        };
        let unpin = |entity| {
            let (namespace, name, entity) = (text("n"), text(spelling), text(entity));
            Call::Unpin(Unpin { namespace, name, entity, ..Unpin::default() })
        };
        assert_eq!(bench.call(pin("b")), Reply::Done);
        assert_eq!(bench.pins(spelling), ["b", DECOMPOSED]);
        assert!(matches!(bench.call(release(spelling, token)), Reply::Released(_)));
        assert!(matches!(bench.claim(spelling, "h2"), Reply::Granted(_)));
        assert_eq!(bench.pins(spelling).len(), 2);
        bench.fake.pass(Ttl::from_millis(60_000));
        assert_eq!(bench.code(Call::Claim(claim(spelling, "h3"))), Some(Code::Held), "it is pinned");
        assert_eq!(bench.call(unpin(spelling)), Reply::Done);
        assert_eq!(bench.pins(spelling), ["b"]);
    }
}

#[test]
fn wait_and_acquire_begin_once_the_stored_spelling_is_free() {
    for spelling in SPELLINGS {
        let bench = Bench::new();
        let token = bench.stored_claim(DECOMPOSED, "h1");
        let (sender, receiver) = mpsc::channel();

        let wait = Wait { namespace: text("n"), name: text(spelling), ..Wait::default() };
        let caller = Caller::anyone();
        let waiting = bench.service.wait(&caller, &wait, sender).unwrap();
        let (namespace, name, holder) = (text("n"), text(spelling), text("h2"));
        let acquire = Acquire { namespace, name, holder, ..Acquire::default() };
        let (turn, granted) = mpsc::channel();
        let acquiring = bench.service.acquire(&caller, acquire.clone(), turn).unwrap();
        assert!(receiver.try_recv().is_err() && granted.try_recv().is_err(), "h1 holds it");
        assert!(matches!(bench.call(release(spelling, token)), Reply::Released(_)));
        assert!(matches!(receiver.try_recv().unwrap().reply(&mut || 0), Reply::Free(_)));
        assert!(matches!(granted.try_recv().unwrap().reply(&mut || 0), Reply::Granted(_)));
        assert_eq!(bench.held(), [COMPOSED]);
        drop((waiting, acquiring));
    }
}

/// Unusual spellings: a combining mark on a precomposed letter, and characters that normalize to
/// other characters.
#[test]
fn every_spelling_that_is_stored_is_found() {
    for (stored, composed) in [
        ("Vi\u{ea}\u{323}t", "Vi\u{1ec7}t"),
        ("\u{103}\u{323}", "\u{1eb7}"),
        ("\u{212b}", "\u{c5}"),
        ("\u{212a}", "K"),
        ("\u{f900}", "\u{8c48}"),
    ] {
        let bench = Bench::new();
        let token = bench.stored_claim(stored, "h1");
        assert_eq!(bench.code(Call::Claim(claim(composed, "h2"))), Some(Code::Held), "{stored}");
        let found = bench.call(Call::Get(get(composed)));
        assert!(matches!(&found, Reply::Lease(it) if it.held.is_some()), "{stored}: {found:?}");
        let list = List { namespace: Some(text("n")), prefix: Some(text(composed)), ..List::default() };
        assert!(matches!(bench.call(Call::List(list)), Reply::Page(it) if it.leases.len() == 1), "{stored}");
        assert!(matches!(bench.call(release(composed, token)), Reply::Released(_)), "{stored}");
        assert!(matches!(bench.claim(composed, "h2"), Reply::Granted(_)), "{stored}");
    }
}

#[test]
fn acquire_moves_legacy_pins() {
    let bench = Bench::new();
    let (entity, why) = (lease::Entity::parse("m").unwrap(), lease::Reason::parse("").unwrap());
    bench.stored(Command::Pin { key: key(DECOMPOSED), entity, why });
    let (namespace, name, holder) = (text("n"), text(COMPOSED), text("h1"));
    let acquire = Acquire { namespace, name, holder, ..Acquire::default() };
    let (sender, receiver) = mpsc::channel();

    let acquiring = bench.service.acquire(&Caller::anyone(), acquire, sender).unwrap();
    assert!(matches!(receiver.try_recv().unwrap().reply(&mut || 0), Reply::Granted(_)));
    let (mut pins, mut is_held) = (0, false);
    bench.fake.peek(&mut |table, _| {
        let lease = table.get(&key(COMPOSED)).unwrap();
        (pins, is_held) = (lease.pins.len(), lease.grant.is_some());
    });
    assert_eq!((pins, is_held), (1, true));
    drop(acquiring);
}

/// Otherwise a revoked token could pin a lease through a member that lags.
#[test]
fn moved_pin_carries_the_callers_credential() {
    let bench = Bench::new();
    let (entity, why) = (lease::Entity::parse("m").unwrap(), lease::Reason::parse("").unwrap());
    bench.stored(Command::Pin { key: key(DECOMPOSED), entity, why });
    bench.service.legacy.load_keys();
    bench.fake.fall_silent();
    let (holder, ttl) = (Holder::parse("h").unwrap(), lease::TTL_DEFAULT);
    let claim =
        lease::Claim { key: key(COMPOSED), holder, instance: Instance(1), seq: Seq(1), ttl, value: None };
    let credential = Some(lease::CredentialId(7));
    bench.service.legacy.acquire(credential, claim, Box::new(drop));
    let pins = bench.fake.kept().into_iter().filter(|it| matches!(it.command, Command::Pin { .. }));
    assert_eq!(Vec::from_iter(pins.map(|pin| pin.credential)), [credential]);
}

#[test]
fn cancelled_deferred_acquire_gets_a_response() {
    let bench = Bench::new();
    bench.stored_claim(DECOMPOSED, "h1");
    let (namespace, name, holder) = (text("n"), text(COMPOSED), text("h2"));
    let acquire = Acquire { namespace, name, holder, ..Acquire::default() };
    let (sender, receiver) = mpsc::channel();

    let (waiting, _) = bench.service.acquire(&Caller::anyone(), acquire, sender).unwrap();
    waiting.cancel();
    let reply = receiver.try_recv().unwrap().reply(&mut || 0);
    assert!(matches!(reply, Reply::Error(Problem { code: Code::StillHeld, .. })), "{reply:?}");
    assert_eq!(bench.fake.cancelled().len(), 1);
}

/// Random claims, releases and expiries under both spellings, starting from a legacy grant.
#[test]
fn two_spellings_are_never_held_at_once() {
    let mut state = 7_u64;
    let mut random = move |of: u64| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % of
    };
    for _ in 0..200 {
        let bench = Bench::new();
        bench.stored_claim(SPELLINGS[random(2) as usize], "h0");
        for _ in 0..30 {
            let (spelling, holder) = (SPELLINGS[random(2) as usize], format!("h{}", random(3)));
            match random(4) {
                0 | 1 => drop(bench.claim(spelling, &holder)),
                2 => {
                    let mut token = Token::from_u64(0);
                    bench.fake.peek(&mut |table, _| token = table.newest_token().unwrap_or_default());
                    bench.call(release(spelling, token.as_u64()));
                }
                _ => bench.fake.pass(Ttl::from_millis(9_000)),
            }
            let held = bench.held();
            assert!(held.len() <= 1 && held.iter().all(|name| is_same(name, COMPOSED)), "{held:?}");
        }
    }
}

#[test]
fn legacy_grant_blocks_a_claim_of_several_and_takes_no_cooldown() {
    let bench = Bench::new();
    bench.stored(Command::Initialize { cluster_version: lease::LOCKS_SINCE });
    let token = bench.stored_claim(DECOMPOSED, "old");
    let names = vec![text("a"), text(COMPOSED)];
    let both = Call::ClaimAll(api::wire::ClaimAll {
        namespace: text("n"),
        names,
        holder: text("new"),
        ..Default::default()
    });
    let Reply::Blocked(blocked) = bench.call(both.clone()) else { panic!("the lease is held") };
    assert_eq!((blocked.name.as_str(), blocked.problem.code), (COMPOSED, Code::Held));

    let done = Release {
        namespace: text("n"),
        name: text(COMPOSED),
        token,
        cooldown_ms: Some(1),
        ..Release::default()
    };
    assert_eq!(bench.code(Call::Release(done)), Some(Code::BadRequest));
    assert_eq!(bench.held(), [DECOMPOSED]);
    bench.call(release(COMPOSED, token));
    bench.call(both);
    assert_eq!(bench.held(), ["a", COMPOSED]);
}

#[test]
fn pool_waits_for_a_slot_under_a_legacy_key() {
    let (bench, old) = (Bench::new(), format!("{DECOMPOSED}/0"));
    let token = bench.stored_claim(&old, "old");
    let acquire = Acquire {
        namespace: text("n"),
        name: text(COMPOSED),
        slots: Some(2),
        holder: text("new"),
        ..Acquire::default()
    };
    let _waiting = bench.service.acquire(&Caller::anyone(), acquire, mpsc::channel().0).unwrap();
    assert_eq!(bench.held(), [old.as_str()]);
    bench.call(release(&old, token));
    assert_eq!(bench.held(), [format!("{COMPOSED}/0")]);
}
