// Installs the packed package in a new project, and loads it with the tools that users have.

const assert = require("node:assert/strict");
const { execFileSync, spawnSync } = require("node:child_process");
const fs = require("node:fs");
const { tmpdir } = require("node:os");
const { after, before, describe, it } = require("node:test");

const project = fs.mkdtempSync(`${tmpdir()}/tenure-consumer-`);
const TOOLS = `${__dirname}/node_modules`;
const MODULES = `${__dirname}/../node_modules`;
const BUN = `${TOOLS}/@oven/bun-linux-${process.arch.replace("arm64", "aarch64")}/bin/bun`;
// The servers' module removes TENURE_BIN from `process.env`.
const env = { ...process.env, DO_NOT_TRACK: "1" };

function run(command, ...args) {
  const { status, stdout, stderr } = spawnSync(command, args, {
    cwd: project,
    env,
    encoding: "utf8",
  });
  assert.equal(status, 0, stdout + stderr);
  return stdout;
}

function write(name, text) {
  fs.writeFileSync(`${project}/${name}`, text);
  return name;
}

const BOTH_WAYS = `
  import * as imported from "tenure-client";
  import required from "./required.cjs";
  const error = await required.open().lock("").catch((error) => error);
  console.log(error instanceof imported.UsageError, imported.connect === required.connect);`;

/** Each of these replaces parts of `node:http`. */
const PATCHES = {
  "global-agent": `require("${MODULES}/global-agent/bootstrap");`,
  nock14: `require("${TOOLS}/nock14").disableNetConnect();`,
  // Since version 15, nock intercepts every socket, so a program must allow the server's host.
  nock: `require("${MODULES}/nock").default.enableNetConnect("127.0.0.1");`,
  msw: `require("${require.resolve("msw/node")}").setupServer().listen({ onUnhandledFrame: "error" });`,
};

async function useSecuredServer(context, ...command) {
  const { startSecured } = await import("../build/servers.js");
  const servers = await startSecured();
  context.after(() => servers[Symbol.asyncDispose]());
  fs.copyFileSync(`${__dirname}/secured.js`, `${project}/secured.js`);
  const endpoint = `https://${servers.members[0].clients}`;
  assert.equal(run(...command, "secured.js", endpoint, servers.folder), "done\n");
}

describe("the packed package", () => {
  before(() => {
    execFileSync(`${__dirname}/../run`, ["pack", project]);
    const archive = fs.readdirSync(project)[0];
    write("package.json", "{}");
    run("npm", "install", "--offline", "--no-audit", "--no-fund", `./${archive}`);
    fs.symlinkSync(`${MODULES}/@types`, `${project}/node_modules/@types`);
    write("required.cjs", `module.exports = require("tenure-client");`);
    write("both.mjs", BOTH_WAYS);
  });
  after(() => fs.rmSync(project, { recursive: true }));

  it("import and require share the error classes", () => {
    assert.equal(run("node", "both.mjs"), "true true\n");
  });

  for (const flags of ["--module commonjs", "--module node16 --target es2022"]) {
    it(`tsc ${flags} compiles a program that runs`, () => {
      fs.copyFileSync(`${__dirname}/typed.ts`, `${project}/typed.ts`);
      run(`${MODULES}/.bin/tsc`, ...flags.split(" "), "--strict", "--types", "node", "typed.ts");
      assert.equal(run("node", "typed.js"), "true\n");
    });
  }

  for (const jest of ["jest", "jest29"]) {
    it(`${jest} runs the test of the README, also with fake timers`, () => {
      const readme = fs.readFileSync(`${__dirname}/../README.md`, "utf8");
      write("readme.test.js", /## Test your program.*?```js\n(.*?)```/s.exec(readme)[1]);
      const flags = ["--runInBand", "--no-watchman", "--testTimeout=120000"];
      run("node", `${TOOLS}/${jest}/bin/jest.js`, ...flags);
      const fakeTimers = JSON.stringify({ fakeTimers: { enableGlobally: true } });
      run("node", `${TOOLS}/${jest}/bin/jest.js`, ...flags, "--config", fakeTimers);
    });
  }

  for (const [name, patch] of Object.entries(PATCHES)) {
    it(`TLS works beside ${name}`, (context) =>
      useSecuredServer(context, "node", "--require", `./${write("patch.cjs", patch)}`));
  }

  it("TLS works in Bun", (context) => useSecuredServer(context, BUN, "--no-install"));

  it("a bundle in the ES module format runs", () => {
    const flags = ["--bundle", "--platform=node", "--format=esm", "--outfile=bundle.mjs"];
    run(`${TOOLS}/.bin/esbuild`, ...flags, "both.mjs");
    assert.equal(run("node", "bundle.mjs"), "true true\n");
  });
});
