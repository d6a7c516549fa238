// Compares two texts line by line and displays the differences.

import { el } from "./dom.js";
import { plural } from "./format.js";

const CONTEXT = 4;
/* The table of the comparison has one cell for each pair of lines. Beyond this size, the lines
 * between the first and the last difference are shown as replaced. */
const CELLS_MAX = 4e6;

/* Finds a longest common subsequence. Returns [mark, line] pairs with the marks " ", "-", "+". */
function compare(a, b) {
  const width = b.length + 1, lines = [];
  if (a.length * b.length > CELLS_MAX)
    return [...a.map((line) => ["-", line]), ...b.map((line) => ["+", line])];
  const common = new Uint16Array((a.length + 1) * width);
  for (let i = a.length - 1; i >= 0; i--)
    for (let j = b.length - 1; j >= 0; j--)
      common[i * width + j] = isSame(a[i], b[j]) ? common[(i + 1) * width + j + 1] + 1
        : Math.max(common[(i + 1) * width + j], common[i * width + j + 1]);
  for (let i = 0, j = 0; i < a.length || j < b.length; ) {
    if (i < a.length && j < b.length && isSame(a[i], b[j])) {
      lines.push([" ", b[j++]]);
      i++;
    } else if (j === b.length
      || (i < a.length && common[(i + 1) * width + j] >= common[i * width + j + 1])) {
      lines.push(["-", a[i++]]);
    } else {
      lines.push(["+", b[j++]]);
    }
  }
  return lines;
}

/* Appending to a JSON list adds a comma to the previous line, which does not change that line. */
function isSame(a, b) {
  const [short, long] = a.length < b.length ? [a, b] : [b, a];
  return a === b || (long.length === short.length + 1 && long.endsWith(",")
    && long.startsWith(short));
}

function diff(a, b) {
  const shorter = Math.min(a.length, b.length), same = (line) => [" ", line];
  let head = 0, tail = 0;
  while (head < shorter && isSame(a[head], b[head])) head++;
  while (head + tail < shorter && isSame(a.at(-1 - tail), b.at(-1 - tail))) tail++;
  return [...b.slice(0, head).map(same),
    ...compare(a.slice(head, a.length - tail), b.slice(head, b.length - tail)),
    ...b.slice(b.length - tail).map(same)];
}

/* Shows the changed lines with some context. a and b are arrays of lines. */
export function diffView(a, b) {
  const lines = diff(a, b), box = el("pre.value.diff", { tabindex: 0 });
  if (lines.every(([mark]) => mark === " ")) return el("p.empty", {}, "No differences.");
  let skipped = 0;
  const flush = () => {
    if (skipped) box.append(el("span.faint", {}, `  … ${plural(skipped, "unchanged line")}`));
    skipped = 0;
  };
  lines.forEach(([mark, line], i) => {
    if (lines.slice(Math.max(0, i - CONTEXT), i + CONTEXT + 1).every(([near]) => near === " ")) {
      skipped++;
      return;
    }
    flush();
    box.append(el({ "+": "ins", "-": "del" }[mark] ?? "span", {}, `${mark} ${line}`));
  });
  flush();
  return box;
}
