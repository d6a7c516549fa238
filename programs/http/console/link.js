// The page of one link: its state and lag, its mirrors, the last report and its settings.

import { get, send } from "./api.js";
import { chart } from "./chart.js";
import { field, openDialog } from "./dialog.js";
import { el, say, stay, user } from "./dom.js";
import { count, plural } from "./format.js";
import { commandButtons } from "./linkcommands.js";
import { lagOf, linkLink, linkPath, noteLag, reasonOf, seconds, severity, stateOf }
  from "./links.js";
import { linkTable, progress, progressBar } from "./linktables.js";
import { tile } from "./overview.js";
import { gaugePoints } from "./samples.js";
import { saveSettings, settingsForm, topicWarnings } from "./settings.js";
import { tabs } from "./tabs.js";

const TABS = { topics: "Topics", partitions: "Partitions", report: "Report", settings: "Settings" };
const TOPIC_PREFIX = "topic.";

async function remove(page, name) {
  const isDeleted = await openDialog(`Delete ${name}?`, [
    el("p", {}, "This deletes the link and its settings. It deletes no records. You must promote "
      + "or delete its mirrors first."),
  ], "Delete link", () => send("DELETE", linkPath(name)), true);
  if (!isDeleted) return;
  say(`Deleted link ${name}.`);
  page.hasEdits = () => false;
  location.hash = "#/links";
}

function lagNoteOf({ lag, lag_seconds: behind, states }) {
  if (states.paused) return "a paused mirror does not see its source";
  if (behind === null) return null;
  return lag === null ? `may lack the last ${seconds(behind)}` : `${seconds(behind)} behind`;
}

function tiles(status) {
  const copied = progress(status.partitions);
  const troubled = status.partitions.filter((p) => severity(p.state) === 2).length;
  return el("dl.tiles", {},
    tile("State", stateOf(status), status.command && `running ${status.command}`),
    tile("Topics", count(status.num_topics), plural(status.num_partitions, "partition")
      + (troubled ? `, ${plural(troubled, "problem")}` : ""), troubled > 0),
    tile("Lag", lagOf(status), lagNoteOf(status)),
    copied && tile("Copied", progressBar(copied, "Copied"),
      `${count(copied.done)} of ${plural(copied.total, "offset")}`),
    status.offsets_age_seconds !== null
      && tile("Group offsets", seconds(status.offsets_age_seconds), "since the last sync"));
}

// ---- Settings ----

/* The mirrors' own settings, without the prefix. */
function ofTopics(config) {
  return Object.fromEntries(Object.entries(config).filter(([name]) => name.startsWith(TOPIC_PREFIX))
    .map(([name, value]) => [name.slice(TOPIC_PREFIX.length), value]));
}

function warnings(before, changes) {
  return [...topicWarnings(ofTopics(before), ofTopics(changes)),
    ...("follow.log.start" in changes ? [[el("b", {}, "follow.log.start"),
      ": The matching mirrors delete the records that the source has deleted."]] : [])];
}

async function addTopicSetting(path, known, seen) {
  const name = el("select", {}, known.map((setting) => el("option", {}, setting.name)));
  const value = el("input", { required: true, autocomplete: "off", spellcheck: "false" });
  return openDialog("Add a setting for the mirrors", [
    field("Setting", name), field("Value", value, "It replaces the value of the source's topics."),
  ], "Add setting", async () => {
    const changes = { [name.value]: value.value.trim() };
    if (!await saveSettings(path, changes, seen, warnings))
      throw new Error("The setting was not added.");
  });
}

function settingsView(page, name) {
  const load = () => get(linkPath(name));
  let node = null, form = null, seen = null;
  return async () => {
    if (node) {
      seen = (await load()).config;
      form.setConfig(seen);
      return stay(node);
    }
    const [{ config }, own, topic] = await Promise.all([load(),
      get("link-settings", page.signal), get("topic-settings", page.signal)]);
    const forMirrors = topic.settings.filter((setting) => setting.name !== "num.partitions")
      .map((setting) => ({ ...setting, name: TOPIC_PREFIX + setting.name }));
    const known = [...own.settings, ...forMirrors];
    const ordered = Object.fromEntries(known.filter((setting) => setting.name in config)
      .map((setting) => [setting.name, config[setting.name]]));
    const add = async () => {
      if (!await addTopicSetting(linkPath(name), forMirrors, seen)) return;
      node = null;
      page.refresh();
    };
    seen = config;
    form = settingsForm(page, linkPath(name), { ...ordered, ...config }, known, warnings);
    node = el("div", {},
      el("div.commands", {},
        el("button", { type: "button", onclick: add }, "Add a setting for the mirrors")),
      form.node);
    return stay(node);
  };
}

// ---- The page ----

function reportView(page, name) {
  return async () => {
    const { report } = await get(`${linkPath(name)}/report`, page.signal);
    return report ? el("section", {},
      el("pre.value", { tabindex: 0, role: "region", "aria-label": "Report" }, report))
      : el("p.empty", {}, "No report yet. Check shows what the link would copy.");
  };
}

function topicsView(name) {
  const records = chart("Lag in records", count), time = chart("Lag in time", seconds);
  const showTable = linkTable(name, "topics", "");
  return (partitions) => {
    records.draw([{ name: "All partitions", points: gaugePoints(`linkLag/${name}`) }]);
    time.draw([{ name: "Slowest partition", points: gaugePoints(`linkLagSeconds/${name}`) }]);
    return [el("div.charts", {}, stay(records), stay(time)), showTable(partitions)];
  };
}

export async function link(page, name, tab = "topics") {
  const topic = page.query.get("topic") ?? "";
  const view = tab === "partitions" ? linkTable(name, tab, topic)
    : tab === "topics" ? topicsView(name)
      : (tab === "report" ? reportView : settingsView)(page, name);
  return async () => {
    const status = await get(`${linkPath(name)}/status`, page.signal);
    noteLag(status);
    return [
      el("div.head", {}, el("h1", {}, name),
        el("button.danger", { type: "button", onclick: () => remove(page, name) }, "Delete")),
      // The commands come first, so that their results do not move them.
      commandButtons(page, status, topic),
      // These two are always there, so that the nodes after them keep their place and the focus.
      el("p.hint", { hidden: !status.source }, "Source cluster ", user(status.source ?? "")),
      el(status.state === "failing" ? "p.reason.bad" : "p.reason", { hidden: !reasonOf(status) },
        user(reasonOf(status))),
      tiles(status),
      tabs(linkLink(name), tab, TABS),
      await view(status.partitions),
    ];
  };
}
