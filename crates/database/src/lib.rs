//! Everything that speaks to PostgreSQL.
//!
//! ```text
//!   replica's engine ──▶ Postgres ───┐
//!                                    ├──▶ session ──▶ connect ──▶ PostgreSQL
//!   replica's events ──▶ Projection ─┘
//! ```
//!
//! | item | purpose |
//! |---|---|
//! | [`Url`], [`connect()`] | connections with libpq's parameters, environment variables and files |
//! | [`schema`] | the tables and the fencing function, from the files in `sql/` |
//! | [`Postgres`] | the statements of the log, for the engine in [`replica::postgres`] |
//! | [`Projection`] | keeps the table `leaseholders` up to date, in both stores |
//! | [`Logins`] | the tokens of operators who have the store's URL |
//!
//! No statement is prepared or depends on session state, so a pooler in transaction mode works.

mod about;
mod connect;
mod connection;
mod durability;
mod error;
mod inspect;
mod keys;
mod logins;
mod parameters;
mod projection;
pub mod schema;
mod session;
mod setup;
mod sidecars;
mod store;
mod url;

pub use connect::{connect, connect_with};
pub use connection::Connection;
pub use durability::check_durability;
pub use error::{Error, ErrorKind};
pub use inspect::{inspect_mirror, inspect_store};
pub use logins::{Login, Logins, add_login};
pub use parameters::{Environment, InvalidUrl};
pub use projection::{Projection, check_mirror};
pub use sidecars::{check_free_connections, create_cluster};
pub use store::Postgres;
pub use tokio_postgres;
pub use url::{SCHEMA_DEFAULT, Url};
