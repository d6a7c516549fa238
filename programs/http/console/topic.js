// One topic: its records, partitions, consumers and settings.

import { get, orHidden, send, topicPath } from "./api.js";
import { browser } from "./browse.js";
import { field, openDialog } from "./dialog.js";
import { el, say, stay, table } from "./dom.js";
import { bytes, count, plural, rate, span } from "./format.js";
import { groupTable } from "./groups.js";
import { keyBrowser } from "./keys.js";
import { linkLink } from "./links.js";
import { isTiered, localBytes, tierTiles, tile } from "./overview.js";
import { publish } from "./publish.js";
import { rateNow } from "./samples.js";
import { subjectLink } from "./schemas.js";
import { hasPolicy, settingsForm } from "./settings.js";
import { tabs } from "./tabs.js";
import { topicLink } from "./topics.js";

// A topic's config omits these settings while they are unset, but the form must offer them.
const UNSET = { "flush.messages": "", "flush.ms": "", "key.index": "" };

async function remove(page, { topic: name, topic_instance: instance }) {
  const typed = el("input", { required: true, autocomplete: "off", spellcheck: "false" });
  const isGone = await openDialog(`Delete ${name}?`, [
    el("p", {}, "This deletes the topic and all its records. If the trash is on, you can "
      + "restore it there for a limited time."),
    field(`Type ${name} to confirm`, typed),
  ], "Delete topic", async () => {
    if (typed.value !== name) throw new Error("The name does not match.");
    if ((await get(topicPath(name))).topic_instance !== instance)
      throw new Error("The topic was deleted and created again. Look at the new one first.");
    await send("DELETE", topicPath(name));
  }, true);
  if (!isGone) return;
  say(`Deleted topic ${name}.`);
  page.hasEdits = () => false;
  location.hash = "#/topics";
}

function retention(config) {
  const ms = Number(config["retention.ms"]), size = Number(config["retention.bytes"]);
  if (!hasPolicy(config, "delete"))
    return hasPolicy(config, "compact") ? ["Latest per key", "compacted, no time or size limit"]
      : ["Unlimited", "nothing is deleted"];
  const notes = [hasPolicy(config, "compact") && "latest per key",
    size >= 0 && `up to ${bytes(size)} per partition`];
  return [ms < 0 ? "Unlimited" : span(ms), notes.filter(Boolean).join(", ") || null];
}

const SIZES = { size: "Size" };
const TIER_SIZES = { local_bytes: "Local size", remote_bytes: "Object store",
  upload_lag_bytes: "Upload lag" };

/* Whether some offsets may have no record. Only a read of the whole topic could count the rest. */
function hasGaps({ config, partitions: all }) {
  return hasPolicy(config, "compact") || all.some((p) => p.cleaned !== undefined);
}

function partitions(topic) {
  const sizes = topic.partitions.some(isTiered) ? TIER_SIZES : SIZES;
  return table("Partitions", ["Partition", "Leader", "In sync", { text: "Oldest", isNumber: true },
    { text: "End", isNumber: true },
    { text: hasGaps(topic) ? "Offsets" : "Records", isNumber: true },
    ...Object.values(sizes).map((text) => ({ text, isNumber: true }))],
  topic.partitions.map((p) => el("tr", {},
    el("th", { scope: "row" }, el("a", {
      href: `${topicLink(topic.topic)}?partition=${p.partition}` }, `Partition ${p.partition}`)),
    el("td", {}, p.leader ? el("a", { href: `#/brokers/${p.leader}` }, `broker ${p.leader}`)
      : "none"),
    el("td", {}, el(p.state || p.isr.length < p.replicas.length ? "span.state.bad"
      : "span.state.good", {}, p.state ?? `${p.isr.join(", ")} of ${p.replicas.join(", ")}`)),
    [p.start, p.end, p.end - p.start].map((n) => el("td.number", {}, count(p.end < 0 ? null : n))),
    Object.keys(sizes).map((name) => el("td.number", {}, bytes(p[name] < 0 ? null : p[name]))))));
}

export async function topic(page, name, tab = "records") {
  const records = tab === "records" ? browser(name, page) : null;
  let keys = null, settings = null, instance = null, wasMissing = false;
  const onPublished = () => {
    page.refresh();
    records?.onPublished();
    keys?.reload();
  };
  return async () => {
    const [details, consumers] = await Promise.all([get(topicPath(name), page.signal),
      tab === "consumers" && get(`${topicPath(name)}/consumers`, page.signal)]).catch((error) => {
      wasMissing ||= error.status === 404;
      throw error;
    });
    const schema = details.config.schema?.replaceAll("%2F", "/");
    const isIndexed = String(details.config["key.index"]) === "true";
    const isMirror = Boolean(details.mirror);
    const [kept, keptNote] = retention(details.config);
    const sum = (of) => details.partitions.reduce((all, p) => all + of(p), 0);
    const offline = details.partitions.filter((p) => p.state === "offline").length;
    records?.setPartitions(details.partitions);
    const isReplaced = instance && instance !== details.topic_instance;
    if (isReplaced) say(`Topic ${name} was deleted and created again.`);
    if (isReplaced || wasMissing || records?.hasMissedTopic()) {
      records?.reload();
      keys = settings = null;
    }
    [instance, wasMissing] = [details.topic_instance, false];
    if (tab === "keys") keys ??= keyBrowser(name, page);
    if (tab === "settings") settings ??= settingsForm(page, topicPath(name),
      { ...details.config, ...UNSET, ...isIndexed && { "key.ttl.ms": "" }, ...details.config },
      (await get("topic-settings", page.signal)).settings);
    settings?.setConfig(details.config);
    return [
      el("div.head", {}, el("h1", {}, name),
        el("button.main", { type: "button", disabled: isMirror,
          onclick: () => publish(name, details.num_partitions, schema, onPublished) }, "Publish"),
        el("button.danger", { type: "button", onclick: () => remove(page, details) }, "Delete")),
      el("dl.tiles", {},
        offline > 0 && tile("Offline", count(offline), "partitions have no leader", true),
        isMirror && tile("Mirror", el("a", { href: linkLink(details.mirror) }, details.mirror),
          "read-only until it is promoted"),
        tile(hasGaps(details) ? "Offsets" : "Records", count(sum((p) => p.end - p.start)),
          plural(details.num_partitions, "partition")
          + (hasGaps(details) ? "; compaction leaves fewer records" : "")),
        tile(details.partitions.some(isTiered) ? "Local size" : "Size",
          bytes(localBytes(details.partitions))),
        tierTiles(details.partitions),
        tile("Records per second", rate(rateNow(`recordsIn/${name}`))),
        tile("Retention", kept, keptNote),
        schema ? tile("Schema", el("a", { href: subjectLink(schema) }, schema)) : null),
      tabs(topicLink(name), tab, { records: "Records",
        ...isIndexed && { keys: "Keys" },
        partitions: "Partitions", consumers: "Consumers", settings: "Settings" }),
      tab === "partitions" ? partitions(details)
        : consumers ? groupTable(consumers.consumer_groups,
          orHidden("No group consumes this topic."))
          : stay((records ?? keys ?? settings).node),
    ];
  };
}
