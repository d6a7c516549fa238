#!/usr/bin/env python3
# flags: slow timeout=240
# An administrator manages users, ACLs and quotas in the console and reads the audit topic. A member
# of one of two teams can use every page, also while a quota throttles them. If PICTURES names a
# directory, the case saves a screenshot of each page there.
import os

from browser import AXE_FILE, Browser
from logins import set_logins
from t import (
    CASE_DIR,
    MNT,
    Broker,
    append,
    assert_eq,
    make_group,
    make_topic,
    put,
    read,
    skip,
    wait_until,
)
from web import Web

ROOT, ANNA = "roots-0123456789", "annas-0123456789"
MARKUP = "<b>x</b> y"
DENIED = "You do not have permission to see this page"
TABS = {"": "Your limits", "/users": "New user", "/acls": "New ACL", "/quotas": "New quota"}


def write(table: str, text: str) -> None:
    with open(f"{MNT}/cluster/{table}", "a", encoding="utf-8") as f:
        f.write(text)


def listing(table: str) -> str:
    return str(read("../cluster/" + table).decode())


def visit(page: Browser, path: str, text: str) -> None:
    page.js("document.querySelector('main').replaceChildren(); location.hash = arguments[0]", path)
    wait_until(lambda: text in page.js("return document.querySelector('main').innerText"), 30, path)


def submit(page: Browser, opener: str, fields: dict[str, str], button: str, result: str) -> None:
    if opener:
        page.click(opener)
    for label, value in fields.items():
        page.fill(label, value)
    page.click(button)
    page.see(result)


def sign_in(page: Browser, token: str) -> None:
    page.go("#/transactions")
    submit(page, "", {"Token or password": token}, "Continue", "Open transactions")


def set_up_teams() -> None:
    make_topic("__topicfs_audit")  # so that the audit topic gets a suffix
    write("users", f"root uid=0 token={ROOT}\nanna groups=2000 token={ANNA}\n")
    for team, gid in (("billing", 2000), ("shipping", 2001)):
        for kind in ("topic", "group", "transactional-id", "subject"):
            write("acls", f"allow Group:{gid} all {kind} {team}.*\n")
            write("acls", f"deny NotGroup:{gid} all {kind} {team}.*\n")
        make_topic(f"{team}.orders")
        append(f"{team}.orders/0", b"first\n")
        make_group(f"{team}.workers")
        put(f"{team}.workers/seek", f"{team}.orders earliest\n")
        os.mkdir(f"{MNT}/transactions/{team}.job")
    write("acls", "deny User:* create cluster\n")
    write("quotas", "user=* partitions=500 producer_byte_rate=10000000\n")


def register_schemas() -> None:
    """The other team's subject references billing.order."""
    reference = {"name": "Order", "subject": "billing.order", "version": 1}
    for subject, body in (
        ("billing.order", {"schema": '{"type":"fixed","name":"Order","size":1}'}),
        ("shipping.order", {"schema": '["null","Order"]', "references": [reference]}),
    ):
        assert_eq(200, web.post(f"/subjects/{subject}/versions", body).status)


def manage_users(page: Browser) -> None:
    visit(page, "#/access/users", "2 of 2 users")
    submit(page, "New user", {"Name": "anna"}, "Create user", "already exists")
    submit(page, "", {"Name": "b ob"}, "Create user", "cannot contain whitespace")
    page.inspect("new-user")
    fields = {"Name": "bob", "Password": 'a "b"', "Groups": "2001, 7", "uid": "1002"}
    submit(page, "", fields, "Create user", "Created user bob")
    submit(page, "Edit bob", {"Groups": "2001"}, "Save changes", "Changed user bob")
    submit(page, "New token for bob", {"Label": "ci"}, "Create token", "Copy the token now")
    bob = web.another(page.js("return arguments[0].value", page.find("field", "Token")))
    page.inspect("token")
    page.click("Done")
    wait_until(lambda: bob.get("me").json.get("name") == "bob")
    page.see("password, token.ci")
    submit(page, "Revoke credentials of bob", {"password": "on"}, "Revoke selected", "Revoked")
    assert "bob uid=1002 gid=1002 groups=2001 credentials=token.ci\n" in listing("users")
    page.click("Remove bob")
    page.click("Cancel")
    assert "bob" in listing("users")
    submit(page, "Remove bob", {}, "Remove user", "2 of 2 users")


def manage_acls(page: Browser) -> None:
    before = listing("acls")
    visit(page, "#/access/acls", "17 of 17 ACLs")
    fields = {"Principal": "User:bob", "Resource type": "group", "Name": "a*", "read": "on"}
    submit(page, "New ACL", fields, "Add ACL", "Omit the '*'")
    page.inspect("new-acl")
    submit(page, "", {"Name": "<b>x y", "Match": "Prefix"}, "Add ACL", "<b>x y*")
    rule = "User:bob read group <b>x y*"
    submit(page, f"Edit allow {rule}", {"Permission": "deny"}, "Save changes", "Changed the ACL")
    added = set(listing("acls").splitlines()) - set(before.splitlines())
    assert_eq({"deny User:bob read group <b>x\\ y*"}, added)
    submit(page, f"Remove deny {rule}", {}, "Remove ACL", "17 of 17 ACLs")
    assert_eq(before, listing("acls"))


def manage_quotas(page: Browser) -> None:
    visit(page, "#/access/quotas", "default user")
    fields = {"User": "*", "Client ID": MARKUP, "Produce rate": "2048"}
    submit(page, "New quota", fields, "Save quota", "2.0 KiB/s")
    name, fields = f"default user, client ID {MARKUP}", {"Produce rate": "", "Consume rate": "7"}
    submit(page, f"Edit {name}", fields, "Save quota", "7 B/s")
    assert "user=* client-id=<b>x</b>\\ y consumer_byte_rate=7\n" in listing("quotas")
    submit(page, f"Remove {name}", {}, "Remove quota", "1 of 1 quotas")


def check_mistakes(page: Browser) -> None:
    visit(page, "#/access/quotas", "default user")
    submit(page, "New quota", {"User": "*", "Groups": "1"}, "Save quota", "already a quota")
    page.click("Cancel")
    write("users", "carl uid=1003 gid=7\n")
    visit(page, "#/access/users", "carl")
    submit(page, "Edit carl", {"gid": ""}, "Save changes", "Changed user carl")
    assert "carl uid=1003 gid=1003 " in listing("users")
    write("users", "remove carl\n")
    visit(page, "#/access/acls", "17 of 17 ACLs")
    write("acls", "allow User:carl read topic x\n")
    submit(page, "Edit allow User:carl read topic x", {"Resource type": "cluster"}, "Save changes",
           "Select at least one operation")
    page.click("Cancel")
    submit(page, "Remove allow User:carl read topic x", {}, "Remove ACL", "17 of 17 ACLs")


def sign_in_after_mistakes(page: Browser) -> None:
    """Each attempt is one request, and the user can start again after Cancel."""
    page.click("Sign out")
    submit(page, "", {"Token or password": "pässwörd€"}, "Continue", "only ASCII characters")
    page.js("""const real = fetch;
        window.loginCnt = 0;
        window.fetch = (url, options) => {
          window.loginCnt += Boolean(options?.headers?.Authorization);
          return real(url, options);
        }""")
    submit(page, "", {"User": "anna"}, "Continue", "Cannot sign in")
    assert_eq([1, "anna"], page.js("return [loginCnt, arguments[0].value]",
                                   page.find("field", "User")))
    page.click("Cancel")
    submit(page, "Sign in", {"Token or password": ANNA}, "Continue", "Your limits")


def refuse_lockout(page: Browser) -> None:
    write("users", "eve\n")
    write("acls", "allow Group:2000 all cluster\n")
    visit(page, "#/access/users", "eve")
    submit(page, "Edit anna", {"Groups": ""}, "Save changes", "Lock yourself out?")
    page.click("Cancel")
    page.see("Nothing was changed")
    page.click("Cancel")
    page.click("Edit eve")
    write("users", "remove eve\n")
    submit(page, "", {"Groups": "7"}, "Save changes", "has been removed or replaced")
    page.click("Cancel")
    rule = "allow User:anna all cluster"
    write("acls", rule + "\nremove allow Group:2000 all cluster\n")
    visit(page, "#/access/acls", "ACLs; showing")
    page.fill("Search ACLs", rule)
    submit(page, "Edit " + rule, {"Principal": "User:bob"}, "Save changes", "Lock yourself out?")
    page.click("Cancel")
    page.see("Nothing was changed")
    page.click("Cancel")
    page.click("Remove " + rule)
    page.see("You will no longer be allowed to change users and ACLs")
    page.click("Remove ACL")
    wait_until(lambda: rule not in listing("acls"))


def inspect_tabs(page: Browser) -> None:
    for path, text in (TABS | {"/audit": "root: acl.change"}).items():
        visit(page, "#/access" + path, text)
        page.inspect("access" + path)


def search_many_rules(page: Browser) -> None:
    write("acls", "".join(f"allow User:u{i} read topic t{i}.*\n" for i in range(10000)))
    visit(page, "#/access/acls", "10,017 of 10,017 ACLs; showing the first 200")
    page.fill("Search ACLs", "T9999 allow")
    page.see("1 of 10,017 ACLs")
    page.see("User:u9999")


def browse_as_member(page: Browser) -> None:
    for path, text in (("", "Recent errors"), ("brokers/1", "Broker 1"), ("topics", "no access")):
        visit(page, "#/" + path, text)
        page.inspect("member/" + path)
    links = page.js("return [...document.querySelectorAll('tbody a')].map((a) => a.textContent)")
    assert_eq(["__topicfs_audit", "billing.orders"], links)
    for kind, name, text in (("groups", "workers", "Members"), ("schemas", "order", "Referenced")):
        visit(page, f"#/{kind}", f"billing.{name}")
        page.miss("shipping")
        visit(page, f"#/{kind}/billing.{name}", text)
        visit(page, f"#/{kind}/shipping.{name}", DENIED)
    visit(page, "#/groups/billing.workers/letters", "No dead letters")
    put("billing.workers/config", "dlq=shipping.orders\n")
    visit(page, "#/topics/billing.orders/consumers", "billing.workers")
    visit(page, "#/groups/billing.workers/letters", "Cannot show the dead letters")
    visit(page, "#/topics/billing.orders/settings", "retention.ms")
    for path in ("topics/shipping.orders", "access/users", "access/quotas", "access/audit"):
        visit(page, "#/" + path, DENIED)
        page.inspect("member/" + path)
    visit(page, "#/access", "500")
    page.inspect("member/access")


def follow_while_throttled(page: Browser) -> None:
    visit(page, "#/topics/billing.orders", "first")
    write("quotas", "user=anna consumer_byte_rate=1\n")
    anna = web.another(ANNA)
    wait_until(lambda: anna.get("topics/billing.orders/messages?max_messages=1").status == 429)
    anna.close()
    page.click("Follow live")
    page.see("is over its quota consumer_byte_rate")
    append("billing.orders/0", b"second\n")
    write("quotas", "remove user=anna\n")
    page.see("second")
    page.see("; live")


def browse_with_one_connection(page: Browser) -> None:
    """The overview sends several requests at once, and all but one get 429."""
    visit(page, "#/access", "Your limits")
    write("quotas", "user=anna connections=1\n")
    page.see("Connections")
    visit(page, "#/", "Recent errors")


if os.geteuid() or not os.path.exists(os.environ["SOURCE"] + AXE_FILE):
    skip("needs root and axe-core, which make check-mount fetches")
os.umask(0o022)
os.chmod(CASE_DIR, 0o755)
with Broker("--set", "mount.kernel.permissions=false"):
    set_logins("open")
    set_up_teams()
    with Web("--users", token=ROOT) as web:
        register_schemas()
        with Browser(web.port, size=(375, 800), is_dark=True) as phone:
            sign_in(phone, ROOT)
            manage_acls(phone)
            inspect_tabs(phone)
        with Browser(web.port) as desktop:
            sign_in(desktop, ROOT)
            manage_users(desktop)
            manage_quotas(desktop)
            check_mistakes(desktop)
            inspect_tabs(desktop)
            desktop.see("The topic __topicfs_audit-")
            submit(desktop, "", {"Filter": 'value.action = "quota.change"'}, "Show", "found in")
            search_many_rules(desktop)
            visit(desktop, "#/access", "Your limits")
            sign_in_after_mistakes(desktop)
            refuse_lockout(desktop)
            browse_as_member(desktop)
            follow_while_throttled(desktop)
            browse_with_one_connection(desktop)
