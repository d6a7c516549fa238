// The overview's table of problems. It has one row for each cause, which also lists the effects.

import { el, table } from "./dom.js";
import { time } from "./format.js";

/* Problems of a broker that explain why its replicas are missing, the most specific first. */
const CAUSES = ["broker-untrusted", "broker-down", "disk-full", "disk-stalled", "inodes-exhausted"];
const OF_REPLICAS = ["partitions-offline", "under-min-isr", "under-replicated"];
const OF_STORE = ["snapshots-failing", "upload-lag", "store-reads-failing"];
const OF_NO_CONSUMER = ["group-lost-records", "queue-lost-records", "group-near-retention",
  "group-stuck", "group-lag"];

/* A map from each key to its items, in the order of their first occurrence. */
function groupBy(items, keyOf) {
  const groups = new Map();
  for (const item of items) {
    const key = keyOf(item);
    if (!groups.has(key)) groups.set(key, []);
    groups.get(key).push(item);
  }
  return groups;
}

function decode(name) {
  try {
    return decodeURIComponent(name);
  } catch {
    return name; // It is not UTF-8.
  }
}

/* The page of an object such as topics/orders or brokers/2/topics/orders/0, or null. */
function pageOf(object) {
  const [, kind, name] = /^(?:brokers\/\d+\/)?(groups|transactions)\/(.+)/.exec(object)
    ?? /^(?:brokers\/\d+\/)?(topics|links)\/([^/:]+)/.exec(object)
    ?? /^(brokers)\/(\d+)/.exec(object) ?? /^(trash)\b/.exec(object) ?? [];
  if (kind === "transactions" || kind === "trash") return `#/${kind}`;
  return kind ? `#/${kind}/${encodeURIComponent(decode(name))}` : null;
}

function objectLink({ object }) {
  const [href, text] = [pageOf(object), el("bdi.mono", {}, decode(object))];
  return href ? el("a", { href }, text) : text;
}

/* The problem that explains p, or p itself. `topics` maps a topic's object to its partitions. */
function causeOf(p, problems, topics) {
  const find = (names, test = () => true) => names
    .map((name) => problems.find((other) => other.name === name && test(other))).find(Boolean);
  const same = (other) => other.object === p.object;
  const partitions = topics.get(p.object) ?? [];
  const isReplica = ({ object }) => partitions
    .some(({ replicas }) => replicas.some((id) => object === `brokers/${id}`));
  if (p.object === "more") {
    const listed = find([p.name], (other) => other !== p);
    return listed ? causeOf(listed, problems, topics) : p;
  }
  if (OF_REPLICAS.includes(p.name)) return find(CAUSES, isReplica) ?? p;
  if (p.name === "move-stalled") return find(CAUSES, same) ?? p;
  if (p.name === "store-unavailable" || OF_STORE.includes(p.name))
    return find(["store-unavailable"]) ?? p;
  if (OF_NO_CONSUMER.includes(p.name))
    return find(["group-no-members", "queue-no-workers"], same) ?? p;
  if (p.name === "mirror-offsets-stale") return find(["link-failing"], same) ?? p;
  if (p.name === "mirror-lag" || p.name === "mirror-not-fetching")
    return find(["link-failing"], ({ object }) => object === `links/${partitions[0]?.mirror}`) ?? p;
  return p;
}

/* The effects that have one name. Their full lines are collapsed. */
function effectList([name, effects]) {
  return el("details.effects", {},
    el("summary", {}, el("strong", {}, name),
      ` (${effects.filter((p) => p.object !== "more").length}`,
      effects.some((p) => p.object === "more") ? " and more)" : ")"),
    el("ul", {}, effects.map((p) => el("li", { "data-problem": p.name }, objectLink(p), ": ",
      el("bdi", {}, p.detail)))));
}

/* `all` has the cause and its effects, the worst first. */
function row([cause, all]) {
  const { level } = all[0];
  return el("tr", {},
    el("td", {}, el(`span.state.${level === "critical" ? "bad" : "warn"}`, {}, level)),
    el("td.problem", { "data-problem": cause.name }, el("strong", {}, cause.name),
      objectLink(cause)),
    el("td.mono", {}, time(cause.since).slice(0, 19)),
    el("td.wide", {}, el("bdi", {}, cause.detail),
      [...groupBy(all.filter((p) => p !== cause), (p) => p.name)].map(effectList)));
}

export function problemTable(problems, cluster) {
  const topics = groupBy(problems.length ? cluster.partitions : [], (p) => `topics/${p.topic}`);
  return table("Problems", ["Level", "Problem", "Since", "Cause and fix"],
    [...groupBy(problems, (p) => causeOf(p, problems, topics))].map(row), "No problems.");
}
