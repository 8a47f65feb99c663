import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { after, describe } from "node:test";
import { promisify } from "node:util";
import { UsageError, connect } from "tenure-client";
import { LONG, start, testsOn, until } from "./servers.js";

const servers = await start(1);
const test = testsOn(servers);
const warnings: string[] = [];
process.on("warning", ({ message }) => warnings.push(message));

/** A work that fails in its first term, and then returns. */
function failOnce(message: string): () => void {
  let terms = 0;
  return () => assert(++terms > 1, message);
}

describe("the log", { concurrency: true }, () => {
  after(() => servers[Symbol.asyncDispose]());

  test("goes to the logger of its own client", async (other, namespace) => {
    const lines: string[] = [];
    const logger = {
      warn: (message: string) => lines.push(`warn ${message}`),
      error: (message: string) => lines.push(`error ${message}`),
    };
    await using client = await connect({ ...namespace.options, logger });
    await client.election("a").lead({ ...LONG, restartAfterMs: 0 }, failOnce("own fault"));
    await assert.rejects(client.withLock("b", LONG, () => namespace.revoke("b", "--now")));
    await other.election("c").lead({ ...LONG, restartAfterMs: 0 }, failOnce("other fault"));
    assert.equal(lines.length, 2);
    assert.match(lines[0]!, /^error \[TENURE_WORK_FAILED\] the work of "a" .*own fault/);
    assert.match(lines[1]!, /^warn \[TENURE_LEASE_LOST\] lease "b"/);
    assert(warnings.join().includes("other fault") && !warnings.join().includes("own fault"));
  });

  test("survives a logger that throws", async (_, namespace) => {
    const logger = { warn: () => assert.fail(), error: () => assert.fail() };
    await using client = await connect({ ...namespace.options, logger });
    await client.election("a").lead({ ...LONG, restartAfterMs: 0 }, failOnce("unlogged fault"));
    await until(() => warnings.join().includes("unlogged fault"));
  });

  test("needs a logger with both methods", async (_, namespace) => {
    for (const logger of [console.log, { warn: console.log }, null])
      await assert.rejects(connect({ ...namespace.options, logger: logger as never }), UsageError);
  });

  for (const env of [{}, { NODE_NO_WARNINGS: "1" }, { NODE_OPTIONS: "--no-warnings" }]) {
    test(`appears once on stderr with ${JSON.stringify(env)}`, async (_, namespace) => {
      const program = `
        import { connect } from "tenure-client";
        await using client = await connect(${JSON.stringify(namespace.options)});
        process.on("warning", ({ code }) => console.log(code));
        let terms = 0;
        await client.election("a").lead({ restartAfterMs: 0 }, () => {
          if (++terms === 1) throw new Error("the database is down");
        });`;
      const { stdout, stderr } = await promisify(execFile)(
        process.execPath,
        ["--input-type=module", "--eval", program],
        { cwd: new URL(".", import.meta.url), env },
      );
      assert.equal(stderr.split("the database is down").length, 2, stderr);
      assert.equal(stdout, "TENURE_WORK_FAILED\n");
    });
  }
});
