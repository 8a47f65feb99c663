//! Lists the tokens, with their use at all members.

use std::sync::Arc;

use api::calls::{Call, Reply};
use api::wire::{ChangeTokens, Tokens};
use futures_util::future::join_all;
use tokio::time::{Instant, timeout_at};

use crate::identity::{Caller, UsageReport};
use crate::service::peer_query::PeerQuery;
use crate::service::{RESPONSE_SLACK, Service, response_timeout};

impl Service {
    /// Lists the tokens. A member that does not respond within the deadline does not fail the call.
    pub(crate) async fn list_tokens(&self, caller: &Arc<Caller>, deadline_ms: Option<u64>) -> Reply {
        let call = Call::Tokens(ChangeTokens { change: None, deadline_ms });
        let deadline = Instant::now() + response_timeout(&call) - RESPONSE_SLACK;
        let mut reply = self.execute(caller, call).await;
        if let Reply::Tokens(tokens) = &mut reply {
            add_usage(tokens, &self.access_control.token_usage.report());
            for (member, report) in self.usage_of_others(deadline).await {
                match report {
                    Some(report) => add_usage(tokens, &report),
                    None => tokens.silent_members.push(member.to_string()),
                }
            }
        }
        reply
    }

    async fn usage_of_others(&self, deadline: Instant) -> Vec<(u64, Option<UsageReport>)> {
        let members = self.backend.members().into_iter().map(|view| view.id);
        let others = members.filter(|id| *id != self.welcome.member);
        let Some(_permit) = self.peers.overviews.enter() else {
            return others.map(|id| (id, None)).collect();
        };
        join_all(others.map(|id| async move {
            let report = timeout_at(deadline, self.peers.query(id, &PeerQuery::TokenUsage)).await;
            (id, report.ok().and_then(Result::ok))
        }))
        .await
    }
}

fn add_usage(tokens: &mut Tokens, report: &UsageReport) {
    for token in &mut tokens.tokens {
        if let Some(usage) = report.get(&token.id) {
            token.open = Some(usage.open + token.open.unwrap_or(0));
            token.idle_ms = Some(usage.idle_ms.min(token.idle_ms.unwrap_or(u64::MAX)));
        }
    }
}
