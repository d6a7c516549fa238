// The list of consumer groups.

import { get, orHidden } from "./api.js";
import { el, table, user } from "./dom.js";
import { count, span } from "./format.js";
import { lagTrends } from "./samples.js";

export function groupLink(name) {
  return `#/groups/${encodeURIComponent(name)}`;
}

const PROBLEMS = { "queue-lost-records": "Lost records", "queue-stalled": "Stalled",
  "queue-holds-retention": "Holds retention", "queue-unprotected": "Jobs can expire",
  "queue-poison-job": "Poison job", "group-crash-loop": "Crash loop", "queue-job-hung": "Hung job",
  "group-stuck": "Stuck", "group-lag": "Far behind" };

export function problemLabel(name) {
  return PROBLEMS[name] ?? name;
}

/* A problem replaces the state. Otherwise only "Stable" is highlighted as good. "Empty" is neutral,
 * and the other states are transient. */
export function stateView(state, problems = []) {
  if (problems.length) return el("span.state.bad", {}, problemLabel(problems[0]));
  return el(state === "Stable" ? "span.state.good" : "span.state", {}, state);
}

/* Whether a group is catching up. change is its entry of lagTrends(). */
export function trendOf(lag, change) {
  if (!lag || change === undefined) return "";
  if (change < 0) return `catching up, about ${span(Math.ceil(lag / -change) * 1000)} left`;
  return change > 0 ? "falling behind" : "not catching up";
}

export function groupTable(all, whenEmpty) {
  const trends = lagTrends();
  return table("Consumer groups", ["Group", "State", { text: "Members", isNumber: true },
    { text: "Lag", isNumber: true }, { text: "Age", isNumber: true }, "Trend"],
  all.map((group) => el("tr", {},
    el("th", { scope: "row" }, el("a", { href: groupLink(group.group_id) }, user(group.group_id))),
    el("td", {}, stateView(group.state, group.problems)),
    el("td.number", {}, count(group.members)),
    el("td.number", {}, count(group.lag),
      group.offline && el("span.state.bad", {}, `${group.offline} offline`)),
    el("td.number", {}, group.age_ms ? span(group.age_ms) : ""),
    el("td", {}, trendOf(group.lag, trends.get(group.group_id))))), whenEmpty);
}

export async function groups({ signal }) {
  return async () => [
    el("h1", {}, "Consumer groups"),
    groupTable((await get("consumer-groups", signal)).consumer_groups,
      orHidden("No consumer groups yet. A group is created when its first consumer joins.")),
  ];
}
