// The form above the record table: range, partition, search text and filter. Its state is stored
// in the URL, so a search can be bookmarked. Times are local in the form, and UTC in the URL.

import { field } from "./dialog.js";
import { el } from "./dom.js";
import { time, zone } from "./format.js";

const isTime = (control) => control.type === "datetime-local";

/* A local time can be ambiguous, and has no milliseconds. A time from the URL is therefore used as
 * it is, until the user changes the field. */
function instantOf(control) {
  return new Date(control.value === control.given?.text ? control.given.instant : control.value)
    .toISOString();
}

/* A number field also accepts 05 and 1e3. */
function offsetOf(control) {
  return /^\d+$/.test(control.value) ? String(BigInt(control.value))
    : String(control.valueAsNumber);
}

function option(value, text) {
  return el("option", { value }, text);
}

/* The form's controls, keyed by their names in the URL. */
function controls(query) {
  const all = {
    start: el("select", {}, option("newest", "Newest"), option("earliest", "Oldest"),
      option("offset", "Offset"), option("time", "Time")),
    offset: el("input", { type: "number", min: 0, value: 0, required: true }),
    time: el("input", { type: "datetime-local", step: 1, required: true }),
    endOffset: el("input", { type: "number", min: 0, placeholder: "the end" }),
    endTime: el("input", { type: "datetime-local", step: 1 }),
    partition: el("select", {}, option("", "All")),
    find: el("input", { type: "search", placeholder: "Any text", autocomplete: "off" }),
    where: el("select", {}, option("text", "Anywhere"), option("key", "Exact key")),
    filter: el("input.mono", { autocomplete: "off", spellcheck: "false", autocapitalize: "off",
      placeholder: 'value.total > 100 and key = "anna"' }),
  };
  for (const [name, control] of Object.entries(all))
    if (query.has(name)) {
      const value = query.get(name);
      // The partition count is not known yet.
      if (name === "partition" && value) control.append(option(value, value));
      control.value = isTime(control) ? time(value).slice(0, 19).replace(" ", "T") : value;
      if (isTime(control)) control.given = { text: control.value, instant: value };
    }
  return all;
}

function queryOf(form) {
  return Object.fromEntries(Object.entries(form)
    .filter(([, control]) => control.value && !control.disabled).map(([name, control]) =>
      [name, isTime(control) ? instantOf(control) : control.value]));
}

/* Stores a query from read() in the URL, with those values of `more` that are set. */
export function remember({ query }, more) {
  const all = new URLSearchParams(Object.entries({ ...query, ...more }).filter(([, v]) => v));
  history.replaceState(null, "", `${location.hash.split("?")[0]}?${all}`);
}

/* The start position in the API's syntax, or null for the newest records. */
function positionOf(form) {
  if (form.start.value === "newest") return null;
  if (form.start.value === "offset" && !form.partition.value)
    throw new Error("Choose a partition, because each has its own offsets.");
  if (form.start.value === "offset") return offsetOf(form.offset);
  if (form.start.value !== "time") return "earliest";
  if (!form.time.value) throw new Error("Choose a time to start at.");
  return instantOf(form.time);
}

function endOf({ endOffset, endTime }) {
  if (!endOffset.disabled && endOffset.value) return offsetOf(endOffset);
  return !endTime.disabled && endTime.value ? instantOf(endTime) : null;
}

const EXAMPLES = [
  ['value.customer = "anna"', "Compare a field with =, !=, <, <=, > or >=."],
  ["value.items[*].price >= 100", "Test every element of an array, or one with [0]."],
  ['value.note contains "urgent"', "Find a text in a field, ignoring case."],
  ["headers.trace exists", "Require a field that is not null."],
  ['timestamp < "2026-02-02T10:30:00Z"', "Also test key, partition and offset."],
  ['not (key = "a" or key = "b")', "Combine conditions with and, or and not."],
];

function help() {
  return el("details.help", {}, el("summary", {}, "Filter syntax"), el("dl", {},
    EXAMPLES.map(([example, text]) => [el("dt.mono", {}, example), el("dd", {}, text)])));
}

/* Returns node (the form with extra buttons), read() for its values, isNewest(), clearRange()
 * and setPartitions(cnt). */
export function searchForm(query, buttons, submit) {
  const form = controls(query);
  const places = {
    offset: field("At offset", form.offset), time: field("At time", form.time),
    endOffset: field("Before offset", form.endOffset), endTime: field("Before time", form.endTime),
  };
  const shown = { offset: ["offset", "endOffset"], time: ["time", "endTime"],
    earliest: ["endTime"] };
  const zoneNote = el("p.hint", {}, `Times are in the time zone ${zone()}.`);
  const fit = () => {
    for (const [name, place] of Object.entries(places)) {
      place.hidden = !shown[form.start.value]?.includes(name);
      form[name].disabled = place.hidden;
    }
    zoneNote.hidden = places.endTime.hidden;
    // An offset requires a partition.
    form.partition.options[0].disabled = !places.offset.hidden;
    if (!places.offset.hidden && !form.partition.value && form.partition.length > 1)
      form.partition.value = "0";
  };
  form.start.onchange = fit;
  fit();
  const node = el("form.filters", {
    onsubmit: (event) => {
      event.preventDefault();
      submit();
    },
  }, field("Start at", form.start), Object.values(places), field("Partition", form.partition),
  field("Find", form.find), field("Search in", form.where),
  el("div.line", {}, field("Filter", form.filter),
    el("button.main", { type: "submit" }, "Show"), buttons), zoneNote, help());
  return {
    node,
    isNewest: () => form.start.value === "newest",
    /* Following has no range. */
    clearRange() {
      form.start.value = "newest";
      fit();
    },
    read: () => ({
      query: queryOf(form),
      position: positionOf(form),
      partition: form.partition.value === "" ? null : Number(form.partition.value),
      to: endOf(form),
      filter: form.filter.value.trim(),
      find: form.find.value,
      where: form.where.value,
    }),
    setPartitions(cnt) {
      if (form.partition.length === cnt + 1) return;
      const old = form.partition.value;
      form.partition.replaceChildren(option("", "All"),
        ...Array.from({ length: cnt }, (_, i) => option(i, i)));
      form.partition.value = Number(old) < cnt ? old : "";
      form.partition.options[0].disabled = !places.offset.hidden;
    },
  };
}
