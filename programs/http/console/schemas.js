// The list of schema subjects, and one subject with its versions and their differences.

import { get, subjectPath } from "./api.js";
import { field } from "./dialog.js";
import { diffView } from "./diff.js";
import { el, stay, table, update, user } from "./dom.js";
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

export async function schemas({ signal, refresh }) {
  const search = el("input", { type: "search", placeholder: "Search subjects",
    "aria-label": "Search subjects", oninput: refresh });
  return async () => {
    const all = await get("/schemas?latestOnly=true", signal);
    const wanted = search.value.trim().toLowerCase();
    const found = all.filter((latest) => latest.subject.toLowerCase().includes(wanted));
    return [
      el("div.head", {}, el("h1", {}, "Schemas"), stay(search)),
      table("Subjects", ["Subject", "Type", ...["Latest version", "Schema ID", "References"]
        .map((text) => ({ text, isNumber: true }))], found.slice(0, ROWS_MAX).map(row),
      all.length ? "No subjects match the search." : "No schemas yet."),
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
      el("h1", {}, name),
      el("dl.tiles", {}, tile("Type", typeName(shown)), tile("Versions", count(numbers.length)),
        tile("Schema ID", shown.id, `of version ${number}`),
        tile("Compatibility", config.compatibilityLevel.replace("_", " ").toLowerCase())),
      stay(choice.node), stay(texts), references(shown, referrers),
    ];
  };
}
