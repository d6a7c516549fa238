// The tab bar of a page.

import { el } from "./dom.js";

/* names maps each tab to its label. The first tab is the default. */
export function tabs(link, shown, names) {
  return el("nav.tabs", { "aria-label": "Sections" }, Object.entries(names).map(([part, text], i) =>
    el("a", { href: i ? `${link}/${part}` : link, "aria-current": part === shown ? "page" : null },
      text)));
}
