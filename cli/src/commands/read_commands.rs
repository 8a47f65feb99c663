//! `tenure get`, `list` and `count`.

use api::wire::{Call, Count as CountCall, Counted, Get as GetCall, Lease, List as ListCall, Reply};
use clap::Args;

use crate::connect::{NamespaceArgs, unexpected_reply};
use crate::exit::{Exit, Failure};
use crate::listing::Listing;
use crate::output::{Format, JsonFlag, format_millis, print};
use crate::pages::{for_each_page, report_stale};
use crate::parse;
use crate::usage::is_given;

const TITLES: &[&str] = &["NAME", "TOKEN", "HOLDER", "REMAINING", "STATE", "VALUE", "HELD FOR"];

/// Show one lease.
///
/// Columns: NAME; TOKEN; HOLDER (in a cooldown, the only holder that may claim); REMAINING (time
/// until the grant or cooldown ends); STATE; VALUE (set by the holder); HELD FOR (time since the
/// grant began). A dash means no value. Piped output is tab-separated, without a header.
///
/// STATE is free, held, unconfirmed (the holder must extend it first), ending (revoked) or
/// cooldown. For a pinned lease it names the owners of the pins.
#[derive(Debug, Args)]
pub(crate) struct Get {
    /// The lease's name.
    #[arg(value_parser = parse::name())]
    name: String,
    #[command(flatten)]
    columns: Columns,
    #[command(flatten)]
    consistency: StaleFlag,
    #[command(flatten)]
    cluster: NamespaceArgs,
    #[command(flatten)]
    json: JsonFlag,
}

/// The optional column. Scripts rely on VALUE being the last column in a pipe.
#[derive(Debug, Args)]
struct Columns {
    /// Include the column HELD FOR in piped output. A terminal always shows it.
    #[arg(long)]
    held_for: bool,
}

impl Columns {
    /// Appends HELD FOR to the row of `lease`, if that column is shown.
    fn complete(&self, mut row: Vec<String>, lease: &Lease, format: Format) -> Vec<String> {
        if self.held_for || format == Format::Table {
            let held_for = lease.held.as_ref().and_then(|held| held.held_for_ms);
            row.push(held_for.map_or_else(|| "-".to_owned(), format_millis));
        }
        row
    }
}

/// The `--stale` flag.
#[derive(Debug, Args)]
struct StaleFlag {
    /// Read the contacted member's local state, which needs no quorum but may be out of date.
    /// Prints the member's id and the time since its last contact with the leader on stderr.
    #[arg(long)]
    stale: bool,
}

/// The flags that select leases.
#[derive(Debug, Args)]
struct Filter {
    /// Only leases with this name prefix.
    #[arg(long, value_parser = parse::any_text())]
    prefix: Option<String>,
    /// Only leases with this holder.
    #[arg(long, value_parser = parse::identity_name("give a holder with --holder, or omit the flag to include all holders"))]
    holder: Option<String>,
    /// Include all namespaces.
    #[arg(long)]
    all_namespaces: bool,
}

/// List leases, ordered by namespace and name.
///
/// Columns: NAMESPACE (only with --all-namespaces); NAME; TOKEN; HOLDER (in a cooldown, the only
/// holder that may claim); REMAINING (time until the grant or cooldown ends); STATE; VALUE (set by
/// the holder); HELD FOR (time since the grant began). A dash means no value. Piped output is
/// tab-separated, without a header.
///
/// STATE is free, held, unconfirmed (the holder must extend it first), ending (revoked) or
/// cooldown. For a pinned lease it names the owners of the pins.
///
/// Leases are printed as they are read. Unless the exit code is 0, the list may be incomplete.
#[derive(Debug, Args)]
pub(crate) struct List {
    #[command(flatten)]
    filter: Filter,
    #[command(flatten)]
    columns: Columns,
    #[command(flatten)]
    consistency: StaleFlag,
    #[command(flatten)]
    cluster: NamespaceArgs,
    #[command(flatten)]
    json: JsonFlag,
}

/// Count the leases that are held.
#[derive(Debug, Args)]
pub(crate) struct Count {
    #[command(flatten)]
    filter: Filter,
    #[command(flatten)]
    consistency: StaleFlag,
    #[command(flatten)]
    cluster: NamespaceArgs,
    #[command(flatten)]
    json: JsonFlag,
}

pub(crate) fn get(args: &Get) -> Result<Exit, Failure> {
    let call = GetCall {
        namespace: args.cluster.namespace.clone(),
        name: args.name.clone(),
        stale: args.consistency.stale,
    };
    let Reply::Lease(lease) = args.cluster.call(Call::Get(call))? else { return Err(unexpected_reply()) };
    report_stale(lease.stale);
    let format = args.json.format();
    print(format, TITLES, &[args.columns.complete(row(&lease), &lease, format)], &lease)?;
    Ok(Exit::Done)
}

pub(crate) fn list(args: &List) -> Result<Exit, Failure> {
    args.filter.check()?;
    let call = ListCall {
        namespace: args.filter.namespace(&args.cluster),
        prefix: args.filter.prefix.clone(),
        holder: args.filter.holder.clone(),
        stale: args.consistency.stale,
        ..ListCall::default()
    };
    let mut titles = TITLES.to_vec();
    if args.filter.all_namespaces {
        titles.insert(0, "NAMESPACE");
    }
    let format = args.json.format();
    let row =
        |lease: &Lease| args.columns.complete(list_row(lease, args.filter.all_namespaces), lease, format);
    let mut listing = Listing::new(format, &titles);
    if let Err(failure) = for_each_page(&args.cluster, call, |leases| Ok(listing.print(leases, row)?)) {
        listing.abort();
        return Err(failure);
    }
    listing.finish()?;
    Ok(Exit::Done)
}

pub(crate) fn count(args: &Count) -> Result<Exit, Failure> {
    args.filter.check()?;
    let call = CountCall {
        namespace: args.filter.namespace(&args.cluster),
        prefix: args.filter.prefix.clone(),
        holder: args.filter.holder.clone(),
        stale: args.consistency.stale,
    };
    let Reply::Counted(counted) = args.cluster.call(Call::Count(call))? else {
        return Err(unexpected_reply());
    };
    report_stale(counted.stale);
    let Counted { held, .. } = &counted;
    // A single number needs no header, even on a terminal.
    let format = if args.json.json { Format::Json } else { Format::Plain };
    print(format, &["HELD"], &[vec![held.to_string()]], &counted)?;
    Ok(Exit::Done)
}

impl Filter {
    fn namespace(&self, cluster: &NamespaceArgs) -> Option<String> {
        (!self.all_namespaces).then(|| cluster.namespace.clone())
    }

    /// Rejects `--all-namespaces` together with `--namespace`. TENURE_NAMESPACE is only a default,
    /// so it does not conflict.
    fn check(&self) -> Result<(), Failure> {
        if self.all_namespaces && is_given("--namespace") {
            Err(Failure::usage("--all-namespaces cannot be used with --namespace; give one of them"))
        } else {
            Ok(())
        }
    }
}

fn list_row(lease: &Lease, with_namespace: bool) -> Vec<String> {
    let mut cells = row(lease);
    if with_namespace {
        cells.insert(0, lease.namespace.clone());
    }
    cells
}

/// Formats a lease. Missing values are dashes, so that every row has the same columns.
fn row(lease: &Lease) -> Vec<String> {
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

    use super::{list_row, row};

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

    #[test]
    fn all_namespaces_adds_a_first_column() {
        assert_eq!(list_row(&lease(), true)[..2], ["default", "db"]);
    }
}
