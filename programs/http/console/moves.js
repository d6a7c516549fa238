// Partition moves: the table of operations in progress, and the dialog that starts a move.

import { changedError, get, sendChecked, topicPath } from "./api.js";
import { field, openDialog, rowButton } from "./dialog.js";
import { el, say, table } from "./dom.js";
import { bytes, count, plural } from "./format.js";

const ROWS_MAX = 100;
const STALLS = ["disk-full", "disk-stalled", "inodes-exhausted", "move-stalled"];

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

function partitionOf({ topic, partition }, cluster) {
  return cluster.partitions.find((p) => p.topic === topic && p.partition === partition);
}

/* Why a partition's move cannot advance, or undefined. */
function obstacle(move, cluster, problems) {
  const p = partitionOf(move, cluster);
  const waiting = move.replicas.filter((id) => !p?.isr.includes(id));
  const down = cluster.brokers.find(({ id, state }) => waiting.includes(id) && state !== "up");
  if (down) return `Stalled, because broker ${down.id} is ${down.state}.`;
  if (p?.state === "offline") return "Stalled, because the partition has no leader.";
  const problem = problems.find(({ name, object }) => STALLS.includes(name)
    && waiting.some((id) => object === `brokers/${id}`));
  return problem && `Stalled: ${problem.detail}`;
}

/* The replicas that the partition is moving to, or undefined. */
async function targetOf({ topic, partition }) {
  return (await get("cluster/operations")).operations
    .find((one) => one.topic === topic && one.partition === partition)?.replicas;
}

async function cancel(page, operation) {
  const { topic, partition, replicas } = operation;
  const check = async () => {
    if (String(await targetOf(operation)) !== String(replicas)) throw changedError("The move");
  };
  if (!await openDialog(`Cancel the move of ${topic} ${partition}?`,
    el("p", {}, "The partition stays on its old brokers, and the new copies are deleted."),
    "Cancel move", () => sendChecked(check, "POST", `${topicPath(topic)}/reassignments`,
      { partition, cancel: true }), true)) return;
  say(`Canceled the move of ${topic} ${partition}.`);
  page.refresh();
}

/* Returns a function that renders the operations. It also reports the moves that have finished
 * since its last call. */
export function operationView(page) {
  const isSame = (a, b) => a.topic === b.topic && a.partition === b.partition;
  let moves = [];
  return (operations, cluster, problems) => {
    // The list of partitions can be a moment older, and still have the leaving replicas.
    const finished = moves.filter((move) => !operations.some((one) => isSame(one, move))
      && move.replicas.every((id) => partitionOf(move, cluster)?.replicas.includes(id)));
    if (finished.length) say(`Finished ${finished.length > 1 ? plural(finished.length, "move")
      : `the move of ${finished[0].topic} ${finished[0].partition}`}.`);
    moves = operations.filter(({ type }) => type === "reassign").slice(0, ROWS_MAX);
    const rows = operations.slice(0, ROWS_MAX).map((operation) => {
      const [what, state] = describe(operation), isMove = operation.type === "reassign";
      const stall = isMove && obstacle(operation, cluster, problems);
      return el("tr", {}, el("th", { scope: "row" }, what), el("td.wide", {},
        operation.total > 0
          && el("progress", { value: operation.done, max: operation.total, "aria-label": what }),
        state, stall && el("p.hint.bad", {}, stall)),
      el("td.actions", {}, isMove && rowButton("Cancel",
        `the move of ${operation.topic} ${operation.partition}`, () => cancel(page, operation))));
    });
    return [table("Partition moves", ["Operation", "Progress", "Action"], rows,
      "No moves are in progress."), operations.length > ROWS_MAX
        && el("p.hint", {}, `${plural(operations.length - ROWS_MAX, "more operation")}.`)];
  };
}

async function move(p, brokers, page) {
  const selects = p.replicas.map((current) => el("select", {}, brokers.map(({ id, state }) =>
    el("option", { value: id, selected: id === current },
      `broker ${id}${state === "up" ? "" : ` (${state})`}`))));
  const check = async () => {
    if (await targetOf(p)
      || String(partitionOf(p, await get("cluster"))?.replicas) !== String(p.replicas))
      throw changedError("The placement of the partition");
  };
  let isCopied = false;
  const isStarted = await openDialog(`Move ${p.topic} ${p.partition}`, [
    el("p", {}, "The partition stays available while its records are copied."),
    selects.map((select, i) => field(i ? `Replica ${i + 1}` : "Preferred leader", select)),
  ], "Start move", async () => {
    const replicas = selects.map((select) => Number(select.value));
    if (String(replicas) === String(p.replicas))
      throw new Error("The partition is already on these brokers.");
    isCopied = replicas.some((id) => !p.replicas.includes(id));
    await sendChecked(check, "POST", `${topicPath(p.topic)}/reassignments`,
      { partition: p.partition, replicas });
  });
  if (!isStarted) return;
  say(`${isCopied ? "Started to move" : "Reordered the replicas of"} ${p.topic} ${p.partition}.`);
  page.refresh();
}

/* p is a partition of the cluster. A partition that is moving lists both its old and its new
 * replicas, so it cannot be moved again yet. */
export function moveButton(p, brokers, page, isMoving) {
  return el("button.small", { type: "button", "aria-label": `Move ${p.topic} ${p.partition}`,
    disabled: isMoving, onclick: () => move(p, brokers, page) }, "Move");
}
