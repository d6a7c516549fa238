#!/usr/bin/env python3
# flags: slow
# In the console, a setting changes only on Save, and after a confirmation if that can delete
# records. A compacted topic shows no retention limit that does not apply to it.
from browser import Browser
from t import *
from web import *


def setting(name):
    return web.get("topics/t").json["config"][name]


def save_and_cancel(warning):
    before = read("t/config")
    page.click("Save changes")
    page.see(warning)
    page.click("Cancel")
    page.miss("cannot be undone")
    assert_eq(before, read("t/config"))


with Broker(), Web() as web, Browser(web.port) as page:
    make_topic("t", 1, "retention.ms=-1")
    page.go("#/topics/t/settings")
    page.see("Delete a segment when its newest record and its last append are older than this")
    assert_eq(["0", "1", "all", ""],
              page.js("return [...arguments[0].options].map((o) => o.value)",
                      page.find("field", "acks")))
    page.click("Reset to default: retention.ms")
    save_and_cancel("retention.ms from unlimited to the broker's default")
    page.click("Save changes")
    page.click("Save anyway")
    page.miss("cannot be undone")
    assert_eq("604800000", setting("retention.ms"))

    for name, value in (("retention.bytes", "1000000"), ("cleanup.policy", "compact"),
                        ("segment.ms", "1000")):
        page.fill(name, value)
        save_and_cancel(name + " from")
        page.fill(name, setting(name))

    # A longer retention needs no confirmation, unless the topic has an even longer one by now.
    page.fill("retention.ms", "700000000")
    page.click("Save changes")
    wait_until(lambda: page.js("return document.getElementById('setting-retention.ms')"
                               ".defaultValue") == "700000000")
    configure("t", "retention.ms=-1")
    for value, shown in ("864000000", "10 days"), ("7", "7 ms"), ("1w", "7 days"):
        page.fill("retention.ms", value)
        save_and_cancel("retention.ms from unlimited to " + shown)

    page.fill("retention.ms", "-1")
    page.fill("flush.messages", "1")
    page.click("Save changes")
    wait_until(lambda: b"flush.messages=1\n" in read("t/config"))

    make_topic("table", 1, "cleanup.policy=compact")
    page.go("#/topics/table/settings")
    page.see("does not apply: the topic is compacted")
    tiles = page.js("return document.querySelector('.tiles').innerText")
    assert "Latest per key" in tiles and "7 days" not in tiles, tiles
    page.fill("cleanup.policy", "delete")
    page.click("Reset to default: retention.ms")
    save_and_cancel("Records beyond retention.ms or retention.bytes are deleted")
