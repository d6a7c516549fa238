// The deleted topics and groups, and the dialogs that restore and purge them.

import { get, orHidden, send } from "./api.js";
import { field, openDialog, rowButton } from "./dialog.js";
import { el, say, table, user } from "./dom.js";
import { bytes, plural, time } from "./format.js";

const pathOf = ({ kind, entry }) => `trash/${kind}/${encodeURIComponent(entry)}`;

async function restore(page, item) {
  const { entry, name } = item;
  const input = el("input", { placeholder: name, autocomplete: "off", spellcheck: "false" });
  if (!await openDialog(`Restore ${entry}?`, [
    item.kind === "topics" && el("p", {}, "The records have aged in the trash. In an hour, the "
      + "broker deletes those that are older than the topic's retention.ms. To keep them, raise "
      + "that setting after the restore."),
    field("Name", input, "Leave it empty for the original name."),
  ], "Restore",
  () => send("POST", `${pathOf(item)}/restore`, input.value ? { name: input.value } : {}))) return;
  say(`Restored ${input.value || name}.`);
  page.refresh();
}

/* Purges exactly these entries, and none that arrives while the dialog is open. */
async function purge(page, items) {
  const what = items.length > 1 ? plural(items.length, "entry", "entries") : items[0].entry;
  const left = new Set(items);
  const submit = async () => {
    let denial = null;
    for (const item of left) {
      try {
        await send("DELETE", pathOf(item));
      } catch (error) {
        if (error.status !== 403 && error.status !== 404) throw error;
        if (error.status === 403) {
          denial = error;
          continue;
        }
      }
      left.delete(item);
    }
    if (denial)
      throw new Error(`Purged ${items.length - left.size} of ${items.length}: ${denial.message}`);
  };
  const isDone = await openDialog(`Purge ${what}?`, [
    items.length > 1 && el("ul.names", { tabindex: 0 }, items.map(({ kind, entry }) =>
      el("li", {}, kind === "topics" ? "topic " : "group ", user(entry)))),
    el("p", {}, "You cannot undo a purge."),
  ], "Purge", submit, true);
  if (isDone) say(`Purged ${what}.`);
  page.refresh();
}

function section(page, title, kind, items) {
  const moment = (when) => el("td.mono", {}, when ? time(when).slice(0, 19) : "–");
  const row = (item) => el("tr", {},
    el("th", { scope: "row" }, user(item.name)),
    el("td.name", {}, user(item.entry)),
    kind === "topics" && el("td.number", {}, bytes(item.bytes)),
    moment(item.deleted), moment(item.expires),
    el("td.actions", {}, rowButton("Restore", item.entry, () => restore(page, item)),
      rowButton("Purge", item.entry, () => purge(page, [item]))));
  return el("section", {}, el("h2", {}, title), table(`Deleted ${kind}`, ["Name", "Entry",
    ...kind === "topics" ? [{ text: "Size", isNumber: true }] : [], "Deleted", "Expires", "Actions"],
  items.filter((item) => item.kind === kind).map(row), orHidden(`The trash has no ${kind}.`)));
}

export async function trash(page) {
  return async () => {
    const items = Object.entries(await get("trash", page.signal))
      .flatMap(([kind, entries]) => entries.map((item) => ({ ...item, kind })))
      .sort((a, b) => b.deleted.localeCompare(a.deleted));
    return [
      el("div.head", {}, el("h1", {}, "Trash"),
        el("button.danger", { type: "button", disabled: !items.length,
          onclick: () => purge(page, items) }, "Purge all")),
      el("p.hint", {}, "An entry is purged when it expires, or earlier on a full disk."),
      section(page, "Topics", "topics", items),
      section(page, "Consumer groups", "groups", items),
    ];
  };
}
