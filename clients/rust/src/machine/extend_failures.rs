//! Explains why automatic extends fail, so that the loss of a lease can name its cause.

use api::calls::{Call, Reply, ServerFrame};
use api::wire::{Code, Problem};

use super::Machine;
use super::op::{Op, Purpose};
use super::steps::Input;
use crate::EndpointError;

impl Machine {
    /// The grants whose extends fail because of `input`: each token, and the cause. Call this
    /// before the step.
    pub(crate) fn extend_failures(&self, input: &Input) -> Vec<(u64, String)> {
        match input {
            Input::Answer {
                frame: ServerFrame { id: Some(id), reply: Some(Reply::Error(problem)), .. },
                ..
            } if !is_reason_of_loss(problem) => {
                let token = self.frames.get(id).and_then(|(op, _)| extended_token(self.ops.get(op)?));
                Vec::from_iter(token.map(|token| (token, problem.to_string())))
            }
            Input::Lost { link, cause } => {
                let Some(endpoint) = self.endpoint_of(*link) else { return Vec::new() };
                let mut tries = self.tries();
                tries.retain(|it| it.endpoint != endpoint);
                tries.push(EndpointError { endpoint: endpoint.to_owned(), cause: cause.clone() });
                self.ops.values().filter_map(|op| Some((extended_token(op)?, describe(op, &tries)))).collect()
            }
            _ => Vec::new(),
        }
    }
}

/// Whether the loss reports this refusal anyway.
fn is_reason_of_loss(problem: &Problem) -> bool {
    matches!(problem.code, Code::Lost | Code::StaleToken | Code::NotYours | Code::Ending)
}

fn extended_token(op: &Op) -> Option<u64> {
    match (&op.purpose, op.call()?) {
        (Purpose::AutoExtend(_), Call::Extend(extend)) => Some(extend.token),
        _ => None,
    }
}

/// Lists every cause, so that one member that is down does not hide the refusals of the others.
fn describe(op: &Op, tries: &[EndpointError]) -> String {
    let response = op.last.iter().map(ToString::to_string);
    let connections = tries.iter().map(|it| format!("{} ({})", it.endpoint, it.cause));
    response.chain(connections).collect::<Vec<_>>().join(", ")
}
