// A replica of a web service with a leader, a lock in a request, and a scheduled job.
// Usage: DATABASE_URL=… PORT=8080 node build/web.js. The schema is in ../web.sql.

import { type IncomingMessage, createServer } from "node:http";
import { unescape } from "node:querystring";
import pg from "pg";
import { type Lease, leaseName, open } from "tenure-client";

const database = new pg.Pool({ connectionString: process.env.DATABASE_URL, allowExitOnIdle: true });
database.on("error", (error) => console.error(`an idle connection broke: ${error.message}`));

const client = open();

async function sweep({ token }: Lease): Promise<void> {
  await database.query("INSERT INTO sweeps VALUES ($1)", [token]);
}

async function report({ token }: Lease, key: string): Promise<void> {
  await database.query("INSERT INTO reports VALUES ($1, $2)", [key, token]);
}

async function charge(account: string): Promise<number> {
  const name = leaseName("billing", "account", account);
  try {
    await client.withLock(name, { timeoutMs: 30_000 }, ({ token }) =>
      database.query("INSERT INTO charges VALUES ($1, $2)", [account, token]),
    );
    return 200;
  } catch (error) {
    console.error(`the charge of ${account} failed: ${String(error)}`);
    return 503;
  }
}

async function route({ method, url = "" }: IncomingMessage): Promise<number> {
  if (url === "/healthz") return client.health().healthy ? 200 : 503;
  const segment = /^\/charge\/([^?]*)/.exec(url)?.[1];
  // Unlike decodeURIComponent, unescape does not throw on a malformed escape.
  if (method === "POST" && segment !== undefined) return charge(unescape(segment));
  return 404;
}

const server = createServer((request, response) => {
  void route(request).then((status) => response.writeHead(status).end());
});
server.listen(Number(process.env.PORT ?? 8080), "127.0.0.1");

// The client closes last, because the open requests still need their locks.
process.once("SIGTERM", () => server.close(() => void client.close()));
await Promise.all([
  client.election("billing/leader").lead({ everyMs: 1000 }, sweep),
  client.schedule(
    "billing/report",
    { cron: "* * * * *", zone: "UTC", attempts: 4, retryAfterMs: 5000, finishWithinMs: 20_000 },
    report,
  ),
]);
