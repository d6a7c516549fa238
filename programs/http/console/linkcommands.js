// The commands of a link, with their dialogs. A command can take minutes, so its dialog closes at
// once, and a notification reports the result.

import { get, send } from "./api.js";
import { checkbox, field, openDialog } from "./dialog.js";
import { el, say } from "./dom.js";
import { plural } from "./format.js";
import { linkLink, linkPath, seconds } from "./links.js";

/* The commands that take topics. With isForLink, "All topics" selects the link itself. */
const FOR_TOPICS = {
  pause: { label: "Pause", isForLink: true,
    text: "The copy stops until you resume it. The source's retention keeps deleting records." },
  resume: { label: "Resume", isForLink: true, text: "The copy continues." },
  verify: { label: "Verify", isForLink: true,
    text: "This reads and compares the records on both sides. The report shows the progress." },
  promote: { label: "Promote", isDangerous: true,
    text: "Stop the producers on the source first. This waits until the mirrors have every record "
      + "and offset, and then makes them writable. They no longer follow the source." },
  failover: { label: "Fail over", isDangerous: true,
    text: "This makes the mirrors writable at once, without asking the source. Records that were "
      + "not copied yet will be missing. If the source is reachable, promote instead." },
  reverse: { label: "Reverse", isDangerous: true,
    text: "This swaps the roles of two topicfs clusters. The source's topics become read-only "
      + "mirrors, and these become writable. The source's open transactions are aborted." },
  demote: { label: "Demote", isDangerous: true,
    text: "This cluster's topics become read-only mirrors of the topics that were promoted on the "
      + "link's source. Records that the source lacks are moved to a topic of their own." },
  accept: { label: "Accept gap", isDangerous: true,
    text: "Overtaken partitions skip the records that the source has deleted, and continue. The "
      + "mirrors will never have those records." },
};
/* The commands whose result is their report. */
const REPORTING = ["check", "verify", "import-acls", "failover"];

const TIMEOUT_MS = 3600000;
/* "LINK" while a command of this tab runs, and "LINK/cancel" while it is being canceled. */
const running = new Set();

function post(name, body) {
  return send("POST", `${linkPath(name)}/commands`, body, { timeoutMs: TIMEOUT_MS });
}

/* The link and each of its topics are paused separately. Returns what has changed. */
async function pauseOrResume(name, { command, topics }) {
  const { state, partitions } = await get(`${linkPath(name)}/status`);
  const isPause = command === "pause", verb = isPause ? "Paused" : "Resumed";
  const changed = new Set(partitions.filter((p) => p.partition !== null
    && (!topics || topics.includes(p.topic)) && (p.state === "paused") !== isPause
    && !["promoted", "failed-over", "split"].includes(p.state)).map((p) => p.topic));
  if (!topics && !isPause) await post(name, { command, topics: "all" });
  await post(name, { command, topics });
  if (topics && state === "paused")
    return `${verb} ${topics.join(", ")}, but nothing is copied until you resume all topics, `
      + `because link ${name} is paused.`;
  if (!topics && (state === "paused") !== isPause)
    return `${verb} link ${name} with all its topics.`;
  return changed.size ? `${verb} ${plural(changed.size, "topic")} of link ${name}.`
    : `Nothing has changed on link ${name}, because the topics were ${isPause ? "already" : "not"} `
      + "paused.";
}

/* Returns the broker's account of the command. */
async function execute(name, body) {
  if (["pause", "resume"].includes(body.command)) return pauseOrResume(name, body);
  const { report } = await post(name, body);
  const reason = JSON.parse(/^command=.* reason=(".*")$/m.exec(report)?.[1] ?? '""');
  return `${body.command === "verify" ? "Started" : "Finished"} ${body.command} on link ${name}`
    + `${reason && `: ${reason}`}.`;
}

async function run(page, name, body) {
  const key = body.command === "cancel" ? `${name}/cancel` : name;
  if (running.has(key)) return;
  running.add(key);
  page.refresh();
  say(`Running ${body.command} on link ${name}.`);
  // Show the running command, and the button that cancels it.
  const timer = setTimeout(page.refresh, 500);
  try {
    say(await execute(name, body));
    if (REPORTING.includes(body.command) && !page.signal.aborted)
      location.hash = `${linkLink(name)}/report`;
  } catch (error) {
    say(`${body.command} on link ${name}: ${error.message}`, true);
  }
  clearTimeout(timer);
  running.delete(key);
  page.refresh();
}

function lagNote({ lag, lag_seconds: behind }) {
  if (lag !== null)
    return el("p", {}, `The link's lag is ${plural(lag, "record")} (${seconds(behind)}).`);
  return el("p", {}, "It is unknown how many records are missing.",
    behind !== null && ` The mirrors may lack the last ${seconds(behind)}.`);
}

async function runForTopics(page, status, command, selected) {
  const { label, text, isForLink, isDangerous } = FOR_TOPICS[command];
  const names = el("input", { value: selected, required: true, autocomplete: "off",
    spellcheck: "false" });
  const all = el("input", { type: "checkbox", checked: Boolean(isForLink) && !selected,
    onchange: () => { names.disabled = all.checked; } });
  all.onchange();
  const isConfirmed = await openDialog(`${label}: ${status.link}`, [
    el("p", {}, text), command === "failover" && lagNote(status),
    field("Topics", names, "Names, separated by spaces or commas."),
    checkbox("All topics", all),
  ], label, async () => {}, isDangerous);
  if (!isConfirmed) return;
  const topics = !all.checked ? names.value.split(/[\s,]+/).filter(Boolean)
    : isForLink ? undefined : "all";
  await run(page, status.link, { command, topics });
}

async function importAcls(page, name) {
  const apply = el("input", { type: "checkbox" });
  const isConfirmed = await openDialog(`Import ACLs: ${name}`, [
    el("p", {}, "The report lists the source's ACLs. Review them before you add them."),
    checkbox("Add them to this cluster", apply),
  ], "Import ACLs", async () => {});
  if (isConfirmed) await run(page, name, { command: "import-acls", apply: apply.checked });
}

/** The buttons for the link's commands. selected is the topic that the page shows, or "". */
export function commandButtons(page, status, selected) {
  const button = (what, label, onclick, key = status.link) =>
    el(what, { type: "button", disabled: running.has(key), onclick }, label);
  const plain = (what, label, command, key) =>
    button(what, label, () => run(page, status.link, { command }), key);
  return el("div.commands", { role: "group", "aria-label": "Commands" },
    // It stays, so that the other buttons keep their places.
    status.state === "new" ? plain("button.main", "Start", "start")
      : el("button", { type: "button", disabled: true }, "Start"),
    plain("button", "Check", "check"),
    button("button", "Import ACLs", () => importAcls(page, status.link)),
    Object.entries(FOR_TOPICS).map(([command, { label, isDangerous }]) =>
      button(isDangerous ? "button.danger" : "button", label,
        () => runForTopics(page, status, command, selected))),
    status.command && plain("button.main", `Cancel ${status.command}`, "cancel",
      `${status.link}/cancel`));
}
