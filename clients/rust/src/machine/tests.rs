//! Tests of each rule with explicit times, and a randomized test against a model cluster.

mod acquires;
mod belief;
mod claims;
mod cluster;
mod cluster_binding;
mod connections;
mod cooldowns;
mod direct;
mod keep_alive_delay;
mod late_responses;
mod lease_sets;
mod model;
mod own_instances;
mod pools;
mod rejoining;
mod releases;
mod retries;
mod rig;
mod silence;
mod watches;
