#!/usr/bin/env python3
# flags: slow timeout=180
# In the console, an administrator creates a link, watches its copy, changes its settings and
# promotes its mirrors. Every page is accessible, also on a phone. If PICTURES names a directory,
# the case saves screenshots there.
import signal

from beside import Beside
from browser import AXE_FILE, Browser
from three import *
from web import Web

WIDE_CNT = 210


def link():
    return web.get("links/old").json


def confirm(page, label):
    page.js("[...document.querySelectorAll('dialog button')].find((b) => b.textContent =="
            " arguments[0]).click()", label)


def create(page):
    page.go("#/links")
    page.see("No links yet")
    page.click("New link")
    page.fill("Name", "old")
    page.fill("bootstrap.servers", "<b>nowhere</b>")
    page.fill("topics", "orders,taken,wide")
    page.click("TLS and login")
    page.inspect("new-link")
    page.click("Create link")
    page.see('not "<b>nowhere</b>"')
    page.fill("bootstrap.servers", f"127.0.0.1:{kafka.port}")
    page.click("Create link")
    page.see("The link has no mirrors yet")


def create_idle(page):
    """A link needs a new name, and is not shown as healthy without topics."""
    page.go("#/links")
    page.click("New link")
    page.fill("Name", "old")
    page.fill("bootstrap.servers", f"127.0.0.1:{kafka.port}")
    page.click("Create link")
    page.see("A link with this name already exists")
    page.fill("Name", "idle")
    page.fill("topics", "none")
    page.click("Create link")
    page.click("Start")
    page.see("no topic of the source matches")
    page.see("no topics")
    assert_eq(204, web.ask("DELETE", "links/idle").status)
    page.go("#/links/old")
    page.see("The link has no mirrors yet")


def configure_link(page):
    page.click("Settings")
    page.see("How long the source must get no record")
    page.fill("promote.quiet.ms", "0")
    page.fill("request.timeout.ms", "3000")
    page.click("Save changes")
    page.see("Saved the settings")
    assert_eq("0", link()["config"]["promote.quiet.ms"])
    page.click("Add a setting for the mirrors")
    page.fill("Setting", "topic.retention.ms")
    page.fill("Value", "864000000")
    page.click("Add setting")
    page.see("Records beyond the new limit are deleted")
    page.click("Save anyway")
    page.find("field", "topic.retention.ms")
    assert_eq("864000000", link()["config"]["topic.retention.ms"])
    page.inspect("settings")


def watch(page):
    page.click("Start")
    wait_until(lambda: link()["states"] == {"mirroring": WIDE_CNT + 2, "conflict": 1}
               and read("orders/1") == b"a\nb\nc\n", 30)
    page.go("#/links/old")
    page.see("3 of 3 offsets")
    page.see("Lag in records\nAll partitions 0")
    page.inspect("link")
    page.click("Partitions")
    page.see("showing the first 200")
    first = page.js("return document.querySelector('tbody tr').innerText")
    (conflict,) = web.get("links/old/status?topic=taken").json["partitions"]
    assert first.startswith("taken") and conflict["reason"] in first, first
    page.fill("Search partitions", "wide 209")
    page.see(f"1 of {WIDE_CNT + 3} partitions")
    page.go("#/topics/orders")
    page.see("read-only until it is promoted")
    page.click("old")


def lose_source(page):
    """The source gets records that the link cannot see."""
    page.see("100%")
    os.kill(kafka.process.pid, signal.SIGSTOP)
    try:
        source[1].append("topics/orders/0", b"unseen\n")
        wait_until(lambda: link()["lag"] is None and link()["states"].get("mirroring") is None, 60)
        assert b"topic=orders partition=0 state=retrying leader=1 start=0 end=0 source_end= lag= " \
            in read("../links/old/status")
        assert b'_lag_records{link="old",topic="orders"} NaN\n' in read("../metrics")
        page.see("Lag\nunknown")
        page.miss("100%")
    finally:
        os.kill(kafka.process.pid, signal.SIGCONT)
    wait_until(lambda: link()["lag"] == 0 and read("orders/0") == b"unseen\n", 60)


def promote(page):
    page.click("Pause")
    confirm(page, "Pause")
    page.see("Paused link old")
    assert_eq("paused", link()["state"])
    # The source can get records meanwhile.
    page.see("a paused mirror does not see its source")
    wait_until(lambda: link()["lag"] is None)
    page.miss("100%")
    # A topic is paused separately from its link.
    append("../links/old/control", b"pause orders\n")
    for result in "Resumed link old with all its topics", "Nothing has changed on link old":
        page.click("Resume")
        confirm(page, "Resume")
        page.see(result)
        wait_until(lambda: link()["lag"] == 0 and "paused" not in link()["states"])
    # Nothing happens until the topics are chosen and the dialog is confirmed.
    page.click("Fail over")
    confirm(page, "Fail over")
    page.inspect("failover")
    page.click("Cancel")
    page.click("orders")
    page.see("Partitions of orders")
    page.click("Promote")
    confirm(page, "Promote")
    page.see("Finished promote on link old: writable topics: 1")
    append("orders/0", b"local\n")
    assert_errno("EROFS", append, "wide/0", b"local\n")
    page.click("Delete")
    page.click("Delete link")
    wait_until(lambda: page.js("return document.querySelector('dialog .bad').innerText"))
    page.click("Cancel")
    page.click("Fail over")
    page.fill("All topics", "yes")
    confirm(page, "Fail over")
    page.see("command=failover")
    page.inspect("report")
    append("wide/0", b"local\n")


if not os.path.exists(os.environ["SOURCE"] + AXE_FILE):
    skip("axe-core is not there; make check-mount fetches it")
with (Cluster(nodes=(1,), listed=(1,)) as source, Beside("kafka", mount=source[1].mnt) as kafka,
      Broker(), Web() as web):
    for name, cnt in ("orders", 2), ("taken", 1), ("wide", WIDE_CNT):
        source[1].append("cluster/control", f"create {name} num.partitions={cnt}\n".encode())
    source[1].append("topics/orders/1", b"a\nb\nc\n")
    make_topic("taken")
    append("taken/0", b"local\n")
    with Browser(web.port) as desktop:
        create(desktop)
        create_idle(desktop)
        configure_link(desktop)
        watch(desktop)
        with Browser(web.port, size=(375, 800), is_dark=True) as phone:
            for path, text in (("", "New link"), ("/old", "Lag in time"),
                               ("/old/partitions?topic=orders", "Source end")):
                phone.go("#/links" + path)
                phone.see(text)
                phone.inspect("phone" + path)
        lose_source(desktop)
        promote(desktop)
        desktop.click("Delete")
        desktop.click("Delete link")
        desktop.see("No links yet")
