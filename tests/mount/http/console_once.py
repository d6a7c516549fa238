#!/usr/bin/env python3
# flags: slow timeout=180
"""The console makes a change once, however slow or lost its response is, says when the outcome is
unknown, and destroys only what its confirmation has named."""
import os
import select
import socket
import threading

from browser import Browser
from proxies import Proxy
from t import (
    Broker,
    append,
    assert_eq,
    committed,
    configure,
    make_group,
    make_topic,
    put,
    read,
    wait_until,
)
from trash import KEEPS, delete, entries
from web import Web

ESCAPE = "\ue00c"
UNKNOWN = "It is unknown whether the change took effect"


class Network:
    """Relays the browser's connections. It can hold or lose the response to the next POST."""

    def __init__(self):
        self.fate, self.released = None, threading.Event()
        self.post_cnt = 0

    def __call__(self, client):
        with socket.create_connection(("127.0.0.1", web.port)) as server:
            is_post = False
            while data := (side := select.select([client, server], [], [])[0][0]).recv(1 << 16):
                if side is client:
                    is_post = is_post or data.startswith(b"POST ")
                    self.post_cnt += data.startswith(b"POST ")
                elif is_post:
                    fate, self.fate, is_post = self.fate, None, False
                    if fate == "lose":
                        return
                    if fate == "hold":
                        self.released.wait()
                (server if side is client else client).sendall(data)


def start_publishing(value, fate):
    network.fate = fate
    page.click("Publish")
    page.fill("Value", value)
    page.js("""const button = document.querySelector("dialog [type=submit]");
        button.click();
        button.form.requestSubmit()""")
    wait_until(lambda: value.encode() in read("t/0"))


def check_slow_response():
    start_publishing("slow", "hold")
    page.keys(ESCAPE * 2)
    page.js("location.hash = '#/topics'")
    page.see("New topic")
    assert_eq([True, True], page.js(
        "return [...document.querySelectorAll('dialog[open] .buttons *')].map((b) => b.disabled)"))
    network.released.set()
    page.see("Stored in partition 0 at offset 0.")
    page.go("#/topics/t")


def check_lost_response():
    """The browser itself repeats a request on a reused connection. It has one by now."""
    before = network.post_cnt
    start_publishing("lost", "lose")
    page.see(UNKNOWN)
    assert_eq((2, b"slow\nlost\n"), (network.post_cnt - before, read("t/0")))
    assert_eq("Close", page.js("return document.activeElement.textContent"))
    page.click("Close")
    page.see("lost\n")


def check_purge():
    for name in "first", "second", "late":
        make_topic(name)
    append("first/0", b"x" * 2047 + b"\n")
    listed = [os.path.basename(delete(name)) for name in ("first", "second")]
    page.go("#/trash")
    page.see(listed[1])
    entry = next(e for e in web.get("trash").json["topics"] if e["entry"] == listed[0])
    assert 2048 <= entry["bytes"] < 3000 and entry["expires"] > entry["deleted"], entry
    page.see(f"{entry['bytes'] / 1024:.1f} KiB")
    page.see(page.js("return import('./format.js').then((m) => m.time(arguments[0]).slice(0, 19))",
                     entry["expires"]))
    page.click("Restore " + listed[0])
    page.see("In an hour, the broker deletes those that are older")
    page.click("Cancel")
    page.click("Purge all")
    page.see("Purge 2 entries?")
    assert_eq(sorted("topic " + name for name in listed), page.js(
        "return [...document.querySelectorAll('dialog li')].map((e) => e.textContent).sort()"))
    late = os.path.basename(delete("late"))
    page.click("Purge")
    page.see("Purged 2 entries.")
    assert_eq([late], [os.path.basename(name) for name in entries()])


def check_queue_reset():
    make_group("q", "mode=queue")
    put("q/seek", "t earliest\n")
    page.go("#/groups/q")
    page.click("Reset offsets")
    page.see("discards the unfinished jobs before the new position, of the current 2 waiting")
    # A dialog does not outlive its page.
    page.js("location.hash = '#/groups'")
    page.miss("discards the unfinished jobs")
    assert_eq(0, committed("q", "t"))

    # Jobs that arrive while a dialog is open are not discarded unseen.
    page.go("#/groups/q")
    page.click("Reset offsets")
    page.fill("Reset to", "the end")
    append("t/0", b"late\n")
    page.click("Reset")
    page.see("Offsets reset")
    assert_eq(2, committed("q", "t"))
    page.click("Delete")
    append("t/0", b"later\n" * 4)
    page.click("Delete group")
    page.see("The queue has 5 unfinished jobs")
    page.click("Delete group")
    page.see("Deleted group q")


def create(name, days, is_indexed=False):
    for label, value in ("Name", name), ("Partitions", "2"), ("Retention (days)", days):
        page.fill(label, value)
    page.fill("Index the keys", "yes" if is_indexed else "")
    page.click("Create topic")


def check_new_topic():
    page.go("#/topics")
    page.click("New topic")
    create("kept", "0")
    page.see("The retention must be above 0")
    create("kept", "-1", is_indexed=True)
    page.see("Created topic kept")
    assert {b"retention.ms=-1", b"key.index=true"} <= set(read("kept/config").split())


def check_permanent_settings():
    for name, setting, value, warning in (
            ("kept", "key.index", "false", "You cannot turn the index on again"),
            ("t", "num.partitions", "3", "You cannot remove partitions again")):
        before = read(name + "/config")
        page.go(f"#/topics/{name}/settings")
        page.fill(setting, value)
        page.click("Save changes")
        page.see(warning)
        page.click("Cancel")
        # Leaving the form asks before it discards the edit.
        page.click("Records")
        page.click("Cancel")
        assert page.js("return location.hash").endswith("/settings")
        page.click("Records")
        page.click("Discard changes")
        page.see("Follow live")
        assert_eq(before, read(name + "/config"))


def value_of(label):
    return page.js("return arguments[0].value", page.find("field", label))


def check_settings_form():
    page.click("Settings")
    page.fill("retention.ms", "7 days")
    page.click("Save changes")
    page.see("retention.ms cannot have a space")
    assert page.js("""scrollTo(0, 0);
        return document.querySelector(".saving .bad").getBoundingClientRect().bottom
            <= innerHeight""")
    # Another user's change appears, and the edit stays.
    configure("t", "max.message.bytes=5000")
    wait_until(lambda: value_of("max.message.bytes") == "5000", 20)
    assert_eq("7 days", value_of("retention.ms"))
    page.fill("retention.ms", "7d12h")
    page.click("Save changes")
    page.see("Saved the settings")
    assert b"retention.ms=648000000\n" in read("t/config")


def check_schema():
    page.go("#/schemas")
    page.click("New schema")
    page.fill("Subject", "a/b")
    page.fill("Schema", '"int"')
    page.click("Check compatibility")
    page.see("The subject accepts this schema.")
    page.click("Register")
    page.see("The schema is version 1 of a/b.")
    page.click("New version")
    page.fill("Schema", '"boolean"')
    page.click("Register")
    page.see("The subject does not accept this schema.")
    page.inspect("schema")
    assert_eq([1], web.get("/subjects/a%2Fb/versions").json)
    page.fill("Schema", '"long"')
    page.click("Register")
    page.see("Changes from version 1 to 2")


network = Network()
with Broker(*KEEPS), Web() as web, Proxy(network) as proxy, Browser(proxy.port) as page:
    make_topic("t")
    page.go("#/topics/t")
    check_slow_response()
    check_lost_response()
    check_purge()
    check_queue_reset()
    check_new_topic()
    check_permanent_settings()
    check_settings_form()
    check_schema()
