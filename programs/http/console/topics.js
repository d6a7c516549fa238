// The list of topics and the dialog that creates one.

import { get, orHidden, send } from "./api.js";
import { field, openDialog } from "./dialog.js";
import { el, say, stay, table } from "./dom.js";
import { bytes, count, rate } from "./format.js";
import { rateNow } from "./samples.js";

const ROWS_MAX = 500;

export function topicLink(name) {
  return `#/topics/${encodeURIComponent(name)}`;
}

async function create() {
  const name = el("input", {
    required: true, pattern: "[A-Za-z0-9._\\-]{1,249}", autocomplete: "off" });
  const partitions = el("input", { type: "number", min: 1, value: 1, required: true });
  const days = el("input", { type: "number", min: -1, step: "any", placeholder: "the default" });
  const isIndexed = el("input", { type: "checkbox" });
  const configOf = () => {
    const ms = days.value === "-1" ? -1 : Math.round(Number(days.value) * 86400000);
    if (days.value && days.value !== "-1" && ms <= 0)
      throw new Error("The retention must be above 0, or -1 to keep the records forever.");
    return { ...days.value && { "retention.ms": ms }, ...isIndexed.checked && { "key.index": true } };
  };
  const isCreated = await openDialog("New topic", [
    field("Name", name, "Letters, digits, '.', '_' and '-'."),
    field("Partitions", partitions, "Up to this many consumers in a group can read in parallel. "
      + "You cannot remove partitions later."),
    field("Retention (days)", days, "Older records are deleted. -1 keeps them forever."),
    field("Index the keys", isIndexed, "Lets you list and read records by key. By default, such a "
      + "topic keeps its records forever. It cannot get more partitions."),
  ], "Create topic", () => send("POST", "topics",
    { name: name.value, num_partitions: Number(partitions.value), config: configOf() }));
  if (!isCreated) return;
  say(`Created topic ${name.value}.`);
  location.hash = topicLink(name.value);
}

function health(topic) {
  const trouble = (topic.offline && `${topic.offline} offline`)
    || (topic.stale && `${topic.stale} stale`)
    || (topic.under_replicated && `${topic.under_replicated} under-replicated`);
  return trouble ? el("span.state.bad", {}, trouble) : el("span.state.good", {}, "in sync");
}

function row(topic) {
  return el("tr", {},
    el("th", { scope: "row" }, topic.denied ? [topic.topic, el("span.tag", {}, "no access")]
      : el("a", { href: topicLink(topic.topic) }, topic.topic),
    topic.mirror && el("span.tag", {}, "mirror")),
    el("td.number", {}, count(topic.num_partitions)),
    el("td", {}, health(topic)),
    el("td.number", {}, topic.compacted && "at most ", count(topic.records)),
    el("td.number", {}, bytes(topic.bytes)),
    el("td.number", {}, rate(rateNow(`recordsIn/${topic.topic}`))));
}

/* Returns a function that lists the topics, with the denied ones last. It checks the permissions
 * only if there is a new topic, because each denial adds a line to the broker's errors. */
function lister(signal) {
  let isDenied = new Map();
  return async () => {
    let all = isDenied.size ? (await get("topics", signal)).topics : null;
    if (!all?.every(({ topic }) => isDenied.has(topic))) {
      all = (await get("topics?check_access=true", signal)).topics;
      isDenied = new Map(all.map(({ topic, denied }) => [topic, Boolean(denied)]));
    }
    return all.map((one) => ({ ...one, denied: isDenied.get(one.topic) }))
      .sort((a, b) => a.denied - b.denied);
  };
}

export async function topics({ signal, refresh }) {
  const search = el("input", { type: "search", placeholder: "Search topics",
    "aria-label": "Search topics", oninput: refresh });
  const list = lister(signal);
  return async () => {
    const all = await list();
    const wanted = search.value.trim().toLowerCase();
    const found = all.filter(({ topic }) => topic.toLowerCase().includes(wanted));
    return [
      el("div.head", {}, el("h1", {}, "Topics"), stay(search),
        el("button.main", { type: "button", onclick: create }, "New topic")),
      table("Topics", ["Topic", { text: "Partitions", isNumber: true }, "Replication",
        { text: "Records", isNumber: true }, { text: "Size", isNumber: true },
        { text: "Records/s", isNumber: true }], found.slice(0, ROWS_MAX).map(row),
      all.length ? "No topics match the search." : orHidden("No topics yet.")),
      found.length > ROWS_MAX && el("p.hint", {},
        `${count(found.length - ROWS_MAX)} more topics. Use the search to find them.`),
    ];
  };
}
