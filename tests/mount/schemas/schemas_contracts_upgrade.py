#!/usr/bin/env python3
# While a broker or a client-only mount runs release 0.2.0, metadata and rules are rejected and
# never dropped. A lookup with them finds a version that 0.2.0 has stored. After the upgrade, a link
# adds them to the version that it imported under 0.2.0.
from registry_source import Registry, avro
from sites import *
from web import Web

OLD = release("fc7f0ee8")
SENT = {"schema": avro("Order"), "metadata": {"properties": {"owner": "me"}}}
registry = Registry({"imported": [SENT | {"id": 7, "schema": avro("Imported")}]})


def upgrade(node):
    node.stop()
    node.argv[0] = TOPICFS
    node.start()
    node.wait_ready()


def check_rejected(node, regex):
    with Web(mount=node.mnt) as web:
        answer = web.post("/subjects/new/versions", SENT)
        assert answer.status >= 500 and re.search(regex, answer.json["message"]), answer
        assert_eq(200, web.post("/subjects/plain/versions", {"schema": avro("Plain")}).status)


b = Site("b", 3, gateways=False)
mount = Mount("client", [node.port for node in b])
one, two, three = b
for each in (*b, mount):
    each.argv[0] = OLD
with Site("a") as a, b, mount:
    a.create("t")
    link = b.link(a, "topics=t", registry.setting)
    wait_until(lambda: os.path.exists(one.path("schemas/imported/1")))
    with Web(mount=one.mnt, binary=OLD) as web:
        assert_eq({"id": 8}, web.post("/subjects/old/versions", SENT).json)
    check_rejected(one, "older than this gateway")
    upgrade(one)
    upgrade(two)
    b.controller()
    check_rejected(one, "finalized upgrade")
    upgrade(three)
    link.wait(lambda: "client-only mount" in link.head()["reason"], "the link reports the mount")
    check_rejected(one, "upgrade")
    upgrade(mount)

    link.wait(lambda: b'"owner":"me"' in mount.read("schemas/imported/1.contract"), "it is amended")
    with Web(mount=one.mnt) as web:
        assert_eq(8, web.post("/subjects/old", SENT).json["id"])
        assert_eq(SENT["metadata"], web.post("/subjects/new/versions", SENT).json["metadata"])
    with Web(mount=one.mnt, binary=OLD) as web:
        assert_eq(SENT["schema"], web.get("/subjects/new/versions/1").json["schema"])
