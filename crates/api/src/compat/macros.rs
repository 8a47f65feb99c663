//! Macros that define a frozen type from a list of its fields or variants.

/// Gives a frozen type the JSON and the OpenAPI schema of the current type.
macro_rules! same_json {
    ($name:ident) => {
        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serde::Serialize::serialize(&current::$name::from(self.clone()), serializer)
            }
        }

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<$name, D::Error> {
                let message: current::$name = serde::Deserialize::deserialize(deserializer)?;
                message.try_into().map_err(serde::de::Error::custom)
            }
        }

        #[cfg(feature = "openapi")]
        impl utoipa::PartialSchema for $name {
            fn schema() -> utoipa::openapi::RefOr<utoipa::openapi::Schema> {
                <current::$name as utoipa::PartialSchema>::schema()
            }
        }

        #[cfg(feature = "openapi")]
        impl utoipa::ToSchema for $name {
            fn schemas(all: &mut Vec<(String, utoipa::openapi::RefOr<utoipa::openapi::Schema>)>) {
                <current::$name as utoipa::ToSchema>::schemas(all);
            }
        }
    };
}

/// Defines a struct, and its conversion to the current struct. `=>` names a function that converts
/// a field. `lacks` lists the optional fields that were added later.
macro_rules! frozen_struct {
    (
        $(#[$meta:meta])* $name:ident { $($field:ident: $type:ty $(=> $convert:path)?),* }
        $(lacks $($added:ident),+)?
    ) => {
        #[doc = concat!("[The newer type](current::", stringify!($name), ") without its later fields.")]
        #[derive(Clone, PartialEq, Eq)]
        $(#[$meta])*
        pub struct $name {$(
            #[doc = concat!("See [this](field@current::", stringify!($name), "::", stringify!($field), ").")]
            pub $field: $type,
        )*}

        impl From<$name> for current::$name {
            fn from(it: $name) -> Self {
                Self { $($field: $($convert)?(it.$field),)* $($($added: Default::default(),)+)? }
            }
        }

        same_json!($name);
    };
}

/// Defines a request. The conversion from a current request fails if that uses an added field,
/// because dropping the field would change the request's meaning.
macro_rules! frozen_request {
    ($(#[$meta:meta])* $name:ident { $($field:ident: $type:ty),* } lacks $($added:ident),+) => {
        frozen_struct!($(#[$meta])* $name { $($field: $type),* } lacks $($added),+);

        impl TryFrom<current::$name> for $name {
            type Error = NewerMessage;

            fn try_from(it: current::$name) -> Result<Self, NewerMessage> {
                $(if it.$added.is_some() {
                    return Err(NewerMessage(stringify!($added)));
                })+
                Ok(Self { $($field: it.$field),* })
            }
        }
    };
}

/// Defines a response. The conversion from a current response drops the added fields.
macro_rules! frozen_response {
    ($(#[$meta:meta])* $name:ident { $($field:ident: $type:ty $(=> $convert:path)?),* } $($lacks:tt)*) => {
        frozen_struct!(#[derive(Debug)] $(#[$meta])* $name { $($field: $type $(=> $convert)?),* } $($lacks)*);

        impl From<current::$name> for $name {
            fn from(it: current::$name) -> Self {
                Self { $($field: $($convert)?(it.$field)),* }
            }
        }
    };
}

/// Defines an enum and both conversions. The variants come in three lists: those that `From` and
/// `TryFrom` convert, those that name a function for each direction, and those without a body.
/// `lacks` has a match arm for each variant that was added later.
macro_rules! frozen_enum {
    (
        $name:ident {
            $($plain:ident($body:ty)),*;
            $($nested:ident($container:ty) => $to_current:path | $to_frozen:path),*;
            $($unit:ident),*
        }
        $(lacks { $($added:tt)* })?
    ) => {
        #[doc = concat!("[The newer type](current::", stringify!($name), ") without its later variants.")]
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[allow(missing_docs, reason = "the current enum documents the variants")]
        pub enum $name { $($plain($body),)* $($nested($container),)* $($unit,)* }

        impl From<$name> for current::$name {
            fn from(it: $name) -> Self {
                match it {
                    $($name::$plain(body) => Self::$plain(body.into()),)*
                    $($name::$nested(body) => Self::$nested($to_current(body)),)*
                    $($name::$unit => Self::$unit,)*
                }
            }
        }

        impl TryFrom<current::$name> for $name {
            type Error = NewerMessage;

            fn try_from(it: current::$name) -> Result<Self, NewerMessage> {
                match it {
                    $(current::$name::$plain(body) => Ok($name::$plain(body.try_into()?)),)*
                    $(current::$name::$nested(body) => Ok($name::$nested($to_frozen(body)?)),)*
                    $(current::$name::$unit => Ok($name::$unit),)*
                    $($($added)*)?
                }
            }
        }

        same_json!($name);
    };
}

/// Defines both frames, and `has_effect`, for the `Call` and `Reply` that are in scope.
macro_rules! frozen_frames {
    () => {
        frozen_struct! {
            #[derive(Debug)]
            ClientFrame { id: u64, call: Call => From::from }
        }

        frozen_struct! {
            #[derive(Debug)]
            ServerFrame { id: Option<u64>, reply: Option<Reply> => optional, push: Option<Push> }
        }

        impl TryFrom<current::ClientFrame> for ClientFrame {
            type Error = NewerMessage;

            fn try_from(frame: current::ClientFrame) -> Result<ClientFrame, NewerMessage> {
                Ok(ClientFrame { id: frame.id, call: frame.call.try_into()? })
            }
        }

        impl TryFrom<current::ServerFrame> for ServerFrame {
            type Error = NewerMessage;

            fn try_from(frame: current::ServerFrame) -> Result<ServerFrame, NewerMessage> {
                let reply = frame.reply.map(Reply::try_from).transpose()?;
                Ok(ServerFrame { id: frame.id, reply, push: frame.push })
            }
        }

        impl Call {
            /// Whether the call can change state. If such a call gets no reply, its outcome is unknown.
            pub fn has_effect(&self) -> bool {
                // The frequent calls need no copy.
                matches!(self, Call::Claim(_) | Call::Extend(_) | Call::Bulk(_))
                    || current::Call::from(self.clone()).has_effect()
            }
        }

        impl ServerFrame {
            /// The frame that answers call `id`.
            pub fn reply(id: u64, reply: Reply) -> Self {
                Self { id: Some(id), reply: Some(reply), push: None }
            }

            /// The frame for a notification.
            pub fn push(push: Push) -> Self {
                Self { id: None, reply: None, push: Some(push) }
            }
        }
    };
}
