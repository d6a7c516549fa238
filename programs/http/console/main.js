// The console's entry point and router. The URL fragment selects the page, so the browser's history
// and bookmarks work.

import { access } from "./access.js";
import { onThrottled, onTokenWanted } from "./api.js";
import { broker } from "./broker.js";
import { field, openDialog } from "./dialog.js";
import { el, say, update } from "./dom.js";
import { group } from "./group.js";
import { groups } from "./groups.js";
import { link } from "./link.js";
import { links } from "./links.js";
import { overview } from "./overview.js";
import { startSampling } from "./samples.js";
import { schemas, subject } from "./schemas.js";
import { topic } from "./topic.js";
import { topics } from "./topics.js";
import { transactions } from "./transactions.js";
import { trash } from "./trash.js";
import { beginSignIn, findProvider, finishSignIn, renewToken } from "./signin.js";

const PAGES = [
  [/^$/, overview, ""],
  [/^topics$/, topics, "topics"],
  [/^topics\/([^/]+)(?:\/(partitions|consumers|settings))?$/, topic, "topics"],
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

const main = document.querySelector("main");
let leave = new AbortController();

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

function errorPage(error) {
  if (error.status !== 403)
    return [el("h1", {}, "Cannot load this page"), el("p", {}, error.message)];
  return [el("h1", {}, "No access"),
    el("p", {}, "You do not have permission to see this page. Ask its owner or an administrator."),
    el("p.hint", {}, error.message)];
}

/* Renders the nodes that look() returns, and refreshes them until the user leaves the page. */
async function keepShown(look, page) {
  let trouble = null, isThere = false, isDenied = false;
  for (let isFirst = true; !page.signal.aborted && !isDenied; isFirst = false) {
    let nodes = null;
    const begin = performance.now();
    try {
      nodes = await look();
      isThere = true;
      trouble?.remove();
    } catch (error) {
      if (page.signal.aborted) return;
      // Each denied request adds a line to the broker's errors, so do not repeat it.
      isDenied = error.status === 403;
      if (!isThere || isDenied) nodes = errorPage(error);
      else if (!trouble?.isConnected) trouble = say(error.message, true);
    }
    if (page.signal.aborted) return;
    if (nodes) update(main, nodes);
    if (isFirst) {
      main.inert = false;
      // Focus the heading, so that a screen reader announces the new page.
      const heading = main.querySelector("h1");
      heading.setAttribute("tabindex", "-1");
      if (document.activeElement === document.body) heading.focus({ preventScroll: true });
    }
    // Refresh a slow page less often, to limit the load on the server.
    await page.rest(Math.max(REFRESH_MS, 5 * (performance.now() - begin)));
  }
  trouble?.remove();
}

/* The context passed to a page: its query parameters, a signal that aborts when the user leaves,
 * and refresh(), which reloads the page immediately. */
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
  return { signal, query: new URLSearchParams(query), refresh, rest };
}

async function go() {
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
  const page = pageFor(signal, query);
  await keepShown(await show(page, ...names), page);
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

let signInProblem = await finishSignIn().then(() => null, (error) => error.message);

onTokenWanted(async (why) => {
  const renewed = await renewToken(why);
  if (renewed) return renewed;
  const provider = await findProvider();
  const problem = el("p.bad", { role: "alert" }, signInProblem ?? "");
  signInProblem = null;
  const onclick = () => beginSignIn(provider).catch((error) => {
    problem.textContent = error.message;
  });
  const token = el("input", { type: "password", required: true, autocomplete: "off" });
  const user = el("input", { type: "text", autocomplete: "username", autocapitalize: "off" });
  const isGiven = await openDialog("Sign in", [
    el("p", {}, `Server response: ${why}.`),
    provider && el("p", {}, el("button.main", { type: "button", onclick }, "Use single sign-on")),
    provider && problem,
    field("User", user, "Not needed with a token."),
    field("Token or password", token, "It is stored until you close this tab."),
  ], "Continue", async () => {});
  if (!isGiven) return null;
  if (!user.value.trim()) return token.value.trim();
  const bytes = new TextEncoder().encode(`${user.value.trim()}:${token.value}`);
  return `Basic ${btoa(String.fromCharCode(...bytes))}`;
});
onThrottled((why) => say(`Waiting: ${why}.`));
// The fragment selects the page, so the skip link must move the focus without changing it.
document.querySelector(".skip").onclick = (event) => {
  event.preventDefault();
  main.focus();
};
startSampling();
addEventListener("hashchange", go);
go();
