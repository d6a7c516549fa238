// Partition moves: the table of operations in progress, and the dialog that starts a move.

import { send, topicPath } from "./api.js";
import { field, openDialog } from "./dialog.js";
import { el, say, table } from "./dom.js";
import { bytes, count, plural } from "./format.js";

const ROWS_MAX = 100;

function describe(operation) {
  const { type, broker, done, total } = operation;
  if (type === "add")
    return [`Add broker ${broker}`, operation.error ?? `waiting for ${operation.address}`];
  if (type === "drain")
    return [`Drain broker ${broker}`, `${count(done)} of ${plural(total, "partition")}`];
  if (type === "rebalance") return ["Rebalance", `${count(done)} of ${plural(total, "partition")}`];
  const { topic, partition, replicas } = operation;
  const target = `broker${replicas.length > 1 ? "s" : ""} ${replicas.join(", ")}`;
  return [`Move ${topic} ${partition} to ${target}`,
    total ? `${bytes(done)} of ${bytes(total)}` : "waiting"];
}

export function operationTable(operations) {
  const rows = operations.slice(0, ROWS_MAX).map((operation) => {
    const [what, state] = describe(operation);
    return el("tr", {}, el("th", { scope: "row" }, what), el("td.wide", {},
      operation.total > 0
        && el("progress", { value: operation.done, max: operation.total, "aria-label": what }),
      state));
  });
  return [table("Partition moves", ["Operation", "Progress"], rows, "No moves are in progress."),
    operations.length > ROWS_MAX
      && el("p.hint", {}, `${plural(operations.length - ROWS_MAX, "more operation")}.`)];
}

async function move(p, brokers, page) {
  const selects = p.replicas.map((current) => el("select", {}, brokers.map(({ id, state }) =>
    el("option", { value: id, selected: id === current },
      `broker ${id}${state === "up" ? "" : ` (${state})`}`))));
  const isStarted = await openDialog(`Move ${p.topic} ${p.partition}`, [
    el("p", {}, "The partition stays available while its records are copied."),
    selects.map((select, i) => field(i ? `Replica ${i + 1}` : "Preferred leader", select)),
  ], "Start move", () => send("POST", `${topicPath(p.topic)}/reassignments`,
    { partition: p.partition, replicas: selects.map((select) => Number(select.value)) }));
  if (!isStarted) return;
  say(`Started to move ${p.topic} ${p.partition}.`);
  page.refresh();
}

/* p is a partition of the cluster. A partition that is moving lists both its old and its new
 * replicas, so it cannot be moved again yet. */
export function moveButton(p, brokers, page, isMoving) {
  return el("button.small", { type: "button", "aria-label": `Move ${p.topic} ${p.partition}`,
    disabled: isMoving, onclick: () => move(p, brokers, page) }, "Move");
}
