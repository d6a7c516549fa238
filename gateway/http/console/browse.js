// The record browser: reads a topic from a position, searches by text or key, or follows it live.

import { el } from "./dom.js";
import { count, plural } from "./format.js";
import { recordRow } from "./record.js";
import { matcher, search } from "./search.js";
import { searchForm } from "./searchform.js";

const PAGE = 50;
const ROWS_MAX = 500;
/* How many of the newest records a search scans at first. Each further step scans ten times as
 * many. */
const SEARCH_BACK = 10000;

/* The record table. replace() reuses existing rows, so they stay expanded or collapsed. */
function listing(topic) {
  const body = el("tbody");
  let known = new Map();
  const rowsOf = (records, find) => records.flatMap((record) => recordRow(record, { find }));
  return {
    node: el("div.scroll", { tabindex: 0, role: "region", "aria-label": "Records" },
      el("table.records", {}, el("caption.unseen", {}, `Records of ${topic}`),
        el("thead", {}, el("tr", {}, ["Record", "Time", "Key", "Value"].map((name) =>
          el("th", { scope: "col" }, name)))), body)),
    clear() {
      known = new Map();
      body.replaceChildren();
    },
    append: (records, find) => body.append(...rowsOf(records, find)),
    prepend(records, find) {
      body.prepend(...rowsOf(records, find));
      while (body.childElementCount > 2 * ROWS_MAX) body.lastChild.remove();
    },
    replace(records, find) {
      known = new Map(records.map((record) => {
        const id = `${record.partition}:${record.offset}`;
        return [id, known.get(id) ?? recordRow(record, { find })];
      }));
      body.replaceChildren(...[...known.values()].flat());
    },
  };
}

function summary({ found, seen }, find, isNewest) {
  return plural(found, "record") + (find ? ` found in ${count(seen)} scanned` : "")
    + (isNewest && found > ROWS_MAX ? `; showing the newest ${ROWS_MAX}` : "");
}

// ---- Display modes. view comes from browser(), and what is the query ----

/* Shows the newest records first. back is the number of records to scan. */
async function showNewest(view, what, back) {
  let newest = [], news;
  for await (news of search(view.topic, { ...what, from: `-${back}`, max: Infinity })) {
    newest = newest.concat(news.records).slice(-ROWS_MAX);
    view.setStatus(`${summary(news, what.find, true)} …`);
  }
  view.list.replace(newest.reverse(), what.find);
  view.setStatus(summary(news, what.find, true));
  if (back >= news.total || newest.length === ROWS_MAX) return;
  view.offerMore(what.find ? "Search further back" : "Show more", (signal) =>
    showNewest(view, { ...what, signal }, back * (what.find ? 10 : 2)));
}

/* Shows records from a position. after is where the previous page ended. */
async function showFrom(view, what, after) {
  let news;
  for await (news of search(view.topic, { ...what, from: what.position, after, max: PAGE })) {
    view.list.append(news.records, what.find);
    view.setStatus(summary(news, what.find, false));
  }
  if (news.found >= PAGE)
    view.offerMore("Show more", (signal) => showFrom(view, { ...what, signal }, news.after));
}

/* Shows the newest records and adds new ones as they arrive. */
async function showLive(view, what) {
  view.list.clear();
  for await (const news of search(view.topic, { ...what, from: `-${PAGE}`, isLive: true })) {
    view.list.prepend(news.records.reverse(), what.find);
    view.setStatus(`${summary(news, what.find, true)}; live`);
  }
}

function showNew(view, what) {
  view.list.clear();
  return what.position === null ? showNewest(view, what, what.find ? SEARCH_BACK : PAGE)
    : showFrom(view, what, null);
}

/* Returns node (the form and the records), again() to reload, and setPartitions(cnt). */
export function browser(topic, page) {
  const status = el("p.hint", { role: "status" });
  const more = el("button", { type: "button", hidden: true });
  const live = el("button", { type: "button", "aria-pressed": "false" }, "Follow live");
  let stop = new AbortController();
  const view = {
    topic,
    list: listing(topic),
    setStatus: (text) => { status.textContent = text; },
    offerMore(text, how) {
      more.hidden = false;
      more.textContent = text;
      more.onclick = () => run(how);
    },
  };

  /* Cancels the read in flight and starts how(), which receives an abort signal. */
  async function run(how) {
    stop.abort();
    stop = new AbortController();
    const { signal } = stop;
    more.hidden = true;
    live.setAttribute("aria-pressed", "false");
    view.setStatus("Reading …");
    try {
      await how(signal);
    } catch (error) {
      if (signal.aborted) return;
      view.setStatus(error.message);
      live.setAttribute("aria-pressed", "false");
    }
  }
  const asked = (signal) => {
    const what = form.read();
    return { ...what, signal, isWanted: matcher(what.find, what.where) };
  };
  const again = () => run(async (signal) => showNew(view, asked(signal)));
  const form = searchForm(page.query, live, again);

  live.onclick = () => {
    if (live.getAttribute("aria-pressed") === "false") {
      run(async (signal) => showLive(view, asked(signal)));
      live.setAttribute("aria-pressed", "true");
    } else {
      stop.abort();
      live.setAttribute("aria-pressed", "false");
      view.setStatus(`Stopped. ${status.textContent.split(";")[0]}`);
    }
  };
  page.signal.addEventListener("abort", () => stop.abort());
  again();
  return {
    node: el("div", {}, form.node, status, view.list.node, more),
    again,
    setPartitions: form.setPartitions,
  };
}
