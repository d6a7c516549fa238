// Polls the server every few seconds and keeps the last hour of samples. The samples survive a
// reload of the tab, but a new tab starts empty. /metrics covers only one broker, so cluster-wide
// traffic and group lag come from files that every broker has.

import { get, getText } from "./api.js";

const EVERY_MS = 5000;
/* An older sample says nothing about the current rate. */
const CURRENT_MS = 4 * EVERY_MS;
const KEPT_MS = 3600000;
/* With more series than this, only the last minute of each is kept. Totals are kept for the
 * hour. */
const SERIES_MAX = 300;
const KEPT_SHORT = 12;
/* The time after each sample for fetching the lag of groups that other brokers coordinate. */
const OTHERS_MS = 1000;
const TOTALS = ["recordsIn", "recordsOut", "bytesIn", "bytesOut"];
const FAMILIES = {
  topicfs_topic_records_out_total: "recordsOut",
  topicfs_topic_in_bytes_total: "bytesIn",
  topicfs_topic_out_bytes_total: "bytesOut",
  topicfs_group_lag_records: "lag",
  topicfs_group_members: "members",
};
const STATS = { records_out: "recordsOut", in_bytes: "bytesIn", out_bytes: "bytesOut" };
const BUSIEST_MAX = 10;
const PLAIN =
  /^topicfs_(disk_free_bytes|disk_reserve_bytes|groups_coordinated|has_quorum) (.*)$/;

/* A sample has a time, the totals, the disk gauges and `series`, which maps names such as
 * "recordsIn/orders" or "lag/billing/orders/0" to values. Topic and group names contain no '/'. */
let samples = [];
let turn = 0;
let partitions = [];
let disks = [];
let syncTimes = new Map();
/* The histogram of the last sample, which maps "ID/BOUND" to a count, and its brokers. */
let histogram = null;
/* Groups that the user may not read. Each attempt would add a line to the broker's errors. */
const denied = new Set();
const heard = new EventTarget();
/* Rises when a login ends, so that the responses to its last requests are dropped. */
let login = 0;

/* Returns the sample, and the groups whose lag another broker has. */
function parse(text, topics, when) {
  const sample = { time: when, series: {} };
  const groups = new Set();
  const own = new Set();
  for (const name of TOTALS) sample[name] = 0;
  for (const { topic, appended } of topics) {
    sample.series[`recordsIn/${topic}`] = appended;
    if (!topic.startsWith("__")) sample.recordsIn += appended;
  }
  for (const line of text.split("\n")) {
    const [, family, labels, value] = /^(\w+)\{(.*)\} (\S+)$/.exec(line) ?? [];
    const kind = FAMILIES[family];
    const plain = kind ? null : PLAIN.exec(line);
    if (plain) sample[plain[1]] = Number(plain[2]);
    if (!kind) continue;
    const names = [...labels.matchAll(/="((?:[^"\\]|\\.)*)"/g)]
      .map((found) => found[1].replace(/\\(.)/g, (_, c) => (c === "n" ? "\n" : c)));
    if (names[0].startsWith("__")) continue;
    if (kind === "members") {
      groups.add(names[0]);
      continue;
    }
    if (kind === "lag") own.add(names[0]);
    sample.series[[kind, ...names].join("/")] = Number(value);
    if (kind !== "lag") sample[kind] += Number(value);
  }
  // Without a quorum, each request for another broker's group would add a line to the errors.
  const isAll = sample.groups_coordinated >= groups.size || sample.has_quorum === 0;
  return [sample, isAll ? [] : [...groups].filter((group) => !own.has(group) && !denied.has(group))];
}

/* Replaces one broker's traffic with the sums of all brokers. */
function applyStats(sample, topics, stats) {
  const counters = stats.filter((line) => "in_bytes" in line && !line.topic.startsWith("__"));
  const rates = new Map();
  disks = stats.filter((line) => "disk_bytes" in line);
  sample.brokers = disks.map(({ id }) => id).sort().join();
  for (const [field, kind] of Object.entries(STATS)) {
    sample[kind] = 0;
    for (const { topic } of [...topics, ...counters])
      if (!topic.startsWith("__")) sample.series[`${kind}/${topic}`] = 0;
    for (const line of counters) {
      sample[kind] += line[field];
      sample.series[`${kind}/${line.topic}`] += line[field];
    }
  }
  for (const line of stats.filter((one) => "partition" in one)) {
    const key = `${line.topic}/${line.partition}`;
    const sum = rates.get(key)
      ?? { topic: line.topic, partition: `${line.partition}`, in: 0, out: 0 };
    rates.set(key, { ...sum, in: sum.in + line.in_rate, out: sum.out + line.out_rate });
  }
  partitions = [...rates.values()].sort((a, b) => b.in + b.out - a.in - a.out)
    .slice(0, BUSIEST_MAX);
}

/* The p99 of publishing since the last sample in milliseconds, or null. It interpolates within a
 * bucket, as Prometheus does. */
function publishP99(stats) {
  const old = histogram, grown = new Map();
  histogram = { brokers: new Set([0, ...disks.map(({ id }) => id)]), counts: new Map() };
  for (const { id, publish_below_us: bound, requests } of stats) {
    if (!bound) continue;
    histogram.counts.set(`${id}/${bound}`, requests);
    if (!old?.brokers.has(id)) continue;
    const before = old.counts.get(`${id}/${bound}`) ?? 0;
    // Counters restart at 0 when the broker restarts.
    grown.set(bound, (grown.get(bound) ?? 0) + requests - (before > requests ? 0 : before));
  }
  let above = [...grown.values()].reduce((sum, cnt) => sum + cnt, 0) / 100;
  for (const [bound, cnt] of [...grown].sort(([a], [b]) => b - a)) {
    if (cnt > above) return (bound * (1 - above / cnt / 2)) / 1000;
    above -= cnt;
  }
  return null;
}

/* Makes the totals grow only by the topics that both samples have. A topic that appears, because it
 * was restored or the login has changed, would otherwise add the traffic of its whole life. */
function continueTotals(sample, last) {
  for (const kind of TOTALS) sample[kind] = last[kind];
  for (const [name, value] of Object.entries(sample.series)) {
    const [kind, topic] = name.split("/");
    if (TOTALS.includes(kind) && !topic.startsWith("__") && name in last.series)
      sample[kind] += value - last.series[name];
  }
}

function add(sample) {
  if (samples.length) continueTotals(sample, samples.at(-1));
  const isMany = Object.keys(sample.series).length > SERIES_MAX;
  samples = samples.filter(({ time }) => time > sample.time - KEPT_MS);
  samples.push(sample);
  const old = samples.at(-1 - KEPT_SHORT);
  if (isMany && old) old.series = {};
}

/* The groups take turns if there is no time for all of them. */
async function addOthers(groups) {
  const signal = AbortSignal.timeout(OTHERS_MS), begun = login;
  for (let i = 0; i < groups.length && !signal.aborted && begun === login; i++) {
    const group = groups[turn++ % groups.length];
    try {
      addLag(group, (await get(`consumer-groups/${encodeURIComponent(group)}`, signal)).lag);
    } catch (error) {
      // After any other error, the group's chart gets a gap.
      if (error.status === 403) denied.add(group);
    }
  }
}

async function take() {
  const begun = login;
  try {
    const [text, { topics }, { stats }] = await Promise.all([
      getText("/metrics"), get("topics"), get("cluster/stats")]);
    if (begun !== login) return;
    const [sample, others] = parse(text, topics, Date.now());
    applyStats(sample, topics, stats);
    sample.publishP99 = publishP99(stats);
    syncTimes = new Map(stats.filter((line) => line.sync_us)
      .map((line) => [line.id, line.sync_us / 1000]));
    add(sample);
    await addOthers(others);
    heard.dispatchEvent(new Event("sample"));
  } catch {
    // The page itself reports that the server is unreachable. The charts get a gap.
  }
}

export function startSampling() {
  try {
    samples = JSON.parse(sessionStorage.getItem("samples")) ?? [];
  } catch {
    samples = [];
  }
  addEventListener("pagehide", () => {
    try {
      if (samples.length) sessionStorage.setItem("samples", JSON.stringify(samples));
    } catch {
      // The storage is full, so the charts will start empty.
    }
  });
  const loop = () => take().then(() => setTimeout(loop, EVERY_MS));
  loop();
}

export function forgetSamples() {
  login++;
  [samples, partitions, disks, syncTimes, histogram] = [[], [], [], new Map(), null];
  denied.clear();
  sessionStorage.removeItem("samples");
}

/* Adds the lag from a group's page to the last sample if the sample lacks it. */
export function addLag(group, rows) {
  const series = samples.at(-1)?.series ?? {};
  for (const { topic, partition, lag } of rows)
    if (lag !== null) series[`lag/${group}/${topic}/${partition}`] ??= lag;
}

/* Adds a value that a page has fetched to the last sample. It is kept for the hour. */
export function addGauge(name, value) {
  if (samples.length) samples.at(-1)[name] = value;
}

export function gaugePoints(name) {
  return samples.filter((sample) => name in sample).map((sample) => [sample.time, sample[name]]);
}

/* Calls `call` after each sample until the signal aborts. */
export function onSample(call, signal) {
  heard.addEventListener("sample", call, { signal });
}

/* The partitions with the most bytes per second in the last sample, the busiest first. */
export function busiest() {
  return partitions;
}

/* The disks of the brokers that have responded for the last sample. */
export function brokerDisks() {
  return disks;
}

/* The time that the broker's disk has recently taken per sync in milliseconds, if it is known. */
export function syncTime(id) {
  return syncTimes.get(id);
}

export function lastSample() {
  return samples.at(-1) ?? null;
}

function valueOf(sample, name) {
  return sample[name] ?? sample.series[name];
}

/* Returns -1 if the samples are sums over different brokers. */
function growth(a, b, name) {
  return a.brokers === b.brokers || name.startsWith("recordsIn")
    ? valueOf(b, name) - valueOf(a, name) : -1;
}

/* The per-second rate of a counter, as chart points. */
export function ratePoints(name) {
  const points = [];
  for (let i = 1; i < samples.length; i++) {
    const [a, b] = [samples[i - 1], samples[i]];
    const grown = growth(a, b, name);
    // Counters restart at 0 when the broker restarts.
    points.push([b.time, grown >= 0 ? (grown * 1000) / (b.time - a.time) : null]);
  }
  return points;
}

/* The current per-second rate of a counter, or null if it is not known yet. */
export function rateNow(name) {
  const [a, b] = samples.slice(-2);
  const grown = b && Date.now() - b.time < CURRENT_MS ? growth(a, b, name) : -1;
  return grown >= 0 ? (grown * 1000) / (b.time - a.time) : null;
}

/* Maps each group to the change of its total lag per second in the last minute. A group is missing if
 * it has too few samples, or if its lag only fluctuates. */
export function lagTrends() {
  const totals = new Map(), trends = new Map();
  for (const { time, series } of samples.slice(-KEPT_SHORT)) {
    if (Date.now() - time > (KEPT_SHORT + 1) * EVERY_MS) continue;
    for (const [name, value] of Object.entries(series)) {
      const [kind, group] = name.split("/");
      if (kind !== "lag") continue;
      const points = totals.get(group) ?? totals.set(group, []).get(group);
      if (points.at(-1)?.time !== time) points.push({ time, lag: 0, cnt: 0 });
      points.at(-1).lag += value;
      points.at(-1).cnt++;
    }
  }
  for (const [group, all] of totals) {
    const points = all.filter(({ cnt }) => cnt === all.at(-1).cnt), [first] = points;
    if (points.length < 2) continue;
    const lags = points.map(({ lag }) => lag), last = points.at(-1);
    const [early, late] = [lags.slice(0, lags.length >> 1), lags.slice(-(lags.length >> 1))];
    const isClear = Math.min(...late) > Math.max(...early)
      || Math.max(...late) < Math.min(...early) || lags.every((lag) => lag === last.lag);
    if (isClear) trends.set(group, ((last.lag - first.lag) * 1000) / (last.time - first.time));
  }
  return trends;
}

/** The lag of a group: { "orders/0": points }. */
export function lagPoints(group) {
  const series = {};
  for (const sample of samples)
    for (const [name, value] of Object.entries(sample.series))
      if (name.startsWith(`lag/${group}/`))
        (series[name.slice(group.length + 5)] ??= []).push([sample.time, value]);
  return series;
}
