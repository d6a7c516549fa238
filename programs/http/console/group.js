// The page of one consumer group: assignments, lag and dead letters.

import { changedError, get, groupPath, send } from "./api.js";
import { chart } from "./chart.js";
import { confirmIfNeeded, field, openDialog } from "./dialog.js";
import { el, say, stay, table, user } from "./dom.js";
import { count, plural, span, time, zone } from "./format.js";
import { groupLink, problemLabel, stateView, trendOf } from "./groups.js";
import { letters } from "./letters.js";
import { tile } from "./overview.js";
import { addLag, lagPoints, lagTrends, onSample } from "./samples.js";
import { tabs } from "./tabs.js";
import { topicLink } from "./topics.js";

const LINES_MAX = 8;

/* One line for each of the partitions with the most lag, and one for the sum of the others. */
function lagLines(group) {
  const highest = (points) => points.reduce((top, [, lag]) => Math.max(top, lag), 0);
  const all = Object.entries(lagPoints(group))
    .map(([name, points]) => ({ name: name.replace("/", " "), points }))
    .sort((a, b) => highest(b.points) - highest(a.points));
  if (all.length <= LINES_MAX)
    return all.sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
  const shown = all.slice(0, LINES_MAX - 1), rest = new Map();
  for (const { points } of all.slice(LINES_MAX - 1))
    for (const [when, lag] of points) rest.set(when, (rest.get(when) ?? 0) + lag);
  const cnt = all.length - shown.length;
  return [...shown, { name: plural(cnt, "other"), points: [...rest].sort(([a], [b]) => a - b) }];
}

const QUEUE_COLUMNS = { available: "Available", leased: "Leased", delayed: "Delayed",
  blocked: "Blocked", dead_lettered: "Ever dead-lettered" };

function ageCell(row) {
  return el("td.number", {}, row.age_ms ? span(row.age_ms) : "");
}

function queueCells(row) {
  return [...Object.keys(QUEUE_COLUMNS).map((name) => el("td.number", {}, count(row[name]))),
    ageCell(row)];
}

function recordLink(topic, partition, offset) {
  return `${topicLink(topic)}?start=offset&partition=${partition}&offset=${offset}`;
}

function queueTiles(queue) {
  return [
    tile("Available", count(queue.available),
      queue.available ? `the oldest for ${span(queue.age_ms)}` : "none waiting"),
    tile("Leased", count(queue.leased),
      queue.lease_age_ms ? `the oldest for ${span(queue.lease_age_ms)}` : undefined),
    tile("Delayed", count(queue.delayed), `${count(queue.blocked)} blocked by their key`),
  ];
}

/* Maps "TOPIC PARTITION" to its consumer. A row of the lag does not name a classic Kafka consumer. */
function ownersOf({ members: all }) {
  return new Map(all.flatMap((member) => Object.entries(member.assignment ?? {}).flatMap(
    ([topic, held]) => held.map((partition) => [`${topic} ${partition}`, member.member_id]))));
}

function lagTable(group) {
  const owners = ownersOf(group);
  const numbers = (texts) => texts.map((text) => ({ text, isNumber: true }));
  return table("Lag by partition", ["Topic", "Partition",
    ...numbers([group.queue ? "Start" : "Committed", "End", "Lag"]),
    ...(group.queue ? numbers([...Object.values(QUEUE_COLUMNS), "Age"])
      : ["Consumer", ...numbers(["Age"])])],
  group.lag.map((row) => {
    const next = recordLink(row.topic, row.partition, row.committed ?? 0);
    const owner = row.owner ?? owners.get(`${row.topic} ${row.partition}`);
    return el("tr", {},
      el("td", {}, el("a", { href: topicLink(row.topic) }, row.topic)), el("td", {}, row.partition),
      el("td.number", {}, el("a", { href: next,
        "aria-label": `Records from ${row.committed ?? "the start"}` }, count(row.committed))),
      el("td.number", {}, count(row.end)),
      el("td.number", {}, row.state ? el("span.state.bad", {}, row.state) : count(row.lag)),
      group.queue ? queueCells(row)
        : [el("td", {}, owner ? user(owner) : el("span.faint", {}, "unassigned")),
          ageCell(row)]);
  }), "The group has no subscriptions and no committed offsets.");
}

function place({ address, pid, host, broker, client_host: clientHost }) {
  if (address) return user(address);
  if (!pid && !host && !broker) return user(clientHost ?? "");
  return [user([pid && `pid ${pid}`, host].filter(Boolean).join(" on ")),
    el("div.faint", {}, broker ? `broker ${broker}` : "client-only mount")];
}

function leaseView(lease) {
  return el("div", {}, el("a", { href: recordLink(lease.topic, lease.partition, lease.offset) },
    `${lease.topic} ${lease.partition} ${lease.offset}`),
  ` for ${span(lease.age_ms)}${lease.deliveries > 1 ? `, delivery ${lease.deliveries}` : ""}`);
}

function leasesView({ leases, lease_count: cnt }) {
  return [leases.map(leaseView),
    cnt > leases.length && el("div.faint", {}, `and ${count(cnt - leases.length)} more`)];
}

function when(ms) {
  return el("td", {}, ms ? time(ms).slice(0, -4) : "");
}

function members(group) {
  return table("Members", ["Member", "Client", "Process or address",
    group.members.some((one) => one.last_heartbeat) ? "Last read or heartbeat" : "Last read",
    "Last commit", group.queue ? "Leases" : "Assignment"],
  group.members.map((member) => el("tr", {},
    el("th", { scope: "row" }, user(member.member_id)),
    el("td", {}, user(member.client_id)), el("td", {}, place(member)),
    when(member.last_read ?? member.last_heartbeat), when(member.last_commit),
    el("td", {}, member.leases ? leasesView(member)
      : Object.entries(member.assignment).map(([topic, held]) =>
        el("div", {}, `${topic} ${held.join(", ")}`))))),
  "The group has no active members.");
}

function otherLeases(leases) {
  return el("section", {}, el("h2", {}, "Leases without a member"),
    table("Leases without a member", ["Job", "Holder", "Process"], leases.map((lease) =>
      el("tr", {}, el("td", {}, leaseView(lease)), el("td", {}, user(lease.holder ?? "")),
        el("td", {}, place(lease)))), ""));
}

function problemView({ name, cause }) {
  return el("p", {}, el("span.state.bad", {}, `${problemLabel(name)}:`), " ", user(cause));
}

function lagTile({ group_id: name, lag: rows }) {
  const age = rows.reduce((top, row) => Math.max(top, row.age_ms ?? 0), 0);
  const lag = rows.reduce((sum, row) => sum + (row.lag ?? 0), 0);
  return tile("Lag", `${rows.some((row) => row.state) ? "at least " : ""}${count(lag)}`,
    [plural(rows.length, "partition"), age && `${span(age)} old`,
      trendOf(lag, lagTrends().get(name))].filter(Boolean).join(", "));
}

/* Describes the effect of a reset on these rows of the lag. */
function resetEffect({ queue }, rows) {
  const sum = (...names) => rows.reduce((all, row) =>
    all + names.reduce((part, name) => part + (row[name] ?? 0), 0), 0);
  return queue ? "This discards the unfinished jobs before the new position, of the current "
    + `${count(sum("available", "delayed", "blocked"))} waiting and ${count(sum("leased"))} leased `
    + "ones. The finished jobs after it are delivered again."
    : "The group skips its unread records before the new position, of the current "
    + `${count(sum("lag"))}. It reads the records after it again.`;
}

async function resetOffsets(group, page) {
  const topics = [...new Set(group.lag.map((row) => row.topic))];
  const topic = el("select", {}, topics.map((name) => el("option", {}, name)));
  const partition = el("input", { type: "number", min: 0, placeholder: "all" });
  const to = el("select", {}, [["earliest", "the oldest record"], ["latest", "the end"],
    ["offset", "an offset"], ["time", "a time"]]
    .map(([value, text]) => el("option", { value }, text)));
  const offset = el("input", { type: "number", min: 0, required: true });
  const moment = el("input", { type: "datetime-local", step: 1, required: true });
  const parts = { offset: field("Offset", offset), time: field("Time", moment, `In the time zone ${zone()}.`) };
  to.onchange = () => {
    for (const [name, control] of [["offset", offset], ["time", moment]]) {
      parts[name].hidden = to.value !== name;
      control.disabled = to.value !== name;
    }
  };
  to.onchange();
  const effect = el("p", { role: "status" });
  const chosen = () => group.lag.filter((row) => row.topic === topic.value
    && (partition.value === "" || row.partition === Number(partition.value)));
  topic.onchange = partition.oninput = () => { effect.textContent = resetEffect(group, chosen()); };
  topic.onchange();
  const seek = (number, position) => send("POST", `${groupPath(group.group_id)}/seek`,
    { topic: topic.value, partition: number, position });
  const committed = (rows) => String(chosen().map(({ topic: name, partition: number }) =>
    rows.find((row) => row.topic === name && row.partition === number)?.committed));
  const reset = async () => {
    if (committed((await get(groupPath(group.group_id))).lag) !== committed(group.lag))
      throw changedError("The group's position");
    // Records that arrived after the dialog has counted the others must not be skipped.
    if (to.value === "latest" && chosen().length && chosen().every((row) => (row.end ?? -1) >= 0)) {
      for (const row of chosen()) await seek(row.partition, String(row.end));
      return;
    }
    await seek(partition.value === "" ? null : Number(partition.value),
      to.value === "offset" ? String(offset.valueAsNumber)
        : to.value === "time" ? new Date(moment.value).toISOString() : to.value);
  };
  const submit = async () => {
    const warnings = to.value === "time" && new Date(moment.value) > Date.now()
      ? [`${time(moment.value).slice(0, 19)} in ${zone()} is in the future, so the group skips `
        + "every record that it has not read."] : [];
    if (!await confirmIfNeeded("Skip the whole backlog?", warnings, "Reset anyway", reset))
      throw new Error("Nothing was changed.");
  };
  const isDone = await openDialog("Reset offsets", [
    field("Topic", topic), field("Partition", partition), field("Reset to", to),
    parts.offset, parts.time, effect,
    group.group_id.endsWith(".redrive") && el("p", {}, "The next redrive starts at this position."),
  ], "Reset", submit, true);
  if (!isDone) return;
  say("Offsets reset.");
  page.refresh();
}

function jobsOf({ queue, lag }) {
  return queue ? lag.reduce((sum, row) => sum + (row.lag ?? 0), 0) : 0;
}

async function remove(group) {
  const name = group.group_id, jobs = el("p", { hidden: !jobsOf(group) });
  const tell = (cnt) => { jobs.textContent = `The queue has ${plural(cnt, "unfinished job")}.`; };
  let hasAskedAgain = false;
  const submit = async () => {
    const cnt = jobsOf(await get(groupPath(name)));
    // A queue that keeps growing could never be deleted if this asked each time.
    if (cnt > jobsOf(group) && !hasAskedAgain) {
      [hasAskedAgain, jobs.hidden] = [true, false];
      tell(cnt);
      throw new Error("The queue has got more jobs meanwhile. Confirm again to delete it.");
    }
    await send("DELETE", groupPath(name));
  };
  tell(jobsOf(group));
  const isDeleted = await openDialog(`Delete ${name}?`, [
    jobs,
    name.endsWith(".redrive") && el("p", {}, el("strong.bad", {}, "This group records which dead "
      + "letters have been redriven. Without it, the next redrive sends them all again.")),
    el("p", {}, "This deletes the group with its committed offsets and settings. It does not "
      + "delete any records. If the trash is on, you can restore the group there for a "
      + "limited time."),
  ], "Delete group", submit, true);
  if (!isDeleted) return;
  say(`Deleted group ${name}.`);
  location.hash = "#/groups";
}

export async function group(page, name, tab = "lag") {
  const lag = chart("Lag by partition", count);
  const draw = () => lag.draw(lagLines(name));
  onSample(draw, page.signal);
  draw();
  const dead = tab === "letters" ? letters(page, name) : null;
  return async () => {
    const details = await get(groupPath(name), page.signal);
    addLag(name, details.lag);
    draw();
    details.members = details.kafka_members ?? details.members;
    const problems = details.problems ?? [];
    const isEmpty = !details.members.length;
    dead?.look(details.config.dlq);
    return [
      el("div.head", {}, el("h1", {}, user(name)),
        el("button", { type: "button", disabled: !isEmpty || !details.lag.length,
          onclick: () => resetOffsets(details, page) }, "Reset offsets"),
        el("button.danger", { type: "button", disabled: !isEmpty, onclick: () => remove(details) },
          "Delete")),
      el("p.hint", {}, isEmpty ? "The group has no members, so you can reset its offsets or "
        + "delete it."
        : "Stop all members of the group before you reset its offsets or delete it."),
      el("div", {}, problems.map(problemView)),
      el("dl.tiles", {},
        tile("State", stateView(details.state, problems.map((problem) => problem.name)),
          `${problems.length ? `${details.state}, ` : ""}generation ${details.generation}`),
        tile("Members", count(details.members.length)),
        lagTile(details),
        details.queue && queueTiles(details.queue)),
      tabs(groupLink(name), tab, { lag: "Lag and members", letters: "Dead letters" }),
      dead ? stay(dead.node) : [
        el("div.charts", {}, stay(lag)),
        el("section", {}, el("h2", {}, "Partitions"), lagTable(details)),
        el("section", {}, el("h2", {}, "Members"), members(details)),
        details.leases?.length > 0 && otherLeases(details.leases),
      ],
    ];
  };
}
