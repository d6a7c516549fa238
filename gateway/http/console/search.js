// Looks for records among those of a topic.

import { endsOf } from "./ends.js";
import { follow, parseRecord } from "./records.js";
import { textOf } from "./value.js";

const TOLD_EACH_MS = 100;

/** Whether a record has a text in its key, headers or value, or is one of a key. */
export function matcher(find, where) {
  if (!find) return () => true;
  if (where === "key") return (record) => record.key === find;
  const wanted = find.toLowerCase();
  const holds = (text) => text !== null && text.toLowerCase().includes(wanted);
  return (record) => holds(record.key) || record.headers.some((pair) => pair.some(holds))
    || holds(textOf(record));
}

/** Reads on until max records are found, or all has been seen; one that isLive goes on for ever.
 * after: where an earlier reading ended. Tells what was found since it told last, how many were
 * seen and found in all, where it is, and how many there are. */
export async function* search(topic, what) {
  const { partition, from, signal, isWanted, isLive, max } = what;
  const ends = await endsOf(topic, partition, from, signal);
  let records = [], seen = 0, found = 0, after = what.after, told = 0;
  const tell = () => {
    const news = { records, seen, found, after, total: ends.total };
    records = [];
    told = performance.now();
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
      if (!item || performance.now() - told > TOLD_EACH_MS) yield tell();
    }
  yield tell();
}
