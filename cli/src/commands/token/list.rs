//! Prints the list of tokens.

use api::wire::{TokenView, Tokens};

use crate::exit::{Exit, Failure};
use crate::output::{Format, cell, format_millis, print, say};
use crate::times::{ago, utc};

const TITLES: &[&str] = &["ID", "PRINCIPAL", "ROLE", "NAMESPACE", "LEASE", "GOOD", "CREATED", "USED"];

pub(super) fn show(tokens: &Tokens, format: Format, wide: bool) -> Result<Exit, Failure> {
    // Scripts rely on six columns, in the order of the ids.
    let wide = wide || format == Format::Table;
    let mut sorted: Vec<_> = tokens.tokens.iter().collect();
    if wide {
        sorted.sort_by_key(|token| (&token.principal, token.created_at_ms));
    }
    let rows: Vec<_> = sorted.into_iter().map(|token| row(token, wide)).collect();
    print(format, TITLES, &rows, tokens)?;
    if wide && !tokens.silent_members.is_empty() {
        say(format!(
            "warning: USED leaves out the members that did not respond: {}",
            tokens.silent_members.join(", ")
        ));
    }
    Ok(Exit::Done)
}

fn row(token: &TokenView, wide: bool) -> Vec<String> {
    let leases = token.leases.as_ref().map(|leases| leases.join(",")).or_else(|| token.lease.clone());
    let validity = match (token.revoked, token.expires_in_ms) {
        (true, _) => "revoked".to_owned(),
        (false, Some(0)) => "expired".to_owned(),
        (false, Some(millis)) => format_millis(millis),
        (false, None) => "always".to_owned(),
    };
    let mut row = vec![
        token.id.clone(),
        token.principal.clone(),
        token.role.clone(),
        cell(token.namespace.clone()),
        cell(leases),
        validity,
    ];
    if wide {
        row.push(cell(token.created_at_ms.map(utc)));
        row.push(match token.open {
            Some(open @ 1..) => format!("now ({open} open)"),
            _ => cell(token.idle_ms.map(|idle_ms| ago(0, idle_ms))),
        });
    }
    row
}
