// Tracks which dead-letter records have been redriven. Progress is stored in the offsets of the
// group TOPIC.redrive, which examples/redrive.sh also uses. Records redriven out of order are
// listed in the commit metadata ("sent 7 9").

import { get, groupPath, send } from "./api.js";

function groupOf(topic) {
  return groupPath(`${topic}.redrive`);
}

async function offsetsOf(topic, signal) {
  try {
    return (await get(groupOf(topic), signal)).offsets[topic] ?? {};
  } catch (error) {
    if (error.status === 404) return {};
    throw error;
  }
}

/* Returns { offset, sent } for each partition. All records before offset are redriven, and sent is
 * the set of later offsets that are. */
export async function readBack(topic, partitions, signal) {
  const offsets = await offsetsOf(topic, signal);
  return new Map(partitions.map(({ partition, start }) => {
    const kept = offsets[partition] ?? { offset: 0, metadata: "" };
    const offset = Math.max(kept.offset, start);
    const sent = (/^sent (.+)/.exec(kept.metadata)?.[1].split(" ") ?? []).map(Number);
    return [partition, { offset, sent: new Set(sent.filter((one) => one >= offset)) }];
  }));
}

export function isBack(back, { partition, offset }) {
  const kept = back.get(partition);
  return offset < kept.offset || kept.sent.has(offset);
}

/* Marks a record as done, because it was redriven or is not a dead letter. */
export function pass(back, { partition, offset }) {
  const kept = back.get(partition);
  if (offset >= kept.offset) kept.sent.add(offset);
  while (kept.sent.delete(kept.offset)) kept.offset++;
}

/* Commits the progress that pass() recorded for a partition. */
export async function commit(topic, back, partition) {
  const { offset, sent } = back.get(partition);
  const metadata = sent.size ? `sent ${[...sent].sort((a, b) => a - b).join(" ")}` : null;
  const body = { topic, partitions: [{ partition, offset, metadata }] };
  try {
    await send("POST", `${groupOf(topic)}/offsets`, body);
  } catch (error) {
    if (error.status !== 404) throw error;
    await send("POST", "consumer-groups", { group_id: `${topic}.redrive` });
    await send("POST", `${groupOf(topic)}/offsets`, body);
    // If the offsets expired, every record would be offered again.
    await send("PATCH", groupOf(topic), { config: { "offsets.expire": false } });
  }
}
