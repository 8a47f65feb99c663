//! The locks of docs/guide/locks.md, through the real program.

mod attempts;
mod commands;
mod nested;
mod occurrences;
mod once;
mod pools;
mod schedules;
mod scripting;
mod several;
mod shell_lines;
mod units;

#[path = "."]
mod slow {
    mod outages;
}
