// One record as a table row that expands to show its details.

import { el, table, user } from "./dom.js";
import { time } from "./format.js";
import { keyView, preview, shortened, valueView } from "./value.js";

function headers(record) {
  if (!record.headers.length) return null;
  return table("Headers", ["Header", "Value"], record.headers.map(([name, value]) =>
    el("tr", {},
      el("th", { scope: "row" }, user(name)),
      el("td.wide", {}, value === null ? "–" : shortened("bdi", value)))));
}

function details(record) {
  const { topic, partition, offset } = record;
  return el("div.details", {},
    valueView(record),
    el("div", {},
      el("dl.facts", {},
        el("dt", {}, "Key"), el("dd", {}, keyView(record, shortened)),
        el("dt", {}, "Time"), el("dd.mono", {}, record.timestamp),
        el("dt", {}, "File"),
        el("dd.mono", {}, `topics/${topic}/${partition}@${offset}..${offset + 1}.jsonl`)),
      headers(record)));
}

/* cells are extra columns after the usual ones. find is the search text to highlight.
 * summarize(record) returns a text that replaces the preview of the value, except in a search. */
export function recordRow(record, { cells = [], find = "", summarize = null } = {}) {
  const value = summarize && !find ? user(summarize(record)) : preview(record, find);
  const name = `${record.partition}:${record.offset}`;
  const row = el("tr.record", { "data-record": name });
  const opened = el("tr.opened", { hidden: true });
  const button = el("button.fold", { type: "button", "aria-expanded": "false",
    "aria-label": `Record ${name}` }, name);
  const turn = () => {
    if (!opened.childElementCount)
      opened.append(el("td", { colspan: row.childElementCount }, details(record)));
    opened.hidden = !opened.hidden;
    button.setAttribute("aria-expanded", String(!opened.hidden));
  };
  row.append(el("td", {}, button), el("td.mono.time", {}, time(record.timestamp)),
    el("td.key", {}, keyView(record)), el("td.preview", {}, value), ...cells);
  row.onclick = (event) => {
    // Selecting text or clicking another control does not toggle the row.
    if (event.target.closest("button") === button
      || (!event.target.closest("button, a") && !String(getSelection()))) turn();
  };
  return [row, opened];
}
