//! The torture rig: runs real members under real faults, and checks what their clients observed. As
//! in [Jepsen](https://jepsen.io), a *nemesis* injects one kind of fault, and a *history* records a
//! run.
//!
//! ```text
//!   seed ─▶ nemeses ──▶ members, disks, networks, clocks
//!                          ▲   │ events, status
//!     clients ─── calls ───┘   ▼
//!        └── invokes, returns, beliefs ──▶ history ──▶ check: H1 … H12 ──▶ verdict
//! ```
//!
//! [`history`] defines the records, and [`check`] the rules. The rules depend only on the contract
//! and not on the implementation, so that they cannot inherit its mistakes.

pub mod check;
pub mod history;
