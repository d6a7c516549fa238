// The access pages: the user's account, the lists of users, ACLs and quotas, and the audit topic.

import { aclList } from "./acls.js";
import { get, getText, topicPath } from "./api.js";
import { browser } from "./browse.js";
import { el, stay, table, update, user } from "./dom.js";
import { count, span } from "./format.js";
import { signOut } from "./login.js";
import { tile } from "./overview.js";
import { LIMITS, quotaList } from "./quotas.js";
import { tabs } from "./tabs.js";
import { userList } from "./users.js";

const ROWS_MAX = 200;
const TABS = { account: "Account", users: "Users", acls: "ACLs", quotas: "Quotas", audit: "Audit" };

// Each view returns { controls, load, needs }. load() returns its content, and `needs` names the
// permission that it requires.

function limitRow([key, { limit, used, delay_ms: delay }]) {
  const { label, format } = LIMITS[key];
  return el("tr", {}, el("th", { scope: "row" }, label), el("td.number", {}, format(limit)),
    el("td.number", {}, used !== undefined ? format(used)
      : delay ? el("span.state.bad", {}, `throttled for ${span(delay)}`) : "not throttled"));
}

function accountView({ signal }) {
  const load = async () => {
    const me = await get("me", signal);
    return [
      el("dl.tiles", {},
        me.name === null ? tile("User", "–", "this gateway requires no login")
          : tile("User", user(me.name)),
        tile("uid", me.uid), tile("gid", me.gid)),
      el("section", {}, el("h2", {}, "Your limits"), table("Your limits",
        ["Quota", { text: "Limit", isNumber: true }, { text: "Usage", isNumber: true }],
        Object.entries(me.limits).map(limitRow), "No quota applies to you.")),
    ];
  };
  const controls = () => sessionStorage.getItem("token")
    && el("button", { type: "button", onclick: signOut }, "Sign out");
  return { controls, load };
}

/* A list of users, ACLs or quotas. The search uses the last response, so typing sends no
 * requests. */
function listView(page, list) {
  const node = el("div"), status = el("p.hint", { role: "status" });
  let all = [];
  const draw = () => {
    const words = search.value.toLowerCase().split(/\s+/);
    const found = all.filter(({ text }) => words.every((word) => text.includes(word)));
    update(status, `${count(found.length)} of ${count(all.length)} ${list.noun}`,
      found.length > ROWS_MAX && `; showing the first ${ROWS_MAX}. Use the search to find others.`);
    update(node, stay(status), table(list.noun, list.columns,
      found.slice(0, ROWS_MAX).map(({ entry }) => list.row(entry, page)),
      all.length ? `No ${list.noun} match the search.` : list.whenEmpty));
  };
  const search = el("input", { type: "search", placeholder: `Search ${list.noun}`,
    "aria-label": `Search ${list.noun}`, oninput: draw });
  const load = async () => {
    all = (await get(list.path, page.signal))[list.path]
      .map((entry) => ({ entry, text: list.text(entry).toLowerCase() }));
    draw();
    return stay(node);
  };
  const controls = () => [stay(search), el("button.main",
    { type: "button", onclick: () => list.create(page) }, list.createLabel)];
  return { controls, load, needs: list.needs };
}

/* The name has a suffix if an ordinary topic had the usual name first. */
async function auditTopic(signal) {
  const metrics = await getText("/metrics", signal);
  return /^topicfs_audit_pending_records\{topic="([^"]+)"\}/m.exec(metrics)?.[1];
}

/* The metrics do not name an audit topic that the user may not see. */
async function checkUnaudited(signal) {
  for (const table of ["users", "acls", "quotas"])
    if ((await get(table, signal))[table].length)
      throw Object.assign(new Error("The audit topic is hidden."), { status: 403 });
}

function summarize(record) {
  const { uid, user: name, action, resource, details } = JSON.parse(record.value);
  const what = details?.entry
    ?? [resource, Object.keys(details ?? {}).length && JSON.stringify(details)];
  return [`${name ?? (uid === null ? "–" : `uid ${uid}`)}:`, action, what].flat().filter(Boolean)
    .join(" ");
}

function auditView(page) {
  let name = null, records = null;
  const load = async () => {
    name ??= await auditTopic(page.signal);
    if (!name) {
      await checkUnaudited(page.signal);
      return el("p.empty", {}, "Auditing starts with the first user, ACL or quota.");
    }
    const { partitions } = await get(topicPath(name), page.signal);
    records ??= browser(name, page,
      { summarize, example: 'value.action = "acl.change" and value.user = "anna"' });
    records.setPartitions(partitions);
    return [el("p.hint", {}, `The topic ${name} records each administrative change.`),
      stay(records.node)];
  };
  return { controls: () => null, load, needs: "read on the audit topic" };
}

export async function access(page, tab = "account") {
  const list = { users: userList, acls: aclList, quotas: quotaList }[tab];
  const view = list ? listView(page, list) : (tab === "audit" ? auditView : accountView)(page);
  let denial = null;
  return async () => {
    let content = null;
    try {
      // Each denied request adds a line to the broker's errors, so do not repeat it.
      if (!denial) content = await view.load();
    } catch (error) {
      if (error.status !== 403 || !view.needs) throw error;
      denial = el("p.empty", {}, "You do not have permission to see this page. Ask an "
        + `administrator for an ACL that allows ${view.needs}.`);
    }
    return [el("div.head", {}, el("h1", {}, "Access"), !denial && view.controls()),
      tabs("#/access", tab, TABS), denial ? stay(denial) : content];
  };
}
