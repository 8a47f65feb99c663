//! The new public items of `tenure_client::machine`.

use tenure_client::machine::{Instance, LinkId, Machine};

functions! {
    fn Machine::allow_patience(&mut Machine, LinkId);
    fn Machine::reserve(&mut Machine, &str, &str, u64, Option<Instance>);
}
