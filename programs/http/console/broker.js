// One broker: its state, the replicas that it hosts, and the partition moves that involve it.

import { get } from "./api.js";
import { el, stay, table } from "./dom.js";
import { bytes, count, plural } from "./format.js";
import { moveButton, operationView } from "./moves.js";
import { tile } from "./overview.js";
import { topicLink } from "./topics.js";

const ROWS_MAX = 500;

function role(p, { id, state }) {
  if (p.state) return el("span.state.bad", {}, p.state);
  if (state !== "up") return el("span.state.bad", {}, state);
  if (!p.isr.includes(id)) return el("span.state.bad", {}, "out of sync");
  return el("span.state.good", {}, p.leader === id ? "leader" : "follower");
}

export async function broker(page, name) {
  const id = Number(name), operationTable = operationView(page);
  const search = el("input", { type: "search", placeholder: "Search topics",
    "aria-label": "Search topics", oninput: page.refresh });
  return async () => {
    const [cluster, { operations }, { problems }] = await Promise.all(
      ["cluster", "cluster/operations", "health"].map((path) => get(path, page.signal)));
    const self = cluster.brokers.find((one) => one.id === id);
    if (!self) throw new Error(`There is no broker ${name}.`);
    const all = cluster.partitions.filter((p) => p.replicas.includes(id));
    const own = all.filter((p) => !p.topic.startsWith("__"));
    const lagging = own.filter((p) => !p.isr.includes(id)).length;
    const hosted = new Set(all.map((p) => `${p.topic}/${p.partition}`));
    const moving = new Set(operations.map((one) => `${one.topic}/${one.partition}`));
    const wanted = search.value.trim().toLowerCase(), canMove = cluster.brokers.length > 1;
    const found = own.filter((p) => p.topic.toLowerCase().includes(wanted));
    return [
      el("h1", {}, `Broker ${id}`),
      el("dl.tiles", {},
        tile("State", self.state, cluster.controller.id === id && "controller",
          self.state !== "up"),
        tile("Replicas", count(own.length), lagging > 0 ? `${count(lagging)} out of sync`
          : all.length > own.length && `and ${count(all.length - own.length)} internal`,
        lagging > 0),
        tile("Leader partitions", count(own.filter((p) => p.leader === id).length)),
        tile("Stored", bytes(all.reduce((sum, p) => sum + Math.max(p.size, 0), 0)))),
      el("dl.facts", {}, [["Address", self.address], ["Rack", self.rack],
        ["Kafka gateway", self.kafka]].map(([label, value]) =>
        [el("dt", {}, label), el("dd", {}, value || "–")])),
      el("section", {}, el("h2", {}, "Partition moves"), operationTable(operations.filter((one) =>
        one.broker === id || one.replicas?.includes(id)
        || hosted.has(`${one.topic}/${one.partition}`)), cluster, problems)),
      el("section", {}, el("div.head", {}, el("h2", {}, "Replicas"), stay(search)),
        table("Replicas", ["Partition", "Role", "Brokers", { text: "Size", isNumber: true },
          ...canMove ? ["Action"] : []], found.slice(0, ROWS_MAX).map((p) => el("tr", {},
          el("th", { scope: "row" },
            el("a", { href: `${topicLink(p.topic)}/partitions` }, `${p.topic} ${p.partition}`)),
          el("td", {}, role(p, self)), el("td", {}, p.replicas.join(", ")),
          el("td.number", {}, bytes(p.size < 0 ? null : p.size)),
          canMove && el("td", {}, moveButton(p, cluster.brokers, page,
            moving.has(`${p.topic}/${p.partition}`))))),
        own.length ? "No topics match the search." : "The broker hosts no replicas."),
        found.length > ROWS_MAX && el("p.hint", {},
          `${plural(found.length - ROWS_MAX, "more replica")}. Use the search to find them.`)),
    ];
  };
}
