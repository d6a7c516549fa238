// The form that publishes one record.

import { get, send, subjectPath, topicPath } from "./api.js";
import { field, openDialog } from "./dialog.js";
import { el, say } from "./dom.js";
import { typeName } from "./schemas.js";

/* Parses "name: value" lines into an object, or into a list if a name is repeated. */
function headersOf(text) {
  const pairs = text.split("\n").filter((line) => line.trim()).map((line) => {
    const at = line.indexOf(":");
    if (at < 0) throw new Error(`Invalid header "${line}". Use the form name: value.`);
    return { name: line.slice(0, at).trim(), value: line.slice(at + 1).trim() };
  });
  const names = new Set(pairs.map(({ name }) => name));
  return names.size < pairs.length ? pairs
    : Object.fromEntries(pairs.map(({ name, value }) => [name, value]));
}

/* The newest version of the topic's subject, if the broker can encode values with it. */
async function encodingOf(subject) {
  // If the lookup fails, the value is sent unchanged, and the broker still validates it.
  const latest = subject && await get(`${subjectPath(subject)}/versions/latest`).catch(() => null);
  return latest && latest.schemaType !== "JSON" ? latest : null;
}

/* Calls onSent() whenever a record may have been stored. */
export async function publish(topic, partitionCnt, subject, onSent) {
  const schema = await encodingOf(subject);
  const key = el("input", { autocomplete: "off" });
  const value = el("textarea", { rows: 8, spellcheck: "false" });
  const headers = el("textarea", { rows: 2, spellcheck: "false" });
  const partition = el("select", {}, el("option", { value: "" }, "by key"),
    Array.from({ length: partitionCnt }, (_, i) => el("option", { value: i }, i)));
  const isTombstone = el("input", { type: "checkbox" });
  let stored = null;
  const isDone = await openDialog(`Publish to ${topic}`, [
    field("Key", key, "Leave empty for a record without a key."),
    field("Value", value, schema ? `Plain JSON. Stored as ${typeName(schema)}, with version `
      + `${schema.version} of ${subject}.` : "Text or JSON. Stored exactly as entered."),
    el("details", {}, el("summary", {}, "Headers, partition, tombstone"),
      field("Headers", headers, "One per line, in the form name: value"),
      field("Partition", partition),
      field("No value (a tombstone)", isTombstone)),
  ], "Publish", async () => {
    stored = await send("POST", `${topicPath(topic)}/messages?encode=${Boolean(schema)}`, {
      key: key.value || null,
      value: isTombstone.checked ? null : value.value,
      headers: headersOf(headers.value),
      partition: partition.value === "" ? null : Number(partition.value),
    }).catch((error) => {
      if (error.mayBeDone) onSent();
      throw error;
    });
    onSent();
  });
  if (isDone) say(`Stored in partition ${stored.partition} at offset ${stored.offset}.`);
}
