// Reads the server-sent events of `/v1/watch`. `EventSource` cannot send a bearer token, so this
// module parses the stream itself.

/** @import { Api, Fields } from "./api.js" */
import { queryString } from "./api.js";

/** The member sends a comment every 15 s. After a longer silence, the connection is dead. */
const SILENCE_MAX_MS = 40_000;

/**
 * Yields 0 when the watch has started, and then the number of events whenever some arrive.
 * @param {Api} api
 * @param {Fields} filter
 * @param {AbortSignal} signal
 * @returns {AsyncGenerator<number>}
 */
export async function* watch(api, filter, signal) {
  const connection = new AbortController();
  const close = () => connection.abort();
  signal.addEventListener("abort", close);
  let silence = setTimeout(close, SILENCE_MAX_MS);
  try {
    const response = await api.send(`v1/watch${queryString(filter)}`, connection.signal);
    if (!response.body) return;
    const reader = response.body.getReader();
    const decoder = new TextDecoder();
    yield 0;
    let partialLine = "";
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      clearTimeout(silence);
      silence = setTimeout(close, SILENCE_MAX_MS);
      const lines = (partialLine + decoder.decode(chunk.value, { stream: true })).split("\n");
      partialLine = lines.pop() ?? "";
      const events = lines.filter((line) => line.startsWith("data:")).length;
      if (events > 0) yield events;
    }
  } finally {
    clearTimeout(silence);
    signal.removeEventListener("abort", close);
    close();
  }
}
