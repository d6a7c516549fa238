#!/usr/bin/env python3
# flags: slow timeout=240
"""However a search of the console is stopped, continued, extended, exported or shared, it has the
matches of a plain scan. The timestamps are out of order, the topic grows, and the recipient of a
link is in a time zone whose clocks go back during the range. SEED selects the sequences."""
import json
import os
import random

from browser import Browser
from t import CASE_DIR, Broker, append, assert_eq, make_topic, records, wait_until
from web import Web

# 07:10 to 07:40 in Berlin, and the second 01:10 to 01:40 in New York.
BEGIN_MS, MINUTE_MS = 1793513400000, 60000
ZONES = ["Europe/Berlin", "America/New_York"]
rng = random.Random(int(os.environ.get("SEED", "1")))

# Delivers an event stream in small pieces. After `budget` pieces, the stream stalls.
STALLING = """const real = fetch;
window.fetch = async (url, options) => {
  const response = await real(url, options);
  if (options?.headers?.Accept !== "text/event-stream" || !response.ok) return response;
  return new Response(response.body.pipeThrough(new TransformStream({
    async transform(bytes, out) {
      for (let at = 0; at < bytes.length; at += 500) {
        window.isStalled = window.budget-- <= 0;
        if (window.isStalled) await new Promise(() => {});
        out.enqueue(bytes.slice(at, at + 500));
      }
    } })));
};"""


def grow(cnt):
    append("t/all.json", "".join(json.dumps({
        "partition": rng.choice([0, 0, 1, 2]), "value": str(rng.randrange(100)),
        "timestamp": BEGIN_MS + rng.randrange(-15, 45) * MINUTE_MS}) + "\n"
        for _ in range(cnt)).encode())


def scan(name, value):
    return [f"{r['partition']}:{r['offset']}" for r in records(f"t/{name}.json")
            if r["value"] == value]


def shown():
    return page.js("""return [...document.querySelectorAll("tr.record")]
        .map((row) => row.dataset.record)""")


def is_idle():
    return page.js("return document.querySelector('.running')?.hidden")


def further():
    return page.js("""const button = document.querySelector(".further");
        return !button.hidden && button.textContent""")


def run(label):
    """Clicks the button, and stops and continues the search at random places until it ends."""
    while True:
        page.js("window.budget = arguments[0]; window.isStalled = false", rng.randrange(40))
        page.click(label)
        wait_until(lambda: is_idle() or page.js("return isStalled"))
        if not page.js("""const running = document.querySelector(".running");
                return !running.hidden && !running.lastChild.click()"""):
            return
        grow(5)
        label = "Continue"


def share():
    """Opens the page's link afresh, in the other time zone."""
    before, link = shown(), page.js("return location.hash")
    grow(5)
    ZONES.reverse()
    page.command("Emulation.setTimezoneOverride", {"timezoneId": ZONES[0]})
    page.js("window.budget = Infinity; location.hash = '#/trash'")
    page.see("Purge all")
    page.js("location.hash = arguments[0]", link)
    wait_until(is_idle)
    assert_eq(before, shown(), link)


def export(scope):
    page.js("window.budget = Infinity")
    page.click("Export")
    page.fill("Records", scope)
    page.click("Download")
    wait_until(lambda: os.path.exists("t.jsonl") and os.path.getsize("t.jsonl"))
    with open("t.jsonl", encoding="utf-8") as file:
        found = [f"{r['partition']}:{r['offset']}" for r in map(json.loads, file)]
    os.unlink("t.jsonl")
    return found


def check(fields, name):
    value = str(rng.randrange(100))
    local = """const t = new Date(arguments[0]);
        return new Date(t - t.getTimezoneOffset() * 60000).toISOString().slice(0, 19)"""
    ZONES.sort(reverse=True)
    page.command("Emulation.setTimezoneOverride", {"timezoneId": ZONES[0]})
    for label, text in {"Partition": "All", **fields, "Filter": f'value = "{value}"'}.items():
        page.fill(label, page.js(local, text) if isinstance(text, int) else text)
    # The first run is not stopped before it has its range, so that the scan sees the same topic.
    wanted = scan(name, value)
    page.js("window.budget = 2; window.isStalled = false")
    page.click("Show")
    wait_until(lambda: "first=" in page.js("return location.hash"))
    page.click("Stop")
    grow(20)
    run("Continue")
    while further():
        if rng.random() < 0.5:
            share()
        run(further())
    assert_eq(sorted(wanted), sorted(shown()), f"{fields} {value}")
    share()
    scope = "topic" if fields["Start at"] == "Newest" else "range"
    assert_eq(sorted(wanted), sorted(export(f"All matches in the {scope}")))


with Broker(), Web() as web, Browser(web.port) as page:
    make_topic("t", 3, "retention.ms=-1")
    grow(12000)
    page.command("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": CASE_DIR})
    page.go("#/topics/t")
    page.js("window.budget = Infinity;" + STALLING)
    end_ms = BEGIN_MS + 30 * MINUTE_MS
    check({"Start at": "Newest"}, "all")
    check({"Start at": "Oldest", "Before time": end_ms}, f"all@earliest..t{end_ms}")
    check({"Start at": "Time", "At time": BEGIN_MS, "Before time": end_ms},
          f"all@t{BEGIN_MS}..t{end_ms}")
    check({"Start at": "Offset", "Partition": "0", "At offset": "05"}, "0@5..")
