// The list of ACLs, and the dialog that adds or replaces rules.

import { changedError, get, send, sendChecked } from "./api.js";
import { checkbox, confirmIfNeeded, confirmRemoval, field, openDialog, rowButton }
  from "./dialog.js";
import { el, say, user } from "./dom.js";

const COMMON = ["describe", "describe-configs", "alter-configs", "all"];
const OPERATIONS = {
  topic: ["read", "write", "create", "delete", "alter", ...COMMON],
  group: ["read", "create", "delete", ...COMMON],
  "transactional-id": ["write", "create", "delete", ...COMMON],
  subject: ["read", "write", "create", "delete", ...COMMON],
  cluster: ["create", "alter", "cluster-action", ...COMMON],
};
const MATCHES = { literal: "Exact name", prefixed: "Prefix", all: "All names" };

function matchOf(rule) {
  return rule.pattern_type === "literal" && rule.name === "*" ? "all" : rule.pattern_type;
}

/* As in cluster/acls, a backslash marks a final '*' that is part of an exact name. */
function patternOf(rule) {
  if (rule.resource_type === "cluster") return "";
  if (rule.pattern_type === "prefixed") return `${rule.name}*`;
  return rule.name.replace(/(.)\*$/, "$1\\*");
}

function textOf(rule) {
  return [rule.permission, rule.principal, rule.operation, rule.resource_type, patternOf(rule)]
    .filter(Boolean).join(" ");
}

/* options is an array of [value, text], or of values. */
function select(options, selected) {
  return el("select", {}, options.map((option) => [option].flat()).map(([value, text = value]) =>
    el("option", { value, selected: value === selected }, text)));
}

/* Returns the form's nodes, and read(), which returns one rule for each selected operation. */
function ruleForm(old) {
  const permission = select(["allow", "deny"], old?.permission);
  const principal = el("input", { required: true, value: old?.principal, placeholder: "User:anna",
    autocomplete: "off", autocapitalize: "off" });
  const type = select(Object.keys(OPERATIONS), old?.resource_type);
  const match = select(Object.entries(MATCHES), old && matchOf(old));
  const name = el("input", { required: true, autocomplete: "off", autocapitalize: "off",
    value: old && old.resource_type !== "cluster" && matchOf(old) !== "all" && old.name });
  const places = { match: field("Match", match), name: field("Name", name) };
  const boxes = [...new Set([...OPERATIONS.topic, "cluster-action", "idempotent-write"])]
    .map((value) => el("input", { type: "checkbox", value, checked: value === old?.operation }));
  const labels = boxes.map((box) => checkbox(box.value, box));
  const fit = () => {
    places.match.hidden = type.value === "cluster";
    name.disabled = places.match.hidden || match.value === "all";
    places.name.hidden = name.disabled;
    boxes.forEach((box, i) => {
      // An existing rule may have an operation that the form does not offer for its type.
      box.disabled = !OPERATIONS[type.value].includes(box.value)
        && !(box.defaultChecked && type.value === old.resource_type);
      labels[i].hidden = box.disabled;
    });
  };
  type.onchange = fit;
  match.onchange = fit;
  fit();
  const read = () => {
    const chosen = boxes.filter((box) => box.checked && !box.disabled);
    if (!chosen.length) throw new Error("Select at least one operation.");
    // The rule would match only a name that contains the '*', which is rarely intended.
    if (!name.disabled && name.value.endsWith("*") && name.value !== old?.name)
      throw new Error("Omit the '*', and set Match to Prefix or All names.");
    const anyName = type.value === "cluster" && old?.name !== "*" ? "kafka-cluster" : "*";
    return chosen.map((box) => ({ permission: permission.value, principal: principal.value.trim(),
      operation: box.value, resource_type: type.value, name: name.disabled ? anyName : name.value,
      pattern_type: name.disabled ? "literal" : match.value }));
  };
  const nodes = [field("Permission", permission, "A deny rule overrides all allow rules."),
    field("Principal", principal, "User:NAME, User:UID, User:*, Group:GID or NotGroup:GID."),
    field("Resource type", type), places.match, places.name,
    el("fieldset", {}, el("legend", {}, "Operations"), labels)];
  return { nodes, read };
}

export const LOCKOUT = "You will no longer be allowed to change users and ACLs, and cannot undo "
  + "this.";

/* Whether these rules let the user alter the cluster. */
function mayAlter({ name: own, uid, gid, groups }, rules) {
  const gids = [gid, ...groups].map(String);
  const applies = (rule) => {
    const [, kind, name] = /^(\w*):?(.*)/.exec(rule.principal);
    return rule.resource_type === "cluster" && ["alter", "all"].includes(rule.operation)
      && (kind === "User" ? ["*", own, String(uid)].includes(name)
        : gids.includes(name) === (kind === "Group"));
  };
  return uid === 0
    || String([...new Set(rules.filter(applies).map((rule) => rule.permission))]) === "allow";
}

/* Whether a change takes the permission to alter the cluster from the user who makes it. changed
 * has the name and the new fields of an edited user. */
export async function locksOut(added, removed, changed = null) {
  if (!changed && ![...added, ...removed].some((rule) => rule.resource_type === "cluster"))
    return false;
  const [me, { users }, { acls }] = await Promise.all(["me", "users", "acls"].map((p) => get(p)));
  const before = { ...me, groups: users.find(({ name }) => name === me.name)?.groups ?? [] };
  const gone = removed.map(textOf);
  return mayAlter(before, acls) && !mayAlter({ ...before, ...changed?.name === me.name && changed },
    [...acls.filter((rule) => !gone.includes(textOf(rule))), ...added]);
}

/* Adds the new rules before it removes the old one, so that a denial has no gap. */
async function edit(page, old = null) {
  const form = ruleForm(old);
  const check = async () => {
    if (old && !(await get("acls")).acls.some((rule) => textOf(rule) === textOf(old)))
      throw changedError("The ACL");
  };
  const submit = async () => {
    const acls = form.read();
    const removed = !old || acls.some((rule) => textOf(rule) === textOf(old)) ? [] : [old];
    const change = async () => {
      await sendChecked(check, "POST", "acls", { acls });
      if (removed.length) await send("POST", "acls/delete", { acls: removed }).catch((error) => {
        throw new Error(`Added the new ACL, but removing the old one failed: ${error.message}`);
      });
    };
    if (!await confirmIfNeeded("Lock yourself out?", await locksOut(acls, removed) ? [LOCKOUT] : [],
      "Save anyway", change)) throw new Error("Nothing was changed.");
  };
  if (!await openDialog(old ? "Edit ACL" : "New ACL", form.nodes,
    old ? "Save changes" : "Add ACL", submit)) return;
  say(old ? "Changed the ACL." : "Added the ACL.");
  page.refresh();
}

async function remove(page, rule) {
  const effect = rule.permission === "deny" ? "Removing a deny rule can give users access."
    : "Clients that depend on this rule lose access at once.";
  await confirmRemoval(page, "ACL", textOf(rule),
    [effect, await locksOut([], [rule]) && el("strong.bad", {}, ` ${LOCKOUT}`)],
    () => send("POST", "acls/delete", { acls: [rule] }));
}

function row(rule, page) {
  return el("tr", {},
    el("th.name", { scope: "row" }, user(rule.principal)),
    el("td", {},
      el(rule.permission === "deny" ? "span.state.bad" : "span.state.good", {}, rule.permission)),
    el("td", {}, rule.operation), el("td", {}, rule.resource_type),
    el("td.name", {}, user(patternOf(rule) || "–")),
    el("td.actions", {}, rowButton("Edit", textOf(rule), () => edit(page, rule)),
      rowButton("Remove", textOf(rule), () => remove(page, rule)
        .catch((error) => say(error.message, true)))));
}

export const aclList = {
  path: "acls",
  noun: "ACLs",
  needs: "describe on the cluster",
  whenEmpty: "No ACLs yet, so only owners and modes decide permissions.",
  columns: ["Principal", "Permission", "Operation", "Resource type", "Name", "Actions"],
  text: textOf,
  row,
  createLabel: "New ACL",
  create: edit,
};
