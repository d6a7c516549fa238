// Links to the parts of one thing.

import { el } from "./dom.js";

/** names: { part: text }; the first part is what the link without one shows. */
export function tabs(link, shown, names) {
  return el("nav.tabs", { "aria-label": "Sections" }, Object.entries(names).map(([part, text], i) =>
    el("a", { href: i ? `${link}/${part}` : link, "aria-current": part === shown ? "page" : null },
      text)));
}
