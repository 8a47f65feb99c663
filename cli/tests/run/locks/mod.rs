//! The locks of docs/guide/locks.md, through the real program.

mod attempts;
mod commands;
mod markers;
mod nested;
mod occurrences;
mod pools;
mod schedules;
mod scripting;
mod several;
mod shell_lines;

#[path = "."]
mod slow {
    mod outages;
}
