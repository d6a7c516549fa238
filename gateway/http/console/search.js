// Searches the records of a topic.

import { endsOf } from "./ends.js";
import { follow, parseRecord } from "./records.js";
import { textOf } from "./value.js";

const REPORT_EVERY_MS = 100;

/* Returns a predicate that matches an exact key, or text in the key, headers or value. */
export function matcher(find, where) {
  if (!find) return () => true;
  if (where === "key") return (record) => record.key === find;
  const wanted = find.toLowerCase();
  const holds = (text) => text !== null && text.toLowerCase().includes(wanted);
  return (record) => holds(record.key) || record.headers.some((pair) => pair.some(holds))
    || holds(textOf(record));
}

/* Reads until max records match or the topic ends, or forever if isLive is set. after is where an
 * earlier search ended. Periodically yields the new matches, the counts of records seen and found,
 * the current position and the total number of records. */
export async function* search(topic, what) {
  const { partition, from, signal, isWanted, isLive, max } = what;
  const ends = await endsOf(topic, partition, from, signal);
  let records = [], seen = 0, found = 0, after = what.after, reportedAt = 0;
  const report = () => {
    const news = { records, seen, found, after, total: ends.total };
    records = [];
    reportedAt = performance.now();
    return news;
  };
  if (isLive || !ends.isReached())
    for await (const item of follow(topic, { partition, from, after, signal, isLive })) {
      if (item) {
        const record = parseRecord(item.text);
        seen++;
        after = item.id;
        ends.saw(record);
        if (isWanted(record)) {
          records.push(record);
          found++;
        }
      }
      if (!isLive && (found >= max || ends.isReached() || (!item && await ends.isSilent()))) break;
      if (!item || performance.now() - reportedAt > REPORT_EVERY_MS) yield report();
    }
  yield report();
}
