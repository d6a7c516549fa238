// The record browser: reads a topic from a position, searches and filters it, or follows it live.

import { el, say } from "./dom.js";
import { exportResult } from "./export.js";
import { count, plural } from "./format.js";
import { recordRow } from "./record.js";
import { limitLiveTabs, LIVE_TABS_MAX } from "./records.js";
import { search } from "./search.js";
import { remember, searchForm } from "./searchform.js";

const PAGE = 50;
const ROWS_MAX = 500;
/* The most rows that a link from a position restores. */
const LINK_ROWS_MAX = 10000;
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

function summary({ found, seen, isIndexed, isLost }, what, isNewest) {
  const source = isIndexed ? " in the key index" : seen >= 0 ? ` in ${count(seen)} scanned` : "";
  return plural(found, "record") + (isSearch(what) ? ` found${source}` : "")
    + (isNewest && found > ROWS_MAX ? `; showing the newest ${ROWS_MAX}` : "")
    + (isLost ? "; some records of the range have been deleted" : "");
}

// ---- Display modes. view comes from browser(), and what is the query ----

/* Shows the newest records first. back is the number of records to scan. To continue a search that
 * was stopped, news is its last report and newest has its matches. */
async function showNewest(view, what, back, news = null, newest = []) {
  const max = isSearch(what) ? ROWS_MAX : what.rowCnt;
  // The link to a topic's first page always shows its newest records.
  const remember = (range) => view.remember(what,
    isSearch(what) ? { back } : { rows: max > PAGE && max }, max > PAGE && range);
  remember(news?.range ?? (!what.isExtended && what.range));
  view.back = back;
  view.resume = (signal) => showNewest(view, { ...what, signal }, back, news, newest);
  for await (news of search(view.topic, { ...what, from: `-${back}` }, news)) {
    if (view.takeRange(news)) remember(news.range);
    newest = newest.concat(news.records).slice(-max);
    if (isSearch(what) && news.records.length) view.list.replace(newest.toReversed(), what.find);
    view.setStatus(`${summary(news, what, true)} …`, news.seen / news.range?.offsets);
  }
  const isAll = !news.range.hasOlder || (news.isIndexed && news.seen < back);
  const further = { ...what, range: news.range, isExtended: true };
  // A compacted range has fewer records than offsets.
  if (!isAll && !isSearch(what) && newest.length < max && !news.isLost)
    return showNewest(view, further, back * 8);
  view.list.replace(newest.toReversed(), what.find);
  view.setStatus(summary(isSearch(what) ? news : { ...news, found: newest.length }, what, true));
  if (newest.length === ROWS_MAX || (isAll && news.found <= max)) return undefined;
  const rowCnt = Math.min(2 * max, ROWS_MAX);
  return view.offerMore(isSearch(what) ? "Search further back" : "Show more", (signal) =>
    showNewest(view, { ...further, rowCnt, signal }, isSearch(what) ? back * 10 : back * 2));
}

/* Shows the first what.rowCnt matches from a position. news is the last report so far. */
async function showFrom(view, what, news = null) {
  const remember = (range) =>
    view.remember(what, { rows: what.rowCnt > PAGE && what.rowCnt }, range);
  const resume = (rowCnt) => (signal) => showFrom(view, { ...what, rowCnt, signal }, news);
  remember(news?.range ?? what.range);
  view.resume = resume(what.rowCnt);
  for await (news of search(view.topic, { ...what, from: what.position, max: what.rowCnt }, news)) {
    if (view.takeRange(news)) remember(news.range);
    view.list.append(news.records, what.find);
    view.setStatus(`${summary(news, what, false)} …`, news.seen / news.range?.offsets);
  }
  view.setStatus(summary(news, what, false));
  if (!news.isEnd) view.offerMore("Show more", resume(what.rowCnt + PAGE));
}

/* Shows the newest records and adds new ones as they arrive. It starts as far back as the previous
 * search, and so keeps those results. */
async function showLive(view, what) {
  const back = what.back || (isSearch(what) ? SEARCH_BACK : PAGE);
  view.remember(what, { live: 1, back: what.back });
  view.list.clear();
  limitLiveTabs(what.signal, () => {
    view.remember(what, { back: what.back });
    view.stop(`Stopped, because ${LIVE_TABS_MAX} other tabs are following live.`);
  });
  for await (const news of search(view.topic,
    { ...what, range: null, from: `-${back}`, isLive: true })) {
    view.takeRange(news);
    view.list.prepend(news.records.reverse(), what.find);
    view.setStatus(`${summary(news, what, true)}; live`);
  }
}

function showNew(view, what) {
  view.list.clear();
  return what.position !== null ? showFrom(view, what)
    : showNewest(view, what, isSearch(what) ? what.back || SEARCH_BACK : what.rowCnt);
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
    // The button has stayed until now, so that it keeps the focus if it is offered again.
    if (more.ariaDisabled === "true" && document.activeElement === more) list.node.focus();
    more.hidden ||= more.ariaDisabled === "true";
    live.setAttribute("aria-pressed", "false");
  };
  const view = {
    topic,
    list,
    nodes: [el("div.status", {}, status, running), indexNote, list.node, more],
    resume: null,
    back: 0, // the depth of the last scan of the newest records
    range: null, // the offsets of the current search
    hasMissedTopic: false,
    remember: (what, rest, range) => remember(what, { scan: what.isScan && 1, ...rest, ...range
      && { first: range.first, end: range.end, older: range.hasOlder && 1,
        indexed: range.isIndexed && 1 } }),
    /* Returns whether the report has another range. */
    takeRange({ range, isIndexed }) {
      const isNew = range !== view.range;
      view.range = range;
      indexNote.hidden = !isIndexed;
      return isNew && Boolean(range);
    },
    /* share is the part of the search that is done, if that is known. */
    setStatus(text, share = NaN) {
      status.className = "hint";
      status.textContent = text;
      if (Number.isFinite(share)) bar.value = share;
      else bar.removeAttribute("value");
    },
    offerMore(text, how) {
      Object.assign(more, { hidden: false, ariaDisabled: null, textContent: text,
        onclick: () => more.ariaDisabled === "true" || view.run(how) });
    },
    stop(text = "Stopped.") {
      reading.abort();
      idle();
      const reached = status.textContent.replace(/; live$|(^Reading)? …$/, "");
      view.setStatus(`${text} ${reached}`.trim());
      if (view.resume) view.offerMore("Continue", view.resume);
    },
    async run(how, isLive = false) {
      reading.abort();
      reading = new AbortController();
      const { signal } = reading;
      more.ariaDisabled = "true";
      more.hidden = document.activeElement !== more;
      indexNote.hidden = true;
      running.hidden = isLive;
      [view.resume, view.hasMissedTopic] = [null, false];
      live.setAttribute("aria-pressed", String(isLive));
      view.setStatus("Reading …");
      try {
        await how(signal);
      } catch (error) {
        if (signal.aborted) return;
        view.setStatus(error.message);
        status.className = "hint bad";
        view.hasMissedTopic = Boolean(error.isTopicMissing);
        if (view.resume && !(error.status < 500)) view.offerMore("Continue", view.resume);
      }
      if (signal.aborted) return;
      reading.abort();
      idle();
    },
  };
  return view;
}

/* A positive integer from the URL, or 0. */
function numberIn(query, name, max) {
  return Math.min(Math.max(Math.floor(Number(query.get(name))) || 0, 0), max);
}

function rangeIn(query) {
  return query.has("first") && query.has("end") ? { first: query.get("first"),
    end: query.get("end"), hasOlder: query.has("older"), isIndexed: query.has("indexed") } : null;
}

/* Returns node (the form and the records), reload(), onPublished(), setPartitions(partitions) and
 * hasMissedTopic(), which says that the last read has found no topic.
 * example replaces the placeholder of the filter, and summarize is as for recordRow(). */
export function browser(topic, page, { example, summarize } = {}) {
  const live = el("button", { type: "button", "aria-pressed": "false" }, "Follow live");
  const isLive = () => live.getAttribute("aria-pressed") === "true";
  const view = viewOf(topic, live, summarize, () => show(isLive(), { ...depth(), isScan: true }));
  const linkNote = el("p.hint", { hidden: true },
    "This link has the records from the time of its search. Click Show to include newer ones.");
  let what = null;
  const isShown = (other) => JSON.stringify(other.query) === JSON.stringify(what?.query);
  const depth = () => ({ back: what && isSearch(what) ? view.back : 0, isScan: what?.isScan });
  const show = (isFollowed, more = {}) => view.run(async (signal) => {
    if (isFollowed) form.clearRange();
    what = { ...form.read(), rowCnt: PAGE, ...more };
    [view.back, view.range] = [what.back ?? 0, what.range ?? null];
    linkNote.hidden = !what.range;
    await (isFollowed ? showLive : showNew)(view, { ...what, signal });
  }, isFollowed);
  const save = () => {
    try {
      const wanted = form.read(), wasShown = isShown(wanted);
      if (!wasShown) show(false);
      exportResult(topic, what, wasShown ? view.list.shown() : null, () => view.range);
    } catch (error) {
      say(error.message, true);
    }
  };
  const form = searchForm(page.query,
    [live, el("button", { type: "button", onclick: save }, "Export")], () => show(false));

  if (example) form.node.querySelector("input.mono").placeholder = example;
  live.onclick = () => {
    if (!isLive()) return show(true, depth());
    view.remember(what, { back: what.back });
    return view.stop();
  };
  page.signal.addEventListener("abort", () => view.stop());
  show(page.query.has("live"), { isScan: page.query.has("scan"), range: rangeIn(page.query),
    back: numberIn(page.query, "back", Number.MAX_SAFE_INTEGER),
    rowCnt: numberIn(page.query, "rows", form.isNewest() ? ROWS_MAX : LINK_ROWS_MAX) || PAGE });
  return {
    node: el("div", {}, form.node, linkNote, view.nodes),
    reload: () => show(isLive()),
    onPublished: () => isLive() || show(false, depth()),
    hasMissedTopic: () => view.hasMissedTopic,
    setPartitions: (partitions) => form.setPartitions(partitions.length),
  };
}
