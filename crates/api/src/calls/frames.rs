//! The frames of a session WebSocket. Each text frame contains one JSON object.

use serde::{Deserialize, Serialize};

use super::{Call, Reply};
use crate::frame::Push;

/// A frame from the client: a call and its id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ClientFrame {
    /// An id that the client chooses. The reply repeats it.
    pub id: u64,
    /// The request.
    pub call: Call,
}

impl ClientFrame {
    /// The frame for a call.
    pub fn new(id: u64, call: Call) -> ClientFrame {
        ClientFrame { id, call }
    }
}

/// A frame from the server: a reply with its call's id, or a push.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ServerFrame {
    /// Which call this answers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<u64>,
    /// The answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reply: Option<Reply>,
    /// A notification.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub push: Option<Push>,
}

impl ServerFrame {
    /// The frame that answers call `id`.
    pub fn reply(id: u64, reply: Reply) -> ServerFrame {
        ServerFrame { id: Some(id), reply: Some(reply), push: None }
    }

    /// The frame for a notification.
    pub fn push(push: Push) -> ServerFrame {
        ServerFrame { id: None, reply: None, push: Some(push) }
    }
}
