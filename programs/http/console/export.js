// Saves the result of a search as a file.

import { field, openDialog } from "./dialog.js";
import { el, say } from "./dom.js";
import { bytes, count, plural } from "./format.js";
import { search } from "./search.js";

/* The file is built in the browser's memory. */
const EXPORT_MAX = 256 * 1024 * 1024;

/* Only a missing value has no quotes. A spreadsheet would run a cell that starts like a formula, so
 * such a cell gets an apostrophe. */
function csvCell(value) {
  if (value === null) return "";
  const text = String(value);
  const isFormula = /^[=+\-@\t\r]/.test(text) && !/^-[\d.]+(e[+-]?\d+)?$/i.test(text);
  return `"${isFormula ? "'" : ""}${text.replaceAll('"', '""')}"`;
}

function csvLine(record) {
  const { value } = record;
  return [record.partition, record.offset, record.timestamp, record.key, record.key64,
    value === "null" || value?.startsWith('"') ? JSON.parse(value) : value, record.value64,
    record.headersText].map(csvCell).join(",");
}

const FORMATS = {
  // A line break in a message can only be whitespace between JSON tokens.
  jsonl: { head: "", line: (record) => `${record.text.replace(/[\r\n]/g, " ")}\n` },
  csv: {
    head: "partition,offset,timestamp,key,key_base64,value,value_base64,headers\r\n",
    line: (record) => `${csvLine(record)}\r\n`,
  },
};

/* Returns the file and its number of records. reports is an iterable like search(). */
async function build(format, reports, progress) {
  const parts = [new Blob([format.head])];
  let size = 0, cnt = 0;
  for await (const { records, seen } of reports) {
    parts.push(new Blob(records.map(format.line)));
    size += parts.at(-1).size;
    cnt += records.length;
    if (size > EXPORT_MAX)
      throw new Error(`The result exceeds ${bytes(EXPORT_MAX)}. Narrow the range or the filter.`);
    progress.textContent = `${plural(cnt, "record")} found in ${count(seen)} scanned …`;
  }
  return { file: new Blob(parts), cnt };
}

function download(file, name) {
  const link = el("a", { href: URL.createObjectURL(file), download: name });
  link.click();
  // The browser does not report when it has read the file.
  setTimeout(() => URL.revokeObjectURL(link.href), 60000);
}

/* `what` holds the query of the form. `shown` has the records in the table, or is null if they are
 * from another query. rangeOf() returns the range of the table, if it has one. */
export async function exportResult(topic, what, shown, rangeOf) {
  const scope = el("select", {},
    shown && el("option", { value: "shown" }, `The ${plural(shown.length, "record")} shown`),
    el("option", { value: "all" }, `All matches in the ${what.position ? "range" : "topic"}`));
  const format = el("select", {},
    el("option", { value: "jsonl" }, "JSON Lines"), el("option", { value: "csv" }, "CSV"));
  const progress = el("p.hint", { role: "status" });
  const stop = new AbortController();
  await openDialog(`Export from ${topic}`,
    [field("Records", scope), field("Format", format), progress], "Download", async () => {
      const reports = scope.value === "shown" ? [{ records: shown, seen: shown.length }]
        : search(topic, { ...what, from: what.position ?? "earliest", range: rangeOf(),
          isExtended: what.position === null, signal: stop.signal });
      const suffix = format.value, { file, cnt } = await build(FORMATS[suffix], reports, progress);
      download(file, `${topic}.${suffix}`);
      say(`Exported ${plural(cnt, "record")}.`);
    }, false, true);
  stop.abort();
}
