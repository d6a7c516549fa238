// The settings of a topic or a link, as in its config file. Edits are sent together on Save, after
// a confirmation if they can delete records.

import { openDialog } from "./dialog.js";
import { el, say } from "./dom.js";
import { bytes, span } from "./format.js";

const INT64_MAX = "9223372036854775807";
const RETENTION = ["retention.ms", "retention.bytes"];
const UNITS = { "": 1, B: 1, ms: 1, s: 1e3, m: 6e4, h: 36e5, d: 864e5, w: 6048e5 };

/** Whether cleanup.policy includes "delete" or "compact". An empty value is the broker's default,
 * which may be either. */
export function hasPolicy(config, policy) {
  return !config["cleanup.policy"] || config["cleanup.policy"].toLowerCase().includes(policy);
}

/** The number for a value that may have a unit, such as 7d or 10GiB, or NaN. */
function numberOf(value) {
  const [, digits, unit] = /^([\d.]+)([a-zA-Z]*)$/.exec(value) ?? [];
  const power = "KMGT".indexOf(unit?.replace("kB", "KB")[0]) + 1;
  return digits * (power ? (/^.B$/.test(unit) ? 1000 : 1024) ** power : UNITS[unit]);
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

/** How changing this setting can delete records, or null if it cannot. */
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
    default:
      return null;
  }
}

/** One list item for each change that can delete records. */
export function topicWarnings(before, changes) {
  const after = { ...before, ...changes };
  const shown = (name, value) => (value ? meaning(name, value) || value : "the broker's default");
  return Object.keys(changes).filter((name) => risk(name, before, after)).map((name) =>
    el("li", {}, el("b", {}, name),
      ` from ${shown(name, before[name])} to ${shown(name, after[name])}. `,
      risk(name, before, after)));
}

/** Calls save(), after a confirmation if there are warnings. */
export async function confirmChanges(items, save) {
  if (!items.length) await save();
  else await openDialog("These changes can delete records",
    [el("ul.warnings", {}, items), el("p", {}, "Deleted records cannot be restored.")],
    "Save anyway", save, true);
}

/** A drop-down or a text field. Like a text field, the drop-down gets a defaultValue. */
function control(value, choices) {
  if (!choices) return el("input", { value, autocomplete: "off", spellcheck: "false" });
  // A topic can have an alias that Kafka clients use, such as gzip.
  const select = el("select", {}, [...new Set([...choices, value, ""])].map((choice) =>
    el("option", { value: choice }, choice || "default, once saved")));
  return Object.assign(select, { value, defaultValue: value });
}

/** known has the help texts and choices. load() and save(changes) both return an object with the
 * config. changes is { name: value }, with null for the default. */
export function settingsForm(config, known, load, save, warnings = topicWarnings) {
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
        ? "does not apply: the topic is compacted" : meaning(name, input.value);
    }
  }

  async function send(changes) {
    ({ config } = await save(Object.fromEntries(
      Object.entries(changes).map(([name, value]) => [name, value || null]))));
    for (const [name, input] of inputs) {
      const value = config[name] ?? "";
      if (input.options && ![...input.options].some((option) => option.value === value))
        input.add(new Option(value));
      input.value = input.defaultValue = value;
    }
    showHints();
    say("Saved the settings.");
  }

  async function submit() {
    const changes = edited();
    if (!Object.keys(changes).length) throw new Error("No changes to save.");
    // Another user may have changed the settings since the form was loaded.
    await confirmChanges(warnings((await load()).config, changes), () => send(changes));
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
  showHints();
  return el("form", {
    onsubmit: (event) => {
      event.preventDefault();
      problem.textContent = "";
      submit().catch((error) => { problem.textContent = error.message; });
    },
  }, el("div.scroll", { tabindex: 0, role: "region", "aria-label": "Settings" },
    el("table.settings", {}, el("caption.unseen", {}, "Settings"), el("tbody", {}, rows))),
  problem, el("button.main", { type: "submit" }, "Save changes"));
}
