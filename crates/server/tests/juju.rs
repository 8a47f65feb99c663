//! Replays transcripts of Juju's API calls and errors against a real server.
//!
//! The transcripts are in `tests/juju`. Each command is followed by its indented output:
//!
//! ```text
//! set NAME VALUE     configure the server before it starts
//! open A PATH        open a connection named A
//! A> JSON            send on A, and print the next response
//! A! JSON            send on A without waiting
//! A?                 print the next response
//! waiting N          wait until the server has N pending waits
//! revoke NS NAME     revoke the lease immediately, over HTTP
//! get NS NAME        print the holder, over HTTP
//! ```
//!
//! `$MODEL`, `$CONTROLLER` and `$PORT` are placeholders. `UPDATE_GOLDENFILES=1` rewrites the files;
//! review the diff.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::fs;
use std::path::Path;
use std::time::Duration;

use member::config::Config;
use serde_json::{Value, json};
use support::juju::{CONTROLLER_PATH, Juju, MODEL, controller};
use support::{Node, until};

fn set(config: &mut Config, name: &str, value: &str) {
    let (juju, number) = (&mut config.juju, || value.parse::<u32>().unwrap());
    match name {
        "ratelimit_max" => juju.throttle.ratelimit_max = number(),
        "ratelimit_rate_ms" => juju.throttle.ratelimit_rate = Duration::from_millis(number().into()),
        "load_test_any_holder" => juju.load_test_any_holder = value == "true",
        _ => panic!("there is no setting {name}"),
    }
}

struct Player {
    node: Node,
    controller: String,
    lines: BTreeMap<String, Juju>,
}

impl Player {
    fn start(text: &str) -> Player {
        let settings: Vec<Vec<&str>> =
            text.lines().filter_map(|line| Some(line.strip_prefix("set ")?.split(' ').collect())).collect();
        let node = Node::start_with(|config| {
            config.juju.enabled = true;
            config.juju.throttle.ratelimit_max = 0;
            settings.iter().for_each(|setting| set(config, setting[0], setting[1]));
        });
        let controller = controller(&node);
        Player { node, controller, lines: BTreeMap::new() }
    }

    /// Executes one command and returns its output.
    fn play(&mut self, line: &str) -> Option<String> {
        let line = line.replace("$MODEL", MODEL).replace("$CONTROLLER", &self.controller);
        if let Some((name, frame)) = line.split_once("> ") {
            self.line(name).send(frame);
            return Some(self.next(name));
        }
        if let Some((name, frame)) = line.split_once("! ") {
            self.line(name).send(frame);
            return None;
        }
        let words: Vec<&str> = line.split(' ').collect();
        match words[..] {
            ["set", ..] => None,
            ["open", name, path] => {
                self.lines.insert(name.to_owned(), Juju::open(&self.node, path));
                None
            }
            ["waiting", waits] => {
                let waits: u64 = waits.parse().unwrap();
                until("the waits are registered", || self.node.server().status().waits == waits);
                // After this read's barrier, the waits have passed theirs too.
                assert_eq!(self.node.get("/v1/count").status, 200);
                None
            }
            ["revoke", namespace, name] => {
                self.revoke(namespace, name);
                None
            }
            ["get", namespace, name] => Some(self.held(namespace, name)["holder"].to_string()),
            [name] => Some(self.next(name.strip_suffix('?').unwrap())),
            _ => panic!("unknown command {line:?}"),
        }
    }

    fn line(&mut self, name: &str) -> &mut Juju {
        self.lines.get_mut(name).unwrap_or_else(|| panic!("connection {name} is not open"))
    }

    fn next(&mut self, name: &str) -> String {
        let port = self.node.address().port();
        let reply = self.line(name).next_text();
        let reply = reply.replace(MODEL, "$MODEL").replace(&self.controller, "$CONTROLLER");
        reply.replace(&format!("\"port\":{port}"), "\"port\":$PORT")
    }

    fn held(&self, namespace: &str, name: &str) -> Value {
        self.node.get(&format!("/v1/leases/{namespace}/{name}")).json()["held"].clone()
    }

    fn revoke(&self, namespace: &str, name: &str) {
        let token = self.held(namespace, name)["token"].clone();
        let revoke =
            json!({"namespace": namespace, "name": name, "token": token, "why": "moved", "now": true});
        assert_eq!(self.node.post("/v1/revoke", &revoke.to_string()).status, 200);
    }
}

/// Returns the transcript with the actual outputs.
fn replay(text: &str) -> String {
    let (mut player, mut seen) = (Player::start(text), String::new());
    for line in text.lines().filter(|line| !line.starts_with("    ")) {
        writeln!(seen, "{line}").unwrap();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        if let Some(output) = player.play(line) {
            writeln!(seen, "    {output}").unwrap();
        }
    }
    seen
}

fn check(name: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/juju").join(name);
    let text = fs::read_to_string(&path).unwrap();
    let seen = replay(&text);
    if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
        fs::write(&path, seen).unwrap();
        return;
    }
    for (number, (expected, seen)) in text.lines().zip(seen.lines()).enumerate() {
        assert_eq!(expected, seen, "{name}:{}", number + 1);
    }
    assert_eq!(text.lines().count(), seen.lines().count(), "{name}: the number of lines differs");
}

/// Defines a test for each file, and one that checks that no file is missed.
macro_rules! transcripts {
    ($($name:ident),*) => {
        $(#[test]
        fn $name() {
            check(concat!(stringify!($name), ".txt"));
        })*

        #[test]
        fn every_transcript_is_played() {
            let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/juju");
            let mut files: Vec<String> =
                fs::read_dir(folder).unwrap().map(|it| it.unwrap().file_name().into_string().unwrap()).collect();
            files.sort();
            let mut player = vec![$(concat!(stringify!($name), ".txt")),*];
            player.sort_unstable();
            assert_eq!(files, player);
        }
    };
}

transcripts!(any_holder, framing, leadership, login, pins, singular, throttle);

#[test]
fn juju_api_is_off_by_default() {
    let node = Node::start();
    for path in [CONTROLLER_PATH, "/", &format!("/model/{MODEL}/api")] {
        assert!(!Juju::is_served(&node, path), "{path}");
    }
}
