// Detects when a reader has reached the end of a topic, because an event stream never ends.

import { get, topicPath } from "./api.js";

const SILENCES = 5;

/* Gets the current end offsets of a topic, or of one partition unless that is null, for a read that
 * starts at `from`. next has the resume offsets of partitions that were already partly read. */
export async function endsOf(topic, partition, from, signal, next = new Map()) {
  const partitions = (await get(topicPath(topic), signal)).partitions
    .filter((p) => partition === null || p.partition === partition);
  const total = partitions.reduce((sum, p) => sum + p.end - p.start, 0);
  const wanted = from.startsWith("-") ? Math.min(Number(from.slice(1)), total) : Infinity;
  const left = new Map(partitions
    .filter((p) => p.end > Math.max(p.start, next.get(p.partition) ?? 0))
    .map((p) => [p.partition, p.end]));
  let seen = 0, silences = 0;

  /* Whether a partition has no records after those already seen. */
  async function isEmpty(number) {
    const where = new URLSearchParams({ partition: number, from: next.get(number) ?? from,
      max_messages: 1 });
    return !(await get(`${topicPath(topic)}/messages?${where}`, signal)).messages.length;
  }
  return {
    total,
    saw(record) {
      seen++;
      silences = 0;
      next.set(record.partition, record.offset + 1);
      if (record.offset + 1 >= left.get(record.partition)) left.delete(record.partition);
    },
    isReached: () => seen >= wanted || !left.size,
    /* Call this when the stream is idle. A partition may have no records after the start time, or
     * its records may have been deleted. */
    async isSilent() {
      if (wanted < Infinity) return ++silences >= SILENCES;
      for (const number of [...left.keys()]) if (await isEmpty(number)) left.delete(number);
      return !left.size;
    },
  };
}
