// The state of the backup in the object store, for the overview.

import { get } from "./api.js";
import { el, table } from "./dom.js";
import { bytes, plural, span, time } from "./format.js";
import { topicLink } from "./topics.js";

const ROWS_MAX = 20;
/* How often an idle backup is read, because each read costs a request to the object store. */
const IDLE_MS = 30000;
const CAUSES = { "not-tiered": "The topic is not tiered.", "opted-out": "The topic has opted out.",
  offline: "The partition was offline.", "not-uploaded": "Its records were not uploaded.",
  lost: "The object store has lost records." };

/* Returns a function that loads the state. It gives null if the broker is too old or denies that,
 * and then does not ask again, because each attempt adds a line to the broker's errors. */
export function backupLoader(signal) {
  let state = null, isHidden = false, dueAt = 0;
  return async () => {
    if (isHidden || Date.now() < dueAt) return state;
    // A read makes the broker look for a newer snapshot, which only the next read shows.
    const isFirst = state === null;
    state = await get("cluster/backup", signal).catch((error) => {
      isHidden = [403, 404].includes(error.status);
      return isHidden ? null : { error };
    });
    dueAt = !isFirst && state?.backup?.state === "idle" ? Date.now() + IDLE_MS : 0;
    return state;
  };
}

/* The arguments of tile(). */
export function backupSummary({ error, backup, topics }) {
  if (error) return ["Backup", "unknown", error.message, true];
  if (backup.state === "off") return ["Backup", "none", "no topic is in an object store"];
  const tiered = topics.filter(({ state }) => state === "tiered");
  const pending = tiered.every((topic) => topic.pending_bytes >= 0)
    ? bytes(tiered.reduce((sum, topic) => sum + topic.pending_bytes, 0)) : "an unknown amount";
  const note = `${tiered.length} of ${plural(topics.length, "topic")}, ${pending} to upload`;
  if (backup.state !== "idle") return ["Backup", "running", note];
  if (backup.result && backup.result !== "complete")
    return ["Backup", "incomplete", `${backup.result}; ${note}`, true];
  return ["Backup", backup.snapshot_ms > 0
    ? `${span(Math.max(1, Math.round((Date.now() - backup.snapshot_ms) / 1000)) * 1000)} old`
    : "no snapshot", note];
}

/* The topics and partitions that a restore would lack, or null if there are none. */
export function backupGaps({ backup, topics = [], missing = [] }) {
  const gaps = [...missing.filter((one) => one.missing !== "not-tiered"),
    ...topics.filter(({ state }) => state !== "tiered")];
  if (!gaps.length || backup.state === "off") return null;
  return el("section", {}, el("h2", {}, "Not in the backup"),
    table("Not in the backup", ["Topic", "Cause"], gaps.slice(0, ROWS_MAX).map((gap) => el("tr", {},
      el("th", { scope: "row" }, el("a", { href: topicLink(gap.topic) }, gap.topic),
        gap.partition !== undefined && ` ${gap.partition}`),
      el("td.wide", {}, CAUSES[gap.missing ?? gap.state], gap.missing
        && ` This is from the run at ${time(backup.finished_ms).slice(0, 19)}.`)))),
    gaps.length > ROWS_MAX && el("p.hint", {}, `${plural(gaps.length - ROWS_MAX, "more row")}.`));
}
