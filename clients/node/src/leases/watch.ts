import type { Cluster } from "../connections/cluster.js";
import {
  type Member,
  type Message,
  OutdatedCredential,
  type Remote,
} from "../connections/member.js";
import { errorFor, problemOf, refusalOf } from "../connections/problems.js";
import { decode, withQuery } from "../connections/wire.js";
import { UnavailableError, usageError } from "../errors.js";
import type { LeaseEvent, Problem } from "../messages.js";
import type { WatchOptions } from "../options.js";
import { now, sleepUntil } from "../runtime/clock.js";
import {
  HEDGE_DELAY_MAX,
  PING_INTERVAL,
  PING_TIMEOUT,
  RESPONSE_MAX,
  SILENCE_MAX,
  SILENT_STREAMS_MAX,
  WATCH_FAILURES_QUIET,
} from "../runtime/limits.js";
import { Scope } from "../runtime/scope.js";
import { messageOf } from "../runtime/thrown.js";
import { checkKeys } from "../settings/arguments.js";
import type { Session } from "./session.js";

type StreamItem =
  /** The response's head has arrived. */
  | { kind: "head" }
  /** A chunk has arrived, which may have only a comment. Its events follow. */
  | { kind: "chunk" }
  | { kind: "event"; event: LeaseEvent };

const SILENT = new Error("the stream was silent");

/**
 * A passive watch ends at its first failure, and has no effect on the member that other calls use.
 */
export async function* watch(
  session: Session,
  options: WatchOptions,
  { isPassive = false } = {},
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
  /** For each member, the streams in a row that were silent. */
  const silences = new Map<Member, number>();
  /** Failures since a stream last delivered a chunk. */
  let failures = 0;
  /** Failures since a stream last began, for the backoff. */
  let retries = 0;
  for (;;) {
    const member = cluster.current;
    const remote: Remote = {};
    try {
      for await (const item of stream(
        cluster,
        member,
        remote,
        withQuery("/v1/watch", { ...filter, after }),
        HEDGE_DELAY_MAX * 2 ** (silences.get(member) ?? 0),
        scope.signal,
      )) {
        retries = 0; // A proxy may close every idle stream. Long pauses would then delay events.
        if (item.kind === "head") {
          cluster.record(member, undefined);
          continue;
        }
        failures = 0;
        silences.delete(member);
        if (item.kind === "chunk" || item.event.revision <= after) continue;
        after = item.event.revision;
        yield item.event;
      }
    } catch (error) {
      scope.signal.throwIfAborted();
      if ((await member.recheck(error, remote)) instanceof OutdatedCredential) continue;
      if (refusalOf(error) || isPassive) throw error;
      cluster.record(member, error);
      // A full member's open connections are good, and the extends depend on them.
      cluster.avoid(member, problemOf(error)?.code === "overloaded" ? {} : remote);
      const otherCluster = cluster.otherCluster();
      if (otherCluster) throw otherCluster;
      const { text } = member.endpoint;
      const count = error === SILENT ? (silences.get(member) ?? 0) + 1 : 0;
      silences.set(member, count);
      // The member has answered a hello between any two streams, so it is not the silent one.
      if (count >= SILENT_STREAMS_MAX) {
        const message = `${text} answers requests, but delivers no watch: turn off response buffering in its proxy`;
        session.log.warn("TENURE_WATCH", message);
        throw new UnavailableError(message);
      }
      if (++failures === WATCH_FAILURES_QUIET)
        session.log.warn(
          "TENURE_WATCH",
          `a watch is interrupted; still trying: ${text}: ${messageOf(error)}`,
        );
      retries += 1;
      const pause = problemOf(error)?.retry_after_ms || cluster.backoff(retries, true);
      await sleepUntil(now() + pause, scope.signal);
    }
  }
}

/** Reads one response of server-sent events. Ends by throwing. */
async function* stream(
  cluster: Cluster,
  member: Member,
  remote: Remote,
  path: string,
  timeout: number,
  signal: AbortSignal,
): AsyncGenerator<StreamItem> {
  using scope = new Scope(signal);
  const rethrow = (error: unknown): never => {
    throw scope.signal.aborted && !signal.aborted ? SILENT : error;
  };
  const within = async <T>(ms: number, step: Promise<T>): Promise<T> => {
    using timer = scope.limit(ms);
    return await step.catch(rethrow);
  };
  const clusterId = await cluster.verify(member, signal, remote);
  let timer: Disposable | undefined;
  const compose = (): Message => {
    timer = scope.limit(timeout); // The wait for a connection is no silence of the stream.
    return { path };
  };
  const { body } = await member
    .open({ compose, clusterId, signal: scope.signal, remote, priority: "wait", isLong: true })
    .catch(rethrow)
    .finally(() => timer?.[Symbol.dispose]());
  yield { kind: "head" };
  const chunks = body[Symbol.asyncIterator]();
  let eventName = "";
  for (let rest = ""; rest.length <= RESPONSE_MAX;) {
    const quietSince = now();
    // A proxy may close a silent stream before the timeout, with or without an error.
    const throwIfSilent = (): void => {
      if (now() - quietSince > SILENCE_MAX) throw SILENT;
    };
    // The member sends a comment every 15 s.
    const chunk = await within(PING_INTERVAL + PING_TIMEOUT, chunks.next()).catch(
      (error: unknown) => {
        throwIfSilent();
        throw error;
      },
    );
    if (chunk.done) {
      throwIfSilent();
      break;
    }
    yield { kind: "chunk" };
    const lines = (rest + chunk.value).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) {
      cluster.throwIfSuperseded(clusterId);
      if (line.startsWith("event:")) eventName = line.slice("event:".length).trim();
      if (!line.startsWith("data:")) continue;
      const data = decode(line.slice("data:".length));
      if (eventName === "error") throw errorFor(data as Problem);
      yield { kind: "event", event: data as LeaseEvent };
    }
  }
  throw new Error("the stream of events has ended");
}
