// Which dead letters went back to where they came from. That is kept as the offsets of a group of
// its own, LETTERS.redrive, which examples/redrive.sh uses, too; those that went before their turn
// stand in its metadata ("sent 7 9").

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

/** By partition: { offset: all before it went back, sent: a set of those behind it that did }. */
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

/** A letter went back, or never was one. */
export function pass(back, { partition, offset }) {
  const kept = back.get(partition);
  if (offset >= kept.offset) kept.sent.add(offset);
  while (kept.sent.delete(kept.offset)) kept.offset++;
}

/** Keeps what pass() said of a partition. */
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
  }
}
