//! The engine that keeps the log in PostgreSQL.

mod database;

pub use database::*;
