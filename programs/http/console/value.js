// Displays a record's value: JSON as a collapsible tree, text as is, and binary data as hex. Long
// values are shown incrementally, because a value can be megabytes long.

import { el } from "./dom.js";
import { count, plural } from "./format.js";
import { children, isContainer, readable } from "./json.js";

const TEXT_MAX = 20000;
const STRING_MAX = 1000;
const CHILDREN_MAX = 100;
const HEX_ROWS = 64;
const ROW = 16;
const PREVIEW_MAX = 200, PREVIEW_BEFORE = 30;
// Control characters that mark a value as binary. \x1b is allowed because logs contain colors.
const BINARY = /[\0-\x08\x0b\x0e-\x1a\x1c-\x1f\x7f]/;
const UNSEEN = /[\0-\x08\x0b\x0c\x0e-\x1f\x7f]/g;
// Bidirectional controls, which would reorder the surrounding text.
const TURNS = /[\u200e\u200f\u202a-\u202e\u2066-\u2069]/g;

/* Fills a box with the nodes from give(from, to), and adds a button that shows more. */
function inParts(box, total, size, what, give) {
  let shown = 0;
  const more = el("button.quiet.small", { type: "button", onclick: () => add() });
  function add() {
    const end = Math.min(total, shown + size);
    more.before(...[give(shown, end)].flat());
    shown = end;
    size *= 10;
    more.textContent = `Show more (${count(total - shown)} ${what} left)`;
    more.hidden = shown === total;
  }
  box.append(more);
  add();
  return box;
}

function longText(text) {
  return inParts(el("pre.value", { dir: "auto", tabindex: 0 }), text.length, TEXT_MAX, "characters",
    (from, to) => document.createTextNode(text.slice(from, to)));
}

/* Shows a text. A long text is truncated, with a button for the rest. */
export function shortened(what, text) {
  const node = el(what, {}, text.slice(0, STRING_MAX));
  if (text.length <= STRING_MAX) return node;
  const more = el("button.quiet.small", {
    type: "button",
    onclick: () => { node.textContent = text; more.remove(); },
  }, `… ${count(text.length - STRING_MAX)} more characters`);
  return [node, more];
}

/* The value as text for searches and previews, or "" for binary data and tombstones. */
export function textOf(record) {
  if (record.value === null || record.value === "null") return "";
  return isContainer(record.value) ? readable(record.value) : JSON.parse(record.value);
}

// ---- Bytes ----

function hexRow(data, from) {
  const row = data.slice(from, from + ROW);
  const hex = Array.from(row, (c) => c.toString(16).padStart(2, "0")).join(" ");
  const letters = Array.from(row, (c) => (c > 31 && c < 127 ? String.fromCharCode(c) : "."));
  return `${from.toString(16).padStart(8, "0")}  ${hex.padEnd(ROW * 3)} ${letters.join("")}\n`;
}

function hex(data) {
  const box = el("pre.value.hex", { tabindex: 0 });
  return inParts(box, Math.ceil(data.length / ROW), HEX_ROWS, "rows",
    (from, to) => {
      let text = "";
      for (let row = from; row < to; row++) text += hexRow(data, row * ROW);
      return document.createTextNode(text);
    });
}

// ---- JSON ----

function quoted(text) {
  return JSON.stringify(text).replace(TURNS, (c) => `\\u${c.charCodeAt(0).toString(16)}`);
}

function scalar(written) {
  const kind = written[0] === '"' ? "string" : /^[-\d]/.test(written) ? "digits" : "word";
  // Decode escapes such as \u05e9 in strings. Numbers keep their exact digits.
  return shortened(`bdi.${kind}`, kind === "string" ? quoted(JSON.parse(written)) : written);
}

function label(name) {
  return name === null ? null : [el("bdi.name", {}, quoted(name)), ": "];
}

function sizeOf(text) {
  let cnt = 0;
  for (const _ of children(text)) cnt++;
  return plural(cnt, text[0] === "{" ? "field" : "element");
}

/* One named value in the tree. Its children are built when it is first expanded. */
function branch([name, text], isOpen) {
  if (!isContainer(text)) return el("div.leaf", {}, label(name), scalar(text));
  const fold = el("details", { open: isOpen },
    el("summary", {}, label(name), text[0] === "{" ? "{ … }" : "[ … ]", " ",
      el("span.faint", {}, sizeOf(text))));
  const fill = () => {
    if (!fold.open || fold.childElementCount > 1) return;
    const held = [...children(text)];
    fold.append(inParts(el("div.held"), held.length, CHILDREN_MAX, "more",
      (from, to) => held.slice(from, to).map((child) => branch(child, false))));
  };
  fold.ontoggle = fill;
  fill();
  return fold;
}

/** The value of a record from parseRecord(). */
export function valueView(record) {
  if (record.value64 !== null)
    return hex(Uint8Array.from(atob(record.value64), (c) => c.charCodeAt(0)));
  if (record.value === "null") return el("p.faint", {}, "No value: a tombstone.");
  if (!isContainer(record.value)) {
    const text = JSON.parse(record.value);
    return BINARY.test(text) ? hex(new TextEncoder().encode(text)) : longText(text);
  }
  const raw = el("div", { hidden: true });
  const tree = el("div.tree", {}, branch([null, record.value], true));
  const button = el("button.quiet.small", {
    type: "button",
    "aria-pressed": "false",
    onclick: () => {
      if (!raw.childElementCount) raw.append(longText(record.value));
      raw.hidden = !raw.hidden;
      tree.hidden = !raw.hidden;
      button.setAttribute("aria-pressed", String(!raw.hidden));
    },
  }, "Raw");
  return el("div.json", {}, tree, raw, button);
}

/* A one-line preview: the start of the value, or the part that matches the search. */
export function preview(record, find = "") {
  if (record.value64 !== null) return el("span.faint", {}, "binary data");
  if (record.value === "null") return el("span.faint", {}, "tombstone");
  const text = textOf(record), dir = isContainer(record.value) ? "ltr" : "auto";
  const part = (from, to) => text.slice(from, to).replace(UNSEEN, "·");
  if (!text) return el("span.faint", {}, "empty");
  const at = find ? text.toLowerCase().indexOf(find.toLowerCase()) : -1;
  if (at < 0) return el("bdi", { dir }, part(0, PREVIEW_MAX));
  const begin = at > PREVIEW_BEFORE * 2 ? at - PREVIEW_BEFORE : 0, end = at + find.length;
  return el("bdi", { dir }, begin ? "…" : "", part(begin, at),
    el("mark", {}, part(at, end)), part(end, end + PREVIEW_MAX));
}

/* Pass shortened as `show` to truncate a long key. */
export function keyView(record, show = (what, text) => el(what, {}, text)) {
  if (record.key === null && record.key64 !== null)
    return show("span.mono", `base64:${record.key64}`);
  if (!record.key) return el("span.faint", {}, record.key === null ? "–" : "empty");
  return show("bdi", record.key);
}
