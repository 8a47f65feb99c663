//! The production setup: TLS and access control for clients, and TLS to the database.

use std::fs;

use loadtest::postgres::temporary::Options;
use support::folder::{Folder, exits, until};
use support::{Database, done};

use crate::common::managed::Managed;

#[test]
fn servers_share_certificates_and_tokens() {
    let (folder, database) = (Folder::new(), Database::start().unwrap());
    done(folder.command(&format!("init --store {}", database.url())));
    done(folder.command("init --node 2 --from tenure"));
    done(folder.command("config check tenure-2/tenure.toml"));
    assert!(!folder.path("tenure-2/ca/client.key").exists() && !folder.path("tenure/data").exists());
    let (mut first, mut second) = (folder.serve_secured("tenure-2"), folder.serve_secured("tenure-2"));
    let held = second.claim("a");

    first.credential = "--token-file tenure/operator/admin.token";
    let created = first.json("token create app --role reader --out app.token");
    second.credential = "";
    assert!(exits(1, second.command("get a")).contains("error[unauthenticated]"));
    second.credential = "--token-file app.token";
    assert_eq!(second.held("a"), Some(held));
    assert!(exits(1, second.command("claim b")).contains("error[forbidden]"));
    until("the first server sees the use at the second", || {
        let list = first.json("token list");
        list["tokens"]
            .as_array()
            .unwrap()
            .iter()
            .any(|it| it["id"] == created["id"] && it["idle_ms"].is_u64())
    });

    done(first.command(&format!("token revoke {}", created["id"].as_str().unwrap())));
    drop(first);
    until("the token is rejected", || second.command("get a").output().unwrap().status.code() == Some(1));

    done(folder.command(&format!("init other --store {}", database.url())));
    exits(1, folder.serve_command("--config other/tenure.toml"));
}

#[test]
fn certificate_of_the_database_is_verified() {
    let folder = Folder::new();
    done(folder.command("init pki"));
    let read =
        |name: &str| (name.to_owned(), fs::read_to_string(folder.path("pki/node").join(name)).unwrap());
    let options = Options {
        settings: vec!["ssl = on".to_owned()],
        files: vec![read("server.crt"), read("server.key")],
        ..Options::default()
    };
    let database = Database::start_with(&options).unwrap();
    let url = format!("{}?sslmode=verify-full&sslrootcert=pki/ca", database.url());
    let message = exits(2, folder.serve_command(&format!("--dev --store {url}/peer.crt")));
    assert!(message.contains("sslrootcert"), "{message}");
    folder.serve_store(&format!("{url}/client.crt")).claim("a");
}

#[test]
fn invited_server_gets_the_settings_but_no_password() {
    let database = Database::start().unwrap();
    let url = database.url().to_string().replace('@', ":sesame@");
    let cluster = Managed::init(&format!("--store {url} --certificate-lifetime 10s"));
    fs::write(
        cluster.folder.path("0/tenure.toml"),
        cluster.read("0/tenure.toml") + "[limits]\ncommands = 77\n",
    )
    .unwrap();
    let first = cluster.start(0);
    assert!(exits(1, cluster.operator("members invite --voters 3")).contains("--servers"));
    cluster.invite("--servers 1");
    done(cluster.join(1));
    assert!(exits(1, cluster.join(2)).contains("used up"));
    let settings = cluster.read("1/tenure.toml");
    assert!(settings.contains("commands = 77") && !settings.contains("sesame"), "{settings}");

    let issued = cluster.read("1/node/server.crt");
    let _second = cluster.start(1);
    until("the certificate is renewed", || cluster.read("1/node/server.crt") != issued);
    until("both servers report", || cluster.json("status")["endpoints"].as_object().unwrap().len() == 2);
    assert_eq!(done(cluster.operator("members invite --servers 1 --if-needed")), "");
    done(cluster.operator("token create app --role app -n prod --access-file app.json"));
    drop(first);
    done(cluster.operator("claim app").env("TENURE_ACCESS_FILE", "app.json"));
}
