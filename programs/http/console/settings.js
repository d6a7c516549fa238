// The settings of a topic or a link, as in its config file. Edits are sent together on Save, after
// a confirmation if they can delete records or cannot be undone.

import { changedError, get, sendChecked } from "./api.js";
import { confirmIfNeeded } from "./dialog.js";
import { el, say } from "./dom.js";
import { bytes, span } from "./format.js";

const INT64_MAX = "9223372036854775807";
const RETENTION = ["retention.ms", "retention.bytes"];
const NUMERIC = /\.(ms|bytes|ratio|factor)$/;
const UNITS = { "": 1, B: 1, ms: 1, s: 1e3, m: 6e4, h: 36e5, d: 864e5, w: 6048e5 };

/** Whether cleanup.policy includes "delete" or "compact". An empty value is the broker's default,
 * which may be either. */
export function hasPolicy(config, policy) {
  return !config["cleanup.policy"] || config["cleanup.policy"].toLowerCase().includes(policy);
}

/** The number for a value that may have units, such as 7d12h or 10GiB, or NaN. */
function numberOf(value = "") {
  if (!/^([\d.]+[a-zA-Z]*)+$/.test(value.replace(/[\d.]+/g, "0"))) return NaN;
  return [...value.matchAll(/([\d.]+)([a-zA-Z]*)/g)].reduce((sum, [, digits, unit]) => {
    const power = "KMGT".indexOf(unit.replace("kB", "KB")[0]) + 1;
    return sum + digits * (power ? (/^.B$/.test(unit) ? 1000 : 1024) ** power : UNITS[unit]);
  }, 0);
}

/** A number in readable units. */
function meaning(name, value) {
  const number = numberOf(value);
  if (RETENTION.includes(name) && value === "-1") return "unlimited";
  if (!(number > 0 && number <= 1e15)) return "";
  if (name.endsWith(".ms")) return span(number);
  return name.endsWith(".bytes") ? bytes(number) : "";
}

/** Whether a limit may become lower. -1 means unlimited. The default ("") may be anything. */
function mayShrink(before, after) {
  const limit = (value) => (value === "-1" ? Infinity : numberOf(value));
  return !(limit(after) >= limit(before));
}

/** Returns the warning for a change of this setting, or null. */
function risk(name, before, after) {
  const shrinks = mayShrink(before[name], after[name]);
  const adds = (policy) => hasPolicy(after, policy) && !hasPolicy(before, policy);
  switch (name) {
    case "retention.ms":
    case "retention.bytes":
      return shrinks && hasPolicy(after, "delete") ? "Records beyond the new limit are deleted."
        : null;
    case "cleanup.policy":
      return [adds("delete") && "Records beyond retention.ms or retention.bytes are deleted.",
        adds("compact") && "Only the newest record of each key is kept. Records without a key "
          + "are deleted."].filter(Boolean).join(" ") || null;
    case "segment.ms":
    case "segment.bytes":
      return shrinks ? "Segments close sooner, so retention and compaction reach them sooner."
        : null;
    case "delete.retention.ms":
    case "min.compaction.lag.ms":
    case "max.compaction.lag.ms":
    case "min.cleanable.dirty.ratio":
      return shrinks && hasPolicy(after, "compact") ? "Compaction removes records sooner." : null;
    case "replication.factor":
      return shrinks ? "Replicas are deleted." : null;
    case "key.ttl.ms":
      return after[name] && after[name] !== "-1" && shrinks
        ? "The values of keys that have been silent for this long are deleted." : null;
    case "key.index":
      return before[name] === "true" && after[name] !== "true" && before["num.partitions"] !== "1"
        ? "You cannot turn the index on again." : null;
    case "num.partitions":
      return numberOf(after[name]) > numberOf(before[name])
        ? "You cannot remove partitions again, and keys move to other partitions." : null;
    case "min.insync.replicas":
      return numberOf(after[name]) > numberOf(after["replication.factor"])
        ? "Writes fail, because the topic has fewer replicas." : null;
    case "sync":
      return after[name] === "false" ? "A power loss can then lose acknowledged records." : null;
    default:
      return null;
  }
}

/** One warning for each destructive change. It would mislead to confirm a value that the broker
 * rejects. */
export function topicWarnings(before, changes) {
  const after = { ...before, ...changes };
  const shown = (name, value) => (value ? meaning(name, value) || value : "the broker's default");
  for (const [name, value] of Object.entries(changes)) {
    if (/\.(ms|bytes)$/.test(name) && /\s/.test(value))
      throw new Error(`${name} cannot have a space. Write it like 7d, 1h30m or 10GiB.`);
    if (NUMERIC.test(name) && risk(name, before, after) && value && !/^-[12]$/.test(value)
      && Number.isNaN(numberOf(value)))
      throw new Error(`${name} must be a number, not "${value}".`);
  }
  return Object.keys(changes).filter((name) => risk(name, before, after)).map((name) =>
    [el("b", {}, name), ` from ${shown(name, before[name])} to ${shown(name, after[name])}. `,
      risk(name, before, after)]);
}

/** Sends changes, which is { name: value } with "" for the default, to the topic or link at path.
 * It first asks for a confirmation if warnings(config, changes) has any, or if a setting no longer
 * has the value that the user has `seen`. Resolves to the new config, or to null if declined. */
export async function saveSettings(path, changes, seen, warnings) {
  const { config } = await get(path), names = Object.keys(changes);
  const differs = (name, other) => (config[name] ?? "") !== (other[name] ?? "");
  const check = async () => {
    const now = (await get(path)).config, name = names.find((one) => differs(one, now));
    if (name) throw changedError(name);
  };
  const replaced = names.filter((name) => differs(name, seen) && differs(name, changes))
    .map((name) => [el("b", {}, name),
      ` has been set to ${config[name] || "the default"} meanwhile, which this replaces.`]);
  let saved = null;
  await confirmIfNeeded("These changes cannot be undone",
    [...replaced, ...warnings(config, changes)], "Save anyway", async () => {
      saved = (await sendChecked(check, "PATCH", path, { config: Object.fromEntries(
        names.map((name) => [name, changes[name] || null])) })).config;
    });
  return saved;
}

/** A drop-down or a text field. Like a text field, the drop-down gets a defaultValue. */
function control(value, choices) {
  if (!choices) return el("input", { value, autocomplete: "off", spellcheck: "false" });
  // A topic can have an alias that Kafka clients use, such as gzip.
  const select = el("select", {}, [...new Set([...choices, value, ""])].map((choice) =>
    el("option", { value: choice }, choice || "default, once saved")));
  return Object.assign(select, { value, defaultValue: value });
}

/** path is that of the topic or link, and known has the help texts and choices. Returns the form's
 * node, and setConfig(config), which updates the fields that the user has not edited. */
export function settingsForm(page, path, config, known, warnings = topicWarnings) {
  // The value of each field before the user began to edit it.
  const seen = { ...config };
  const inputs = new Map();
  const problem = el("p.bad", { role: "alert" });
  const edited = () => Object.fromEntries([...inputs]
    .filter(([, input]) => input.value !== input.defaultValue)
    .map(([name, input]) => [name, input.value.trim()]));

  function showHints() {
    const now = { ...config, ...edited() };
    for (const [name, input] of inputs) {
      const isReset = !input.value && Boolean(input.defaultValue);
      input.placeholder = isReset ? "default, once saved" : "";
      input.resetButton.setAttribute("aria-pressed", isReset);
      input.hint.textContent = RETENTION.includes(name) && !hasPolicy(now, "delete")
        ? `does not apply: the topic ${hasPolicy(now, "compact") ? "is compacted"
          : "keeps every record"}` : meaning(name, input.value);
    }
  }

  function setConfig(newest, kept = edited()) {
    config = newest;
    for (const [name, input] of inputs) {
      const value = config[name] ?? "", text = name in kept ? input.value : value;
      if (input.options && ![...input.options].some((option) => option.value === value))
        input.add(new Option(value));
      if (!(name in kept)) seen[name] = value;
      // Assigning the same text would move the cursor.
      if (input.defaultValue !== value) input.defaultValue = value;
      if (input.value !== text) input.value = text;
    }
    showHints();
  }

  async function submit() {
    const changes = edited();
    if (!Object.keys(changes).length) throw new Error("No changes to save.");
    const saved = await saveSettings(path, changes, seen, warnings);
    if (!saved) return;
    setConfig(saved, {});
    say("Saved the settings.");
    page.refresh();
  }

  function row([name, value]) {
    const { help, values, choices } = known.find((setting) => setting.name === name) ?? {};
    const input = Object.assign(control(value, choices),
      { id: `setting-${name}`, oninput: showHints });
    input.setAttribute("aria-describedby", `help-${name}`);
    input.hint = el("span.hint");
    input.resetButton = el("button.small", {
      type: "button", "aria-label": `Reset to default: ${name}`,
      onclick: () => {
        input.value = input.value ? "" : input.defaultValue;
        showHints();
      },
    }, "Reset to default");
    inputs.set(name, input);
    return el("tr", {},
      el("th", { scope: "row" }, el("label", { for: input.id }, name),
        el("p.hint", { id: `help-${name}` }, help && `${help}.`,
          help && !choices && ` Values: ${values.replace(` to ${INT64_MAX}`, " or more")}.`)),
      el("td", {}, input, input.hint), el("td", {}, input.resetButton));
  }

  const rows = Object.entries(config).map(row);
  const button = el("button.main", { type: "submit" }, "Save changes");
  const node = el("form", {
    onsubmit: async (event) => {
      event.preventDefault();
      if (button.ariaDisabled === "true") return;
      problem.textContent = "";
      // Unlike `disabled`, this keeps the focus.
      button.ariaDisabled = "true";
      await submit().catch((error) => { problem.textContent = error.message; });
      button.ariaDisabled = null;
    },
  }, el("div.scroll", { tabindex: 0, role: "region", "aria-label": "Settings" },
    el("table.settings", {}, el("caption.unseen", {}, "Settings"), el("tbody", {}, rows))),
  el("div.saving", {}, button, problem));
  showHints();
  page.hasEdits = () => node.isConnected && Object.keys(edited()).length > 0;
  return { node, setConfig };
}
