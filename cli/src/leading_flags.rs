//! Accepts the connection flags before the command, as `etcdctl` and `kubectl` do. An alias such as
//! `alias prod='tenure --endpoints …'` depends on it.
//!
//! The flags are moved behind the command's name. clap's global flags would also appear on commands
//! that do not connect.

use std::ffi::OsString;

use clap::CommandFactory;

/// Each of these takes a value.
const FLAGS: [&str; 8] =
    ["--endpoints", "--namespace", "-n", "--patience", "--ca", "--cert", "--key", "--token-file"];

/// These need no connection, and ignore the flags, so that they work through an alias.
const LOCAL: [&str; 6] = ["help", "-h", "--help", "version", "-V", "--version"];

/// Moves the connection flags at the start of `args` behind the command and its subcommand.
pub(crate) fn move_behind_command<T: CommandFactory>(args: &mut Vec<OsString>) {
    let mut end = 1;
    while let Some(words) = args.get(end).and_then(words_of_flag) {
        end += words;
    }
    if end == 1 || end > args.len() {
        return;
    }
    if args.get(end).is_none_or(|next| LOCAL.iter().any(|local| next == local)) {
        args.drain(1..end);
        return;
    }
    let tenure = T::command();
    let (mut command, mut names) = (&tenure, 0);
    while let Some(inner) = args.get(end + names).and_then(|name| command.find_subcommand(name)) {
        (command, names) = (inner, names + 1);
    }
    // Put an unknown command first too, so that the error names it instead of a flag.
    let last = (end + names.max(1)).min(args.len());
    args[1..last].rotate_left(end - 1);
}

/// The number of arguments that a connection flag and its value occupy, if `arg` starts one.
fn words_of_flag(arg: &OsString) -> Option<usize> {
    FLAGS.iter().find_map(|flag| match arg.as_encoded_bytes().strip_prefix(flag.as_bytes())? {
        [] => Some(2),
        [b'=', ..] => Some(1),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_move_behind_the_whole_command() {
        for (given, expected) in [
            ("--endpoints a:1 get x", "get --endpoints a:1 x"),
            ("--endpoints=a:1 -n=prod members ls --json", "members ls --endpoints=a:1 -n=prod --json"),
            ("-n list run list -- list", "run -n list list -- list"),
            ("--ca f typo x", "typo --ca f x"),
            ("get --endpoints a:1 x", "get --endpoints a:1 x"),
            ("--cafile f get", "--cafile f get"),
            ("--endpoints a:1", ""),
            ("--endpoints a:1 -n prod version", "version"),
            ("--endpoints a:1 --help", "--help"),
            ("--endpoints", "--endpoints"),
        ] {
            let mut args: Vec<_> =
                ["tenure"].into_iter().chain(given.split(' ')).map(OsString::from).collect();
            move_behind_command::<crate::Cli>(&mut args);
            assert_eq!(args[1..].join(" ".as_ref()), expected);
        }
    }
}
