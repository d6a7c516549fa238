// The deleted topics and groups, and the dialogs that restore and purge them.

import { get, send } from "./api.js";
import { field, openDialog, rowButton } from "./dialog.js";
import { el, say, table, user } from "./dom.js";
import { time } from "./format.js";

async function restore(page, path, { entry, name }) {
  const input = el("input", { placeholder: name, autocomplete: "off", spellcheck: "false" });
  if (!await openDialog(`Restore ${entry}?`,
    field("Name", input, "Leave it empty for the original name."), "Restore",
    () => send("POST", `${path}/restore`, input.value ? { name: input.value } : {}))) return;
  say(`Restored ${input.value || name}.`);
  page.refresh();
}

async function purge(page, path, what) {
  if (!await openDialog(`Purge ${what}?`, el("p", {}, "You cannot undo a purge."), "Purge",
    () => send("DELETE", path), true)) return;
  say(`Purged ${what}.`);
  page.refresh();
}

function section(page, title, kind, entries) {
  const row = (item) => {
    const path = `trash/${kind}/${encodeURIComponent(item.entry)}`;
    return el("tr", {},
      el("th", { scope: "row" }, user(item.name)),
      el("td", {}, user(item.entry)),
      el("td.mono", {}, time(item.deleted).slice(0, 19)),
      el("td", {}, rowButton("Restore", item.entry, () => restore(page, path, item)), " ",
        rowButton("Purge", item.entry, () => purge(page, path, item.entry))));
  };
  entries.sort((a, b) => b.deleted.localeCompare(a.deleted));
  return el("section", {}, el("h2", {}, title), table(`Deleted ${kind}`,
    ["Name", "Entry", "Deleted", "Actions"], entries.map(row), `The trash has no ${kind}.`));
}

export async function trash(page) {
  return async () => {
    const { topics, groups } = await get("trash", page.signal);
    return [
      el("div.head", {}, el("h1", {}, "Trash"),
        el("button.danger", { type: "button", disabled: !topics.length && !groups.length,
          onclick: () => purge(page, "trash", "all entries that you may delete") }, "Purge all")),
      el("p.hint", {}, "An entry is purged after trash.retention.ms, or earlier on a full disk."),
      section(page, "Topics", "topics", topics),
      section(page, "Consumer groups", "groups", groups),
    ];
  };
}
