// The list of links, the dialog that creates one, and the states of links and mirrors.

import { get, send } from "./api.js";
import { field, openDialog } from "./dialog.js";
import { el, say, table, user } from "./dom.js";
import { count, span } from "./format.js";
import { addGauge } from "./samples.js";

const GOOD = ["running", "mirroring", "promoted", "failed-over"];
const NEUTRAL = ["new", "paused", "waiting", "promoting", "demoting"];

export function linkLink(name) {
  return `#/links/${encodeURIComponent(name)}`;
}

export function linkPath(name) {
  return `links/${encodeURIComponent(name)}`;
}

/** 0 for a healthy state, 2 for one that needs attention, and 1 for the others. */
export function severity(state) {
  return GOOD.includes(state) ? 0 : NEUTRAL.includes(state) ? 1 : 2;
}

export function linkState(state, text = state) {
  return el(["span.state.good", "span.state", "span.state.bad"][severity(state)], {}, text);
}

function isIdle(link) {
  return link.state === "running" && !link.num_topics;
}

/** A link without topics is not shown as healthy. */
export function stateOf(link) {
  return isIdle(link) ? linkState("waiting", "no topics") : linkState(link.state);
}

export function reasonOf(link) {
  return link.reason || (isIdle(link)
    ? "The link copies nothing, because it has found no topic that matches its setting topics." : "");
}

/** The total lag, which is unknown while a partition is not fetching from the source. */
export function lagOf({ lag, num_partitions: cnt }) {
  return lag === null && cnt ? "unknown" : count(lag);
}

/** states maps each state to its number of partitions. The worst comes first. */
export function stateCounts(states) {
  return Object.entries(states).sort(([a], [b]) => severity(b) - severity(a))
    .map(([state, cnt]) => el("div", {}, linkState(state, `${count(cnt)} ${state}`)));
}

export function seconds(number) {
  return number == null ? "–" : span(number * 1000);
}

/** Adds the link's lag to the history of its charts. */
export function noteLag(link) {
  addGauge(`linkLag/${link.link}`, link.lag);
  addGauge(`linkLagSeconds/${link.link}`, link.lag_seconds);
}

const BASIC = ["bootstrap.servers", "topics", "groups"];
const SECURITY = /^(security|ssl|sasl)\./;

async function create() {
  const { settings } = await get("link-settings");
  const name = el("input", {
    required: true, pattern: "[A-Za-z0-9._\\-]{1,249}", autocomplete: "off" });
  const inputs = new Map();
  const fieldOf = ({ name: setting, help, choices }) => {
    inputs.set(setting, choices
      ? el("select", {}, ["", ...choices].map((value) =>
        el("option", { value }, value || "default")))
      : el("input", { autocomplete: "off", spellcheck: "false",
        required: setting === "bootstrap.servers" }));
    return field(setting, inputs.get(setting), `${help}.`);
  };
  const isCreated = await openDialog("New link", [
    field("Name", name, "Letters, digits, '.', '_' and '-'."),
    settings.filter((setting) => BASIC.includes(setting.name)).map(fieldOf),
    el("details", {}, el("summary", {}, "TLS and login"),
      settings.filter((setting) => SECURITY.test(setting.name)).map(fieldOf)),
    el("p.hint", {}, "The link copies nothing until you start it."),
  ], "Create link", () => send("POST", "links", {
    name: name.value,
    config: Object.fromEntries([...inputs].map(([setting, input]) => [setting, input.value.trim()])
      .filter(([, value]) => value)),
  }).catch((error) => {
    throw error.errno === "EEXIST" ? new Error("A link with this name already exists.") : error;
  }));
  if (!isCreated) return;
  say(`Created link ${name.value}.`);
  location.hash = linkLink(name.value);
}

function row(link) {
  return el("tr", {},
    el("th.name", { scope: "row" }, el("a", { href: linkLink(link.link) }, link.link)),
    el("td.wide", {}, stateOf(link), reasonOf(link) && el("p.hint", {}, user(reasonOf(link)))),
    el("td.number", {}, count(link.num_topics)),
    el("td", {}, link.num_topics ? stateCounts(link.states) : "–"),
    el("td.number", {}, lagOf(link)),
    el("td.number", {}, seconds(link.lag_seconds)));
}

export async function links({ signal }) {
  return async () => {
    const all = (await get("links", signal)).links;
    all.forEach(noteLag);
    return [
      el("div.head", {}, el("h1", {}, "Links"), el("button.main", { type: "button",
        onclick: () => create().catch((error) => say(error.message, true)) }, "New link")),
      table("Links", ["Link", "State", { text: "Topics", isNumber: true }, "Partitions",
        { text: "Lag", isNumber: true }, { text: "Time behind", isNumber: true }], all.map(row),
      "No links yet. A link mirrors the topics of another cluster, with the same offsets."),
    ];
  };
}
