#!/usr/bin/env python3
# flags: slow timeout=180
# In the console, a group's lag falls as the group reads. Its offsets can be reset while it is
# empty, and its dead-letter records are redriven to their source exactly once.
from browser import Browser
from t import *
from web import *

NAME = 'bill <b>"it"'


def tile(page, name):
    return page.js("""const tile = [...document.querySelectorAll(".tile")]
        .find((one) => one.firstChild.textContent === arguments[0]);
        return tile?.children[1].textContent""", name)


def tile_is(page, name, wanted):
    wait_until(lambda: tile(page, name) == wanted, 30, f"{name} is {wanted}")


def take():
    """A member that reads all records and waits for more."""
    with open(group(NAME + "/topics/orders"), "rb", buffering=0) as f:
        while f.read(1000):
            pass


with Broker(), Web() as web, Browser(web.port) as page:
    make_topic("orders", 2)
    make_group(NAME, "dlq=letters")
    append("orders/0", b"".join(b"order %d\n" % i for i in range(40)))
    append("orders/1.json", b'{"key":"anna","value":{"n":1.10,"m":2},"headers":{"a":"b"}}\n')
    put(NAME + "/seek", "orders earliest\n")
    page.go("#/groups")
    page.click(NAME)
    tile_is(page, "Lag", "41")
    tile_is(page, "State", "Empty")

    # The page says whether the group is catching up.
    put(NAME + "/commit", "orders 0 0\n")
    page.see("not catching up")
    offsets = iter(range(1, 40))
    sampled = "return import('./samples.js').then((m) => m.lastSample().time)"
    while "catching up, about" not in page.text():
        put(NAME + "/commit", f"orders 0 {next(offsets)}\n")
        since = page.js(sampled)
        wait_until(lambda since=since: page.js(sampled) > since, 20)
        page.js("document.dispatchEvent(new Event('visibilitychange'))")

    # A member reads, and the page shows the progress.
    with Child(take):
        tile_is(page, "Members", "1")
        tile_is(page, "Lag", "0")
        page.see("Stop all members of the group")
        wait_until(lambda: page.js("return document.querySelectorAll('path.line').length") == 2, 20,
                   "the chart has a line for each partition")
        legend = "return [...document.querySelectorAll('.legend li')].map((e) => e.textContent)"
        wait_until(lambda: page.js(legend) == ["orders 0 0", "orders 1 0"], 30, "the lag fell")
    tile_is(page, "Members", "0")

    page.click("Reset offsets")
    page.fill("Partition", "0")
    page.fill("Reset to", "an offset")
    page.fill("Offset", "41")
    page.click("Reset")
    page.see("beyond the end")
    page.fill("Offset", "37")
    page.click("Reset")
    page.see("Offsets reset.")
    tile_is(page, "Lag", "3")
    page.click("Reset offsets")
    page.fill("Reset to", "the oldest record")
    page.click("Reset")
    tile_is(page, "Lag", "41")

    # Dead-letter records are redriven byte for byte, and each only once.
    page.click("Dead letters")
    page.see("No dead letters")
    put(NAME + "/reject", "orders 1 0 no <i>such</i> customer\n")
    for offset in range(3):
        put(NAME + "/reject", f"orders 0 {offset} a reason\n")
    page.see("no <i>such</i> customer")
    page.see("4 pending records")
    page.js("document.querySelector('[data-record=\"0:0\"] td:last-child button').click()")
    page.see("Redrove 1 record.")
    page.see("3 pending records")
    back, = [r for r in records("orders/all.json") if r["key"] == "anna" and r["offset"] > 0]
    assert_eq(('{"n":1.10,"m":2}', "b", "1"),
              (back["value"], back["headers"]["a"], back["headers"]["redrive.count"]))
    # Redrive only the newest record. "Redrive all" must not send it again.
    page.js("document.querySelector('[data-record=\"0:3\"] td:last-child button').click()")
    page.see("2 pending records")
    # Other records in the dead-letter topic do not block the redrive.
    append("letters/0", b"no letter\n")
    make_topic("gone")
    append("gone/0", b"x\n")
    put(NAME + "/reject", "gone 0 0 its topic is deleted\n")
    os.rmdir(topic("gone"))
    page.reload()
    page.see("3 pending records")
    page.click("Redrive all")
    page.see('Redrove 2 records, but not all: topic "gone" does not exist')
    page.see("1 pending record")
    values = [r["value"] for r in records("orders/all.json")]
    assert_eq([2] * 3, [values.count(f"order {i}") for i in range(3)])
    assert_eq(5, committed("letters.redrive", "letters"))

    # Line breaks between JSON tokens keep their bytes.
    make_topic("breaks")
    sent = ['{\r\n"a":1}', '[1,\r2]', '{\n\n"a":1}', "text\r\n"]
    for offset, value in enumerate(sent):
        append("breaks/0.msg", value.encode())
        put(NAME + "/reject", f"breaks 0 {offset} a reason\n")
    page.see("5 pending records")
    page.click("Redrive all")
    page.see("Redrove 4 records")
    assert_eq(sent * 2, [r["value"] for r in records("breaks/0.json")])
