//! Expands the table of calls and replies. A JSON tag is its variant's name in snake case.
//!
//! The tags `claim` and `error` each stand for two variants, which serde cannot derive. So it
//! decodes an enum with one variant for each tag, and `From` converts that.

/// Defines `Call` and `Composite`. `[skip]` marks the two rows that are decoded through `AnyClaim`.
macro_rules! calls {
    ($(
        $(#[$meta:meta])*
        $tag:ident($request:ty) $([$skip:ident])? -> $($reply:ident)|+,
            $effect:ident $([$kind:ident])? $(, $deadline:ident)?;
    )*) => {
        /// A request on a session.
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
        #[serde(rename_all = "snake_case", from = "CallJson")]
        pub enum Call {
            $($(#[$meta])* $tag($request),)*
        }

        /// A call that has several steps, or queries other members. The server runs it as a task.
        #[derive(Debug)]
        pub enum Composite {
            $($(#[doc = concat!("Its kind is `", stringify!($kind), "`.")] $tag($request),)?)*
        }

        impl TryFrom<Call> for Composite {
            type Error = Call;

            fn try_from(call: Call) -> Result<Composite, Call> {
                match call {
                    $($(Call::$tag(request) if is_composite!($kind, request) => Ok(Composite::$tag(request)),)?)*
                    simple => Err(simple),
                }
            }
        }

        impl Call {
            /// Whether the call converts to a [`Composite`].
            pub fn is_composite(&self) -> bool {
                match self {
                    $($(Call::$tag(_request) => is_composite!($kind, _request),)?)*
                    _ => false,
                }
            }

            /// Whether the call can change state. If such a call gets no reply, its outcome is unknown.
            pub fn has_effect(&self) -> bool {
                match self {
                    $(Call::$tag(_request) => has_effect!($effect, _request),)*
                }
            }

            /// Whether a success of this call has that kind of reply.
            pub fn is_answered_by(&self, reply: &Reply) -> bool {
                match self {
                    $(Call::$tag(_) => matches!(reply, $(Reply::$reply { .. })|+),)*
                }
            }

            /// The call's deadline. A bulk call has none, because each step has its own.
            pub fn deadline_ms(&self) -> Option<u64> {
                match self {
                    $($(Call::$tag(request) => request.$deadline,)?)*
                    _ => None,
                }
            }

            /// Sets [`Call::deadline_ms`], if this kind of call has a deadline.
            pub fn set_deadline_ms(&mut self, millis: Option<u64>) {
                match self {
                    $($(Call::$tag(request) => request.$deadline = millis,)?)*
                    _ => {}
                }
            }
        }

        #[derive(Deserialize)]
        #[serde(rename_all = "snake_case")]
        #[allow(dead_code, reason = "the skipped variants")]
        enum CallJson {
            #[serde(rename = "claim")]
            AnyClaim(AnyClaim),
            $($(#[serde($skip)])? $tag($request),)*
        }

        impl From<CallJson> for Call {
            #[inline]
            fn from(json: CallJson) -> Call {
                match json {
                    CallJson::AnyClaim(claim) => claim.into(),
                    $(CallJson::$tag(request) => Call::$tag(request),)*
                }
            }
        }
    };
}

macro_rules! has_effect {
    (read, $request:ident) => {
        false
    };
    (write, $request:ident) => {
        true
    };
    (write_if_change, $request:ident) => {
        $request.change.is_some()
    };
}

macro_rules! is_composite {
    (composite, $request:ident) => {
        true
    };
    (composite_if_read, $request:ident) => {
        $request.change.is_none()
    };
}

/// Defines `Reply`: the listed successes, and the errors.
macro_rules! replies {
    ($($(#[$meta:meta])* $tag:ident $(($payload:ty))?,)*) => {
        /// A response on a session.
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
        #[serde(rename_all = "snake_case", from = "ReplyJson")]
        pub enum Reply {
            $($(#[$meta])* $tag $(($payload))?,)*
            /// The reply to any call: an error.
            Error(Problem),
            /// The reply to a claim of several leases: an error that one of them causes.
            // `skip_deserializing` only omits the variant from the OpenAPI schema, where `error` covers it.
            #[serde(rename = "error", skip_deserializing)]
            Blocked(Blocked),
        }

        #[derive(Deserialize)]
        #[serde(rename_all = "snake_case")]
        enum ReplyJson {
            $($tag $(($payload))?,)*
            Error(ErrorJson),
        }

        impl From<ReplyJson> for Reply {
            #[inline]
            fn from(json: ReplyJson) -> Reply {
                match json {
                    $(ReplyJson::$tag $((var!(it: $payload)))? => Reply::$tag $((var!(it: $payload)))?,)*
                    ReplyJson::Error(error) => error_reply(error),
                }
            }
        }

        impl Serialize for Payload<'_> {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                match self.0 {
                    $($(Reply::$tag(it) => <$payload>::serialize(it, serializer),)?)*
                    Reply::Error(problem) => problem.serialize(serializer),
                    Reply::Blocked(blocked) => blocked.serialize(serializer),
                    _ => serializer.serialize_unit(),
                }
            }
        }
    };
}

/// Expands to the variable. A group such as `$(…)?` must mention what it depends on, here the type.
macro_rules! var {
    ($name:ident: $type:ty) => {
        $name
    };
}
