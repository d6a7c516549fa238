// The list of open transactions.

import { get, orHidden } from "./api.js";
import { el, table, user } from "./dom.js";
import { bytes, plural, span, time } from "./format.js";
import { groupLink } from "./groups.js";
import { topicLink } from "./topics.js";

const PARTICIPANTS_MAX = 10;

function participant({ topic, partition, records, group, offsets }) {
  if (group !== undefined)
    return el("div", {}, "group ", el("a", { href: groupLink(group) }, user(group)),
      `: ${plural(offsets, "offset")}`);
  return el("div", {}, el("a", { href: topicLink(topic) }, topic),
    ` ${partition}: ${plural(records, "record")}`);
}

function row(transaction) {
  const { participants = [], start, timeout } = transaction;
  const more = participants.length - PARTICIPANTS_MAX;
  return el("tr", {},
    el("th", { scope: "row" }, user(transaction.id)),
    el("td", {}, el("span.state", {}, transaction.state)),
    el("td", {}, transaction.session === undefined ? "–"
      : `${transaction.epoch === undefined ? "session" : "Kafka producer"} ${transaction.session}`),
    el("td.mono", {}, start ? time(start).slice(0, 19) : "–"),
    el("td", {}, timeout ? span(timeout) : "–"),
    el("td.number", {}, bytes(transaction.bytes)),
    el("td.wide", {}, participants.slice(0, PARTICIPANTS_MAX).map(participant),
      more > 0 && `and ${more} more`, !participants.length && "–"));
}

export async function transactions({ signal }) {
  return async () => [
    el("h1", {}, "Open transactions"),
    table("Open transactions", ["Transactional ID", "State", "Producer", "Started", "Timeout",
      { text: "Buffered", isNumber: true }, "Contents"],
    (await get("transactions", signal)).transactions.map(row),
    orHidden("No transactions are open.")),
  ];
}
