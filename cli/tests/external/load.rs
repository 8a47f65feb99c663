//! `tenure claimer` and `tenure compare` with PostgreSQL and etcd.

use support::Database;

use crate::common::claimer;
use crate::common::plots::Folder;

#[test]
fn runs_on_postgresql_are_clean() {
    let postgres = Database::start().expect("PostgreSQL starts");
    let url = postgres.url_for("postgres:sesame");
    let load = ["--leases", "20", "--processes", "2", "--renewtime", "1s", "--duration", "6s", "--json", "-"];
    for (target, system) in [("--embedded", "tenure-postgres"), ("--target=postgres-rows", "postgres-rows")] {
        let (json, stderr) = claimer(&[&[target, "--store", &url], &load[..]].concat());
        assert!(json["verdict"] == "clean" && json["held"] == 20 && json["lost"] == 0, "{stderr}");
        assert_eq!(json["timeline"]["system"], system);
        assert!(!format!("{json}{stderr}").contains("sesame"));
    }
    assert_eq!(postgres.psql("SELECT count(*) FROM tenure.leaseholders").expect("a count"), "20");
}

#[test]
fn comparison_writes_a_complete_report() {
    let folder = Folder::new();
    let data = folder.json("compare --leases 5 --ttl 6 --processes 2 --out . --json");
    let (page, figure, summary) =
        (folder.read("index.html"), folder.read("claims.svg"), folder.read("summary.csv"));
    for (at, id) in ["raft-1", "raft-3", "tenure-postgres", "postgres-rows", "etcd"].into_iter().enumerate() {
        let result = &data["systems"][at];
        assert!(result["system"] == id && result["held"] == 5 && result["verdict"] == "clean", "{result}");
        let title = result["timeline"]["system"].as_str().unwrap();
        assert!(page.contains(title) && figure.contains(title), "{title}");
        assert!(summary.lines().nth(at + 1).unwrap().starts_with(id), "{summary}");
    }
    for link in ["src=\"", "href=\""].iter().flat_map(|start| page.split(start).skip(1)) {
        assert!(!folder.read(link.split('"').next().unwrap()).is_empty());
    }
    assert_eq!(page.matches("<img").count(), 4);
    for csv in ["claims.csv", "timeline.csv"].map(|file| folder.read(file)) {
        let mut cells = csv.lines().skip(1).flat_map(|line| line.split(',').skip(1));
        assert!(cells.all(|cell| cell.is_empty() || cell.parse::<f64>().is_ok()), "{csv}");
    }
    assert!(folder.read("commands.txt").contains(data["command"].as_str().unwrap()));
    assert!(!page.contains("Juju") && !page.contains("--article"), "only systems of this machine: {page}");
    folder.run("plot data.json --out again.svg", 0);
    assert_eq!(folder.read("again.svg"), figure);
}
