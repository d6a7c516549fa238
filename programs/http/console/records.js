// Reads records from the server's event stream. Browsing, searching, exporting and following all
// use it.

import { get, request, topicPath } from "./api.js";
import { children, isContainer } from "./json.js";

const IDLE_MS = 400;
const RETRY_MS = 1000;

function pause(ms) {
  return new Promise((done) => { setTimeout(done, ms, null); });
}

/* Converts headers to [name, value] pairs, with a "base64:" prefix for binary data. The server
 * sends an object, or a list if a name is repeated. */
function headersOf(text) {
  const text64 = (data) => `base64:${data}`;
  if (text[0] === "{") return [...children(text)].map(([name, value]) => [name, JSON.parse(value)]);
  return JSON.parse(text).map((header) => [
    header.name ?? text64(header.name_base64),
    header.value !== undefined ? header.value : text64(header.value_base64)]);
}

/* Parses a message. Its value is kept as JSON source text. */
export function parseRecord(text) {
  const member = Object.fromEntries(children(text));
  const key = member.key_decoded ?? member.key ?? "null";
  return {
    text,
    topic: JSON.parse(member.topic),
    partition: Number(member.partition),
    offset: Number(member.offset),
    timestamp: JSON.parse(member.timestamp),
    key: isContainer(key) ? key : JSON.parse(key),
    key64: member.key_base64 === undefined ? null : JSON.parse(member.key_base64),
    value: member.value ?? null,
    value64: member.value_base64 === undefined ? null : JSON.parse(member.value_base64),
    headers: headersOf(member.headers),
    headersText: member.headers,
  };
}

/* Parses the lines of an event into fields. */
function parseEvent(text) {
  const event = { data: [] };
  for (const line of text.split("\n")) {
    const [, name, value] = /^([a-z]*): ?([^]*)$/.exec(line) ?? [];
    if (name === "data") event.data.push(value);
    else if (name) event[name] = value;
  }
  return event;
}

/* Yields the events of a stream, and null whenever the stream is briefly idle. */
async function* events(response) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  // Treat a broken connection as the end of the stream. The next request reports the reason.
  const read = () => reader.read().catch(() => ({ done: true }));
  let text = "", looked = 0, next = read();
  try {
    for (;;) {
      const got = await Promise.race([next, pause(IDLE_MS)]);
      if (!got) {
        yield null;
        continue;
      }
      if (got.done) return;
      text += got.value;
      next = read();
      let begin = 0;
      for (let end; (end = text.indexOf("\n\n", Math.max(begin, looked))) >= 0; begin = end + 2)
        yield parseEvent(text.slice(begin, end));
      text = text.slice(begin);
      looked = Math.max(0, text.length - 1);
    }
  } finally {
    reader.cancel().catch(() => {});
  }
}

/* A browser has six connections to a server for all its tabs, and a live stream keeps one. */
export const LIVE_TABS_MAX = 4;

/* Calls stop() if too many tabs begin to follow after this one, before the signal aborts. */
export function limitLiveTabs(signal, stop) {
  const channel = new BroadcastChannel("live"), id = Math.random(), newer = new Set();
  const leave = () => channel.postMessage({ id, isLive: false });
  channel.onmessage = ({ data }) => {
    if (!data.isLive) newer.delete(data.id);
    else if (newer.add(data.id).size >= LIVE_TABS_MAX) stop();
  };
  channel.postMessage({ id, isLive: true });
  addEventListener("pagehide", leave, { signal });
  signal.addEventListener("abort", () => {
    leave();
    channel.close();
  });
}

/* Whether to continue after an error. If retention deleted unread records, the stream resumes after
 * them. */
function isRecoverable(problem, isLive) {
  return problem.errno === "ESTALE" || (isLive && !(problem.status < 500));
}

/* Yields { text, id, instance, scanned, isEnd, range, isLost } for each event, and null if the
 * stream is idle. text is a record, or null for other events. scanned is the number of records that
 * the server has read since the previous event. range is the result of `pin`, and isLost says that
 * retention has deleted records. `from` and `to` are positions (-50, earliest, a time), and `after`
 * is the last ID seen. If isLive is set, retries while the gateway or broker is down. `key` selects
 * one key of an indexed topic. Fails if the topic is no longer that `instance`. */
export async function* follow(topic, { after, instance, signal, key, isLive = false, ...query }) {
  const path = topicPath(topic) + (key ? `/keys/${encodeURIComponent(key)}` : "");
  const where = new URLSearchParams(
    Object.entries(query).filter(([, value]) => value != null && value !== ""));
  for (;;) {
    const headers = { Accept: "text/event-stream", ...(after && { "Last-Event-ID": after }) };
    let response = null, counted = 0;
    try {
      instance ??= (await get(topicPath(topic), signal)).topic_instance;
      if (instance) where.set("topic_instance", instance);
      response = await request(`${path}/messages?${where}`, { headers, signal });
    } catch (error) {
      if (error.status === 404)
        error.isTopicMissing = await get(topicPath(topic), signal).then(() => false, () => true);
      // After a 409, the same position would be rejected again.
      if (error.name === "AbortError" || error.status === 409 || !isRecoverable(error, isLive))
        throw error;
    }
    for await (const event of response ? events(response) : []) {
      if (!event) {
        yield null;
      } else if (event.event === "error") {
        const problem = JSON.parse(event.data.join("\n"));
        if (!isRecoverable(problem, isLive)) throw new Error(problem.detail);
        yield { text: null, id: after, instance, scanned: 0, isLost: problem.errno === "ESTALE" };
      } else if (event.event === "range") {
        const { end_id: end, offsets, has_older: hasOlder } = JSON.parse(event.data[0]);
        after = event.id;
        where.delete("pin");
        where.set("end_id", end);
        yield { text: null, id: after, instance, scanned: 0,
          range: { first: after, end, offsets, hasOlder } };
      } else if (event.data.length) {
        const text = event.event ? null : event.data.join("\n"), isEnd = event.event === "end";
        const total = text ? Number(event.scanned ?? counted + 1)
          : JSON.parse(event.data[0]).scanned;
        after = event.id ?? after;
        yield { text, id: after, instance, scanned: total - counted, isEnd };
        if (isEnd) return;
        counted = total;
      } else if (event.id !== "unknown") {
        after = event.id ?? after;
      }
    }
    // The gateway stopped or the topic was deleted. The next request shows which.
    signal.throwIfAborted();
    yield null;
    await pause(RETRY_MS);
  }
}
