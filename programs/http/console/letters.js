// Lists a group's dead-letter records with their reasons, and has the broker redrive them.

import { get, send, topicPath } from "./api.js";
import { el, say, stay, table, update } from "./dom.js";
import { plural } from "./format.js";
import { recordRow } from "./record.js";
import { follow, parseRecord } from "./records.js";
import { askForChoices, describe, isActive, isDone, needsChoice, redrivePath } from "./redrive.js";
import { topicLink } from "./topics.js";

const SHOWN = 500;
/* How often the progress of a redrive is refreshed. */
const PROGRESS_MS = 500;

function header(letter, name) {
  return letter.headers.findLast((pair) => pair[0] === `dlq.${name}`)?.[1] ?? null;
}

function idOf(letter) {
  return `${letter.partition}:${letter.offset}`;
}

/* Reads the group's oldest dead letters that have not been redriven. Those of older releases do not
 * name their group. */
async function findPending(topic, group, partitions, status, signal) {
  const starts = partitions.map(({ partition, start }) =>
    `${partition}:${Math.max(start, status.partitions[partition]?.offset ?? 0)}`);
  const query = { from: "earliest", to: "latest", after: `earliest;${starts}`, decode: true,
    filter: `not headers["dlq.group"] exists or headers["dlq.group"] = ${JSON.stringify(group)}` };
  const found = [];
  for await (const item of follow(topic, { ...query, signal })) {
    const letter = item?.text && parseRecord(item.text);
    // A record without a source topic is not a dead letter.
    if (letter && header(letter, "topic") && (header(letter, "group") ?? group) === group
      && !isDone(status, letter) && found.push(letter) === SHOWN) break;
  }
  return found;
}

/* Merges newly read records into the list. Records redriven while the page is open stay listed. */
function merged(list, found, status) {
  const old = new Map(list.map((letter) => [idOf(letter), letter]));
  return [...list.filter((letter) => isDone(status, letter)).slice(-SHOWN),
    ...found.map((letter) => old.get(idOf(letter)) ?? letter)]
    .sort((a, b) => a.timestamp.localeCompare(b.timestamp));
}

/* The table rows of a record. state is the content of the last column. */
function rowsOf(letter, state) {
  const [from, partition, offset] = ["topic", "partition", "offset"].map((n) => header(letter, n));
  const cells = [el("td.wide", {}, el("bdi", {}, header(letter, "reason"))),
    el("td.mono", {}, `${from} ${partition}:${offset}`), el("td.letter", {}, el("div", {}, state))];
  // Update only the last cells, so that an expanded row stays expanded.
  if (letter.row) update(letter.row[0], [...letter.row[0].childNodes].slice(0, 4), cells);
  else letter.row = recordRow(letter, { cells });
  return letter.row.map(stay);
}

/* Returns the node to display, and look(topic), which loads that dead-letter topic. */
export function letters(page, group) {
  const node = el("div.letters"), NONE = { state: "none", partitions: [] };
  let topic = null, list = [], status = NONE, listedFor = null, timer = null, instance = null;
  let isAsking = false, isDenied = false, isLooking = false, commandCnt = 0;

  async function ask(method, body) {
    const shown = instance;
    if (method === "POST" && (await get(topicPath(topic))).topic_instance !== shown)
      throw new Error(`Topic ${topic} was deleted and created again, so nothing was redriven.`);
    status = await send(method, redrivePath(topic), body);
  }

  async function command(method, body, hasChoices = false) {
    const choose = (reason) =>
      askForChoices(reason, body, (choices) => ask(method, { ...body, ...choices }));
    if (isAsking) return;
    isAsking = true;
    draw();
    try {
      if (hasChoices) await choose(null);
      else await ask(method, body).catch((error) =>
        (needsChoice(error) ? choose(error.message) : Promise.reject(error)));
    } catch (error) {
      say(`Redrive of ${topic}: ${error.message}`, true);
    }
    isAsking = false;
    commandCnt++;
    draw();
    look(topic);
  }

  function draw() {
    const pending = list.filter((letter) => !isDone(status, letter));
    const isBusy = isAsking || isActive(status), hasMore = pending.length >= SHOWN;
    const button = (kind, text, disabled, ...args) =>
      el(kind, { type: "button", disabled, onclick: () => command(...args) }, text);
    const stateOf = (letter) => (isDone(status, letter)
      ? el("span.state.good", {}, "redriven")
      : button("button.small", "Redrive", isBusy, "POST",
        { partition: letter.partition, offset: letter.offset }));
    // The list is not read again during a redrive.
    const summary = isActive(status) ? "A redrive is in progress. "
      : hasMore ? `At least ${plural(pending.length, "pending record")}; the oldest are listed. `
        : `${plural(pending.length, "pending record")}. `;
    update(node,
      el("div.head", {}, el("p.hint", {}, summary,
        "Dead-letter topic: ", el("a", { href: topicLink(topic) }, topic), "."),
      button("button", "Redrive all", isBusy || !pending.length, "POST", { group }),
      button("button", "Redrive with choices", isBusy || !pending.length, "POST", { group }, true)),
      el("p.redrive", {}, el(["failed", "waiting"].includes(status.state) ? "span.bad" : "span",
        { role: "status", tabindex: 0 }, describe(status, group)),
      isActive(status) && button("button.small", "Cancel redrive", isAsking, "DELETE")),
      table("Dead letters", ["Record", "Time", "Key", "Value", "Reason", "Source", "Status"],
        // The oldest come first, so that a new dead letter moves no row.
        list.map((letter) => rowsOf(letter, stateOf(letter))), "No dead letters."));
  }

  async function read(signal) {
    const begun = commandCnt;
    const { partitions, topic_instance: found } = await get(topicPath(topic), signal);
    if (found !== instance) {
      [list, listedFor, instance] = [[], null, found];
      if (node.firstChild) draw();
    }
    const now = await get(redrivePath(topic), signal);
    // Records may be large, so read them again only if an offset has changed.
    const offsets = JSON.stringify([topic, partitions.map((p) => [p.start, p.end]), now.partitions]);
    const isCurrent = offsets === listedFor || (isActive(now) && listedFor !== null);
    const newest = isCurrent ? null : await findPending(topic, group, partitions, now, signal);
    // The response to a command is newer.
    if (commandCnt !== begun) return read(signal);
    status = now;
    if (newest) [list, listedFor] = [merged(list, newest, status), offsets];
  }

  async function look(name) {
    if (isDenied || isLooking) return;
    if (!name) {
      update(node, el("p.empty", {}, `The group has no dead-letter topic, because ${group}.dlq is `
        + "not a valid topic name. Name a topic in the group's setting dlq."));
      return;
    }
    if (name !== topic) [topic, list, status, listedFor] = [name, [], NONE, null];
    clearTimeout(timer);
    isLooking = true;
    let problem = null;
    await read(page.signal).catch((error) => { problem = error; });
    isLooking = false;
    if (page.signal.aborted) return;
    // Each denied request adds a line to the broker's errors, so do not repeat it.
    isDenied = problem?.status === 403;
    // The topic does not exist until the first dead letter is written.
    if (problem) [list, status, listedFor] = [[], NONE, null];
    if (problem && problem.status !== 404)
      update(node, el("p.empty", {}, `Cannot show the dead letters: ${problem.message}`));
    else draw();
    if (isActive(status)) timer = setTimeout(look, PROGRESS_MS, topic);
  }
  return { node, look };
}
