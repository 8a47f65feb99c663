//! The secret invitations of `tenure members invite`. The cluster gets only a secret's hash.

use std::time::Duration;

use api::wire::{InvitationChange, InvitationView, Invitations, Invitees};
use auth::identity::Secret;
use command::connect::{AdminArgs, runtime, unexpected_reply};
use command::exit::{Exit, Failure};
use command::output::{format_millis, print, say};
use input::duration::GoDuration;
use member::setup::join::InvitationText;
use serde_json::json;

use crate::commands::cluster::status;

const PATH: &str = "/v1/invitations";

pub(super) const DISK_WARNING: &str = "A removed member's disk still has the keys of the CAs, and can sign any identity. \
     Erase it. If it was stolen, replace the CAs with `tenure ca`.";

pub(super) fn is_managed(admin: &AdminArgs) -> bool {
    fetch(admin).is_ok()
}

pub(super) fn create(invitees: Invitees, lifetime: Duration, admin: &AdminArgs) -> Result<Exit, Failure> {
    let ca = fetch(admin)?.ca;
    let endpoints = runtime()?.block_on(status::fetch(&admin.cluster))?.endpoints;
    let secret = Secret::draw();
    let id = secret.id().to_string();
    let hash = secret.hash_hex();
    let text = InvitationText::new(secret, &ca, &Vec::from_iter(endpoints.into_values()))
        .ok_or_else(unexpected_reply)?
        .reveal();
    let valid_for_ms = lifetime.as_millis() as u64;
    let all = change(admin, &InvitationChange::Create { id: id.clone(), hash, invitees, valid_for_ms })?;
    let uses = all.invitations.iter().find(|it| it.id == id).map_or(0, |it| it.uses_left);
    let output = json!({"id": id, "invitation": text, "uses_left": uses, "expires_in_ms": valid_for_ms});
    print(admin.json.format(), &["INVITATION"], &[vec![text]], &output)?;
    if uses == 0 {
        say(
            "Enough observers have joined, so this invitation only lets them repeat `tenure join`. Start them. \
             If one is lost, remove it with `tenure members remove`, and invite again.",
        );
        return Ok(Exit::Done);
    }
    let machines = if uses == 1 { "one machine".to_owned() } else { format!("{uses} machines") };
    say(format!(
        "Keep the invitation secret. It admits {machines} within {}. Run this there, and paste it:",
        GoDuration::from(lifetime)
    ));
    say("  sudo tenure join --system --start --host HOST --invitation-file -");
    say(format!("Revoke it with `tenure members invite --revoke {id}`."));
    if matches!(invitees, Invitees::Replace(_)) {
        say(DISK_WARNING);
    }
    Ok(Exit::Done)
}

pub(super) fn revoke(id: &str, admin: &AdminArgs) -> Result<Exit, Failure> {
    let id = id.trim().to_ascii_lowercase();
    if fetch(admin)?.invitations.iter().all(|it| it.id != id) {
        let message =
            "no invitation has this id: `tenure members invite --list` shows those that have not ended";
        return Err(Failure::new(Exit::Refused, "not_found", message));
    }
    show(&change(admin, &InvitationChange::Revoke { id })?, admin)
}

pub(super) fn list(admin: &AdminArgs) -> Result<Exit, Failure> {
    show(&fetch(admin)?, admin)
}

fn show(all: &Invitations, admin: &AdminArgs) -> Result<Exit, Failure> {
    let rows: Vec<_> = all.invitations.iter().map(row).collect();
    print(admin.json.format(), &["ID", "FOR", "USES LEFT", "EXPIRES IN"], &rows, all)?;
    Ok(Exit::Done)
}

fn row(view: &InvitationView) -> Vec<String> {
    let invitees = match view.invitees {
        Invitees::Voters(count) => format!("voters {count}"),
        Invitees::Replace(old) => format!("replace {old}"),
        Invitees::Servers(count) => format!("servers {count}"),
    };
    let expires =
        if view.expires_in_ms == 0 { "expired".to_owned() } else { format_millis(view.expires_in_ms) };
    vec![view.id.clone(), invitees, view.uses_left.to_string(), expires]
}

fn fetch(admin: &AdminArgs) -> Result<Invitations, Failure> {
    let body = runtime()?.block_on(admin.cluster.download(PATH))?;
    serde_json::from_slice(&body).map_err(|_| unexpected_reply())
}

fn change(admin: &AdminArgs, change: &InvitationChange) -> Result<Invitations, Failure> {
    let body =
        runtime()?.block_on(admin.cluster.post(PATH, &json!(change).to_string())).map_err(|failure| {
            // An attempt without a response may have arrived.
            if matches!(failure.exit, Exit::Unavailable | Exit::Unknown) {
                return Failure::unknown(format!(
                    "{}. Check with `tenure members invite --list`",
                    failure.message
                ));
            }
            failure
        })?;
    serde_json::from_slice(&body).map_err(|_| unexpected_reply())
}
