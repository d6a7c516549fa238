// Navigates JSON source text without converting it. JSON.parse() would round large numbers and
// reorder fields with numeric names. Here a value is a substring that is parsed on demand.

const BLANKS = /[ \t\r\n]*/y;
const SCALAR = /[^,\]}\s]*/y;
const LINE_MAX = 80;
const MARKS = /["{}[\]]/g;

function match(pattern, text, at) {
  pattern.lastIndex = at;
  pattern.test(text);
  return pattern.lastIndex;
}

function endOfString(text, at) {
  for (let end = at; ;) {
    end = text.indexOf('"', end + 1);
    if (end < 0) return text.length;
    let slashes = 0;
    while (text[end - 1 - slashes] === "\\") slashes++;
    if (slashes % 2 === 0) return end + 1;
  }
}

/* Returns the end of the value that starts at `at`. */
function endOf(text, at) {
  if (text[at] === '"') return endOfString(text, at);
  if (text[at] !== "{" && text[at] !== "[") return match(SCALAR, text, at);
  let depth = 0;
  for (let pos = at; ;) {
    MARKS.lastIndex = pos;
    const found = MARKS.exec(text);
    if (!found) return text.length;
    pos = found.index + 1;
    if (found[0] === '"') pos = endOfString(text, found.index);
    else depth += found[0] === "{" || found[0] === "[" ? 1 : -1;
    if (!depth) return pos;
  }
}

/* Decodes printable escapes such as \u05e9, for display and search. */
export function readable(text) {
  // An escaped backslash is matched too, so that a "u" after it does not start an escape.
  return text.replace(/\\(?:\\|u([\da-fA-F]{4}))/g, (written, code) => {
    if (!code) return written;
    const letter = String.fromCharCode(parseInt(code, 16));
    return /[\p{L}\p{N}\p{P}\p{S}]/u.test(letter) && !/["\\]/.test(letter) ? letter : written;
  });
}

export function isContainer(text) {
  return text[0] === "{" || text[0] === "[";
}

/* Yields [name, text] for each child of an object or array. In an array the names are null. */
export function* children(text) {
  const isObject = text[0] === "{";
  for (let at = match(BLANKS, text, 1); at < text.length - 1; ) {
    let name = null;
    if (isObject) {
      const end = endOfString(text, at);
      name = JSON.parse(text.slice(at, end));
      at = match(BLANKS, text, match(BLANKS, text, end) + 1);
    }
    const end = endOf(text, at);
    yield [name, text.slice(at, end)];
    at = match(BLANKS, text, match(BLANKS, text, end) + 1);
  }
}

/* Formats a value as indented lines. A short object or array stays on one line unless it contains
 * objects. */
export function indented(text, indent = "", name = null, lines = []) {
  const label = (of) => (of === null ? "" : `${JSON.stringify(of)}: `);
  const [open, close] = [text[0], text.at(-1)], start = indent + label(name);
  const held = isContainer(text) ? [...children(text)] : null;
  const isFlat = (value) => !isContainer(value)
    || (value[0] === "[" && [...children(value)].every(([, one]) => !isContainer(one)));
  const inline = (value) => (!isContainer(value) ? value : value[0] + [...children(value)]
    .map(([of, one]) => label(of) + inline(one)).join(", ") + value.at(-1));
  if (!held?.length || (held.every(([, one]) => isFlat(one)) && inline(text).length <= LINE_MAX)) {
    lines.push(start + inline(text));
    return lines;
  }
  lines.push(start + open);
  held.forEach(([of, one], i) => {
    indented(one, `${indent}  `, of, lines);
    if (i < held.length - 1) lines[lines.length - 1] += ",";
  });
  lines.push(indent + close);
  return lines;
}
