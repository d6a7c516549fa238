// Searches the records of a topic. The server applies the filter and sends only the matches.

import { get, topicPath } from "./api.js";
import { follow, parseRecord } from "./records.js";

const REPORT_EVERY_MS = 100;
const KEY_MAX = 1024;

/* Combines the form's Find and Filter fields into one filter, or "" for all records. */
async function filterOf(topic, { find, where, filter, signal }) {
  const text = find && `${where === "key" ? "key = " : ""}${JSON.stringify(find)}`;
  if (!text || !filter) return text || filter;
  // Check the user's filter by itself, so that an error names a position in that text.
  await get(`${topicPath(topic)}/messages?${new URLSearchParams({ filter, from: "latest",
    max_messages: 1 })}`, signal);
  return `(${filter}) and ${text}`;
}

/* Whether the topic's index can serve the search. A browser cannot put "." or ".." in a URL's path.
 * The index compares stored bytes, so it does not find a key that is shown decoded with a schema.
 * Only the newest record is checked for such a key, so the user can set isScan. */
async function usesIndex(topic, { find, where, isScan, signal }) {
  if (isScan) return false;
  if (where !== "key" || /^\.{0,2}$/.test(find) || encodeURIComponent(find).length > KEY_MAX)
    return false;
  const { config } = await get(topicPath(topic), signal);
  if (String(config["key.index"]) !== "true") return false;
  const { messages } = await get(`${topicPath(topic)}/messages?from=-1&decode=true`, signal);
  return messages.every((message) => message.key_decoded === undefined);
}

/* The parameters of follow() that select the records. */
async function selectionOf(topic, what) {
  const { partition, find } = what, filter = await filterOf(topic, what);
  if (!await usesIndex(topic, what)) return { partition, filter };
  return { key: find,
    filter: partition === null ? filter : `${filter} and partition = ${partition}` };
}

/* Returns the start of a search's next page. A stream that resumes at an ID does not merge the
 * partitions by time, so it starts again at the time of the last match. That is not after any
 * partition's next record, and `next` says which records to skip. */
function continuation({ from, isMerged }, selection, { after, time }) {
  if (!isMerged || selection.key || !time) return { from, after };
  return { from: from !== "earliest" && from > time ? from : time, after: null };
}

/* Reads until max records match or the range ends, or forever if isLive is set. earlier is the last
 * report of a search to continue. Periodically yields a report with the new matches, the numbers of
 * records seen and found, the position to continue after, and whether the range has ended. */
export async function* search(topic, what, earlier = { seen: 0, found: 0, after: null }) {
  const { signal, isLive, max = Infinity } = what;
  const to = isLive ? null : what.to ?? "latest", selection = await selectionOf(topic, what);
  const start = continuation(what, selection, earlier), next = new Map(earlier.next);
  let { seen, found, after, instance, time } = earlier, records = [], reportedAt = 0, isEnd = false;
  // Some records are scanned again, so their total is unknown.
  if (after !== start.after) seen = NaN;
  const report = () => {
    const news = { records, seen, found, after, instance, time, next, isEnd,
      isIndexed: Boolean(selection.key) };
    records = [];
    reportedAt = performance.now();
    return news;
  };
  for await (const item of follow(topic,
    { ...selection, ...start, to, instance, signal, isLive, decode: true })) {
    signal.throwIfAborted();
    if (item) {
      ({ id: after, instance, isEnd } = item);
      seen += item.scanned;
    }
    const record = item?.text && parseRecord(item.text);
    if (record && !(record.offset < earlier.next?.get(record.partition))) {
      records.push(record);
      next.set(record.partition, record.offset + 1);
      time = record.timestamp;
      found++;
    }
    if (isEnd || found - earlier.found >= max) break;
    if (!item?.text || performance.now() - reportedAt > REPORT_EVERY_MS) yield report();
  }
  yield report();
}
