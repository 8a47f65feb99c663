// Runs a real Prometheus with the files in deploy/prometheus. Only the targets and intervals differ,
// and the example of a job's age is in force.

/** @import { Member } from "./cluster.js" */
import assert from "node:assert/strict";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { eventually, freePorts, newFolder, start } from "./system.js";

export class Prometheus {
  /** @param {string} address */
  constructor(address) {
    this.address = address;
  }

  /**
   * Returns once every member has been scraped.
   * @param {Member[]} members
   */
  static async start(members) {
    const cwd = newFolder();
    const configuration = readFileSync("deploy/prometheus/prometheus.yml", "utf8")
      .replace(/targets: .*/, `targets: ${JSON.stringify(members.map(({ address }) => address))}`)
      .replaceAll("15s", "1s");
    assert.doesNotMatch(configuration, /\.example/);
    writeFileSync(join(cwd, "prometheus.yml"), configuration);
    writeFileSync(
      join(cwd, "prometheus.token"),
      await members[0].createToken("prometheus", "auditor"),
    );
    copyFileSync(members[0].caFile, join(cwd, "tenure-ca.crt"));
    copyFileSync("deploy/prometheus/alerts.yml", join(cwd, "alerts.yml"));
    const ages = readFileSync("deploy/prometheus/job-ages.yml", "utf8");
    writeFileSync(join(cwd, "job-ages.yml"), ages.replaceAll("  # ", "  "));

    const [port] = await freePorts(1);
    const prometheus = new Prometheus(`127.0.0.1:${port}`);
    const flags = [
      "--config.file=prometheus.yml",
      "--storage.tsdb.path=data",
      `--web.listen-address=${prometheus.address}`,
    ];
    start(["prometheus", ...flags], { cwd });
    await eventually(async () =>
      assert.equal((await prometheus.query("up == 1")).length, members.length),
    );
    return prometheus;
  }

  /**
   * Evaluates PromQL, which may contain the Grafana dashboard's variables.
   * @param {string} expression
   */
  async query(expression) {
    const query = expression.replaceAll("$job", "tenure").replaceAll("$__rate_interval", "2m");
    const response = await fetch(
      `http://${this.address}/api/v1/query?${new URLSearchParams({ query })}`,
    );
    /** @type {{error?: string, data: {result: {metric: Record<string, string>, value: [number, string]}[]}}} */
    const { error, data } = await response.json();
    assert.equal(error, undefined, query);
    return data.result.map(({ metric, value }) => ({ labels: metric, value: Number(value[1]) }));
  }

  /**
   * The current value of each line that a panel's query draws, by its legend.
   * @param {[string, string]} query The legend's template, and the PromQL.
   */
  async lines([legend, expression]) {
    const lines = (await this.query(expression)).map(({ labels, value }) => {
      const name = legend.replace(
        /{{(\w+)}}/g,
        (_, label) => labels[label] ?? assert.fail(`${expression} lacks ${label}`),
      );
      return /** @type {const} */ ([name, value]);
    });
    return Object.fromEntries(lines);
  }

  /** The names of the alerts that are pending or firing. */
  async alerts() {
    return (await this.query("ALERTS")).map(({ labels }) => labels.alertname);
  }
}
