// The tables of a link's topics and partitions. Rows that need attention come first, and a search
// finds the rows that are not shown.

import { el, stay, table, update, user } from "./dom.js";
import { count, plural } from "./format.js";
import { linkLink, linkState, seconds, severity, stateCounts } from "./links.js";
import { topicLink } from "./topics.js";

const ROWS_MAX = 200;
const WRITABLE = ["promoted", "failed-over", "split"];

/** How many of the source's offsets the mirrors have, or null unless every partition knows that. */
export function progress(partitions) {
  const known = partitions.filter((p) => !WRITABLE.includes(p.state) && p.partition !== null);
  if (known.some((p) => [p.start, p.end, p.source_end].includes(null))) return null;
  const sum = (of) => known.reduce((all, p) => all + Math.max(of(p) - p.start, 0), 0);
  if (!known.length) return null;
  const done = sum((p) => Math.min(p.end, p.source_end)), total = sum((p) => p.source_end);
  return { done, total, percent: total ? Math.floor((100 * done) / total) : 100 };
}

export function progressBar({ percent }, label) {
  return [el("progress", { value: percent, max: 100, "aria-label": label }), `${percent}%`];
}

/* Combines the known values of a field. The result is null if there are none. */
function combine(partitions, name, join) {
  const values = partitions.map((p) => p[name]).filter((value) => value != null);
  return values.length ? values.reduce((a, b) => join(a, b)) : null;
}

function byTopic(partitions) {
  const topics = new Map();
  for (const p of partitions) {
    if (!topics.has(p.topic)) topics.set(p.topic, []);
    topics.get(p.topic).push(p);
  }
  return [...topics].map(([topic, all]) => {
    const states = {};
    for (const { state } of all) states[state] = (states[state] ?? 0) + 1;
    const worst = all.reduce((a, b) => (severity(b.state) > severity(a.state) ? b : a));
    return { topic, states, state: worst.state, reason: worst.reason, copied: progress(all),
      lag: all.some((p) => p.lag === null) ? null : combine(all, "lag", (a, b) => a + b),
      lag_seconds: combine(all, "lag_seconds", Math.max),
      fetch_age_seconds: combine(all, "fetch_age_seconds", Math.max) };
  });
}

const numbers = (...texts) => texts.map((text) => ({ text, isNumber: true }));
const LAG_COLUMNS = numbers("Lag", "Time behind", "Since fetch");

function lagCells(row) {
  const isUnknown = row.lag === null && row.state !== "conflict";
  return [isUnknown ? "unknown" : count(row.lag), seconds(row.lag_seconds),
    seconds(row.fetch_age_seconds)].map((text) => el("td.number", {}, text));
}

function reason(row) {
  return row.reason ? el("p.hint", {}, user(row.reason)) : null;
}

const TOPICS = {
  noun: "topic",
  caption: "Topics",
  columns: ["Topic", "Partitions", "Copied", ...LAG_COLUMNS],
  rows: byTopic,
  states: (row) => Object.keys(row.states),
  row: (link, row) => el("tr", {},
    el("th.name", { scope: "row" }, el("a", {
      href: `${linkLink(link)}/partitions?topic=${encodeURIComponent(row.topic)}` }, row.topic)),
    el("td.wide", {}, stateCounts(row.states), reason(row)),
    el("td.progress", {}, row.copied ? progressBar(row.copied, `Copy of ${row.topic}`) : "–"),
    lagCells(row)),
};

const PARTITIONS = {
  noun: "partition",
  caption: "Partitions",
  columns: ["Partition", "State", ...numbers("Leader", "End", "Source end"), ...LAG_COLUMNS],
  rows: (partitions) => partitions,
  states: (p) => [p.state],
  row: (link, p) => el("tr", {},
    el("th.name", { scope: "row" }, p.partition == null ? p.topic : el("a", {
      href: `${topicLink(p.topic)}?partition=${p.partition}` }, `${p.topic} ${p.partition}`)),
    el("td.wide", {}, linkState(p.state), reason(p)),
    el("td.number", {}, p.leader || "–"),
    [p.end, p.source_end].map((n) => el("td.number", {}, count(n))), lagCells(p)),
};

/** A searchable table of the link's "topics" or "partitions". show(partitions) updates it and
 * returns its placeholder. If topic is not empty, the table has only that topic. */
export function linkTable(link, kind, topic) {
  const view = kind === "topics" ? TOPICS : PARTITIONS;
  const node = el("section"), status = el("p.hint", { role: "status" });
  let all = [];
  const draw = () => {
    const words = search.value.toLowerCase().split(/\s+/);
    const found = all.filter(({ text }) => words.every((word) => text.includes(word)));
    update(status, `${count(found.length)} of ${plural(all.length, view.noun)}`,
      found.length > ROWS_MAX && `; showing the first ${ROWS_MAX}. Use the search to find others.`);
    update(node,
      el("div.head", {}, el("h2", {}, topic ? `${view.caption} of ${topic}` : view.caption),
        stay(search)),
      stay(status),
      table(view.caption, view.columns,
        found.slice(0, ROWS_MAX).map(({ row }) => view.row(link, row)),
        all.length ? `No ${view.noun}s match the search.` : "The link has no mirrors yet."));
  };
  const search = el("input", { type: "search", placeholder: "Search by name or state",
    "aria-label": `Search ${view.noun}s`, oninput: draw });
  return (partitions) => {
    all = view.rows(partitions.filter((p) => !topic || p.topic === topic))
      .sort((a, b) => severity(b.state) - severity(a.state))
      .map((row) => ({ row, text: [row.topic, row.partition, ...view.states(row), row.reason]
        .join(" ").toLowerCase() }));
    draw();
    return stay(node);
  };
}
