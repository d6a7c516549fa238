#!/usr/bin/env python3
# flags: slow timeout=120
# The console signs in through an OIDC provider with PKCE, and renews its token. It ignores a
# response that it has not asked for.
from logins import set_logins
from t import *
from browser import Browser
from oidc import Provider
from web import Client, Web

if os.geteuid():
    skip("needs root")
allow_log("rejected a token")
provider = Provider()
options = provider.options("oidc.client.id=console", "oidc.client.audience=https://api/?a&b")
with Broker(), Web(*options) as web, Browser(web.port) as page:
    set_logins("open")
    make_topic("orders")
    provider.forged_state = "forged"
    page.go("#/topics")
    page.click("Use single sign-on")
    page.see("This tab did not start the sign-in")
    page.inspect("sign-in")
    assert_eq([], provider.grants)
    assert_eq(["https://api/?a&b"], [query["audience"] for query in provider.codes.values()])

    provider.forged_state, provider.lifetime_s = "", 3
    page.click("Use single sign-on")
    page.see("orders")
    assert_eq(["", "#/topics"], page.js("return [location.search, location.hash]"))
    wait_until(lambda: "refresh_token" in provider.grants, 30, "the token is renewed")
    make_topic("later")
    page.see("later")
    assert_eq(1, provider.grants.count("authorization_code"))

    client = Client(web.port)
    assert_eq("console", client.get("sign-in").json["provider"]["client_id"])
    for grant in {"grant_type": "client_credentials"}, {"refresh_token": "x&grant_type=password"}:
        assert_eq(400, client.post("sign-in", grant).status)
