// A line chart over time. The lines are drawn in a 1000 × 100 box that is stretched to the
// available space. The labels are HTML, so they are not stretched.

import { el } from "./dom.js";
import { bytes, clock } from "./format.js";

const WIDTH = 1000, HEIGHT = 100;
const MINUTE_MS = 60000;
/* Bounds of the time window. The minimum keeps two samples from filling the chart. */
const WINDOW_MIN_MS = 2 * MINUTE_MS, WINDOW_MAX_MS = 60 * MINUTE_MS;

/* A round number at or above the highest value. For bytes it is round in KiB, MiB and so on. */
function niceTop(highest, isBytes) {
  if (isBytes && highest >= 1024) return 1024 * niceTop(highest / 1024, true);
  const unit = 10 ** Math.floor(Math.log10(Math.max(highest, 1)));
  return [1, 2, 3, 4, 5, 6, 8, 10].map((n) => n * unit).find((top) => top >= highest);
}

function pathOf(points, begin, window, top, isArea) {
  const at = points.filter(([, value]) => value != null).map(([when, value]) => [
    (((when - begin) / window) * WIDTH).toFixed(1),
    (HEIGHT - (value / top) * (HEIGHT - 4)).toFixed(1)]);
  if (!at.length) return "";
  const line = `M${at.map((p) => p.join(",")).join("L")}`;
  return isArea ? `${line}L${at.at(-1)[0]},${HEIGHT}L${at[0][0]},${HEIGHT}Z` : line;
}

function nearest(points, when) {
  let best = null;
  for (const point of points)
    if (!best || Math.abs(point[0] - when) < Math.abs(best[0] - when)) best = point;
  return best;
}

function legend(series, format, when) {
  return series.map(({ name, points }, i) => el("li", {},
    el(`span.dot.line${i}`), name, " ",
    el("b", {}, format((when === null ? points.at(-1) : nearest(points, when))?.[1]))));
}

/* Creates a chart. format converts a value to text. The chart stays on its page, and its
 * draw(series) method redraws it. series has at most 8 entries of the form { name, points: [[time
 * in ms, value or null], …] }. */
export function chart(title, format) {
  const svg = el("svg", { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none",
    "aria-hidden": "true" });
  const top = el("span"), from = el("span"), names = el("ul.legend"), when = el("span", {}, "now");
  const plot = el("div.plot", {}, top, svg);
  const box = el("figure.chart", {}, el("figcaption", {}, title), names, plot,
    el("div.axis", {}, from, when));
  let drawn = [], begin = 0, window = 0;

  function point(event) {
    const { left, width } = svg.getBoundingClientRect();
    const at = begin + ((event.clientX - left) / width) * window;
    const sample = drawn.length ? nearest(drawn[0].points, at) : null;
    if (!sample) return;
    const x = ((sample[0] - begin) / window) * WIDTH;
    svg.querySelector(".cursor")?.remove();
    svg.append(el("line.cursor", { x1: x, x2: x, y1: 0, y2: HEIGHT }));
    names.replaceChildren(...legend(drawn, format, sample[0]));
    when.textContent = clock(sample[0]);
  }
  function leave() {
    svg.querySelector(".cursor")?.remove();
    names.replaceChildren(...legend(drawn, format, null));
    when.textContent = "now";
  }
  plot.onpointermove = point;
  plot.onpointerleave = leave;

  box.draw = (series) => {
    const times = series.flatMap(({ points }) => points.map(([t]) => t));
    const end = times.reduce((a, b) => Math.max(a, b), 0) || Date.now();
    const first = times.reduce((a, b) => Math.min(a, b), end);
    window = Math.min(Math.max(end - first, WINDOW_MIN_MS), WINDOW_MAX_MS);
    begin = end - window;
    drawn = series.map((s) => ({ ...s, points: s.points.filter(([t]) => t >= begin) }));
    const highest = drawn.flatMap(({ points }) => points.map(([, v]) => v ?? 0))
      .reduce((a, b) => Math.max(a, b), 0);
    const scale = niceTop(highest, format === bytes);
    top.textContent = format(scale);
    from.textContent = `${Math.round(window / MINUTE_MS)} minutes ago`;
    svg.replaceChildren(
      ...[0.25, 0.5, 0.75].map((y) => el("line.grid", {
        x1: 0, x2: WIDTH, y1: y * HEIGHT, y2: y * HEIGHT })),
      ...drawn.map(({ points }, i) => (drawn.length > 2 ? null : el(`path.area.line${i}`, {
        d: pathOf(points, begin, window, scale, true) }))).filter(Boolean),
      ...drawn.map(({ points }, i) => el(`path.line.line${i}`, {
        d: pathOf(points, begin, window, scale, false) })));
    if (!plot.matches(":hover")) leave();
  };
  return box;
}
