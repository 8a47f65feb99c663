//! Names every public item, field and variant that the release added, with its signature and
//! traits. The code is only type-checked, and never runs.
//!
//! A program may build or match an *exact* type completely, so that type must gain no field or
//! variant. A *growing* type may gain them: it has private fields, is `non_exhaustive`, or belongs
//! to `api::wire` or `api::rules`.
//!
//! Left out are the hidden modules `compat` and `api::websocket`, and the list of planted bugs.

#![allow(deprecated, irrefutable_let_patterns, unused_imports, reason = "the macros treat all items alike")]

fn any<T>() -> T {
    unreachable!("this code never runs")
}

/// Requires a future that `tokio::spawn` accepts.
fn output<T>(_: impl Future<Output = T> + Send) -> T {
    any()
}

trait Shared: Send + Sync + Unpin {}
impl<T: Send + Sync + Unpin> Shared for T {}

trait Json: serde::Serialize + serde::de::DeserializeOwned {}
impl<T: serde::Serialize + serde::de::DeserializeOwned> Json for T {}

macro_rules! check {
    ($($statement:tt)*) => { const _: fn() = || { use $crate::items::any; $($statement)* }; };
}

macro_rules! constants {
    ($($($path:ident)::+: $type:ty;)*) => { $(const _: $type = $($path)::+;)* };
}

macro_rules! aliases {
    ($($alias:ty = $type:ty;)*) => { $(check! { let _: Vec<$alias> = any::<Vec<$type>>(); })* };
}

macro_rules! growing_structs {
    ($($name:ident { $($field:tt: $type:ty),* })*) => {
        $($(check! { let _: $type = any::<$name>().$field; })*)*
    };
}

macro_rules! exact_structs {
    ($($name:ident { $($field:tt: $type:ty),* })*) => {
        check! { $(let _ = $name { $($field: any::<$type>()),* };)* }
    };
}

macro_rules! growing_enums {
    ($($name:ident { $($variant:ident $(($($item:ty),*))? $({ $($field:ident: $type:ty),* })?),* })*) => {
        check! {$($(
            if let $name::$variant { .. } = any::<$name>() {}
            $(let _ = $name::$variant($(any::<$item>()),*);)?
            $(if let $name::$variant { $($field,)* .. } = any::<$name>() { $(let _: $type = $field;)* })?
        )*)*}
    };
}

/// `async` marks a function that returns a future, and `iterator` one that returns an iterator.
macro_rules! functions {
    ($($kind:tt $($path:ident)::+($($argument:ty),*) $(-> $result:ty)?;)*) => {
        $(check! { let _ $(: $result)? = result!($kind $($path)::+($(any::<$argument>()),*)); })*
    };
}

macro_rules! result {
    (fn $call:expr) => {
        $call
    };
    (async $call:expr) => {
        $crate::items::output($call)
    };
    (iterator $call:expr) => {
        $call.next().unwrap()
    };
}

macro_rules! traits {
    ($($($type:ty),+: [$($bounds:tt)*];)*) => {
        $(const _: fn() = || {
            fn implements<T: $($bounds)*>() {}
            $(implements::<$type>();)+
        };)*
    };
}

mod api;
mod client;
mod keys;
mod machine;
mod rules;
mod testing;
mod wire;
