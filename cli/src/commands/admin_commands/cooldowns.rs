//! `tenure revoke --cooldowns`: ends the cooldowns that releases started under a prefix.
//!
//! Each revoke names the released token, so it cannot end a later grant or cooldown. Only one page
//! is in memory or in flight, and an interrupted command can be repeated.

use api::calls::Call;
use api::wire::{self, Code, Lease, List};
use futures_util::future::try_join_all;
use serde_json::json;
use tenure_client::{Error, Session};

use super::Revoke;
use crate::exit::{Exit, Failure, quoted};
use crate::output::{PipeState, print_done, say};
use crate::pages::for_each_page;

pub(super) fn end_all(args: &Revoke) -> Result<Exit, Failure> {
    let namespace = &args.cluster.namespace;
    let prefix = args.prefix.as_deref().unwrap_or_default();
    if prefix.is_empty() && args.now {
        return Err(Failure::usage(
            "--prefix is empty, so every finished job could run again: give a prefix",
        ));
    }
    let scope = format!("under {} in namespace {}", quoted(prefix), quoted(namespace));
    let list = List { namespace: Some(namespace.clone()), prefix: args.prefix.clone(), ..List::default() };
    let mut count = 0;
    let walked = for_each_page(&args.cluster, list, async |session, leases| {
        let revokes: Vec<_> = leases.iter().filter_map(|lease| revoke_of(lease, args)).collect();
        let found = revokes.len();
        if args.now && found > 0 {
            if count == 0 {
                say(format!("warning: ending the cooldowns {scope} lets those jobs run again"));
            }
            try_join_all(revokes.into_iter().map(|revoke| end(session, revoke, args))).await?;
        }
        count += found;
        Ok(PipeState::Open)
    });
    if walked.is_err() && args.now && count > 0 {
        say(format!("at least {count} cooldowns were ended; repeat the command to end the rest"));
    }
    walked?;
    if !args.now {
        return Err(Failure::usage(format!(
            "releases started {count} cooldowns {scope}. Nothing was done; add --now to end them, which \
             lets those jobs run again"
        )));
    }
    let output = json!({"namespace": namespace, "prefix": prefix, "ended": count});
    let summary = format!("{count} cooldowns {scope} were ended");
    print_done(args.json.format(), &["ENDED"], &[vec![count.to_string()]], &output, &summary)?;
    Ok(Exit::Done)
}

/// `None` unless a release started the lease's cooldown. Other cooldowns protect a holder.
fn revoke_of(lease: &Lease, args: &Revoke) -> Option<wire::Revoke> {
    let end = lease.last_end.as_ref().filter(|end| lease.cooldown.is_some() && end.why == "released")?;
    Some(wire::Revoke {
        namespace: lease.namespace.clone(),
        name: lease.name.clone(),
        token: end.token,
        why: args.why.clone(),
        now: true,
        heir: None,
        heir_ttl_ms: None,
        deadline_ms: None,
    })
}

async fn end(session: &Session, revoke: wire::Revoke, args: &Revoke) -> Result<(), Failure> {
    match session.execute(Call::Revoke(revoke), args.cluster.patience).await {
        Ok(_) => Ok(()),
        // The cooldown has ended since it was listed.
        Err(Error::Refused(problem)) if matches!(problem.code, Code::Lost | Code::StaleToken) => Ok(()),
        Err(error) => Err(Failure::of_call(error, "")),
    }
}
