// Searches the records of a topic. The server applies the filter and sends only the matches.

import { get, topicPath } from "./api.js";
import { follow, parseRecord } from "./records.js";

const REPORT_EVERY_MS = 100;

/* Combines the form's Find and Filter fields into one filter, or "" for all records. */
async function filterOf(topic, { find, where, filter, signal }) {
  const text = find && `${where === "key" ? "key = " : ""}${JSON.stringify(find)}`;
  if (!text || !filter) return text || filter;
  // Check the user's filter by itself, so that an error names a position in that text.
  await get(`${topicPath(topic)}/messages?${new URLSearchParams({ filter, from: "latest",
    max_messages: 1 })}`, signal);
  return `(${filter}) and ${text}`;
}

/* Reads until max records match or the range ends, or forever if isLive is set. earlier is the last
 * report of a search to continue. Periodically yields a report with the new matches, the numbers of
 * records seen and found, the position to continue after, and whether the range has ended. */
export async function* search(topic, what, earlier = { seen: 0, found: 0, after: null }) {
  const { partition, from, signal, isLive, max = Infinity } = what;
  const to = isLive ? null : what.to ?? "latest", filter = await filterOf(topic, what);
  let { seen, found, after } = earlier, records = [], reportedAt = 0, isEnd = false;
  const report = () => {
    const news = { records, seen, found, after, isEnd };
    records = [];
    reportedAt = performance.now();
    return news;
  };
  for await (const item of follow(topic,
    { partition, from, to, filter, after, signal, isLive, decode: true })) {
    signal.throwIfAborted();
    if (item) {
      ({ id: after, isEnd } = item);
      seen += item.scanned;
    }
    if (item?.text) {
      records.push(parseRecord(item.text));
      found++;
    }
    if (isEnd || found - earlier.found >= max) break;
    if (!item?.text || performance.now() - reportedAt > REPORT_EVERY_MS) yield report();
  }
  yield report();
}
