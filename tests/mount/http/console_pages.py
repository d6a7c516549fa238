#!/usr/bin/env python3
# flags: slow timeout=400
# Every console page works with a keyboard and a screen reader (axe-core finds no violations), in
# the dark and light themes, on wide and narrow screens. The charts continue after a reload.
from beside import Beside
from browser import Browser
from logins import set_logins
from t import *
from web import *

AXE_FILE = os.environ["SOURCE"] + "/build/axe/axe_playwright_python/axe.min.js"
if not os.path.exists(AXE_FILE):
    skip("axe-core is not there; make check-mount fetches it")
with open(AXE_FILE) as axe_file:
    AXE = axe_file.read()
PAGES = {"": "Overview", "#/topics": "Topics", "#/topics/orders": "orders",
         "#/topics/orders/partitions": "orders", "#/topics/orders/settings": "orders",
         "#/topics/orders/consumers": "orders",
         "#/groups": "Consumer groups", "#/groups/billing": "billing",
         "#/groups/billing/letters": "billing",
         "#/schemas": "Schemas", "#/schemas/s": "s", "#/transactions": "Open transactions",
         "#/brokers/1": "Broker 1", "#/nothing": "Page not found"}
TAB, ENTER, ESCAPE = "\ue004", "\ue007", "\ue00c"


def faults(page):
    """Returns the axe-core violations as [rule, element], once no color is changing."""
    return page.js_async("""const done = arguments[0];
        Promise.allSettled(document.getAnimations().map((one) => one.finished))
          .then(() => axe.run()).then(({ violations }) => done(violations.flatMap((found) =>
            found.nodes.map((node) => [found.id, node.html.slice(0, 200)]))))""")


def look_at(page, what):
    assert_eq([], faults(page), f"{what}: faults")
    width, room = page.js("return [document.documentElement.scrollWidth, innerWidth]")
    assert width <= room, f"{what} is {width} wide on a screen of {room}"
    assert_eq([], page.js("""return [...document.querySelectorAll(".scroll")]
        .filter((e) => e.scrollWidth > e.clientWidth).map((e) => e.ariaLabel)"""),
              f"{what}: tables that scroll sideways")


def look_at_all(page):
    page.go()
    page.see("Overview")
    page.js(AXE)
    for path, heading in PAGES.items():
        page.js("location.hash = arguments[0]", path)
        wait_until(lambda: page.js("return !document.querySelector('main').inert"
                                   " && document.querySelector('h1').textContent") == heading, 30)
        if heading == "orders" and path == "#/topics/orders":
            page.click("Record 0:0")
            page.click("Publish")
            look_at(page, "the form that publishes")
            page.click("Cancel")
        look_at(page, path)


def check_overview(page):
    run(TOPICFS, "cert", "--days", "0", "certs", "gw@localhost", cwd=CASE_DIR)
    with Beside("kafka", "--tls-cert", "certs/gw.pem", "--tls-key", "certs/gw.key"):
        page.js("location.hash = '#/'")
        page.see("certificate-expired")
        page.see_health(MNT)
        busiest = """return document.querySelector('[aria-label="Busiest partitions"] td')
            ?.textContent"""
        wait_until(lambda: append("orders/1", b"x" * 1000 + b"\n") or page.js(busiest) == "1", 30)
        look_at(page, "the overview with a problem")


with Broker(), Web() as web:
    set_logins("open")
    make_topic("orders", 2)
    append("orders/0.json", b'{"key":"anna","value":{"n":[1,null,"x"]},"headers":{"a":"b"}}\n')
    make_group("billing")
    put("billing/seek", "orders earliest\n")
    put("billing/reject", "orders 0 0 no such customer\n")
    for schema_text in ('"int"', '["int","null"]'):
        web.post("/subjects/s/versions", {"schema": schema_text})
    assert_errno("EPERM", os.unlink, topic("orders/0"))
    with Browser(web.port) as page:
        look_at_all(page)
        page.js("""document.querySelector("main").append(document.createElement("button"))""")
        assert_eq(["button-name"], [rule for rule, _ in faults(page)], "axe-core works")

        # Keyboard only: navigate from the top of the page to the topic, and close a form with
        # Escape.
        page.go("?keyboard#/topics")
        page.see("orders")
        page.js("document.querySelector('.skip').focus()")
        page.keys(ENTER)
        assert_eq("main", page.js("return document.activeElement.id"))
        page.js("document.querySelector('input[type=search]').focus()")
        page.keys("nothing")
        page.see("No topics match the search")
        assert_eq("nothing", page.js("return document.activeElement.value"), "the focus stays")
        page.js("document.activeElement.select()")
        page.keys("ord" + TAB + ENTER)
        page.see("Create topic")
        page.keys(ESCAPE)
        page.miss("Create topic")
        assert_eq("New topic", page.js("return document.activeElement.textContent"))

        page.js("location.hash = '#/'")
        page.see("Records per second")
        count = """const line = document.querySelector("path.line");
            return line?.getAttribute("d").split("L").length ?? 0"""
        wait_until(lambda: page.js(count) > 1, 40, "the chart has a line")
        # Neither count includes the internal topics.
        page.see("3 partitions")
        leads = page.js("return document.querySelector('[aria-label=Brokers] td:last-child')"
                        ".textContent")
        assert_eq("3", leads)
        before = page.js(count)
        page.reload()
        page.see("Records per second")
        assert page.js(count) >= before, "the chart goes on after a reload"
    with Browser(web.port, size=(375, 800), is_dark=True) as page:
        page.go()
        page.see("Overview")
        colour = page.js("return getComputedStyle(document.body).backgroundColor")
        assert_eq("rgb(17, 23, 22)", colour)
        look_at_all(page)
        check_overview(page)
    # The console asks for a token once, and again if the token is wrong.
    if os.geteuid() == 0:
        with open(CASE_DIR + "/tokens", "w") as f:
            f.write("open-sesame root\n")
        with Web("--tokens", CASE_DIR + "/tokens", token="open-sesame") as guarded, \
                Browser(guarded.port) as page:
            page.go("#/topics")
            page.fill("Token or password", "wrong")
            page.click("Continue")
            page.see("invalid token")
            page.fill("Token or password", "open-sesame")
            page.click("Continue")
            page.see("orders")
            page.miss("Sign in")
        run("tee", MNT + "/cluster/users", stdin='anna password="pä ss"\n'.encode())
        with Web("--users") as guarded, Browser(guarded.port) as page:
            page.go("#/topics")
            page.fill("User", "anna")
            page.fill("Token or password", "pä ss")
            page.click("Continue")
            page.see("orders")
