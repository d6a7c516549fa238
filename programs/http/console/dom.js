// Creates elements and updates pages in place. A page is rebuilt and only the differences are
// applied, which preserves focus, selection and scroll position. Text is never parsed as HTML.

const SVG = "http://www.w3.org/2000/svg";
const SVG_NAMES = new Set(["svg", "path", "line", "title"]);

/* Creates an element. `what` is a tag and classes, such as "button.quiet.small". A function
 * attribute is an event handler (onclick). An attribute that is false, null or undefined is
 * omitted. Children are nodes, strings or arrays. */
export function el(what, attributes = {}, ...children) {
  const [name, ...classes] = what.split(".");
  const node = SVG_NAMES.has(name)
    ? document.createElementNS(SVG, name)
    : document.createElement(name);
  if (classes.length) node.setAttribute("class", classes.join(" "));
  for (const [key, value] of Object.entries(attributes ?? {})) {
    if (typeof value === "function") node[key] = value;
    else if (value !== false && value != null) node.setAttribute(key, value === true ? "" : value);
  }
  node.append(...children.flat(Infinity).filter((child) => child != null && child !== false));
  return node;
}

/* Returns a placeholder for a node that must survive rebuilds, such as a form or a chart. */
export function stay(node) {
  const mark = document.createComment("");
  mark.real = node;
  node.stays = true;
  return mark;
}

/* Replaces the placeholders in a node before it is inserted into the page. */
function settled(node) {
  if (node.real) return node.real;
  const walk = document.createTreeWalker(node, NodeFilter.SHOW_COMMENT);
  const marks = [];
  while (walk.nextNode()) marks.push(walk.currentNode);
  for (const mark of marks) mark.replaceWith(mark.real);
  return node;
}

const HANDLERS = ["onclick", "onsubmit", "oninput", "onchange", "ontoggle", "onkeydown"];

function isSame(old, wanted) {
  return old.nodeName === wanted.nodeName && old.id === wanted.id && !old.stays && !wanted.stays;
}

function change(old, wanted) {
  if (old.nodeType === Node.TEXT_NODE) {
    if (old.data !== wanted.data) old.data = wanted.data;
    return;
  }
  for (const { name } of [...old.attributes])
    // Keep an element expanded or focusable.
    if (!wanted.hasAttribute(name) && name !== "open" && name !== "tabindex")
      old.removeAttribute(name);
  for (const { name, value } of wanted.attributes)
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  for (const name of HANDLERS) if (old[name] !== wanted[name]) old[name] = wanted[name];
  update(old, ...wanted.childNodes);
}

/* Updates the children of parent to match these nodes and strings. */
export function update(parent, ...children) {
  const wanted = children.flat(Infinity).filter((child) => child != null && child !== false)
    .map((child) => (child instanceof Node ? child : document.createTextNode(child)));
  wanted.forEach((node, i) => {
    const old = parent.childNodes[i];
    if (old && (old === node || old === node.real)) return;
    if (old && !node.real && isSame(old, node)) change(old, node);
    else if (old) old.replaceWith(settled(node));
    else parent.append(settled(node));
  });
  while (parent.childNodes.length > wanted.length) parent.lastChild.remove();
}

/* Isolates user-supplied text, so that its writing direction does not reorder the surrounding
 * text. */
export function user(text) {
  return el("bdi", {}, text);
}

/* Shows a notification, which screen readers also announce, and returns its element. An error stays
 * until it is closed. */
export function say(text, isBad = false) {
  const box = document.getElementById("said");
  const note = el(isBad ? "p.bad" : "p", {}, text,
    el("button.quiet", { type: "button", "aria-label": "Close this message",
      onclick: () => note.remove() }, "×"));
  box.replaceChildren(note);
  if (!isBad) setTimeout(() => note.remove(), 6000);
  return note;
}

/* A table. A column is a string or { text, isNumber }. On a phone, each row becomes a card in which
 * the cells show their column's name. */
export function table(caption, columns, rows, whenEmpty = "Nothing to show.") {
  if (!rows.length) return el("p.empty", {}, whenEmpty);
  for (const row of rows.flat().map((node) => node.real ?? node))
    if (row.childElementCount === columns.length)
      columns.forEach((column, i) => { row.children[i].dataset.label = column.text ?? column; });
  return el("div.scroll", { tabindex: 0, role: "region", "aria-label": caption },
    el("table", {},
      el("caption.unseen", {}, caption),
      el("thead", {}, el("tr", {}, columns.map((column) => el(
        column.isNumber ? "th.number" : "th", { scope: "col" }, column.text ?? column)))),
      el("tbody", {}, rows)));
}
