// The broker's redrive of a dead-letter topic. The broker does the work and sends each record once,
// so the console only starts a redrive and shows its status.

import { topicPath } from "./api.js";
import { checkbox, field, openDialog } from "./dialog.js";
import { el, user } from "./dom.js";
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

/* Whether the broker has rejected a redrive because it needs one of the choices. */
export function needsChoice(error) {
  return ["EUSERS", "EEXIST"].includes(error.errno);
}

/* Asks for the choices of a redrive, and calls start(choices). reason is the broker's objection.
 * The redrive covers either a group's records or the record at an offset. */
export function askForChoices(reason, { group, partition, offset }, start) {
  const to = el("input", { placeholder: "the original topic", autocomplete: "off" });
  const allGroups = el("input", { type: "checkbox" }), outdated = el("input", { type: "checkbox" });
  return openDialog("Choices of the redrive", [
    reason && el("p.bad", {}, `Nothing was sent: ${reason}.`),
    el("p", {}, group === undefined ? `This redrives the record ${partition}:${offset}.`
      : ["This redrives all pending records of the group ", user(group), "."]),
    field("Send to", to, "Name another topic, so that other groups do not get the records again."),
    checkbox("Send even if other groups consume the topic (all-groups)", allGroups),
    checkbox("Send even if that replaces a newer value of the key (outdated)", outdated),
  ], "Start redrive", () => start({ to: to.value.trim() || undefined,
    all_groups: allGroups.checked, outdated: outdated.checked }));
}

/* Describes the current or last redrive, or returns "" if there has been none. */
export function describe({ state, sent, total, error, started, outdated, group, to }, shownGroup) {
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
  return [outcome, outdated > 0 && `Left ${plural(outdated, "outdated record")}.`,
    to && `Sent to ${to}.`, group && group !== shownGroup && `That was for the group ${group}.`,
    `Started at ${time(started).slice(0, 19)}.`].filter(Boolean).join(" ");
}
