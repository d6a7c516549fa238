// Lists a group's dead-letter records with their reasons, and redrives them to their source topics.

import { get, request, send, topicPath } from "./api.js";
import { el, say, stay, table, update } from "./dom.js";
import { plural } from "./format.js";
import { children } from "./json.js";
import { recordRow } from "./record.js";
import { follow, parseRecord } from "./records.js";
import { commit, isBack, pass, readBack } from "./redrive.js";
import { topicLink } from "./topics.js";

const SHOWN = 500;
/* During a redrive, the list is redrawn after this many records. */
const DRAWN_EACH = 25;

function header(letter, name) {
  return letter.headers.findLast((pair) => pair[0] === `dlq.${name}`)?.[1] ?? null;
}

/* The record's original headers as JSON text, without the dlq.* headers. */
function ownHeaders(letter) {
  const text = letter.headersText;
  const end = letter.headers.findIndex(([name]) => name === "dlq.topic");
  const kept = [...children(text)].slice(0, end);
  return text[0] === "[" ? `[${kept.map(([, value]) => value)}]`
    : `{${kept.map(([name, value]) => `${JSON.stringify(name)}:${value}`)}}`;
}

/* Rebuilds the original message, with the value and key byte for byte. */
function messageOf(letter) {
  const value = letter.value64 === null ? `"value":${letter.value}`
    : `"value_base64":${JSON.stringify(letter.value64)}`;
  const key = letter.key64 === null ? `"key":${JSON.stringify(letter.key)}`
    : `"key_base64":${JSON.stringify(letter.key64)}`;
  return `{${value},${key},"headers":${ownHeaders(letter)}}`;
}

function idOf(letter) {
  return `${letter.partition}:${letter.offset}`;
}

/* An event stream turns a carriage return between JSON tokens into a line feed, so a value with a
 * line break is read again with a plain request. */
async function exactRecord(topic, letter) {
  if (!letter.value?.includes("\n")) return letter;
  const { partition, offset } = letter;
  const query = new URLSearchParams({ partition, offset, max_messages: 1, timeout: "10s" });
  const response = await request(`${topicPath(topic)}/messages?${query}`);
  const { messages } = Object.fromEntries(children((await response.text()).trim()));
  const [record] = [...children(messages)].map(([, text]) => parseRecord(text));
  if (record?.offset !== offset) throw new Error(`cannot read record ${idOf(letter)} again`);
  return record;
}

async function readAfter(topic, after, decode, signal) {
  const found = [];
  for await (const item of follow(topic, { from: "earliest", to: "latest", after, decode, signal }))
    if (item?.text && found.push(parseRecord(item.text)) === SHOWN) break;
  return found;
}

/* Reads records from the oldest one that has not been redriven. A redrive needs the stored bytes,
 * so the form to display is read separately, into `decoded`. */
async function findWaiting(topic, back, signal) {
  const after = `earliest;${[...back].map(([partition, { offset }]) => `${partition}:${offset}`)}`;
  const [stored, decoded] = await Promise.all(
    [false, true].map((decode) => readAfter(topic, after, decode, signal)));
  const byId = new Map(decoded.map((letter) => [idOf(letter), letter]));
  return stored.map((letter) => ({ ...letter, decoded: byId.get(idOf(letter)) }));
}

/* Redrives records in order until one fails. Returns the number redriven and the error, if any. */
async function redriveAll(topic, back, which, onSent) {
  let cnt = 0, problem = null;
  for (const letter of which) {
    try {
      const message = messageOf(await exactRecord(topic, letter));
      await send("POST", `${topicPath(header(letter, "topic"))}/messages`, message);
    } catch (error) {
      problem = error;
      // If the source topic was deleted, skip only its records.
      if (error.status === 404) continue;
      break;
    }
    pass(back, letter);
    cnt++;
    try {
      await commit(topic, back, letter.partition);
    } catch (error) {
      problem = error;
      break;
    }
    onSent(cnt);
  }
  return { cnt, problem };
}

/* Merges newly read records into the list. Records redriven while the page is open stay listed. */
function merged(list, found, back) {
  const all = new Map(list.filter((letter) => isBack(back, letter)).slice(-SHOWN)
    .map((letter) => [idOf(letter), letter]));
  const old = new Map(list.map((letter) => [idOf(letter), letter]));
  for (const letter of found) {
    // A record without a source topic is not a dead letter, so skip it.
    if (header(letter, "topic")) all.set(idOf(letter), old.get(idOf(letter)) ?? letter);
    else pass(back, letter);
  }
  return [...all.values()].sort((a, b) => a.timestamp.localeCompare(b.timestamp));
}

/* The table rows of a record. state is the content of the last column. */
function rowsOf(letter, state) {
  const [from, partition, offset] = ["topic", "partition", "offset"].map((n) => header(letter, n));
  const cells = [el("td.wide", {}, el("bdi", {}, header(letter, "reason"))),
    el("td.mono", {}, `${from} ${partition}:${offset}`), el("td", {}, state)];
  // Update only the last cells, so that an expanded row stays expanded.
  if (letter.row) update(letter.row[0], [...letter.row[0].childNodes].slice(0, 4), cells);
  else letter.row = recordRow(letter.decoded ?? letter, { cells });
  return letter.row.map(stay);
}

/* Returns the node to display, and look(topic), which loads that dead-letter topic. */
export function letters(page) {
  const node = el("div");
  let topic = null, list = [], back = new Map(), seen = null, isBusy = false, sendings = 0;
  let isDenied = false;

  async function redrive(which) {
    isBusy = true;
    sendings++;
    const { cnt, problem } = await redriveAll(topic, back, which, (sent) => {
      if (sent % DRAWN_EACH === 0) draw();
    });
    say(`Redrove ${plural(cnt, "record")}${problem ? `, but not all: ${problem.message}` : ""}.`,
      problem !== null);
    isBusy = false;
    draw();
    page.refresh();
  }

  function draw() {
    const waiting = list.filter((letter) => !isBack(back, letter));
    const stateOf = (letter) => (isBack(back, letter) ? el("span.state.good", {}, "redriven")
      : el("button.small", { type: "button", disabled: isBusy, onclick: () => redrive([letter]) },
        "Redrive"));
    update(node,
      el("div.head", {}, el("p.hint", {}, plural(waiting.length, "pending record"),
        waiting.length >= SHOWN ? "; redrive these to see more. " : ". ",
        "Dead-letter topic: ", el("a", { href: topicLink(topic) }, topic), "."),
      el("button", { type: "button", disabled: isBusy || !waiting.length,
        onclick: () => redrive(waiting) }, "Redrive all")),
      table("Dead letters", ["Record", "Time", "Key", "Value", "Reason", "Source", "Status"],
        list.toReversed().map((letter) => rowsOf(letter, stateOf(letter))), "No dead letters."));
  }

  async function read(signal) {
    const begun = sendings;
    const { partitions } = await get(topicPath(topic), signal);
    const now = await readBack(topic, partitions, signal);
    // Records may be large, so reread them only if an offset has changed.
    const state = partitions.map((p) => `${p.end} ${now.get(p.partition).offset}`).join();
    const found = state === seen ? null : await findWaiting(topic, now, signal);
    // A redrive has started since, so these responses are stale.
    if (sendings !== begun) return;
    back = now;
    if (found) list = merged(list, found, back);
    seen = state;
  }

  async function look(name) {
    if (isBusy || isDenied) return;
    topic = name;
    try {
      await read(page.signal);
    } catch (error) {
      if (page.signal.aborted) return;
      if (error.status === 403) {
        isDenied = true;
        update(node, el("p.empty", {}, `Cannot show the dead letters: ${error.message}.`));
        return;
      }
      // The topic does not exist until the first dead letter is written.
      if (error.status !== 404) say(error.message, true);
      list = [];
    }
    draw();
  }
  return { node, look };
}
