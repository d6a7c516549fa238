// The console's entry point and router. The URL fragment selects the page, so the browser's history
// and bookmarks work.

import { access } from "./access.js";
import { allowPrompt, get, onThrottled, onTokenWanted } from "./api.js";
import { broker } from "./broker.js";
import { ignoreSecondClicks } from "./clicks.js";
import { closeDialogs, openDialog } from "./dialog.js";
import { el, say, update } from "./dom.js";
import { span } from "./format.js";
import { group } from "./group.js";
import { groups } from "./groups.js";
import { link } from "./link.js";
import { links } from "./links.js";
import { askForToken } from "./login.js";
import { overview } from "./overview.js";
import { startSampling } from "./samples.js";
import { schemas, subject } from "./schemas.js";
import { topic } from "./topic.js";
import { topics } from "./topics.js";
import { transactions } from "./transactions.js";
import { trash } from "./trash.js";

const PAGES = [
  [/^$/, overview, ""],
  [/^topics$/, topics, "topics"],
  [/^topics\/([^/]+)(?:\/(keys|partitions|consumers|settings))?$/, topic, "topics"],
  [/^groups$/, groups, "groups"],
  [/^groups\/([^/]+)(?:\/(letters))?$/, group, "groups"],
  [/^schemas$/, schemas, "schemas"],
  [/^schemas\/([^/]+)$/, subject, "schemas"],
  [/^transactions$/, transactions, "transactions"],
  [/^links$/, links, "links"],
  [/^links\/([^/]+)(?:\/(partitions|report|settings))?$/, link, "links"],
  [/^trash$/, trash, "trash"],
  [/^access(?:\/(users|acls|quotas|audit))?$/, access, "access"],
  [/^brokers\/(\d+)$/, broker, ""],
];
const REFRESH_MS = 5000;
const REFRESH_MAX_MS = 15000;
/* If a refresh takes longer than this, the page is marked as old. */
const SLOW_MS = 3000;

const main = document.querySelector("main");
let leave = new AbortController(), current = null;

/* Decodes a name in a URL. A hand-typed name may contain a literal '%'. */
function decoded(name) {
  try {
    return name && decodeURIComponent(name);
  } catch {
    return name;
  }
}

function pageOf(path) {
  for (const [pattern, show, section] of PAGES) {
    const found = pattern.exec(path);
    if (found) return { show, section, names: found.slice(1).map(decoded) };
  }
  const show = async () => () => el("h1", {}, "Page not found");
  return { show, section: null, names: [] };
}

function errorPage(error, page) {
  if (error.status === 401)
    return [el("h1", {}, "Not signed in"), el("p", {}, "This server requires a login."),
      el("button.main", { type: "button", onclick: () => {
        allowPrompt();
        page.refresh();
      } }, "Sign in")];
  if (error.status !== 403)
    return [el("h1", {}, "Cannot load this page"), el("p", {}, error.message)];
  return [el("h1", {}, "No access"),
    el("p", {}, "You do not have permission to see this page. Ask its owner or an administrator."),
    el("p.hint", {}, error.message)];
}

/* The banner that says how old the page is, for as long as it cannot be refreshed. */
function ageBanner(signal) {
  const banner = document.getElementById("old");
  let shownAt = null, askedAt = null, reason = null;
  const draw = () => {
    const isSlow = askedAt !== null && Date.now() - askedAt > SLOW_MS;
    banner.hidden = shownAt === null || !(reason || isSlow);
    if (banner.hidden) return;
    // Only the reason is announced, because the age changes every second.
    update(banner, el("strong", {}, "This page is ",
      span(Math.max(1, Math.round((Date.now() - shownAt) / 1000)) * 1000), " old."), " ",
    el("span", { role: "alert" }, reason ?? "Waiting for the server."));
  };
  const timer = setInterval(draw, 1000);
  signal.addEventListener("abort", () => {
    clearInterval(timer);
    banner.hidden = true;
  });
  return {
    onAsked() {
      askedAt = Date.now();
    },
    /* hasData is false if an error page is shown. */
    onShown(hasData) {
      [shownAt, askedAt, reason] = [hasData ? askedAt : null, null, null];
      draw();
    },
    onFailed(error) {
      reason = error.message;
      draw();
    },
  };
}

/* Renders the nodes that look() returns, and refreshes them until the user leaves the page. */
async function keepShown(look, page) {
  const banner = ageBanner(page.signal);
  let isThere = false, isDenied = false, unreachable = null;
  for (let isFirst = true; !page.signal.aborted && !isDenied; isFirst = false) {
    let nodes = null, failure = null;
    const begin = performance.now();
    banner.onAsked();
    // If this page loads slowly, the previous one must not stay on the screen.
    const waiting = isFirst && setTimeout(() => page.signal.aborted
      || update(main, el("h1", {}, "Waiting for the server …")), SLOW_MS);
    try {
      // Each failed request adds a line to the broker's errors, so wait for a quorum.
      if (unreachable && !(await get("cluster/controller", page.signal)).id) throw unreachable;
      nodes = await look();
    } catch (error) {
      failure = error;
    }
    unreachable = failure?.errno === "EHOSTUNREACH" ? failure : null;
    clearTimeout(waiting);
    if (page.signal.aborted) return;
    // Each denied request adds a line to the broker's errors, so do not repeat it.
    isDenied = failure?.status === 403;
    isThere = !failure || (isThere && ![401, 403, 404].includes(failure.status));
    if (failure && isThere) {
      banner.onFailed(failure);
    } else {
      update(main, nodes ?? errorPage(failure, page));
      banner.onShown(!failure);
    }
    if (isFirst) {
      main.inert = false;
      if (page.isOtherObject) scrollTo(0, 0);
      // Focus the heading, so that a screen reader announces the new page.
      const heading = main.querySelector("h1");
      heading.setAttribute("tabindex", "-1");
      if (document.activeElement === document.body) heading.focus({ preventScroll: true });
    }
    // Refresh a slow page less often, to limit the load on the server.
    await page.rest(failure ? REFRESH_MS
      : Math.min(Math.max(REFRESH_MS, 5 * (performance.now() - begin)), REFRESH_MAX_MS));
  }
}

/* The context passed to a page: its query parameters, a signal that aborts when the user leaves,
 * and refresh(), which reloads the page immediately. A page with a form replaces hasEdits(). */
function pageFor(signal, query) {
  let isAsked = false, wake = () => {};
  const refresh = () => {
    isAsked = true;
    wake();
  };
  const rest = async (ms) => {
    let timer;
    await new Promise((done) => {
      wake = done;
      timer = setTimeout(done, isAsked ? 0 : ms);
    });
    clearTimeout(timer);
    isAsked = false;
  };
  signal.addEventListener("abort", refresh);
  // A browser slows down the timers of a hidden tab.
  document.addEventListener("visibilitychange", () => document.hidden || refresh(), { signal });
  return { signal, query: new URLSearchParams(query), refresh, rest, hasEdits: () => false };
}

async function go() {
  closeDialogs();
  // An error belongs to the page that it has appeared on.
  document.querySelector("#said .bad")?.remove();
  leave.abort();
  leave = new AbortController();
  const { signal } = leave;
  // Disable the previous page while it is still visible.
  main.inert = true;
  const [path, query] = location.hash.replace(/^#\/?/, "").split("?");
  const { show, section, names } = pageOf(path);
  for (const item of document.querySelectorAll("nav a"))
    if (item.dataset.section === section) item.setAttribute("aria-current", "page");
    else item.removeAttribute("aria-current");
  document.title = [...names.filter(Boolean).reverse(), section, "topicfs"].filter(Boolean)
    .join(" · ");
  // Another tab of the same topic, group or link keeps the scroll position.
  const object = show === access ? section : `${show.name}/${names[0]}`;
  const isOtherObject = object !== current?.object || main.querySelector(".tabs") === null;
  const page = current = { ...pageFor(signal, query), object, isOtherObject };
  await keepShown(await show(page, ...names), page);
}

async function onHashChange({ oldURL, newURL }) {
  if (current.hasEdits()) {
    closeDialogs();
    history.replaceState(null, "", oldURL);
    if (!await openDialog("Discard your changes?", el("p", {}, "They have not been saved."),
      "Discard changes", async () => {}, true)) return;
    history.replaceState(null, "", newURL);
  }
  await go();
}

// ---- Theme ----

const THEMES = ["auto", "light", "dark"];

function setTheme(theme) {
  document.documentElement.dataset.theme = theme;
  document.getElementById("theme").textContent = `Theme: ${theme}`;
  localStorage.setItem("theme", theme);
}

document.getElementById("theme").onclick = () => {
  const at = THEMES.indexOf(document.documentElement.dataset.theme);
  setTheme(THEMES[(at + 1) % THEMES.length]);
};
setTheme(localStorage.getItem("theme") ?? "auto");

// ---- Startup ----

onTokenWanted(askForToken);
onThrottled((why) => say(`Waiting: ${why}.`));
// The fragment selects the page, so the skip link must move the focus without changing it.
document.querySelector(".skip").onclick = (event) => {
  event.preventDefault();
  main.focus();
};
ignoreSecondClicks();
startSampling();
addEventListener("hashchange", onHashChange);
addEventListener("beforeunload", (event) => current.hasEdits() && event.preventDefault());
go();
