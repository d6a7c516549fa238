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
async function usesIndex(topic, { find, where, isScan, signal }, range) {
  if (range) return range.isIndexed;
  if (isScan) return false;
  if (where !== "key" || /^\.{0,2}$/.test(find) || encodeURIComponent(find).length > KEY_MAX)
    return false;
  const { config } = await get(topicPath(topic), signal);
  if (String(config["key.index"]) !== "true") return false;
  const { messages } = await get(`${topicPath(topic)}/messages?from=-1&decode=true`, signal);
  return messages.every((message) => message.key_decoded === undefined);
}

/* The parameters of follow() that select the records. */
async function selectionOf(topic, what, range) {
  const { partition, find } = what, filter = await filterOf(topic, what);
  if (!await usesIndex(topic, what, range)) return { partition, filter };
  return { key: find,
    filter: partition === null ? filter : `${filter} and partition = ${partition}` };
}

/* Reads until max records have matched in total or the range ends, or forever if isLive is set.
 *
 * The server pins the range to offsets, and from then on only offsets select the records.
 * what.range is the range of an earlier search to repeat, or with isExtended, to extend back to
 * `from`. earlier is the last report of a search to continue.
 *
 * Periodically yields a report with the new matches, the numbers of records seen and found, the
 * range, the position to continue after, and whether the range has ended. A report never
 * changes. */
export async function* search(topic, what, earlier = null) {
  const { signal, isLive, from, max = Infinity } = what;
  const isPinned = Boolean(earlier?.range ?? (what.range && !what.isExtended));
  const given = earlier?.range ?? what.range, selection = await selectionOf(topic, what, given);
  const isIndexed = Boolean(selection.key);
  const state = earlier?.range ? { ...earlier } : { seen: 0, found: 0, isIndexed, isEnd: false,
    after: given?.first, range: isPinned ? given : null };
  const bounds = !isLive
    && { to: what.to ?? "latest", end_id: given?.end, pin: isPinned ? null : true };
  let records = [], reportedAt = 0;
  const report = () => {
    const news = { ...state, records };
    records = [];
    reportedAt = performance.now();
    return news;
  };
  for await (const item of follow(topic, { ...selection, ...bounds, from, after: state.after,
    instance: state.instance, signal, isLive, decode: true })) {
    signal.throwIfAborted();
    if (item) {
      Object.assign(state, { after: item.id, instance: item.instance, isEnd: Boolean(item.isEnd) });
      state.seen += item.scanned;
      state.isLost ||= item.isLost;
      if (item.range) state.range = { ...item.range, isIndexed };
    }
    if (item?.text) {
      records.push(parseRecord(item.text));
      state.found++;
    }
    if (state.isEnd || state.found >= max) break;
    if (!item?.text || performance.now() - reportedAt > REPORT_EVERY_MS) yield report();
  }
  yield report();
}
