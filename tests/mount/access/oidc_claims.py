#!/usr/bin/env python3
# Required claims keep strangers out. Mappings and the fallback claim name the tokens of services,
# and never give two identities the same user.
import os
import re
import subprocess

from clients import Kafka
from kafka_wire import Connection
from logins import list_users, write_users
from oidc import Provider, log_in
from t import MNT, TOPICFS, Broker, assert_eq, skip
from web import Web, refused

OPEN = "every account of the OIDC provider"
POD = "system:serviceaccount:"


def accepted(web: Web, name: str, subject: str, **claims: object) -> None:
    answer = web.another(provider.token(subject, **claims)).get("me")
    assert_eq(200, answer.status, repr(answer))
    assert any(line.startswith(f"{name} uid={answer.json['uid']} ") for line in list_users()), name


def rejected(web: Web, reason: str, subject: str, **claims: object) -> None:
    refused(401, web.another(provider.token(subject, **claims)).get("me"), reason)


def check_required() -> None:
    options = provider.options(
        "oidc.required.claim=groups=CN=staff,O=Big Shop", "oidc.required.claim=scope=read",
        "oidc.required.claim = groups = billing", "oidc.required.claim=shop.example.level=7",
        admits_anyone=False)
    good = {"groups": ["x", "billing"], "scope": "openid read", "shop.example": {"level": 7}}
    with Web(*options) as web, Kafka(*options) as kafka:
        for claim, wrong in (("groups", ["billing2", {}]), ("groups", "not billing"),
                             ("groups", []), ("scope", "reader"), ("scope", None)):
            rejected(web, f'"{claim}" has no accepted value', "stranger", **good | {claim: wrong})
        rejected(web, 'level" is missing', "stranger", **good | {"shop.example": 7})
        assert "oidc.required.claim" in log_in(Connection(kafka.port), provider.token("stranger"))
        assert_eq([], list_users())
        accepted(web, "anna", "anna", **good)
        accepted(web, "bob", "bob", **good | {"groups": "CN=staff,O=Big Shop"})
    with Web(*provider.options("oidc.create.users=false", admits_anyone=False)) as web:
        refused(401, web.another(provider.token("stranger")).get("me"))


def check_email() -> None:
    with Web(*provider.options("oidc.user.claim=email", "oidc.fallback.claim=sub")) as web:
        for value in False, "false", None, 1, "", "yes", [True]:
            rejected(web, "not verified", "s", email="a@b.c", email_verified=value)
        for value in True, "true":
            accepted(web, "a@b.c", "s", email="a@b.c", email_verified=value)
        accepted(web, "app.s", "s")
        rejected(web, "email_verified is missing", "s", email="a@b.c")


def check_mappings() -> None:
    write_users("admin uid=0")
    mappings = (f"{POD}*:* -> k8s.*-*", "*@a.com -> sso.*", "*@b.com -> sso.b.*",
                "boss@a.com -> admin", "x*t -> ro*t")
    with Web(*provider.options(*("oidc.user.mapping=" + each for each in mappings))) as web:
        accepted(web, "k8s.shop-cart-v2", POD + "shop:cart-v2")
        rejected(web, "another identity", POD + "shop-cart:v2")
        accepted(web, "sso.anna", "anna@a.com")
        accepted(web, "sso.b.anna", "anna@b.com")
        rejected(web, "another identity", "b.anna@a.com")
        for subject in "anna", "anna@a.com.org", "@a.com", POD + "shop:":
            rejected(web, "no mapping matches", subject)
        for length in 252, 253, 5000:
            rejected(web, "1 to 255 bytes", "a" * length + "@a.com")
        rejected(web, "whitespace", "a uid=0@a.com")
        for subject in "boss@a.com", "xot":
            rejected(web, "no token can log in", subject)


def check_services() -> None:
    options = provider.options("oidc.user.claim=username", "oidc.user.prefix=p.",
                               "oidc.fallback.claim=azp", "oidc.audience.claim=client_id",
                               "oidc.client.id=console", "oidc.client.audience=https://api/")
    client = {"aud": None, "client_id": "topicfs", "azp": "cart"}
    with Web(*options) as web:
        rejected(web, "not in oidc.audience", "cart", azp="cart")
        for subject, more in ("cart", {}), ("cart@clients", {}), ("5f", {"oid": "5f"}):
            accepted(web, "p.app.cart", subject, **client, **more)
        rejected(web, "names the token's client", "carter", **client, oid="5f")
        accepted(web, "p.cart", "s", **client, username="cart")
        rejected(web, "another identity", "s", **client, username="app.cart")
        assert_eq("https://api/", web.get("sign-in").json["provider"]["audience"])


def check_errors() -> None:
    for text, message in (
            ("oidc.required.claim=groups=", "line 4: expected oidc.required.claim=CLAIM=VALUE"),
            ("", OPEN), ("oidc.required.claim=email_verified=true", OPEN),
            ("oidc.allow.any.account=yes", "must be true or false"),
            ("oidc.user.mapping=RULE:a/b/", "expected a mapping"),
            ("oidc.user.mapping=*@* -> a.*", "the same number"),
            ("oidc.user.mapping=*:* -> a.**", "needs a separator"),
            ("oidc.user.mapping=*@a.com -> *", "can yield an existing user"),
            ("oidc.user.mapping=*@a -> a.*\noidc.user.mapping=*@b -> a.*", "would share users"),
            ("oidc.fallback.mapping=a -> b", "requires oidc.fallback.claim")):
        done = subprocess.run([TOPICFS, "http", "--mount", MNT, "--listen", "127.0.0.1:0",
                               *provider.options(text, admits_anyone=False)],
                              stderr=subprocess.PIPE, text=True, timeout=20, check=False)
        assert done.returncode == 1 and re.search(message, done.stderr), done


if os.geteuid():
    skip("needs root")
provider = Provider()
with Broker():
    check_required()
    check_email()
    check_mappings()
    check_services()
    check_errors()
