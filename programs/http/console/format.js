// Formats numbers, sizes and times for display.

const whole = new Intl.NumberFormat("en");
const short = new Intl.NumberFormat("en", { notation: "compact", maximumFractionDigits: 1 });
const UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

export function count(number) {
  return number == null ? "–" : whole.format(number);
}

export function rate(number) {
  if (number == null) return "–";
  return number >= 1000 ? short.format(number) : String(Math.round(number * 10) / 10);
}

export function bytes(number) {
  if (number == null) return "–";
  let unit = 0;
  for (; number >= 1024 && unit < UNITS.length - 1; unit++) number /= 1024;
  return `${number >= 100 || unit === 0 ? Math.round(number) : number.toFixed(1)} ${UNITS[unit]}`;
}

export function latency(ms) {
  if (ms == null) return "–";
  return `${ms < 10 ? Number(ms.toPrecision(2)) : whole.format(Math.round(ms))} ms`;
}

const SPANS = [["day", 86400000], ["hour", 3600000], ["minute", 60000], ["second", 1000]];

/* Formats a duration, such as "7 days" or "1.5 hours". */
export function span(ms) {
  const [name, size] = SPANS.find(([, one]) => ms >= one) ?? ["ms", 1];
  const cnt = Math.round((ms / size) * 10) / 10;
  return `${whole.format(cnt)} ${name}${cnt === 1 || name === "ms" ? "" : "s"}`;
}

function padded(number, digits = 2) {
  return String(number).padStart(digits, "0");
}

/* Formats a time as "2026-11-30 16:21:05.516" in the browser's time zone. */
export function time(when) {
  const t = new Date(when);
  return `${t.getFullYear()}-${padded(t.getMonth() + 1)}-${padded(t.getDate())} `
    + `${padded(t.getHours())}:${padded(t.getMinutes())}:${padded(t.getSeconds())}`
    + `.${padded(t.getMilliseconds(), 3)}`;
}

/* The name of the time zone in which times are shown and entered. */
export function zone() {
  return new Intl.DateTimeFormat().resolvedOptions().timeZone;
}

export function clock(when) {
  return time(when).slice(11, 19);
}

export function plural(number, one, many = `${one}s`) {
  return `${count(number)} ${number === 1 ? one : many}`;
}
