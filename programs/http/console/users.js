// The list of users, and the dialogs that change users and their credentials.

import { LOCKOUT, locksOut } from "./acls.js";
import { changedError, get, sendChecked } from "./api.js";
import { checkbox, confirmIfNeeded, confirmRemoval, field, openDialog, rowButton }
  from "./dialog.js";
import { el, say, user } from "./dom.js";

function idInput(value, placeholder) {
  return el("input", { type: "number", min: 0, max: 4294967294, value, placeholder });
}

/* The names of the credentials, with "password" for the SCRAM mechanisms. */
function credentialsOf(entry) {
  return [...new Set(entry.credentials.map((name) => name.replace(/^SCRAM-.*/, "password")))];
}

/* A warning if the entry is the user who is signed in. */
async function selfNote({ name }, text) {
  const me = await get("me").catch(() => null);
  return me?.name === name && el("strong.bad", {}, `This is your own login. ${text} `);
}

/* Returns the user's current entry. The request that changes a user would also create one. */
async function currentOf({ name, uid }) {
  const found = (await get("users")).users.find((one) => one.name === name && one.uid === uid);
  if (!found) throw new Error(`User ${name} has been removed or replaced meanwhile.`);
  return found;
}

/* Throws if the body would overwrite a user or a field that differs from `old`. */
async function checkEdit(old, body) {
  if (!old) {
    if ((await get("users")).users.some((other) => other.name === body.name))
      throw new Error("A user with this name already exists.");
    return;
  }
  const fieldsOf = (entry) => JSON.stringify([body.groups && entry.groups,
    "gid" in body && entry.gid, body.password && credentialsOf(entry).includes("password")]);
  if (fieldsOf(await currentOf(old)) !== fieldsOf(old)) throw changedError(`User ${old.name}`);
}

/* Creates a user if old is null. Sends only the changed fields. */
async function edit(page, old = null) {
  const name = el("input", { required: true, autocomplete: "off", autocapitalize: "off" });
  const password = el("input", { type: "password", autocomplete: "new-password" });
  const groups = el("input", { pattern: "[0-9, ]*", value: old?.groups.join(", ") });
  const ids = { uid: idInput(old?.uid, "automatic"), gid: idInput(old?.gid, "the uid") };
  ids.uid.required = Boolean(old);
  const submit = async () => {
    const body = { name: old?.name ?? name.value.trim() };
    if (password.value) body.password = password.value;
    if (groups.value !== groups.defaultValue)
      body.groups = groups.value.split(/[, ]+/).filter(Boolean).map(Number);
    if (Object.values(ids).some((input) => input.value !== input.defaultValue)) {
      const gid = ids.gid.value || ids.uid.value;
      if (ids.uid.value) body.uid = Number(ids.uid.value);
      if (gid) body.gid = Number(gid);
    }
    if (!await confirmIfNeeded("Lock yourself out?", await locksOut([], [], body) ? [LOCKOUT] : [],
      "Save anyway", () => sendChecked(() => checkEdit(old, body), "POST", "users", body)))
      throw new Error("Nothing was changed.");
  };
  const isDone = await openDialog(old ? `Edit ${old.name}` : "New user", [
    !old && field("Name", name),
    field("Password", password,
      old ? "Leave it empty to keep the password." : "Optional. You can create a token later."),
    field("Groups", groups, "Numeric group IDs, separated by commas."),
    field("uid", ids.uid, old && "Changing it closes the user's connections. Existing topics "
      + "keep the old uid as their owner."),
    field("gid", ids.gid),
  ], old ? "Save changes" : "Create user", submit);
  if (!isDone) return;
  say(old ? `Changed user ${old.name}.` : `Created user ${name.value.trim()}.`);
  page.refresh();
}

async function createToken(page, entry) {
  const label = el("input", { required: true, pattern: "[A-Za-z0-9._\\-]{1,64}",
    autocomplete: "off", autocapitalize: "off" });
  let token = null;
  const check = async () => {
    if ((await currentOf(entry)).credentials.includes(`token.${label.value}`))
      throw new Error("The user already has a token with this label. Revoke it first.");
  };
  const submit = async () => {
    ({ token } = await sendChecked(check, "POST", "users",
      { name: entry.name, generate_token: label.value }));
  };
  if (!await openDialog(`New token for ${entry.name}`,
    field("Label", label, "Letters, digits, '.', '_' and '-'."), "Create token", submit)) return;
  page.refresh();
  const shown = el("input.mono", { readonly: true, value: token, onfocus: () => shown.select() });
  await openDialog(`Token for ${entry.name}`,
    field("Token", shown, "Copy the token now. It cannot be shown again."), "Done", null);
}

async function revoke(page, entry) {
  const boxes = credentialsOf(entry).map((value) => el("input", { type: "checkbox", value }));
  const submit = async () => {
    const credentials = boxes.filter((box) => box.checked).map((box) => box.value);
    if (!credentials.length) throw new Error("Select at least one credential.");
    await sendChecked(() => currentOf(entry), "POST", "users/delete",
      { name: entry.name, credentials });
  };
  if (!await openDialog(`Revoke credentials of ${entry.name}?`, [
    await selfNote(entry, "You can lock yourself out."),
    el("p", {}, "Revoking a token also closes the connections that use it."),
    el("fieldset", {}, el("legend", {}, "Credentials"),
      boxes.map((box) => checkbox(box.value, box))),
  ], "Revoke selected", submit, true)) return;
  say(`Revoked credentials of ${entry.name}.`);
  page.refresh();
}

async function remove(page, entry) {
  const { name } = entry;
  await confirmRemoval(page, "user", name, [await selfNote({ name }, "You will be locked out."),
    "This closes the user's connections. The user's topics, ACLs and quotas remain."],
  () => sendChecked(() => currentOf(entry), "POST", "users/delete", { name }));
}

function row(entry, page) {
  const { name } = entry, credentials = credentialsOf(entry);
  return el("tr", {},
    el("th.name", { scope: "row" }, user(name)),
    el("td.number", {}, entry.uid), el("td.number", {}, entry.gid),
    el("td", {}, entry.groups.join(", ") || "–"),
    el("td.name", {}, credentials.join(", ") || "none"),
    el("td.actions", {},
      rowButton("Edit", name, () => edit(page, entry)),
      rowButton("New token", `for ${name}`, () => createToken(page, entry)),
      credentials.length > 0
        && rowButton("Revoke", `credentials of ${name}`, () => revoke(page, entry)),
      rowButton("Remove", name, () => remove(page, entry))));
}

export const userList = {
  path: "users",
  noun: "users",
  needs: "describe on the cluster",
  whenEmpty: "No users yet.",
  columns: ["User", { text: "uid", isNumber: true }, { text: "gid", isNumber: true }, "Groups",
    "Credentials", "Actions"],
  text: (entry) => [entry.name, entry.uid, entry.gid, entry.groups, credentialsOf(entry)].join(" "),
  row,
  createLabel: "New user",
  create: edit,
};
