// Parses the endpoints of a cluster, and follows those of an access file.

import { isIPv4 } from "node:net";
import type { Log } from "../runtime/log.js";
import { messageOf } from "../runtime/thrown.js";
import type { Field } from "./credentials.js";
import { Refreshed } from "./refreshed.js";

export interface Endpoint {
  text: string;
  host: string;
  port: number;
  /** Empty, or a path such as `/tenure`, which precedes the path of each request. */
  prefix: string;
  usesTls: boolean;
}

const ENDPOINT =
  /^(?:(?:http|ws)(s)?:\/\/)?(?:\[([\da-f:.]+)\]|([\w.-]+))(?::(\d+))?((?:\/[\w.~-]+)*)\/?$/i;
/** A label of a host name has at most 63 characters (RFC 1035). */
const LONG_LABEL = /[^.]{64}/;

/** `source` names the setting. An error does not quote the list, which may contain a credential. */
export function parseEndpoints(source: string, list: string): Endpoint[] {
  return list.split(",").map((text, index) => {
    const endpoint = parseEndpoint(text.trim());
    if (endpoint) return endpoint;
    throw new Error(
      `entry ${index + 1} of ${source} is malformed: write HOST:PORT, or https://HOST:PORT for ` +
        "TLS, without credentials",
    );
  });
}

export function parseEndpoint(text: string): Endpoint | undefined {
  const [, secure, ipv6, host = ipv6, port = "7400", prefix = ""] = ENDPOINT.exec(text) ?? [];
  if (!host || LONG_LABEL.test(host) || /\/\.\.?(\/|$)/.test(prefix)) return undefined;
  if (Number(port) < 1 || Number(port) > 65_535) return undefined;
  return { text, host, port: Number(port), prefix, usesTls: secure !== undefined };
}

/** The source keeps its previous endpoints while the file is unusable. */
export function followEndpoints(
  { source, read }: Field,
  first: Endpoint[],
  log: Log,
): Refreshed<Endpoint[]> {
  const schemes = new Set(first.map(({ usesTls }) => usesTls));
  return new Refreshed(first, async () => {
    const list = await read(); // The token's source warns of an unusable file.
    try {
      const endpoints = parseEndpoints(source, list);
      rejectExposed(endpoints);
      if (endpoints.every(({ usesTls }) => schemes.has(usesTls))) return endpoints;
      throw new Error(`${source} turns TLS on or off: restart the program to use it`);
    } catch (error) {
      log.warnOnce("TENURE_ENDPOINTS", `keeping the previous endpoints: ${messageOf(error)}`);
      throw error;
    }
  });
}

export function rejectExposed(endpoints: Endpoint[]): void {
  const exposed = endpoints.find(({ usesTls, host }) => !usesTls && !isLocal(host));
  if (!exposed) return;
  throw new Error(
    `sending a token to another machine requires TLS: add https:// to ${exposed.host}`,
  );
}

function isLocal(host: string): boolean {
  return host === "localhost" || host === "::1" || (isIPv4(host) && host.startsWith("127."));
}
