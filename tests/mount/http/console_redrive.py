#!/usr/bin/env python3
# flags: slow timeout=180
# The console sends no dead letter twice: not after a double click, from a second tab, by a second
# user, or if the page is closed during a redrive.
from browser import Browser
from quotas import *
from web import Web

PAGE = "#/groups/workers/letters"
TOKEN_OF = {ANNA: "annas-0123456789", BOB: "bobs-01234567890"}
ROW_BUTTON = "document.querySelector('[data-record=\"0:%d\"] td:last-child button')"


def add_letters(first, end):
    append("workers.dlq/0.json", "".join(json.dumps(
        {"value": str(n), "headers": {"dlq.topic": "jobs", "dlq.reason": "bad"}}) + "\n"
        for n in range(first, end)).encode())


def assert_sent(*numbers):
    assert_eq(list(numbers), sorted(map(int, read("jobs/0").split())))


def sign_in(page, uid):
    page.go(PAGE)
    page.fill("Token or password", TOKEN_OF[uid])
    page.click("Continue")


def see_soon(page, text):
    """Makes the page refresh at once, as it does when its tab comes to the front."""
    page.js("document.dispatchEvent(new Event('visibilitychange'))")
    page.see(text)


def freeze(page):
    """Holds the page's refreshes back, so that it keeps offering what it shows now."""
    page.js("""const real = fetch;
        const thawed = new Promise((done) => { window.thaw = done; });
        window.fetch = async (url, options) => {
          if (options?.method !== "POST" && !url.endsWith(".dlq")) await thawed;
          return real(url, options);
        };""")


prepare_users()
with Broker():
    for name in "jobs", "workers.dlq":
        make_topic(name)
    make_group("workers")
    write_to(MNT + "/cluster/users", "".join(
        f"u{uid} uid={uid} token={token}\n" for uid, token in TOKEN_OF.items()).encode())
    write_to(MNT + "/cluster/acls", "".join(
        f"allow User:u{uid} {what}\n" for uid in TOKEN_OF
        for what in ("read topic workers.dlq", "write topic jobs", "all group workers")).encode())
    add_letters(0, 20)
    with Web("--users") as web, Browser(web.port) as anna, Browser(web.port) as bob:
        for page, uid in (anna, ANNA), (bob, BOB):
            sign_in(page, uid)
            page.see("20 pending records")

        # The second user gets past the record that the first one has sent.
        anna.js(f"const button = {ROW_BUTTON % 0}; button.click(); button.click()")
        see_soon(anna, "19 pending records")
        see_soon(bob, "19 pending records")
        bob.js(f"{ROW_BUTTON % 1}.click()")
        bob.see("18 pending records")
        assert_sent(0, 1)

        # A page that is out of date asks for records that are sent already.
        freeze(bob)
        anna.js("""const button = [...document.querySelectorAll("button")]
            .find((one) => one.textContent === "Redrive all");
            button.click();
            setTimeout(() => button.click(), 150)""")
        anna.see("Redrove 18 records.")
        bob.click("Redrive all")
        bob.see("Redrove 18 records.")
        bob.js("thaw()")
        assert_sent(*range(20))

        # The quota holds the redrive after its first step, while the page is closed.
        set_quotas(f"user={ANNA} producer_byte_rate=1")
        add_letters(20, 620)
        see_soon(anna, "At least 500 pending records")
        anna.click("Redrive all")
        see_soon(anna, "Redrove 512 of 600 records so far")
        anna.miss("pending record")
        anna.leave()
        see_soon(bob, "Redrove 512 of 600 records so far")
        anna.go(PAGE)
        anna.click("Cancel redrive")
        anna.see("The redrive was canceled")
        anna.click("Redrive all")
        anna.see("Redrove 0 of 88 records so far")
        anna.leave()
        set_quotas(f"user={ANNA} producer_byte_rate=100000000")
        see_soon(bob, "Redrove 88 records.")
        bob.see("0 pending records")
        assert_sent(*range(620))

        # A row of a topic that was replaced sends nothing, and then shows the new record.
        def replace_letters(first):
            os.rmdir(topic("workers.dlq"))
            make_topic("workers.dlq")
            add_letters(first, first + 1)

        replace_letters(700)
        see_soon(bob, "1 pending record.")
        freeze(bob)
        replace_letters(900)
        bob.click("Redrive")
        bob.see("deleted and created again, so nothing was redriven")
        bob.js("thaw()")
        wait_until(lambda: bob.js("return document.querySelector('tr.record')?.children[3]"
                                  ".textContent") == "900")
        assert_sent(*range(620))
