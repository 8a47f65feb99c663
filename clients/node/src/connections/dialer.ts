// Node.js's own `autoSelectFamily` gives up an address after 250 ms, which is less than a round
// trip between continents. This module tries the next address in parallel, as in RFC 8305.

import dns from "node:dns/promises";
import { once } from "node:events";
import net from "node:net";
import tls from "node:tls";
import { afterRunning, now, settledWithin } from "../runtime/clock.js";
import { CONNECT_TIMEOUT } from "../runtime/limits.js";
import { Scope } from "../runtime/scope.js";
import type { TlsSource } from "../settings/credentials.js";
import { Refreshed } from "../settings/refreshed.js";
import type { AddressChoice } from "./addresses.js";

/** Connects to a host that may have several addresses, some of them silent. */
export class Dialer {
  readonly #addresses: Refreshed<string[]>;

  constructor(
    private readonly host: string,
    private readonly port: number,
    private readonly choice: AddressChoice,
    private readonly tlsSource?: TlsSource,
  ) {
    const known = host === "localhost" ? ["127.0.0.1", "::1"] : undefined;
    this.#addresses = new Refreshed(net.isIP(host) ? [host] : known, async () =>
      net.isIP(host)
        ? [host]
        : (await dns.lookup(host, { all: true })).map(({ address }) => address),
    );
    // A failover may need this endpoint when the program's work has taken all threads.
    this.#addresses.refresh().catch(() => {});
  }

  /** Returns the first connection that any address accepts. */
  async dial(
    signal: AbortSignal,
  ): Promise<{ socket: net.Socket; secureContext?: tls.SecureContext }> {
    using scope = new Scope(signal);
    using timer = afterRunning(CONNECT_TIMEOUT, () => scope.abort());
    const [secureContext, addresses] = await Promise.all([
      this.tlsSource?.get(),
      this.#resolve(scope.signal),
    ]);
    const attempts: Promise<net.Socket>[] = [];
    for (const address of addresses) {
      const attempt = this.#connect(address, secureContext, scope).then((socket) => {
        this.choice.use(address, addresses);
        return socket;
      });
      attempts.push(attempt);
      // Every address starts in the first half of the time. A success aborts the other attempts.
      await settledWithin(attempt, CONNECT_TIMEOUT / (2 * addresses.length));
      if (scope.signal.aborted) break;
    }
    try {
      return { socket: await Promise.any(attempts), secureContext };
    } catch (error) {
      const { errors } = error as AggregateError;
      throw errors.length === 1 ? errors[0] : new AggregateError(errors);
    }
  }

  async #resolve(signal: AbortSignal): Promise<string[]> {
    const timeout = once(signal, "abort").then(() => undefined);
    const addresses = await Promise.race([this.#addresses.get(), timeout]);
    if (!addresses) throw new Error(`no address within ${CONNECT_TIMEOUT} ms`);
    return this.choice.order(addresses);
  }

  async #connect(
    host: string,
    secureContext: tls.SecureContext | undefined,
    race: Scope,
  ): Promise<net.Socket> {
    const { port } = this;
    const servername = net.isIP(this.host) ? undefined : this.host;
    const socket = secureContext
      ? connectTls({ host, port, secureContext, servername })
      : net.connect({ host, port });
    // An unhandled error would end the process. A request reads it from `socket.errored`.
    socket.on("error", () => {});
    try {
      await once(socket, secureContext ? "secureConnect" : "connect", { signal: race.signal });
      race.signal.throwIfAborted();
    } catch (error) {
      socket.destroy();
      throw race.signal.aborted ? new Error(`no connection within ${CONNECT_TIMEOUT} ms`) : error;
    }
    race.abort();
    return socket.setNoDelay();
  }
}

// Session tickets, with which a new connection skips the exchange of certificates.
//
// No certificate is verified in a resumed handshake. `connectTls` therefore offers a ticket only
// where the certificate of its full handshake would still be accepted (RFC 8446, section 4.6.1).
// Node.js is stricter about names: it ignores a ticket from another host, even if the certificate
// names both. A failover to another host therefore needs a full handshake.

/** How long a full handshake can be resumed, however often its ticket is renewed. */
const VERIFICATION_MAX = 86_400_000;

/** The result of a full handshake. All connections that resume it share this value. */
interface Verification {
  certificate: tls.PeerCertificate;
  /** A reading of `now()`. */
  until: number;
}

/**
 * The newest ticket of any member, because every member accepts it. Another CA or client
 * certificate has another context, and so no ticket.
 */
const tickets = new WeakMap<tls.SecureContext, Verification & { session: Buffer }>();

/** Like `tls.connect`, but resumes a session if it can. `host` must be an address. */
function connectTls(options: {
  host: string;
  port: number;
  servername: string | undefined;
  secureContext: tls.SecureContext;
}): tls.TLSSocket {
  const { host, servername, secureContext } = options;
  const ticket = tickets.get(secureContext);
  const offered = ticket && covers(ticket, servername ?? host) ? ticket : undefined;
  const socket = tls.connect({ ...options, session: offered?.session });
  socket.once("secureConnect", () => {
    const verification = socket.isSessionReused() ? offered : verificationOf(socket);
    if (!verification) return;
    socket.on("session", (session) => tickets.set(secureContext, { ...verification, session }));
  });
  return socket;
}

function verificationOf(socket: tls.TLSSocket): Verification | undefined {
  // NODE_TLS_REJECT_UNAUTHORIZED=0 lets an unverified handshake succeed.
  if (!socket.authorized) return undefined;
  const certificate = socket.getPeerCertificate();
  const validFor = Date.parse(certificate.valid_to) - Date.now();
  return { certificate, until: now() + Math.min(validFor, VERIFICATION_MAX) };
}

function covers({ certificate, until }: Verification, host: string): boolean {
  return now() < until && tls.checkServerIdentity(host, certificate) === undefined;
}
