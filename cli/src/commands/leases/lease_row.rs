//! Formats a lease, for `get` and `list`.

use api::wire::{Lease, LeaseKeys};
use command::output::format_millis;

/// The index of the column STATE.
pub(crate) const STATE: usize = 4;

/// Formats a lease. Missing values are dashes, so that every row has the same columns.
pub(crate) fn lease_row(lease: &Lease) -> Vec<String> {
    let dash = || "-".to_owned();
    let Some(held) = &lease.held else {
        let remaining = lease.cooldown.as_ref().map(|cooldown| format_millis(cooldown.remaining_ms));
        let admitted = lease.cooldown.as_ref().and_then(|cooldown| cooldown.admitted.clone());
        let state = if lease.cooldown.is_some() { "cooldown" } else { "free" };
        let holder = admitted.unwrap_or_else(dash);
        return vec![
            lease.name.clone(),
            dash(),
            holder,
            remaining.unwrap_or_else(dash),
            with_pins(state, lease),
            dash(),
        ];
    };
    let state = match (&held.ending, held.confirmed) {
        (Some(_), _) => "ending",
        (None, false) => "unconfirmed",
        (None, true) => "held",
    };
    vec![
        lease.name.clone(),
        held.token.to_string(),
        held.holder.clone(),
        format_millis(held.remaining_ms),
        with_pins(state, lease),
        held.value.clone().filter(|value| !value.is_empty()).unwrap_or_else(dash),
    ]
}

/// Lists the keys of a lease, below its row.
pub(crate) fn key_lines(keys: &LeaseKeys) -> String {
    let mut text = format!("\nKeys ({}):\n", keys.count);
    for key in &keys.first {
        text += &format!("  {key}\n");
    }
    match keys.count.saturating_sub(keys.first.len() as u64) {
        0 => text,
        more => format!("{text}  and {more} more\n"),
    }
}

/// Appends the pins to the STATE column. For the state `held`, shows only the pins.
fn with_pins(state: &str, lease: &Lease) -> String {
    if lease.pins.is_empty() {
        return state.to_owned();
    }
    let by = lease.pins.iter().map(|pin| pin.entity.as_str()).collect::<Vec<_>>().join(", ");
    let state = if state == "held" { String::new() } else { format!("{state}, ") };
    format!("{state}pinned by {by}")
}

#[cfg(test)]
mod tests {
    use api::wire::{Cooldown, Held, Lease, Pinned};

    use super::lease_row as row;

    fn lease() -> Lease {
        Lease {
            namespace: "default".into(),
            name: "db".into(),
            held: None,
            cooldown: None,
            pins: Vec::new(),
            last_end: None,
            revision: 1,
            ..Default::default()
        }
    }

    fn held() -> Held {
        Held {
            holder: "h1".into(),
            token: 41,
            ttl_ms: 15_000,
            held_for_ms: None,
            remaining_ms: 9_500,
            confirmed: true,
            ending: None,
            ending_heir: None,
            value: None,
        }
    }

    #[test]
    fn keys_that_are_not_listed_are_counted() {
        let lines = |count| super::key_lines(&api::wire::LeaseKeys { count, first: vec!["/a".into()] });
        assert_eq!(lines(1), "\nKeys (1):\n  /a\n");
        assert_eq!(lines(3), "\nKeys (3):\n  /a\n  and 2 more\n");
    }

    #[test]
    fn every_state_of_a_lease_has_the_same_columns() {
        assert_eq!(row(&lease()), ["db", "-", "-", "-", "free", "-"]);
        let cooldown = Some(Cooldown { admitted: Some("h2".into()), remaining_ms: 2_000 });
        assert_eq!(row(&Lease { cooldown, ..lease() }), ["db", "-", "h2", "2s", "cooldown", "-"]);
        let taken = Lease { held: Some(Held { value: Some("10.0.0.1:80".into()), ..held() }), ..lease() };
        assert_eq!(row(&taken), ["db", "41", "h1", "9.5s", "held", "10.0.0.1:80"]);
        let empty = Lease { held: Some(Held { value: Some(String::new()), ..held() }), ..lease() };
        assert_eq!(row(&empty)[5], "-");
        let unconfirmed = Lease { held: Some(Held { confirmed: false, ..held() }), ..lease() };
        assert_eq!(row(&unconfirmed)[4], "unconfirmed");
        let pin = |entity: &str| Pinned { entity: entity.into(), why: String::new() };
        let pins = vec![pin("m1"), pin("m2")];
        assert_eq!(row(&Lease { pins: pins.clone(), ..lease() })[4], "free, pinned by m1, m2");
        assert_eq!(row(&Lease { held: Some(held()), pins, ..lease() })[4], "pinned by m1, m2");
        let ending = Lease { held: Some(Held { ending: Some("drain".into()), ..held() }), ..lease() };
        assert_eq!(row(&ending)[4], "ending");
    }
}
