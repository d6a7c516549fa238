// The record browser: reads a topic from a position, searches and filters it, or follows it live.

import { el } from "./dom.js";
import { exportResult } from "./export.js";
import { count, plural } from "./format.js";
import { recordRow } from "./record.js";
import { search } from "./search.js";
import { searchForm } from "./searchform.js";

const PAGE = 50;
const ROWS_MAX = 500;
/* How many of the newest records a search scans at first. Each further step scans ten times as
 * many. */
const SEARCH_BACK = 10000;

/* The record table. replace() reuses existing rows, so they stay expanded or collapsed. */
function listing(topic, summarize) {
  const body = el("tbody");
  let known = new Map(), shown = [];
  const rowOf = (record, find) => recordRow(record, { find, summarize });
  const rowsOf = (records, find) => records.flatMap((record) => rowOf(record, find));
  return {
    node: el("div.scroll", { tabindex: 0, role: "region", "aria-label": "Records" },
      el("table.records", {}, el("caption.unseen", {}, `Records of ${topic}`),
        el("thead", {}, el("tr", {}, ["Record", "Time", "Key", "Value"].map((name) =>
          el("th", { scope: "col" }, name)))), body)),
    shown: () => shown,
    clear() {
      shown = [];
      known = new Map();
      body.replaceChildren();
    },
    append(records, find) {
      shown = shown.concat(records);
      body.append(...rowsOf(records, find));
    },
    prepend(records, find) {
      shown = records.concat(shown).slice(0, ROWS_MAX);
      records = records.slice(0, ROWS_MAX);
      body.prepend(...rowsOf(records, find));
      while (body.childElementCount > 2 * ROWS_MAX) body.lastChild.remove();
    },
    replace(records, find) {
      shown = records;
      known = new Map(records.map((record) => {
        const id = `${record.partition}:${record.offset}`;
        return [id, known.get(id) ?? rowOf(record, find)];
      }));
      body.replaceChildren(...[...known.values()].flat());
    },
  };
}

function isSearch(what) {
  return Boolean(what.find || what.filter);
}

function summary({ found, seen, isIndexed }, what, isNewest) {
  const source = isIndexed ? "the key index" : `${count(seen)} scanned`;
  return plural(found, "record") + (isSearch(what) ? ` found in ${source}` : "")
    + (isNewest && found > ROWS_MAX ? `; showing the newest ${ROWS_MAX}` : "");
}

// ---- Display modes. view comes from browser(), and what is the query ----

/* Shows the newest records first. back is the number of records to scan. To continue a search that
 * was stopped, news is its last report and newest has its matches. */
async function showNewest(view, what, back, news = undefined, newest = []) {
  view.resume = (signal) => showNewest(view, { ...what, signal }, back, news, newest);
  for await (news of search(view.topic, { ...what, from: `-${back}` }, news)) {
    view.offerScan(news.isIndexed);
    newest = newest.concat(news.records).slice(-ROWS_MAX);
    if (isSearch(what) && news.records.length) view.list.replace(newest.toReversed(), what.find);
    view.setStatus(`${summary(news, what, true)} …`,
      news.seen / Math.min(back, view.total(what.partition)));
  }
  view.list.replace(newest.toReversed(), what.find);
  view.setStatus(summary(news, what, true));
  // A compacted range has fewer records than offsets.
  const isAll = news.seen < back && (news.isIndexed || back >= view.total(what.partition));
  if (isAll || newest.length === ROWS_MAX) return;
  view.offerMore(isSearch(what) ? "Search further back" : "Show more", (signal) =>
    showNewest(view, { ...what, signal }, back * (isSearch(what) ? 10 : 2)));
}

/* Shows records from a position. news is the last report of the previous page. */
async function showFrom(view, what, news = undefined) {
  const isWhole = what.position === "earliest" && !what.to;
  view.resume = (signal) => showFrom(view, { ...what, signal }, news);
  for await (news of search(view.topic, { ...what, from: what.position, max: PAGE }, news)) {
    view.offerScan(news.isIndexed);
    view.list.append(news.records, what.find);
    view.setStatus(`${summary(news, what, false)} …`,
      isWhole ? news.seen / view.total(what.partition) : NaN);
  }
  view.setStatus(summary(news, what, false));
  if (!news.isEnd) view.offerMore("Show more", view.resume);
}

/* Shows the newest records and adds new ones as they arrive. */
async function showLive(view, what) {
  view.list.clear();
  for await (const news of search(view.topic, { ...what, from: `-${PAGE}`, isLive: true })) {
    view.offerScan(news.isIndexed);
    view.list.prepend(news.records.reverse(), what.find);
    view.setStatus(`${summary(news, what, true)}; live`);
  }
}

function showNew(view, what) {
  view.list.clear();
  return what.position === null ? showNewest(view, what, isSearch(what) ? SEARCH_BACK : PAGE)
    : showFrom(view, what);
}

/* The state that the display modes share. run(how) cancels the read in flight and starts how(),
 * which receives an abort signal. A mode that can be continued sets resume to such a function.
 * scan() repeats the search without the key index. */
function viewOf(topic, live, summarize, scan) {
  const status = el("p.hint", { role: "status" });
  const bar = el("progress", { "aria-label": "Progress of the search" });
  const running = el("div.running", { hidden: true }, bar,
    el("button.small", { type: "button", onclick: () => view.stop() }, "Stop"));
  const more = el("button.further", { type: "button", hidden: true });
  const indexNote = el("p.hint", { hidden: true },
    "The key index finds only plain keys, not keys that are encoded with a schema. ",
    el("button.small", { type: "button", onclick: scan }, "Scan instead"));
  const list = listing(topic, summarize);
  let reading = new AbortController();
  const idle = () => {
    running.hidden = true;
    live.setAttribute("aria-pressed", "false");
  };
  const view = {
    topic,
    list,
    nodes: [el("div.status", {}, status, running), indexNote, list.node, more],
    partitions: [],
    resume: null,
    total: (partition) => view.partitions.filter((p) => (partition ?? p.partition) === p.partition)
      .reduce((sum, p) => sum + p.end - p.start, 0),
    /* share is the part of the search that is done, if that is known. */
    setStatus(text, share = NaN) {
      status.className = "hint";
      status.textContent = text;
      if (Number.isFinite(share)) bar.value = share;
      else bar.removeAttribute("value");
    },
    offerMore(text, how) {
      Object.assign(more, { hidden: false, textContent: text, onclick: () => view.run(how) });
    },
    offerScan(isIndexed) {
      indexNote.hidden = !isIndexed;
    },
    stop() {
      reading.abort();
      idle();
      view.setStatus(`Stopped. ${status.textContent.replace(/; live$| …$/, "")}`);
      if (view.resume) view.offerMore("Continue", view.resume);
    },
    async run(how, isLive = false) {
      reading.abort();
      reading = new AbortController();
      const { signal } = reading;
      more.hidden = true;
      indexNote.hidden = true;
      running.hidden = isLive;
      view.resume = null;
      live.setAttribute("aria-pressed", String(isLive));
      view.setStatus("Reading …");
      try {
        await how(signal);
      } catch (error) {
        if (signal.aborted) return;
        view.setStatus(error.message);
        status.className = "hint bad";
        if (view.resume && !(error.status < 500)) view.offerMore("Continue", view.resume);
      }
      if (!signal.aborted) idle();
    },
  };
  return view;
}

/* Returns node (the form and the records), again() to reload, and setPartitions(partitions).
 * example replaces the placeholder of the filter, and summarize is as for recordRow(). */
export function browser(topic, page, { example, summarize } = {}) {
  const live = el("button", { type: "button", "aria-pressed": "false" }, "Follow live");
  const view = viewOf(topic, live, summarize, () => {
    const isLive = live.getAttribute("aria-pressed") === "true";
    show(isLive ? showLive : showNew, isLive, true);
  });
  let what = null;
  const show = (how, isLive, isScan = false) => view.run(async (signal) => {
    what = { ...form.read(), isScan };
    await how(view, { ...what, signal });
  }, isLive);
  const again = () => show(showNew, false);
  const save = el("button", { type: "button",
    onclick: () => what && exportResult(topic, what, view.list.shown()) }, "Export");
  const form = searchForm(page.query, [live, save], again);

  if (example) form.node.querySelector("input.mono").placeholder = example;
  live.onclick = () => {
    if (live.getAttribute("aria-pressed") === "true") view.stop();
    else show(showLive, true);
  };
  page.signal.addEventListener("abort", view.stop);
  again();
  return {
    node: el("div", {}, form.node, view.nodes),
    again,
    setPartitions(partitions) {
      view.partitions = partitions;
      form.setPartitions(partitions.length);
    },
  };
}
