import { now, sleepUntil } from "./clock.js";
import type { Cluster } from "./cluster.js";
import { errorFor, problemOf, refusalOf, usageError } from "./errors.js";
import { PATIENCE_MAX, PING_INTERVAL, PING_TIMEOUT, RESPONSE_MAX } from "./limits.js";
import type { Member } from "./member.js";
import { type CallOptions, checkKeys } from "./options.js";
import { Scope } from "./scope.js";
import type { Session } from "./session.js";
import { type LeaseEvent, type Problem, decode, withQuery } from "./wire.js";

/** With neither `name` nor `prefix`, the watch covers the whole namespace. */
export interface WatchOptions extends CallOptions {
  name?: string;
  prefix?: string;
  /** The revision after which events begin. Take it from `get` or `list`. */
  after: bigint;
}

export async function* watch(
  session: Session,
  options: WatchOptions,
): AsyncGenerator<LeaseEvent, void> {
  checkKeys(options, ["name", "prefix", "after", "signal"]);
  let { after } = options;
  if (typeof after !== "bigint") {
    throw usageError(
      `after must be a bigint, not ${typeof after}: use the revision from get or list`,
    );
  }
  using scope = session.scope(options.signal);
  const { cluster, namespace } = session;
  const filter = {
    namespace,
    name: options.name?.normalize(),
    prefix: options.prefix?.normalize() || undefined,
  };
  for (let failures = 0; ;) {
    const member = cluster.current;
    try {
      for await (const event of stream(
        cluster,
        member,
        withQuery("/v1/watch", { ...filter, after }),
        scope.signal,
      )) {
        failures = 0;
        if (!event || event.revision <= after) continue;
        after = event.revision;
        yield event;
      }
    } catch (error) {
      scope.signal.throwIfAborted();
      if (refusalOf(error)) throw error;
      cluster.avoid(member);
      const pause = problemOf(error)?.retry_after_ms || cluster.backoff(++failures, true);
      await sleepUntil(now() + pause, scope.signal);
    }
  }
}

/** Yields undefined when the stream has begun, and then its server-sent events. Ends by throwing. */
async function* stream(
  cluster: Cluster,
  member: Member,
  path: string,
  signal: AbortSignal,
): AsyncGenerator<LeaseEvent | undefined> {
  using scope = new Scope(signal);
  const within = async <T>(ms: number, step: Promise<T>): Promise<T> => {
    using timer = scope.limit(ms);
    return await step;
  };
  const clusterId = await cluster.verify(member, signal);
  const body = await within(PATIENCE_MAX, member.open({ path, clusterId, signal: scope.signal }));
  yield undefined;
  const chunks = body[Symbol.asyncIterator]();
  let kind = "";
  for (let rest = ""; rest.length <= RESPONSE_MAX;) {
    // The member sends a comment every 15 s.
    const chunk = await within(PING_INTERVAL + PING_TIMEOUT, chunks.next());
    if (chunk.done) break;
    const lines = (rest + chunk.value).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) {
      cluster.throwIfSuperseded(clusterId);
      if (line.startsWith("event:")) kind = line.slice("event:".length).trim();
      if (!line.startsWith("data:")) continue;
      const data = decode(line.slice("data:".length));
      if (kind === "error") throw errorFor(data as Problem);
      yield data as LeaseEvent;
    }
  }
  throw new Error("the stream of events has ended");
}
