// JSON as it is written. JSON.parse() rounds numbers and sorts members whose names are digits; here
// a value is a piece of text, and what it holds is looked up when somebody wants to see it.

const BLANKS = /[ \t\r\n]*/y;
const SCALAR = /[^,\]}\s]*/y;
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

/** Where the value that begins at `at` ends. */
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

/** With letters in the place of \u05e9, for people and for searching. */
export function readable(text) {
  return text.replace(/\\u([\da-f]{4})/gi, (written, code) => {
    const letter = String.fromCharCode(parseInt(code, 16));
    return /[\p{L}\p{N}\p{P}\p{S}]/u.test(letter) && !/["\\]/.test(letter) ? letter : written;
  });
}

export function isContainer(text) {
  return text[0] === "{" || text[0] === "[";
}

/** What an object or array holds, each as [name, text]; names of an array are null. */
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
