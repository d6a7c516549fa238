// The overview page: cluster health, throughput and latency.

import { get } from "./api.js";
import { backupGaps, backupLoader, backupSummary } from "./backup.js";
import { chart } from "./chart.js";
import { el, stay, table } from "./dom.js";
import { bytes, count, latency, plural, rate, time } from "./format.js";
import { operationView } from "./moves.js";
import { problemTable } from "./problems.js";
import { brokerDisks, busiest, gaugePoints, lastSample, onSample, ratePoints, syncTime }
  from "./samples.js";

const ERRORS = 12;

/* A tile that shows one labeled value. */
export function tile(name, figure, note = null, isBad = false) {
  return el(isBad ? "div.tile.bad" : "div.tile", {}, el("dt", {}, name), el("dd", {}, figure),
    note && el("dd.note", {}, note));
}

/* Excludes internal topics. */
function usersPartitions(cluster) {
  return cluster.partitions.filter((p) => !p.topic.startsWith("__"));
}

export function isTiered(partition) {
  return partition.remote_bytes !== undefined;
}

/* Unknown sizes are -1. */
function total(partitions, field) {
  return partitions.reduce((sum, p) => sum + Math.max(p[field], 0), 0);
}

/* The tiles of the tiered partitions among these, or null if there are none. */
export function tierTiles(partitions) {
  const tiered = partitions.filter(isTiered);
  if (!tiered.length) return null;
  return [
    tile("Object store", bytes(total(tiered, "remote_bytes")),
      tiered.some((p) => p.borrowed) ? "borrowed from another cluster" : "compressed"),
    tile("Upload lag", bytes(total(tiered, "upload_lag_bytes")))];
}

/* The size of one replica of each partition, without the records in the object store. */
export function localBytes(partitions) {
  return partitions.reduce((sum, p) => sum + Math.max(p.local_bytes ?? p.size, 0), 0);
}

function tiles(cluster, backup) {
  const partitions = usersPartitions(cluster);
  const topics = new Set(partitions.map((p) => p.topic));
  const up = cluster.brokers.filter((b) => b.state === "up").length;
  const fullest = [...brokerDisks()].sort((a, b) => a.disk_free_bytes - b.disk_free_bytes)[0];
  const sample = fullest ?? lastSample();
  return el("dl.tiles", {},
    tile("Brokers up", `${up} of ${cluster.brokers.length}`),
    tile("Topics", count(topics.size), plural(partitions.length, "partition")),
    tile(partitions.some(isTiered) ? "Stored locally" : "Stored", bytes(localBytes(partitions)),
      (partitions.some((p) => p.cleaned !== undefined) ? "at most " : "")
      + plural(partitions.reduce((sum, p) => sum + p.end - p.start, 0), "record")),
    tierTiles(partitions),
    backup && tile(...backupSummary(backup)),
    tile(brokerDisks().length > 1 ? "Least disk free" : "Disk free",
      bytes(sample?.disk_free_bytes),
      `writes are rejected below ${bytes(sample?.disk_reserve_bytes)}`));
}

function busiestTable() {
  return table("Busiest partitions", ["Topic", { text: "Partition", isNumber: true },
    { text: "In per second", isNumber: true }, { text: "Out per second", isNumber: true }],
    busiest().map((p) => el("tr", {},
      el("th", { scope: "row" },
        el("a", { href: `#/topics/${encodeURIComponent(p.topic)}` }, p.topic)),
      el("td.number", {}, p.partition), el("td.number", {}, bytes(p.in)),
      el("td.number", {}, bytes(p.out)))),
    "No partition has traffic.");
}

function diskUse(broker) {
  const disk = brokerDisks().find(({ id }) => id === broker.id);
  if (!disk?.disk_bytes) return "–";
  const percent = Math.round(100 * (1 - disk.disk_free_bytes / disk.disk_bytes));
  return `${percent}% of ${bytes(disk.disk_bytes)}`;
}

function brokers(cluster, problems) {
  const isSlow = ({ id }) => problems.some(({ name, object }) =>
    name === "broker-slow" && object === `brokers/${id}`);
  return table("Brokers", ["Broker", "State", "Address", "Rack", "Version",
    { text: "Disk used", isNumber: true }, { text: "Sync time", isNumber: true },
    { text: "Leader partitions", isNumber: true }],
    cluster.brokers.map((broker) => el("tr", {},
      el("th", { scope: "row" },
        el("a", { href: `#/brokers/${broker.id}` }, `Broker ${broker.id}`),
        cluster.controller.id === broker.id && el("span.tag", {}, "controller")),
      el("td", {}, broker.state === "up" && isSlow(broker) ? el("span.state.bad", {}, "slow")
        : el(`span.state.${broker.state === "up" ? "good" : "bad"}`, {}, broker.state)),
      el("td", {}, broker.address || "–"), el("td", {}, broker.rack || "–"),
      el("td", {}, broker.version ?? "–"), el("td.number", {}, diskUse(broker)),
      el("td.number", {}, latency(syncTime(broker.id))),
      el("td.number", {}, count(
        usersPartitions(cluster).filter((p) => p.leader === broker.id).length)))));
}

function errorTable(errors) {
  return table("Recent errors", ["Time", "Error", "Path", "Message"],
    errors.reverse().map((error) => el("tr", {}, el("td.mono", {}, time(error.timestamp)),
      el("td", {}, el("span.tag", {}, error.errno)), el("td.mono", {}, el("bdi", {}, error.path)),
      el("td.wide", {}, el("bdi", {}, error.detail)))),
  "No errors since the broker started.");
}

export async function overview(page) {
  const { signal } = page, operationTable = operationView(page), loadBackup = backupLoader(signal);
  const records = chart("Records per second", rate);
  const traffic = chart("Bytes per second", bytes);
  const publishing = chart("Publish latency", latency);
  const draw = () => {
    records.draw([{ name: "in", points: ratePoints("recordsIn") },
      { name: "out", points: ratePoints("recordsOut") }]);
    traffic.draw([{ name: "in", points: ratePoints("bytesIn") },
      { name: "out", points: ratePoints("bytesOut") }]);
    publishing.draw([{ name: "p99", points: gaugePoints("publishP99") }]);
  };
  onSample(draw, signal);
  draw();
  return async () => {
    const [cluster, { errors }, { operations }, { problems }, backup] = await Promise.all([
      get("cluster", signal), get(`errors?max_errors=${ERRORS}`, signal),
      get("cluster/operations", signal), get("health", signal), loadBackup()]);
    const moves = operationTable(operations, cluster, problems);
    return [
      el("h1", {}, "Overview"),
      el("section.problems", {}, el("h2", {}, "Problems"), problemTable(problems, cluster)),
      tiles(cluster, backup),
      el("div.charts", {}, stay(records), stay(traffic), stay(publishing)),
      el("p.hint", {}, "The charts show up to an hour of samples collected by this tab. Reads in "
        + "the lines format are counted in bytes only.", lastSample()
        && cluster.brokers.length > Math.max(brokerDisks().length, 1)
        && " Bytes and records out omit the brokers that are down."),
      el("section", {}, el("h2", {}, "Busiest partitions"), busiestTable()),
      el("section", {}, el("h2", {}, "Brokers"), brokers(cluster, problems)),
      backup && backupGaps(backup),
      operations.length > 0 && el("section", {}, el("h2", {}, "Partition moves"), moves),
      el("section", {}, el("h2", {}, "Recent errors"), errorTable(errors)),
    ];
  };
}
