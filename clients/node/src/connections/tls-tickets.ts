// Session tickets, with which a new connection skips the exchange of certificates.
//
// No certificate is verified in a resumed handshake. This module therefore offers a ticket only
// where the certificate of its full handshake would still be accepted (RFC 8446, section 4.6.1).
// Node.js is stricter about names: it ignores a ticket from another host, even if the certificate
// names both. A failover to another host therefore needs a full handshake.

import tls from "node:tls";
import { now } from "../runtime/clock.js";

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
export function connectTls(options: {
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
