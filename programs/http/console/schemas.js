// The list of schema subjects, and one subject with its versions and their differences.

import { get, orHidden, send, subjectPath } from "./api.js";
import { field, openDialog } from "./dialog.js";
import { diffView } from "./diff.js";
import { el, say, stay, table, update, user } from "./dom.js";
import { count, plural } from "./format.js";
import { indented } from "./json.js";
import { tile } from "./overview.js";

const ROWS_MAX = 500;
const REFERRERS_MAX = 20;
const TYPES = { AVRO: "Avro", JSON: "JSON Schema", PROTOBUF: "Protobuf" };

export function typeName(version) {
  return TYPES[version.schemaType ?? "AVRO"];
}

export function subjectLink(name, version = null) {
  return `#/schemas/${encodeURIComponent(name)}${version === null ? "" : `?version=${version}`}`;
}

function row(latest) {
  return el("tr", {},
    el("th", { scope: "row" }, el("a", { href: subjectLink(latest.subject) }, latest.subject)),
    el("td", {}, typeName(latest)),
    el("td.number", {}, latest.version), el("td.number", {}, latest.id),
    el("td.number", {}, count(latest.references?.length ?? 0)));
}

/* Returns the reasons why the subject would reject the schema. */
async function conflictsOf(name, body) {
  try {
    const result = await send("POST", `/compatibility${subjectPath(name)}/versions?verbose=true`,
      body, { isChange: false });
    return result.is_compatible ? [] : result.messages;
  } catch (error) {
    if (error.status === 404) return [];
    throw error;
  }
}

/* Registers a schema. The form starts with the version `old`, if there is one. */
async function register(old = null) {
  const name = el("input", { required: true, value: old?.subject, readonly: Boolean(old),
    autocomplete: "off", autocapitalize: "off" });
  const type = el("select", {}, Object.entries(TYPES).map(([value, text]) =>
    el("option", { value, selected: value === old?.schemaType }, text)));
  const text = el("textarea", { rows: 12, required: true, spellcheck: "false" },
    old && linesOf(old).join("\n"));
  const uses = el("textarea", { rows: 2, spellcheck: "false" }, (old?.references ?? [])
    .map((one) => `${one.name} ${one.subject} ${one.version}`).join("\n"));
  const verdict = el("div.outcome", { role: "status" });
  const bodyOf = () => ({ schema: text.value, schemaType: type.value,
    references: uses.value.split("\n").filter((line) => line.trim()).map((line) => {
      const [, used, of, version] = /^\s*(\S+)\s+(.+?)\s+(\d+)\s*$/.exec(line) ?? [];
      if (!version) throw new Error(`Invalid reference "${line}". Write NAME SUBJECT VERSION.`);
      return { name: used, subject: of, version: Number(version) };
    }) });
  const check = async () => {
    // The broker checks this again.
    if (!old && await get(`${subjectPath(name.value.trim())}/versions`).catch(() => null))
      throw new Error("The subject already exists. To add a version, open its page.");
    const conflicts = await conflictsOf(name.value.trim(), bodyOf());
    update(verdict, !conflicts.length ? el("span.state.good", {}, "The subject accepts this schema.")
      : el("ul.warnings.bad", {}, conflicts.map((message) => el("li", {}, user(message)))));
    return !conflicts.length;
  };
  let stored = null;
  text.oninput = uses.oninput = name.oninput = type.onchange = () => update(verdict);
  if (!await openDialog(old ? `New version of ${old.subject}` : "New schema", [
    field("Subject", name), field("Type", type), field("Schema", text),
    el("details", { open: Boolean(uses.value) }, el("summary", {}, "References"),
      field("References", uses, "One per line, in the form NAME SUBJECT VERSION")),
    el("p", {}, el("button", { type: "button", onclick: () => name.reportValidity() && check()
      .catch((error) => update(verdict, el("p.bad", {}, error.message))) }, "Check compatibility")),
    verdict,
  ], "Register", async () => {
    if (!await check()) throw new Error("The subject does not accept this schema.");
    const path = subjectPath(name.value.trim());
    await send("POST", `${path}/versions${old ? "" : "?newSubject=true"}`, bodyOf());
    stored = await send("POST", path, bodyOf(), { isChange: false }).catch(() => null);
  })) return;
  say(stored ? `The schema is version ${stored.version} of ${stored.subject}.`
    : "Registered the schema.");
  location.hash = subjectLink(name.value.trim(), stored?.version ?? null);
}

export async function schemas({ signal, refresh }) {
  const search = el("input", { type: "search", placeholder: "Search subjects",
    "aria-label": "Search subjects", oninput: refresh });
  return async () => {
    const all = await get("/schemas?latestOnly=true", signal);
    const wanted = search.value.trim().toLowerCase();
    const found = all.filter((latest) => latest.subject.toLowerCase().includes(wanted));
    return [
      el("div.head", {}, el("h1", {}, "Schemas"), stay(search),
        el("button.main", { type: "button", onclick: () => register() }, "New schema")),
      table("Subjects", ["Subject", "Type", ...["Latest version", "Schema ID", "References"]
        .map((text) => ({ text, isNumber: true }))], found.slice(0, ROWS_MAX).map(row),
      all.length ? "No subjects match the search." : orHidden("No schemas yet.")),
      found.length > ROWS_MAX && el("p.hint", {},
        `${count(found.length - ROWS_MAX)} more subjects. Use the search to find them.`),
    ];
  };
}

/* JSON is indented uniformly, so that a comparison ignores how it was formatted. */
function linesOf(version) {
  return version.schemaType === "PROTOBUF" ? version.schema.trimEnd().split(/\r?\n/)
    : indented(version.schema.trim());
}

function comparedLines(version) {
  return [...(version.references ?? []).map(({ name, subject: of, version: number }) =>
    `reference ${name}: subject ${of}, version ${number}`), ...linesOf(version)];
}

function versionLink({ subject: name, version }) {
  return el("a", { href: subjectLink(name, version) }, `${name}, version ${version}`);
}

function section(heading, ...content) {
  return el("section", {}, el("h2", {}, heading), content);
}

/* The versions that reference this one, and how many more schemas do. */
async function referrersOf(path, signal) {
  const ids = await get(`${path}/referencedby`, signal);
  const found = await Promise.all(ids.slice(0, REFERRERS_MAX)
    .map((id) => get(`/schemas/ids/${id}/versions`, signal)));
  return { versions: found.flat(), more: Math.max(0, ids.length - REFERRERS_MAX) };
}

function references(version, referrers) {
  return [
    version.references?.length > 0 && section("References", table("References",
      ["Name", "Schema"], version.references.map((reference) => el("tr", {},
        el("th", { scope: "row" }, user(reference.name)),
        el("td.wide", {}, versionLink(reference)))))),
    referrers.versions.length > 0 && section("Referenced by", el("ul", {},
      referrers.versions.map((one) => el("li", {}, versionLink(one))),
      referrers.more > 0 && el("li", {}, `${plural(referrers.more, "more schema")}`))),
  ];
}

/* The two drop-downs. Their state is stored in the URL. fit(numbers) returns the selected versions:
 * by default the latest one and its predecessor. */
function chooser(page) {
  const selects = { version: el("select"), against: el("select") };
  for (const [name, select] of Object.entries(selects))
    select.onchange = () => {
      page.query.delete("against");
      page.query.set(name, select.value);
      history.replaceState(null, "", `${location.hash.split("?")[0]}?${page.query}`);
      page.refresh();
    };
  const fill = (name, values, fallback) => {
    update(selects[name], values.map((value) => el("option", { value }, String(value))));
    selects[name].value = page.query.get(name) ?? fallback;
    if (!selects[name].value) selects[name].value = fallback;
    return Number(selects[name].value);
  };
  return {
    node: el("div.filters", {},
      field("Version", selects.version), field("Compare with", selects.against)),
    fit(numbers) {
      const shown = fill("version", numbers, numbers.at(-1));
      return [shown, fill("against", ["none", ...numbers.filter((number) => number !== shown)],
        numbers.findLast((number) => number < shown) ?? "none")];
    },
  };
}

export async function subject(page, name) {
  const { signal } = page, path = `${subjectPath(name)}/versions`, choice = chooser(page);
  let texts = null, textsOf = "";
  return async () => {
    const [numbers, config] = await Promise.all([get(path, signal),
      get(`/config/${encodeURIComponent(name)}?defaultToGlobal=true`, signal)]);
    const [number, against] = choice.fit(numbers);
    const [shown, other, referrers] = await Promise.all([get(`${path}/${number}`, signal),
      against ? get(`${path}/${against}`, signal) : null,
      referrersOf(`${path}/${number}`, signal)]);
    const wanted = [number, shown.id, against, other?.id].join();
    // Compare only when the selection changes, and not at each refresh.
    if (textsOf !== wanted) texts = el("div", {},
      other && section(`Changes from version ${against} to ${number}`,
        diffView(comparedLines(other), comparedLines(shown))),
      section(`Version ${number}`, el("pre.value", { tabindex: 0 }, linesOf(shown).join("\n"))));
    textsOf = wanted;
    return [
      el("div.head", {}, el("h1", {}, name),
        el("button.main", { type: "button", onclick: () => register(shown) }, "New version")),
      el("dl.tiles", {}, tile("Type", typeName(shown)), tile("Versions", count(numbers.length)),
        tile("Schema ID", shown.id, `of version ${number}`),
        tile("Compatibility", config.compatibilityLevel.replace("_", " ").toLowerCase())),
      stay(choice.node), stay(texts), references(shown, referrers),
    ];
  };
}
