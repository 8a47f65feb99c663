// The alert rules, the scrape configuration and the Grafana dashboard in deploy/.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, describe, it } from "node:test";
import { BOARD, BOARD_FILE } from "./grafana/board.js";
import { ROWS } from "./grafana/panels.js";
import { initCluster } from "./support/cluster.js";
import { addJobsAtLimits } from "./support/fleet.js";
import { stageIncidents } from "./support/incidents.js";
import { Prometheus } from "./support/prometheus.js";
import { DAY_MS, runJob } from "./support/scene.js";
import { eventually, run, stopAll } from "./support/system.js";

const CASE_FILES = ["alerts", "long-alerts"].map((name) => `deploy/prometheus/${name}.test.yml`);
const cases = CASE_FILES.map((file) => readFileSync(file, "utf8")).join("");
const rules = readFileSync("deploy/prometheus/alerts.yml", "utf8");

describe("deploy", () => {
  after(stopAll);

  it("the alert rules pass their cases", async () => {
    await run("promtool", ["test", "rules", ...CASE_FILES]);
  });

  it("every alert has a case, and links to a section that names it", () => {
    const sections = readFileSync("docs/reference/monitoring.md", "utf8").split(/^#+ /m);
    const alerts = rules.split("- alert: ").slice(1);
    assert.ok(alerts.length >= 7);
    for (const alert of alerts) {
      const [name] = alert.split("\n");
      assert.ok(cases.includes(`- alertname: ${name}\n`), name);
      const anchor = alert.match(/runbook_url: docs\/reference\/monitoring.md#(.*)/)?.[1];
      const section = sections.find((text) =>
        text.toLowerCase().replaceAll(" ", "-").startsWith(`${anchor}\n`),
      );
      assert.ok(section?.includes(name), name);
    }
  });

  it("the Grafana dashboard matches its source", () => {
    assert.deepEqual(
      JSON.parse(readFileSync(BOARD_FILE, "utf8")),
      BOARD,
      "run `tests/monitoring/run fix`",
    );
  });

  it("a real cluster has data for every panel and every alert", async () => {
    const members = await initCluster(3);
    await members[0].withEtcdPort();
    const env = { TENURE_BACKUP_FOLDER: "backups" };
    await Promise.all(members.map((member) => member.start({ env })));
    await eventually(() => members[0].call("/v3/kv/put", { key: btoa("key") }));
    const prometheus = await Prometheus.start(members);
    await members[0].createToken("temporary", "reader", "--expires", "720h");
    await members[0].exercise("lease");
    await stageIncidents(members[0]);
    for (const name of [
      "TenureElectionUnstable",
      "TenureApplicationRefused",
      "TenureShardsUnowned",
      "TenureShardsFailing",
    ])
      await eventually(async () => assert.ok((await prometheus.alerts()).includes(name), name));
    for (const { title, queries } of Object.values(ROWS).flat()) {
      for (const query of Object.entries(queries)) {
        await eventually(async () => {
          assert.ok(
            Object.values(await prometheus.lines(query)).some(Number.isFinite),
            `${title}: ${query}`,
          );
        });
      }
    }

    const isOverdue = async () => (await prometheus.alerts()).includes("TenureJobOverdue");
    await eventually(async () => assert.ok(await isOverdue(), "the job never ran"));
    const grant = await members[0].claim("nightly", "alice", { instance: "7", seq: "1" });
    const attempt = { occurrence: "today", started_at_ms: Date.now(), ran_ms: 1 };
    await members[0].call("/v1/report", {
      ...grant,
      ...attempt,
      instance: "7",
      outcome: "succeeded",
    });
    await eventually(async () => assert.ok(!(await isOverdue()), "the job has succeeded"));
    const lastRun = { holder: "alice", startedAt: Date.now() - 1.5 * DAY_MS, state: "succeeded" };
    await runJob(members[0], "stopped", { ...lastRun, daily: true });
    await eventually(async () =>
      assert.ok(await isOverdue(), "a schedule needs no configured age"),
    );

    await addJobsAtLimits(members[0]);
    for (const name of ["TenureJobOverTime", "TenureJobOutOfAttempts"])
      await eventually(async () => assert.ok((await prometheus.alerts()).includes(name), name));

    for (const metric of (rules + JSON.stringify(BOARD.templating)).match(/tenure_\w+/g) ??
      assert.fail()) {
      await eventually(async () => assert.notDeepEqual(await prometheus.query(metric), [], metric));
    }
  });
});
