// The keys of an indexed topic, by prefix, each with its latest value and a link to its history.

import { getText, topicPath } from "./api.js";
import { field } from "./dialog.js";
import { el, stay, table, update } from "./dom.js";
import { clock, plural } from "./format.js";
import { children } from "./json.js";
import { recordRow } from "./record.js";
import { parseRecord } from "./records.js";
import { topicLink } from "./topics.js";

const PAGE = 50;

/* Returns the records of one page, and the cursor of the next one or null. */
async function readPage(topic, prefix, after, signal) {
  const query = new URLSearchParams({ prefix, max_messages: PAGE, decode: true,
    ...after !== null && { cursor: after } });
  const page = Object.fromEntries(children(
    (await getText(`${topicPath(topic)}/values?${query}`, signal)).trim()));
  return { records: [...children(page.messages)].map(([, text]) => parseRecord(text)),
    next: JSON.parse(page.next_cursor ?? "null") };
}

function historyLink(topic, record) {
  // The search takes a key as text.
  if (record.key64 !== null || !record.key) return null;
  const query = new URLSearchParams({ start: "earliest", find: record.key, where: "key" });
  return el("a", { href: `${topicLink(topic)}?${query}`, "aria-label": `History of ${record.key}` },
    "History");
}

export function keyBrowser(topic, page) {
  const prefix = el("input", { type: "search", value: page.query.get("prefix"),
    placeholder: "All keys", autocomplete: "off", autocapitalize: "off" });
  const status = el("p.hint", { role: "status" }), list = el("div");
  const more = el("button.further", { type: "button", hidden: true }, "Show more");
  let reading = new AbortController(), shownPrefix = "";

  async function show(start, after = null, earlier = []) {
    reading.abort();
    shownPrefix = start;
    reading = new AbortController();
    const signal = AbortSignal.any([page.signal, reading.signal]);
    update(status, "Reading …");
    try {
      const { records, next } = await readPage(topic, start, after, signal);
      const rows = [...earlier, ...records.map((record) =>
        recordRow(record, { cells: [el("td.actions", {}, historyLink(topic, record))] }))];
      update(list, table(`Keys of ${topic}`, ["Record", "Time", "Key", "Value", "History"],
        rows.map((row) => row.map(stay)), "No key with this prefix has a value."));
      update(status, `${next === null ? "" : "The first "}${plural(rows.length, "key")}, as of `
        + `${clock(Date.now())}.`);
      if (next === null && document.activeElement === more) list.firstChild.focus();
      Object.assign(more, { hidden: next === null, onclick: () => show(start, next, rows) });
    } catch (error) {
      if (signal.aborted) return;
      if (!earlier.length) update(list);
      update(status, el("span.bad", {}, error.message));
    }
  }

  show(prefix.value);
  return { reload: () => show(shownPrefix), node: el("div", {}, el("form.filters", {
    onsubmit: (event) => {
      event.preventDefault();
      history.replaceState(null, "",
        `${location.hash.split("?")[0]}?${new URLSearchParams({ prefix: prefix.value })}`);
      more.hidden = true;
      show(prefix.value);
    },
  }, field("Prefix", prefix), el("button.main", { type: "submit" }, "Show")), status, list, more) };
}
