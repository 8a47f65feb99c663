// Installs the packed package in a new project, and loads it with the tools that users have.

const assert = require("node:assert/strict");
const { execFileSync, spawnSync } = require("node:child_process");
const fs = require("node:fs");
const { tmpdir } = require("node:os");
const { after, before, describe, it } = require("node:test");

const project = fs.mkdtempSync(`${tmpdir()}/tenure-consumer-`);
const TOOLS = `${__dirname}/node_modules`;
const MODULES = `${__dirname}/../node_modules`;

function run(command, ...args) {
  const { status, stdout, stderr } = spawnSync(command, args, { cwd: project, encoding: "utf8" });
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
    it(`${jest} runs the test of the README without configuration`, () => {
      const readme = fs.readFileSync(`${__dirname}/../README.md`, "utf8");
      write("readme.test.js", /## Test your program.*?```js\n(.*?)```/s.exec(readme)[1]);
      const flags = ["--runInBand", "--no-watchman", "--testTimeout=120000"];
      run("node", `${TOOLS}/${jest}/bin/jest.js`, ...flags);
    });
  }

  it("a bundle in the ES module format runs", () => {
    const flags = ["--bundle", "--platform=node", "--format=esm", "--outfile=bundle.mjs"];
    run(`${TOOLS}/.bin/esbuild`, ...flags, "both.mjs");
    assert.equal(run("node", "bundle.mjs"), "true true\n");
  });
});
