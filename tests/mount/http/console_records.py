#!/usr/bin/env python3
# flags: slow timeout=180
# In the console, a topic is created, written to, searched by text, key and time, followed,
# configured and deleted. User data is always rendered as text, and numbers keep every digit.
from browser import Browser
from t import *
from web import *

EVIL = '<img src=x onerror="document.title=1"><script>document.title=1</script>'
HEBREW = "שלום \u202eolleh"


def rows(page):
    """Returns [record, key, preview] for each row."""
    return page.js("""return [...document.querySelectorAll("tr.record")].map((row) => [
        row.dataset.record, row.children[2].textContent, row.children[3].textContent])""")


def shown(page, wanted):
    try:
        wait_until(lambda: [row[0] for row in rows(page)] == wanted, 20)
    except AssertionError:
        assert_eq(wanted, [row[0] for row in rows(page)])


def check_reconnect_before_first_record(page):
    """Breaks the connection after the first ID, and writes a record before the page reconnects."""
    make_topic("gap")
    page.js("""
        const realFetch = window.fetch;
        window.fetch = async (url, options) => {
          const response = await realFetch(url, options);
          if (!String(url).includes("/gap/")) return response;
          window.fetch = realFetch;
          const reader = response.body.getReader(), { value } = await reader.read();
          await reader.cancel();
          await new Promise((done) => { window.reconnect = done; });
          return new Response(value);
        };
        import("./records.js").then(async ({ follow }) => {
          const { signal } = new AbortController();
          for await (const item of follow("gap", { from: "latest", isLive: true, signal })) {
            if (!item?.text) continue;
            window.firstValue = JSON.parse(item.text).value;
            break;
          }
        });""")
    wait_until(lambda: page.js("return Boolean(window.reconnect)"), 20, "the connection breaks")
    append("gap/0", b"missed\n")
    page.js("window.reconnect()")
    wait_until(lambda: page.js("return window.firstValue") == "missed", 20, "the record arrives")


def check_recreated_topic(page):
    """A search does not continue at its old position in a new topic with the same name."""
    page.js("""
        import("./search.js").then(async ({ search }) => {
          const { signal } = new AbortController();
          const what = { from: "earliest", partition: null, filter: "", max: 1, signal };
          let news;
          for await (news of search("gap", what));
          await new Promise((done) => { window.showMore = done; });
          for await (news of search("gap", what, news));
          window.outcome = "continued";
        }).catch((error) => { window.outcome = error.message; });""")
    wait_until(lambda: page.js("return Boolean(window.showMore)"), 20, "the first page is read")
    os.rmdir(topic("gap"))
    make_topic("gap")
    append("gap/0", b"first\nsecond\n")
    page.js("window.showMore()")
    wait_until(lambda: page.js("return window.outcome"), 20, "the search ends")
    outcome = page.js("return window.outcome")
    assert "created again" in outcome, outcome


with Broker() as broker, Web() as web, Browser(web.port) as page:
    page.go("#/topics")
    page.see("No topics yet")
    page.click("New topic")
    page.fill("Name", "orders")
    page.fill("Partitions", "2")
    page.click("Create topic")
    page.see("Created topic orders")
    assert_eq(2, web.get("topics/orders").json["num_partitions"])

    # A record that is published from the page is stored byte for byte.
    page.click("Publish")
    page.fill("Key", "anna")
    page.fill("Value", '{"n": 12345678901234567890, "price": 1.10, "2": 0, "1": 0}')
    page.click("Headers, partition, tombstone")
    page.fill("Headers", "shop: north\nshop: south")
    page.fill("Partition", "1")
    page.click("Publish")
    page.see("Stored in partition 1 at offset 0.")
    assert_eq(b'{"n": 12345678901234567890, "price": 1.10, "2": 0, "1": 0}\n', read("orders/1"))
    shown(page, ["1:0"])
    page.click("Record 1:0")
    page.see("12345678901234567890")
    page.see("1.10")
    page.see("south")
    text = page.text()
    assert text.index('"2"') < text.index('"1"'), "members stand as they were written"

    # Values that look like HTML, are right-to-left, are long, or are binary.
    big = json.dumps([{"i": i, "text": "x" * 79} for i in range(10000)]).encode()
    assert len(big) > 1000000
    many = web.post("topics/orders/messages", {"messages": [
        {"key": EVIL, "value": EVIL, "headers": {EVIL: EVIL}, "partition": 0},
        {"key": HEBREW, "value": {HEBREW: HEBREW}, "partition": 0},
        {"key": "bytes", "value_base64": "AAH/", "partition": 0},
        {"key": "gone", "value": None, "partition": 0}]})
    long = web.post("topics/orders/messages", b'{"key":"big","partition":0,"value":' + big + b"}")
    assert_eq((201, 201), (many.status, long.status))
    page.click("Show")
    shown(page, ["0:4", "0:3", "0:2", "0:1", "0:0", "1:0"])
    assert_eq([EVIL, EVIL], rows(page)[4][1:])
    page.click("Record 0:0")
    page.click("Record 0:1")
    page.click("Record 0:2")
    page.see("00000000  00 01 ff")
    page.click("Record 0:4")
    page.see("10,000 elements")
    page.see("9,900 more left")
    assert_eq(EVIL, page.js("return document.querySelector('pre.value:not(.hex)').firstChild.data"))
    assert_eq(0, page.js("return document.querySelectorAll('main img, main script').length"))
    assert_eq("orders · topics · topicfs", page.js("return document.title"))
    # A name that reverses the text direction affects only its own element.
    assert_eq("BDI", page.js("""return document.querySelector('[data-record="0:1"] .key').firstChild
                                       .nodeName"""))

    # An object is shown left to right. Binary data that happens to be valid text is shown as bytes.
    # An empty value differs from null. A long key does not fill the page.
    make_topic("odd")
    web.post("topics/odd/messages", {"messages": [
        {"key": "k" * 3000, "value": {HEBREW: HEBREW}}, {"key": "", "value": ""},
        {"key": "a", "value": "\x08\x01\x12\x04anna"},
        {"key": "b", "value": "\x1b[31mred\tand on"}]})
    page.js("location.hash = '#/topics/odd'")
    shown(page, ["0:3", "0:2", "0:1", "0:0"])
    assert_eq([["b", "·[31mred\tand on"], ["a", "····anna"], ["empty", "empty"]],
              [row[1:] for row in rows(page)[:3]])
    assert_eq("ltr", page.js("""return getComputedStyle(
        document.querySelector('[data-record="0:0"] .preview').firstChild).direction"""))
    page.click("Record 0:3")
    page.click("Record 0:2")
    page.click("Record 0:0")
    page.see("00000000  08 01 12 04 61 6e 6e 61")
    page.see("and on")
    page.see("2,000 more characters")
    page.see('"שלום \\u202eolleh"')
    page.js("location.hash = '#/topics/orders'")
    shown(page, ["0:4", "0:3", "0:2", "0:1", "0:0", "1:0"])

    # Search by key, text, time and offset.
    page.fill("Find", "anna")
    page.fill("Search in", "Exact key")
    page.click("Show")
    shown(page, ["1:0"])
    page.fill("Find", "ONERROR")
    page.fill("Search in", "Anywhere")
    page.click("Show")
    shown(page, ["0:0"])
    page.fill("Find", "שלום")
    page.click("Show")
    shown(page, ["0:1"])
    page.fill("Find", '"i": 9999,')
    page.click("Show")
    shown(page, ["0:4"])
    assert_eq('"i": 9999,', page.js("return document.querySelector('mark').textContent"))
    page.fill("Find", "")
    old = [{"key": f"k{i}", "value": str(i), "partition": i % 2,
            "timestamp": f"2020-02-02T10:{i // 60:02}:{i % 60:02}Z"} for i in range(120)]
    make_topic("history", 2)
    web.post("topics/history/messages", {"messages": old})
    page.go("#/topics/history")
    shown(page, [f"{i % 2}:{i // 2}" for i in range(119, 69, -1)])
    page.click("Record 1:59")
    page.click("Show more")
    shown(page, [f"{i % 2}:{i // 2}" for i in range(119, 19, -1)])
    assert_eq("true", page.js("return document.querySelector('.fold').ariaExpanded"))
    page.fill("Start at", "Time")
    page.fill("At time", page.js("""const t = new Date("2020-02-02T10:01:57Z");
        return new Date(t - t.getTimezoneOffset() * 60000).toISOString().slice(0, 19)"""))
    page.click("Show")
    shown(page, ["1:58", "0:59", "1:59"])
    page.fill("Start at", "Offset")
    page.fill("Partition", "1")
    page.fill("At offset", "58")
    page.click("Show")
    shown(page, ["1:58", "1:59"])
    page.fill("Start at", "Oldest")
    page.fill("Partition", "All")
    page.click("Show")
    page.see("50 records")
    page.click("Show more")
    wait_until(lambda: len(rows(page)) == 100, 20, "the next 50 records")
    page.click("Show more")
    wait_until(lambda: len(rows(page)) == 120, 20, "the last 20 records")
    assert_eq(120, len({row[0] for row in rows(page)}), "each record once")

    # New records appear automatically.
    page.click("Follow live")
    page.see("; live")
    append("history/0", b"live one\n")
    wait_until(lambda: rows(page)[0] == ["0:60", "–", "live one"], 20, "the new record is on top")
    broker.kill()
    run("umount", "-l", MNT, cwd="/")
    broker.start()
    append("history/0", b"after the broker died\n")
    wait_until(lambda: rows(page)[0][2] == "after the broker died", 20, "it goes on by itself")
    assert_eq(52, len(rows(page)), "no record comes twice")
    page.click("Follow live")
    page.see("Stopped")

    # Tabs that follow live leave connections for the others.
    page.click("Follow live")
    page.see("; live")
    page.js("""return import("./records.js").then(({ limitLiveTabs, LIVE_TABS_MAX }) => {
        for (let i = 0; i < LIVE_TABS_MAX; i++) limitLiveTabs(AbortSignal.timeout(9000), () => {});
        })""")
    page.see("other tabs are following live")

    # Settings change atomically. Finally, the topic is deleted.
    page.click("Settings")
    page.fill("retention.ms", "86400000")
    page.click("Save changes")
    page.click("Save anyway")
    page.see("Saved the settings")
    assert_eq("86400000", web.get("topics/history").json["config"]["retention.ms"])
    page.fill("max.message.bytes", "much")
    page.click("Save changes")
    page.see("max.message.bytes must be")
    page.go("#/topics/orders")
    page.click("Discard changes")
    page.see("Follow live")
    page.click("Delete")
    page.fill("Type orders to confirm", "order")
    page.click("Delete topic")
    page.see("The name does not match")
    page.fill("Type orders to confirm", "orders")
    page.click("Delete topic")
    page.see("Deleted topic orders")
    assert_eq(["history", "odd"], sorted(os.listdir(MNT + "/topics")))
    check_reconnect_before_first_record(page)
    check_recreated_topic(page)
