#!/usr/bin/env python3
# flags: slow timeout=240
"""In the console, a second click does nothing, a second administrator's change is not overwritten,
and a second user sees nothing of the first."""
import json
import os

from browser import Browser
from t import Broker, append, assert_eq, make_group, make_topic, put, read, skip, wait_until
from web import Web

ROOT, ANNA = "roots-0123456789", "annas-0123456789"
GAPS_MS = 100, 200, 300, 400, 500


def write(table, text):
    append(f"../cluster/{table}", text.encode() + b"\n")


def sign_in(token):
    page.fill("Token or password", token)
    page.click("Continue")


def visit(path):
    page.js("location.hash = arguments[0]", path)


def boxes(selector):
    return page.js("""return [...document.querySelectorAll(arguments[0])]
        .map((e) => e.getBoundingClientRect()).map(({ x, y }) => [x, y])""", selector)


def check_redrive():
    append("jobs/0", b"".join(b"%d\n" % n for n in range(8)))
    for n in range(8):
        put("workers/reject", f"jobs 0 {n} bad\n")
    visit("#/groups/workers/letters")
    page.see("8 pending records")
    before = boxes("td.letter > div, .letters .head button")
    for n, gap_ms in enumerate(GAPS_MS):
        with page.double_click(page.find("button", "Redrive"), gap_ms):
            page.see(f"{7 - n} pending records")
            page.find("button", "Redrive")
        assert_eq(before, boxes("td.letter > div, .letters .head button"))
    # A job fails again between the two clicks.
    with page.double_click(page.find("button", "Redrive all"), 500):
        page.see("Redrove 3 records")
        put("workers/reject", "jobs 0 8 bad again\n")
        page.js("document.dispatchEvent(new Event('visibilitychange'))")
        page.see("1 pending record")
    page.find("button", "Redrive all")
    assert_eq([*range(8)] * 2, [int(line) for line in read("jobs/0").split()])


def check_shared_letters():
    """Two groups consume one topic, and share their dead-letter topic."""
    for name in "shop", "retry":
        make_topic(name)
    append("shop/0", b"for mail\nfor bills\n")
    for offset, name in enumerate(("mail", "bills")):
        make_group(name, "dlq=shared")
        put(name + "/reject", f"shop 0 {offset} bad\n")
    visit("#/groups/mail/letters")
    page.see("for mail")
    assert "for bills" not in page.text()
    page.click("Redrive all")
    page.see("bills also consumes shop")
    page.fill("Send to", "retry")
    page.click("Start redrive")
    page.see("Redrove 1 record. Sent to retry.")
    assert_eq((b"for mail\n", b"for mail\nfor bills\n"), (read("retry/0"), read("shop/0")))
    visit("#/groups/bills/letters")
    page.see("That was for the group mail")
    page.click("Redrive with choices")
    page.see("This redrives all pending records of the group bills")
    page.fill("Send to", "shared")
    page.click("Start redrive")
    page.see("cannot be redriven to their own topic")
    page.fill("Send to", "")
    page.fill("Send even if other groups consume the topic (all-groups)", "on")
    page.click("Start redrive")
    page.see("0 pending records")
    assert_eq(b"for mail\nfor bills\nfor bills\n", read("shop/0"))


def token_is_shown():
    return page.js("return document.querySelector('dialog input.mono')?.value")


def check_token():
    visit("#/access/users")
    for gap_ms in GAPS_MS:
        page.click("New token for anna")
        page.fill("Label", f"gap{gap_ms}")
        with page.double_click(page.find("button", "Create token"), gap_ms):
            wait_until(token_is_shown)
        assert token_is_shown()
        page.click("Done")
        page.see(f"token.gap{gap_ms}")


def check_overwrites():
    page.click("New token for anna")
    page.fill("Label", "ci")
    # The other administrator is faster than the console's own check.
    page.js("""const real = fetch;
        window.fetch = async (url, options) => {
          if (options?.method === "POST") {
            window.fetch = real;
            await new Promise((done) => { window.release = done; });
          }
          return real(url, options);
        };""")
    before = boxes("dialog button")
    page.click("Create token")
    wait_until(lambda: page.js("return Boolean(window.release)"))
    write("users", "anna token.ci=theirs-0123456789")
    page.js("release()")
    page.see("already has a token with this label")
    assert_eq(before, boxes("dialog button"))
    theirs = web.another("theirs-0123456789")
    wait_until(lambda: theirs.get("me").status == 200)
    theirs.close()
    page.click("Cancel")

    write("quotas", "user=anna groups=5")
    visit("#/access/quotas")
    page.click("Edit user anna")
    page.fill("Groups", "6")
    write("quotas", "user=anna groups=7")
    page.click("Save quota")
    page.see("The quota has changed meanwhile")
    page.click("Cancel")
    page.click("New quota")
    page.fill("User", "User:anna")
    page.fill("Groups", "1")
    page.click("Save quota")
    page.see("omit the prefix User:")
    page.click("Cancel")
    assert_eq(b"user=anna groups=7\n", read("../cluster/quotas"))

    assert_eq(200, web.post("/subjects/team%2Fuser/versions", {"schema": '"int"'}).status)
    assert_eq(409, web.post("/subjects/team%2Fuser/versions?newSubject=true",
                            {"schema": '"long"'}).status)
    visit("#/schemas")
    page.click("New schema")
    page.fill("Subject", "team/user")
    page.fill("Schema", '"long"')
    page.click("Register")
    page.see("The subject already exists")
    page.click("Cancel")
    assert_eq([1], web.get("/subjects/team%2Fuser/versions").json)


def check_settings():
    make_topic("typed")
    visit("#/topics/typed/settings")
    page.fill("retention.ms", "abc")
    page.click("Save changes")
    page.see("retention.ms must be a number")
    page.fill("retention.ms", "-1")
    page.fill("schema", "team/user")
    page.fill("key.index", "true")
    append("typed/config", b"retention.ms=99999999999\n")
    page.click("Save changes")
    page.see("has been set to 99999999999 meanwhile")
    page.click("Save anyway")
    page.click("Keys")
    page.see("No key with this prefix")
    page.click("Publish")
    page.fill("Key", "k")
    page.fill("Value", "1" * 1200000)
    page.click("Publish")
    error = wait_until(lambda: page.js("return document.querySelector('dialog .bad').textContent"))
    assert "O_APPEND" not in error and "written here" not in error, error
    page.fill("Value", "4711")
    page.click("Publish")
    page.see("4711")
    assert_eq(b"\0\0\0\0\1", read("typed/0")[:5])

    # A restored topic is shown again, and a deleted one has no changes to discard.
    page.click("Settings")
    page.fill("retention.bytes", "1")
    page.js("scrollTo(0, 300)")
    page.click("Delete")
    page.fill("Type typed to confirm", "typed")
    page.click("Delete topic")
    page.see("New topic")
    assert_eq(0, page.js("return scrollY"))
    visit("#/topics/typed")
    page.see("Cannot load this page")
    entry, = web.get("trash").json["topics"]
    assert web.post(f"trash/topics/{entry['entry']}/restore", {}).status < 300
    page.see("4711")


def check_reset():
    make_group("a b")
    put("a b/seek", "jobs earliest\n")
    visit("#/groups/a b/letters")
    page.see("has no dead-letter topic")
    page.click("Reset offsets")
    page.fill("Reset to", "a time")
    page.see("In the time zone")
    page.fill("Time", "2999-01-01T00:00:00")
    page.click("Reset")
    page.see("is in the future")
    page.click("Cancel")
    page.see("Nothing was changed")
    page.click("Cancel")
    assert_eq(0, web.get("consumer-groups/a%20b").json["lag"][0]["committed"])


def stored():
    """Everything that the tab keeps, or None while it loads."""
    return page.js("""return document.querySelector("main h1") && import("./samples.js").then((m) =>
        JSON.stringify([sessionStorage, m.lastSample(), m.lagPoints("a b"),
          m.ratePoints("recordsIn/jobs").filter(([, rate]) => rate !== null)])
        + document.body.textContent)""")


def check_logins():
    wait_until(lambda: "lag/a b/jobs" in stored())
    visit("#/access")
    page.click("Sign out")
    sign_in(ANNA)
    wait_until(lambda: "recordsIn/own" in (stored() or ""))
    assert "jobs" not in stored(), stored()
    visit("#/access/audit")
    page.see("You do not have permission")

    assert_eq(204, web.ask("DELETE", "topics/shop").status)
    assert_eq(["shop"], [entry["name"] for entry in web.get("trash").json["topics"]])
    visit("#/trash")
    page.see("The trash has no topics. Your login may lack the permission")

    # A restricted login reads its own records, and no others.
    visit("#/topics/own?find=mine")
    page.see("1 record found")
    page.js("""for (const name of ["Show", "Stop"])
        [...document.querySelectorAll("button")].find((e) => e.textContent === name).click()""")
    assert_eq("Stopped.", page.js("return document.querySelector('.status p').textContent"))
    visit("#/topics/jobs?find=1")
    page.see("You do not have permission")

    # A revoked login leaves nothing to the next user either.
    visit("#/topics/own")
    page.see("mine")
    write("users", "bob token=bobs-01234567890")
    write("users", "remove anna")
    page.see("Your login is no longer valid")
    assert "mine" not in page.text()
    page.js("window.isOld = true")
    sign_in("bobs-01234567890")
    wait_until(lambda: not page.js("return window.isOld"))
    page.see("You do not have permission")
    assert "mine" not in stored() and json.dumps(ANNA) not in stored(), stored()


if os.geteuid():
    skip("needs root")
with Broker():
    write("users", f"root uid=0 token={ROOT}\nanna token={ANNA}")
    write("acls", "allow User:anna read topic own")
    for name in "jobs", "own":
        make_topic(name)
    append("own/0", b"mine\n")
    make_group("workers")
    with Web("--users", token=ROOT) as web, Browser(web.port) as page:
        page.go("#/trash")
        sign_in(ROOT)
        page.see("Purge all")
        check_redrive()
        check_shared_letters()
        check_token()
        check_overwrites()
        check_settings()
        check_reset()
        check_logins()
