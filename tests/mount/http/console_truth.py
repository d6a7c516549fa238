#!/usr/bin/env python3
# flags: slow timeout=240
"""What the console shows is true: old data is marked, counts match their sources, and the link to
a search gives a user in another time zone the same records."""
import contextlib
import csv
import json
import os
import signal
import subprocess

from browser import Browser
from clients import Kafka
from t import (CASE_DIR, MNT, Broker, append, assert_eq, configure, make_topic, read, topic,
               wait_until)
from web import Web

ENTER = "\ue007"


def shown(browser):
    return browser.js("""return [...document.querySelectorAll("tr.record")]
        .map((row) => row.children[3].textContent)""")


def await_shown(browser, values):
    with contextlib.suppress(AssertionError):
        wait_until(lambda: shown(browser) == values, 20)
    assert_eq(values, shown(browser))


def share():
    other.go("?anew" + str(page.js("return performance.now()")) + page.js("return location.hash"))


def publish(name, messages):
    assert_eq(201, web.post(f"topics/{name}/messages", {"messages": messages}).status)


def check_old_data():
    page.go("#/")
    page.see("Brokers up")
    os.kill(broker.pid, signal.SIGSTOP)
    try:
        page.see("seconds old.")
        assert "No problems" not in page.text()
        page.inspect("old")
    finally:
        os.kill(broker.pid, signal.SIGCONT)
    page.miss("seconds old.")


def check_time_zones():
    """One partition is busy, and two are quiet."""
    make_topic("times", 3, "retention.ms=-1")
    publish("times", [{"value": f"v{i}", "partition": 0 if i % 20 else 1 + i // 20 % 2,
                       "timestamp": f"2026-02-02T16:{34 + i // 60}:{i % 60:02}Z"}
                      for i in range(180)])
    page.go("#/topics/times")
    page.fill("Start at", "Time")
    page.fill("At time", "2026-02-02T17:35:00")
    page.fill("Before time", "2026-02-02T17:35:05")
    page.click("Show")
    await_shown(page, [f"v{i}" for i in range(60, 65)])
    share()
    await_shown(other, shown(page))
    assert_eq("2026-02-02T11:35", other.js("return arguments[0].value",
                                           other.find("field", "At time")))

    page.fill("Start at", "Oldest")
    page.fill("Before time", "")
    page.click("Show")
    for cnt in 50, 100, 150:
        await_shown(page, [f"v{i}" for i in range(cnt)])
        page.js("arguments[0].focus()", page.find("button", "Show more"))
        page.keys(ENTER)
    await_shown(page, [f"v{i}" for i in range(180)])
    wait_until(lambda: page.js("return document.activeElement.ariaLabel") == "Records")

    page.go("#/topics/times?start=offset&offset=1&endOffset=3")
    page.see("Choose a partition")


def export(scope, name):
    page.click("Export")
    page.fill("Records", scope)
    page.fill("Format", "CSV")
    page.click("Download")
    wait_until(lambda: os.path.exists(name) and os.path.getsize(name), 20)
    with open(name, encoding="utf-8", newline="") as file:
        return list(csv.DictReader(file, quoting=csv.QUOTE_NOTNULL))


def check_deep_search():
    make_topic("deep")
    append("deep/0", b"needle\n" + b"hay\n" * 20000)
    page.go("#/topics/deep")
    page.fill("Find", "needle")
    page.click("Show")
    page.click("Search further back")
    await_shown(page, ["needle"])
    share()
    await_shown(other, ["needle"])

    # Following keeps the results, survives a publication, and is part of the link.
    page.click("Follow live")
    page.see("; live")
    page.click("Publish")
    page.fill("Value", "needle 2")
    page.click("Publish")
    await_shown(page, ["needle 2", "needle"])
    share()
    other.see("; live")
    append("deep/0", b"needle 3\n")
    for browser in page, other:
        await_shown(browser, ["needle 3", "needle 2", "needle"])

    # The export takes the form as it is, although it was not submitted.
    page.fill("Find", "needle 2")
    assert_eq(["needle 2"],
              [row["value"] for row in export("All matches in the topic", "deep.csv")])

    os.rmdir(topic("deep"))
    make_topic("deep")
    append("deep/0", b"new needle 2\n")
    await_shown(page, ["new needle 2"])
    other.go("#/trash")


def check_values():
    make_topic("odd", 1, "cleanup.policy=none")
    append("odd/0.json", b'{"key":"","value":""}\n{"value":null}\n')
    append("odd/0", rb'["C:\\users\\u0041dmin"]' + b"\n")
    page.go("#/topics/odd?start=earliest")
    await_shown(page, ["empty", "tombstone", r'["C:\\users\\u0041dmin"]'])
    page.see("nothing is deleted")
    rows = export("The 3 records shown", "odd.csv")
    assert_eq([("", ""), (None, None)], [(row["key"], row["value"]) for row in rows[:2]])


def check_compacted():
    make_topic("table", 1, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0")
    append("table/0.json", b'{"key":"first","value":"first"}\n' + b"".join(
        b'{"key":"k%d","value":"%d"}\n' % (i % 10, i) for i in range(5000)))
    configure("table", "segment.ms=1")
    wait_until(lambda: append("table/by-key/last", b"last\n") or read("table/0").count(b"\n") < 50)
    page.go("#/topics/table")
    page.see("compaction leaves fewer records")
    wait_until(lambda: shown(page)[-1:] == ["first"], 20)
    page.miss("Show more")
    page.go("#/topics")
    page.see("at most 5,0")


def check_kafka_group():
    make_topic("shared", 2)
    with Kafka() as kafka, contextlib.ExitStack() as stack:
        for _ in range(2):
            consumer = stack.enter_context(subprocess.Popen(
                ["kcat", "-q", "-b", kafka.address, "-G", "classic", "shared"]))
            stack.callback(consumer.terminate)
        page.go("#/groups")
        wait_until(lambda: page.js("""return [...document.querySelectorAll("tbody td")]
            .slice(0, 2).map((cell) => cell.textContent)""") == ["Stable", "2"], 60)
        assert b'topicfs_group_members{group="classic"} 2\n' in read("../metrics")
        page.click("classic")
        page.see("rdkafka")
        page.see("Last read or heartbeat")
        wait_until(lambda: len(set(page.js("""return [...document.querySelectorAll(
            '[aria-label="Lag by partition"] td bdi')].map((e) => e.textContent)"""))) == 2, 20)


def check_keys():
    """The list has each key's latest value, in order, and no deleted key."""
    with open(MNT + "/cluster/control", "ab", buffering=0) as f:
        f.write(b"create fleet key.index=true num.partitions=3\n")
    names = [f"site{n % 2}.dev{n:03}" for n in range(120)]
    for state in "old", "new":
        lines = (json.dumps({"key": name, "value": f"{state} {name}"}) + "\n" for name in names)
        append("fleet/all.json", "".join(lines).encode())
    os.unlink(topic("fleet/keys/site1.dev001/value"))
    expected = [f"new {name}" for name in names[3::2]]
    page.go("#/topics/fleet")
    page.click("Keys")
    page.see("The first 50 keys")
    page.fill("Prefix", "site1.")
    page.click("Show")
    await_shown(page, expected[:50])
    page.inspect("keys")
    share()
    await_shown(other, expected[:50])
    page.click("Show more")
    await_shown(page, expected)
    page.miss("Show more")
    page.click("History of site1.dev003")
    await_shown(page, ["old site1.dev003", "new site1.dev003"])


def check_traffic():
    """A topic that appears with old records, as after a restore, adds no traffic."""
    def total_after(is_listed):
        return wait_until(lambda: page.js("""const [isListed] = arguments;
            return import("./samples.js").then(({ lastSample }) =>
              "recordsIn/fleet" in lastSample().series === isListed && [lastSample().recordsIn])""",
                                          is_listed), 30)

    total_after(True)
    os.rmdir(topic("fleet"))
    before = total_after(False)
    entry, = (one for one in web.get("trash").json["topics"] if one["name"] == "fleet")
    assert web.post(f"trash/topics/{entry['entry']}/restore", {}).status < 300
    assert_eq(before, total_after(True))


def check_layout():
    name = "x" * 249
    make_topic(name)
    page.go("#/topics")
    page.see(name)
    page.inspect("long name")
    page.command("Emulation.setDeviceMetricsOverride",
                 {"width": 375, "height": 800, "deviceScaleFactor": 1, "mobile": False})
    page.go("#/topics/odd/settings")
    page.see("retention.ms")
    page.js("document.documentElement.style.fontSize = '24px'")
    page.inspect("large text")


with (Broker("--set", "log.cleaner.backoff.ms=20", "--set", "log.retention.check.interval.ms=20",
             "--set", "group.initial.rebalance.delay.ms=0") as broker,
      Web() as web, Browser(web.port) as page, Browser(web.port) as other):
    page.command("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": CASE_DIR})
    page.command("Emulation.setTimezoneOverride", {"timezoneId": "Europe/Berlin"})
    other.command("Emulation.setTimezoneOverride", {"timezoneId": "America/New_York"})
    check_old_data()
    check_time_zones()
    check_deep_search()
    check_values()
    check_compacted()
    check_kafka_group()
    check_keys()
    check_traffic()
    check_layout()
