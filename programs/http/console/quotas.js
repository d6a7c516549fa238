// The list of quotas, and the dialog that sets them.

import { changedError, get, sendChecked } from "./api.js";
import { confirmRemoval, field, openDialog, rowButton } from "./dialog.js";
import { el, say, user } from "./dom.js";
import { bytes, count } from "./format.js";

const perSecond = (number) => `${bytes(number)}/s`;

export const LIMITS = {
  producer_byte_rate: { label: "Produce rate", format: perSecond, unit: "Bytes per second." },
  consumer_byte_rate: { label: "Consume rate", format: perSecond, unit: "Bytes per second." },
  connections: { label: "Connections", format: count },
  partitions: { label: "Partitions", format: count },
  transaction_bytes: { label: "Transaction data", format: bytes, unit: "Uncommitted bytes." },
  groups: { label: "Groups", format: count },
  subjects: { label: "Subjects", format: count },
  schema_bytes: { label: "Schema data", format: bytes, unit: "Bytes, with soft-deleted versions." },
};
const ENTITY = { user: "user", client_id: "client ID" };

function entityOf(quota) {
  return { ...quota, limits: undefined };
}

function textOf(quota) {
  return Object.entries(ENTITY).map(([key, noun]) => (quota[`default_${key}`] ? `default ${noun}`
    : quota[key] && `${noun} ${quota[key]}`)).filter(Boolean).join(", ");
}

/* A quota may name its user by the name or by the uid. */
async function exists(entity) {
  const [{ quotas }, { users }] = await Promise.all([get("quotas"),
    get("users").catch(() => ({ users: [] }))]);
  const keyOf = (quota) => textOf(
    { ...quota, user: users.find(({ uid }) => String(uid) === quota.user)?.name ?? quota.user });
  return quotas.some((quota) => keyOf(quota) === keyOf(entity));
}

/* Throws unless these limits of the quota still have their old values. */
async function checkLimits(old, keys) {
  const now = (await get("quotas")).quotas.find((quota) => textOf(quota) === textOf(old));
  if (!now || keys.some((key) => now.limits[key] !== old.limits[key]))
    throw changedError("The quota");
}

/* Creates a quota if old is null. Sends only the changed limits. */
async function edit(page, old = null) {
  const names = Object.keys(ENTITY)
    .map((key) => [key, el("input", { autocomplete: "off", autocapitalize: "off" })]);
  const inputs = Object.keys(LIMITS).map((key) => [key, el("input",
    { type: "number", min: 0, placeholder: "not set", value: old?.limits[key] })]);
  const submit = async () => {
    const changed = inputs.filter(([, input]) => input.value !== input.defaultValue);
    if (!changed.length && old) return;
    if (!changed.length) throw new Error("Set at least one limit.");
    const entity = old ?? Object.fromEntries(names.filter(([, input]) => input.value.trim())
      .map(([key, input]) => [key, input.value.trim()])
      .map(([key, name]) => (name === "*" ? [`default_${key}`, true] : [key, name])));
    const check = async () => {
      if (old) await checkLimits(old, changed.map(([key]) => key));
      // The same request would change an existing quota.
      else if (await exists(entity))
        throw new Error(`There is already a quota for ${textOf(entity)}. Edit that one.`);
    };
    await sendChecked(check, "POST", "quotas", { ...entity, limits: Object.fromEntries(changed
      .map(([key, input]) => [key, input.value ? Number(input.value) : null])) });
  };
  if (!await openDialog(old ? `Edit the quota for ${textOf(old)}` : "New quota", [
    !old && [field("User", names[0][1], "A name, a uid, or * for each user's default."),
      field("Client ID", names[1][1], "Optional, and only for rates. * is the default.")],
    inputs.map(([key, input]) => field(LIMITS[key].label, input, LIMITS[key].unit)),
  ], "Save quota", submit)) return;
  say("Saved the quota.");
  page.refresh();
}

function remove(page, quota) {
  return confirmRemoval(page, "quota", `for ${textOf(quota)}`,
    "A less specific quota then applies, if there is one.",
    () => sendChecked(() => checkLimits(quota, Object.keys(LIMITS)), "POST", "quotas/delete",
      entityOf(quota)));
}

function row(quota, page) {
  return el("tr", {},
    el("th.name", { scope: "row" }, user(textOf(quota))),
    Object.entries(LIMITS).map(([key, { format }]) =>
      el("td.number", {}, key in quota.limits ? format(quota.limits[key]) : "–")),
    el("td.actions", {}, rowButton("Edit", textOf(quota), () => edit(page, quota)),
      rowButton("Remove", textOf(quota), () => remove(page, quota))));
}

export const quotaList = {
  path: "quotas",
  noun: "quotas",
  needs: "describe-configs on the cluster",
  whenEmpty: "No quotas yet.",
  columns: ["Applies to",
    ...Object.values(LIMITS).map(({ label }) => ({ text: label, isNumber: true })), "Actions"],
  text: textOf,
  row,
  createLabel: "New quota",
  create: edit,
};
