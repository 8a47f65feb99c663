// Uses a server that requires TLS. The arguments are its endpoint and its folder.

const assert = require("node:assert/strict");
const { readFileSync } = require("node:fs");
const { connect } = require("tenure-client");

async function main(endpoints, folder) {
  const server = { endpoints, caFile: `${folder}/ca/client.crt`, requestTimeoutMs: 60_000 };
  const token = { credential: readFileSync(`${folder}/operator/admin.token`, "utf8") };
  const certificate = {
    certFile: `${folder}/operator/admin.crt`,
    keyFile: `${folder}/operator/admin.key`,
  };
  for (const identity of [token, certificate]) {
    const client = await connect({ ...server, ...identity });
    const events = client.watch({ name: "a", after: (await client.get("a")).revision });
    await Promise.all([events.next(), client.withLock("a", (lease) => lease.setValue("b"))]);
    await client.close();
  }
  const untrusted = { caFile: `${folder}/ca/peer.crt`, requestTimeoutMs: 1000 };
  await assert.rejects(connect({ ...server, ...token, ...untrusted }), {
    name: "UnavailableError",
  });
  console.log("done");
}

main(...process.argv.slice(2));
