//! `tenure queue`, and the waiters in `get` and `list`, against real servers.

use std::net::TcpListener;
use std::process::Command;

use serde_json::{Value, json};
use support::guarded::Guarded;
use support::{Server, Session, on_terminal, tenure, until};
use tokio_tungstenite::tungstenite::{self, Message};

/// A server with the held lease `db`, and the full pool `gpu` of two slots.
fn busy_node() -> Server {
    let node = Server::start();
    for (name, holder) in [("db", "alice"), ("gpu/0", "g0"), ("gpu/1", "g1")] {
        node.done(&["claim", name, "--holder", holder, "--ttl", "10m"]);
    }
    node
}

/// Adds a waiter, which leaves when the result is dropped.
fn enqueue(node: &Server, name: &str, holder: &str, slots: Option<u32>) -> Session {
    let mut session = Session::open(node.clients());
    let mut acquire =
        json!({"name": name, "holder": holder, "instance": "7", "seq": "1", "timeout_ms": 600_000});
    if let Some(slots) = slots {
        acquire["slots"] = slots.into();
    }
    session.send(&json!({"id": 1, "call": {"acquire": acquire}}).to_string());
    until("it waits", || node.done(&["queue", name]).contains(holder));
    session
}

/// The chosen columns of each line of piped output.
fn columns(text: &str, chosen: &[usize]) -> Vec<String> {
    let row =
        |line: &str| chosen.iter().map(|at| line.split('\t').nth(*at).unwrap()).collect::<Vec<_>>().join(" ");
    text.lines().map(row).collect()
}

fn json_of(node: &Server, args: &[&str]) -> Value {
    serde_json::from_str(&node.done(&[args, &["--json"]].concat())).unwrap()
}

/// The stdout and stderr of a command that must succeed.
fn streams(command: &mut Command) -> (String, String) {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    (String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap())
}

#[test]
fn queue_lists_waiters_in_order_and_the_longest_wait_first() {
    let node = busy_node();
    assert_eq!(node.done(&["queue"]) + &node.done(&["queue", "db"]), "");
    let _first = enqueue(&node, "gpu", "zoe", Some(2));
    let waited = || json_of(&node, &["queue", "gpu"])["pool"]["waiters"][0]["waited_ms"].as_u64().unwrap();
    until("the lease clock has advanced", || waited() > 0);
    let _others = [("gpu", "yan", Some(2)), ("db", "bob", None)].map(|it| enqueue(&node, it.0, it.1, it.2));

    let waiters = node.done(&["queue", "gpu"]);
    assert_eq!(columns(&waiters, &[0, 1, 3, 4]), ["1 zoe connected slot", "2 yan connected slot"]);
    assert!(columns(&waiters, &[2])[0].ends_with('s'), "{waiters}");
    assert_eq!(columns(&node.done(&["queue"]), &[0, 1, 3, 4, 5]), ["gpu 2 zoe - 2/2", "db 1 bob alice -"]);
    let all = node.done(&["queue", "--all-namespaces", "--prefix", "d"]);
    assert_eq!(columns(&all, &[0, 1]), ["default db"]);
    assert_eq!(json_of(&node, &["queue", "-n", "other"])["total"], 0);
    let (rows, note) = streams(&mut node.command(&["queue", "gpu", "--limit", "1"]));
    assert!(rows.lines().count() == 1 && note.contains("1 of 2"), "{rows}{note}");
    node.fails(&["queue", "gpu", "--prefix", "g"], 2);
}

#[test]
fn get_and_list_show_waiters_without_changing_piped_rows() {
    let node = busy_node();
    let _waiters = [("gpu", "zoe", Some(2)), ("db", "bob", None)].map(|it| enqueue(&node, it.0, it.1, it.2));

    let lines = node.on_terminal("get db");
    assert!(lines[0].ends_with(" WAITERS") && lines[1].ends_with(" 1"), "{lines:#?}");
    assert!(lines[4].starts_with("1 bob "), "{lines:#?}");
    let summary = "pool \"gpu\": 2 of 2 slots held, 1 waiting";
    let text = node.on_terminal("get gpu").join("\n");
    assert!([summary, "\ngpu/1 ", " g1\n", "\n1 zoe "].iter().all(|it| text.contains(it)), "{text}");
    assert!(!text.contains("free"), "{text}");
    assert!(node.on_terminal("list")[1..].iter().all(|line| line.ends_with(" 1")));

    let piped = streams(&mut node.command(&["get", "gpu"]));
    assert_eq!(piped, ("gpu\t-\t-\t-\tfree\t-\n".to_owned(), format!("{summary}\n")));
    assert!(node.done(&["list"]).lines().all(|line| line.split('\t').count() == 6));
    let slots = node.done(&["list", "--prefix", "gpu/", "--waiters"]);
    assert_eq!(columns(&slots, &[0, 6]), ["gpu/0 1", "gpu/1 1"]);

    let pool = json_of(&node, &["get", "gpu"]);
    assert!(pool["held"].is_null() && pool["waiters"] == 1 && pool["pool"]["slots"] == 2, "{pool}");
    assert_eq!(json_of(&node, &["list"])[0]["waiters"], 1);
}

#[test]
fn pool_is_shown_while_its_first_slot_is_free() {
    let node = Server::start();
    for name in ["gpu/10", "gpu/2", "gpu/02", "gpu/a/1"] {
        node.done(&["claim", name, "--ttl", "10m"]);
    }
    let note = |args: &[&str]| streams(&mut node.command(args)).1;
    assert_eq!(note(&["get", "gpu"]), "pool \"gpu\": 2 slots held, 0 waiting\n");
    assert!(note(&["get", "gpu", "--stale"]).ends_with("2 slots held, waiters unknown\n"));
    assert_eq!(note(&["get", "gp"]), "found no such lease in namespace \"default\"\n");
}

/// Relays sessions to `node`, but answers the reads of queues with `reply`, or else not at all.
fn relay_without_queues(node: &Server, reply: Option<Value>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (address, member) = (listener.local_addr().unwrap(), node.clients());
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let Ok(mut client) = tungstenite::accept(stream.unwrap()) else { continue };
            let mut member = Session::open(member);
            while let Ok(message) = client.read() {
                let Message::Text(text) = message else { continue };
                let frame: Value = serde_json::from_str(&text).unwrap();
                let reads_queues = ["queue", "queues"].iter().any(|call| frame["call"].get(call).is_some());
                let response = match &reply {
                    _ if !reads_queues => member.ask(&text),
                    Some(reply) => json!({"id": frame["id"], "reply": reply}),
                    None => continue,
                };
                // The command may have ended.
                let _ = client.send(Message::text(response.to_string()));
            }
        }
    });
    address.to_string()
}

#[test]
fn restricted_tokens_cause_no_denials() {
    let member = Guarded::start();
    assert_eq!(member.claim(&member.admin, "default", "gpu/0", "g0").status, 200);
    let run = |principal: &str, role: &str, more: Value, line: &str| {
        let mut command = tenure(&[]);
        command.env("TENURE_ENDPOINTS", member.server().address().to_string());
        command.env("TENURE_CREDENTIAL", member.token(principal, role, &more).1);
        on_terminal(command, line).join("\n")
    };
    assert!(run("mysql/0", "unit", json!({"namespace": "default"}), "get mysql").ends_with("free - - 0"));
    let app = json!({"namespace": "default", "leases": ["gpu"]});
    assert!(run("trainer", "app", app, "list --prefix gpu/").ends_with(" 0"));

    let mut status = tenure(&["status", "--json", "--endpoints", &member.server().address().to_string()]);
    let (status, _) = streams(status.env("TENURE_CREDENTIAL", &member.admin));
    assert!(status.contains("\"forbidden\":0,"), "{status}");
}

mod slow {
    use super::*;

    #[test]
    fn get_and_list_work_if_queues_cannot_be_read() {
        let node = busy_node();
        let refusal = json!({"error": {"code": "forbidden", "message": "simulated"}});
        for endpoint in [relay_without_queues(&node, Some(refusal)), relay_without_queues(&node, None)] {
            for command in [["get", "db"], ["list", "--prefix=db"]] {
                let row = node.done(&[&command[..], &["--waiters", "--endpoints", &endpoint]].concat());
                assert_eq!(columns(&row, &[2, 6]), ["alice -"]);
            }
        }
    }
}

#[test]
fn empty_result_names_the_namespaces() {
    let node = busy_node();
    for args in [&["list"][..], &["jobs"], &["get", "db"]] {
        let stderr = node.command(args).args(["-n", "typo"]).output().unwrap().stderr;
        let stderr = String::from_utf8(stderr).unwrap();
        assert!(
            stderr.contains(r#"in namespace "typo"; --namespace selects another: "default""#),
            "{stderr}"
        );
    }
    assert_eq!(streams(&mut node.command(&["list"])).1, "");
}

#[test]
fn history_ages_on_an_idle_server() {
    let node = Server::start();
    node.done(&["run", "db", "--", "true"]);
    until("the end is three seconds old", || {
        json_of(&node, &["history"])["ends"][0]["end"]["ago_ms"].as_u64() >= Some(3_000)
    });
}
