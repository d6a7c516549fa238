// The broker's redrive of a dead-letter topic. The broker does the work and sends each record once,
// so the console only starts a redrive and shows its status.

import { topicPath } from "./api.js";
import { count, plural, time } from "./format.js";

export function redrivePath(topic) {
  return `${topicPath(topic)}/redrive`;
}

export function isActive({ state }) {
  return ["running", "waiting", "canceling"].includes(state);
}

/* Whether no redrive will send this record again. */
export function isDone({ partitions }, { partition, offset }) {
  const marks = partitions[partition];
  return Boolean(marks) && (offset < marks.offset
    || marks.done.some(([first, last]) => offset >= first && offset <= last));
}

/* Describes the current or last redrive, or returns "" if there has been none. */
export function describe({ state, sent, total, error, started }) {
  if (state === "none") return "";
  const progress = `Redrove ${count(sent)} of ${plural(total, "record")}`;
  const outcome = {
    running: `${progress} so far. The redrive continues if you leave this page.`,
    waiting: `${progress} so far. Waiting: ${error}.`,
    canceling: `${progress} so far. Canceling.`,
    canceled: `${progress}. The redrive was canceled.`,
    finished: `Redrove ${plural(sent, "record")}.`,
    failed: `Redrove ${plural(sent, "record")}, but not all: ${error}.`,
  }[state];
  return `${outcome} Started at ${time(started).slice(0, 19)}.`;
}
