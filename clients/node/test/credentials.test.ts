// Errors about credentials name the setting, and never its value.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { after, afterEach, describe, it } from "node:test";
import { inspect } from "node:util";
import { type ConnectOptions, UsageError, open } from "tenure-client";
import { Operator, fakeMember } from "./network.js";
import { PATIENCE, startSecured, until } from "./servers.js";

const servers = await startSecured();
const { options: operator } = new Operator(servers);
const { endpoints, caFile } = operator;
const token = readFileSync(`${servers.folder}/operator/admin.token`, "utf8").trim();
const { env } = process;

function write(content: string | Buffer): string {
  const path = `${servers.folder}/s3cret-${randomUUID()}`;
  writeFileSync(path, content, { mode: 0o600 });
  return path;
}

function assertRejected(options: ConnectOptions, message: RegExp): void {
  assert.throws(
    () => open(options),
    (error) => {
      assert(error instanceof UsageError);
      assert.match(error.message, message);
      assert.doesNotMatch(inspect(error), /s3cret|tenure-token-|BEGIN/);
      return true;
    },
  );
}

describe("credentials", { timeout: PATIENCE }, () => {
  afterEach(() => void (process.env = env));
  after(() => servers[Symbol.asyncDispose]());

  it("an unreadable file is named by its setting", () => {
    for (const variable of ["TENURE_ACCESS_FILE", "TENURE_TOKEN_FILE", "TENURE_CA"]) {
      process.env = { [variable]: "s3cret" };
      const message = new RegExp(`${variable}.* a file's path: no such file`);
      assertRejected({ endpoints, requestTimeoutMs: 1 }, message);
    }
    for (const option of ["caFile", "certFile", "keyFile"]) {
      for (const path of ["s3cret", "s3cret\0", "s3cret".repeat(1000), servers.folder])
        assertRejected({ ...operator, [option]: path }, new RegExp(`${option}.* a file's path`));
    }
  });

  it("options override the access file and the variables", async () => {
    process.env = {
      TENURE_ACCESS_FILE: write('{"endpoints": ["127.0.0.1:1"], "namespace": "a", "token": "t"}'),
      TENURE_ENDPOINTS: "127.0.0.1:2",
      TENURE_NAMESPACE: "b",
      TENURE_CREDENTIAL: "other",
    };
    const options = { endpoints: "127.0.0.1:3", namespace: "c" };
    assertRejected(options, /TENURE_CREDENTIAL contradicts/);
    await open({ ...options, credential: "own" }).close();
  });

  it("a text file must be UTF-8", () => {
    for (const variable of ["TENURE_ACCESS_FILE", "TENURE_TOKEN_FILE"]) {
      process.env = { [variable]: write(Buffer.from(`\ufeff${token}`, "utf16le")) };
      assertRejected({ endpoints, caFile }, new RegExp(`${variable} is not UTF-8`));
    }
  });

  it("a token is one word of visible ASCII", () => {
    for (const text of ["", `${token}\n${token}`, `${token} # ours`, `${token}\0`, `${token}é`]) {
      process.env = { TENURE_TOKEN_FILE: write(text) };
      assertRejected({ endpoints, caFile }, /TENURE_TOKEN_FILE must hold only a token/);
      assertRejected({ endpoints, caFile, credential: text }, /credential must hold only a token/);
    }
  });

  it("damaged PEM is refused", () => {
    for (const option of ["caFile", "certFile", "keyFile"] as const) {
      const pem = readFileSync(operator[option], "utf8");
      for (const text of ["", pem.slice(0, 100), pem.replaceAll("\n", "\\n")]) {
        const options = { ...operator, [option]: write(text) };
        assertRejected(options, new RegExp(`${option} must hold .* PEM`));
      }
    }
  });

  it("a malformed endpoint is not quoted", () => {
    for (const text of [token, endpoints.replace("//", "//me:s3cret@")])
      assertRejected({ endpoints: [endpoints, text] }, /entry 2 of the option endpoints/);
  });

  it("a warning about a token file names its setting", async (context) => {
    const { mock } = context.mock.method(process, "emitWarning", () => {});
    const port = await fakeMember(context, (_, response) => response.end("{}"));
    const path = write(token);
    process.env = { TENURE_TOKEN_FILE: path };
    await using client = open({ endpoints: `127.0.0.1:${port}`, requestTimeoutMs: PATIENCE });
    rmSync(path);
    await client.get("a");
    await until(() => mock.callCount() > 0);
    const warning = String(mock.calls[0]!.arguments[0]);
    assert.match(warning, /previous token: cannot read TENURE_TOKEN_FILE/);
    assert.doesNotMatch(warning, /s3cret/);
  });
});
