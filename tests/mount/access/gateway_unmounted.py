#!/usr/bin/env python3
# While the broker is stopped, a gateway on its mount returns 503, even if the user may not enter
# the underlying directory. A real denial is still 403.
import os

from logins import set_logins
from t import CASE_DIR, MNT, Broker, assert_eq, make_topic, skip, topic
from web import Web, refused

if os.geteuid():
    skip("needs root")
os.chmod(CASE_DIR, 0o755)
os.chmod(MNT, 0o750)
with open("tokens", "w", encoding="utf-8") as tokens:
    tokens.write("annas-token 1001:1001\n")
with Broker() as broker, Web("--mount", MNT, "--tokens", "tokens", token="annas-token",
                             mount=None) as web:
    set_logins("open")
    for name, mode in ("open", 0o777), ("closed", 0o700):
        make_topic(name)
        os.chmod(topic(name), mode)
    assert_eq(201, web.post("topics/open/messages", {"value": "x"}).status)
    broker.stop()
    refused(503, web.post("topics/open/messages", {"value": "x"}), "not mounted")
    refused(503, web.post("topics", {"name": "new"}), "not mounted")
    refused(503, web.ask("DELETE", "topics/open"), "not mounted")
    for path in "topics", "topics/open", "topics/open/messages", "consumer-groups", "acls":
        refused(503, web.get(path), "not mounted")
    broker.start()
    assert_eq(201, web.post("topics/open/messages", {"value": "x"}).status)
    refused(403, web.post("topics/closed/messages", {"value": "x"}))
