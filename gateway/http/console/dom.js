// Elements, and how a page changes in place: what it should look like is built anew, and only what
// differs is touched, so that focus, selection and scrolling stay. Text is always text, never HTML.

const SVG = "http://www.w3.org/2000/svg";
const SVG_NAMES = new Set(["svg", "path", "line", "title"]);

/** An element. what: "button" or "button.quiet.small". Attributes that are functions are handlers
 * (onclick), and false, null or undefined leaves one out. Children are nodes, texts, or lists. */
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

/** Stands in a page that is built anew for a node that stays as it is: a form, a chart. */
export function stay(node) {
  const mark = document.createComment("");
  mark.real = node;
  node.stays = true;
  return mark;
}

/** A node as it goes into the page: what stays takes its places in it. */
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
    // What somebody unfolded, or is at, stays so.
    if (!wanted.hasAttribute(name) && name !== "open" && name !== "tabindex")
      old.removeAttribute(name);
  for (const { name, value } of wanted.attributes)
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  for (const name of HANDLERS) if (old[name] !== wanted[name]) old[name] = wanted[name];
  update(old, ...wanted.childNodes);
}

/** Makes these nodes and texts the children of parent. */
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

/** Names, keys and values of users: their direction is their own, and they stay in their place. */
export function user(text) {
  return el("bdi", {}, text);
}

/** Tells people who do not see the page, too. Gives the note, which stays where it is bad. */
export function say(text, isBad = false) {
  const box = document.getElementById("said");
  const note = el(isBad ? "p.bad" : "p", {}, text,
    el("button.quiet", { type: "button", "aria-label": "Close this message",
      onclick: () => note.remove() }, "×"));
  box.replaceChildren(note);
  if (!isBad) setTimeout(() => note.remove(), 6000);
  return note;
}

/** A table that scrolls within itself where the screen is narrow. Columns: texts, or
 * { text, isNumber }. */
export function table(caption, columns, rows, whenEmpty = "Nothing to show.") {
  if (!rows.length) return el("p.empty", {}, whenEmpty);
  return el("div.scroll", { tabindex: 0, role: "region", "aria-label": caption },
    el("table", {},
      el("caption.unseen", {}, caption),
      el("thead", {}, el("tr", {}, columns.map((column) => el(
        column.isNumber ? "th.number" : "th", { scope: "col" }, column.text ?? column)))),
      el("tbody", {}, rows)));
}
