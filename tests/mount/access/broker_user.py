#!/usr/bin/env python3
# Neither a client without a login nor an OIDC token gets the broker's user's access to files.
from oidc import Provider
from t import *
from web import Web, refused

if os.geteuid():
    skip("only root can run a broker as another user")


def change(config):
    return web.ask("PATCH", "links/l", {"config": config})


with Broker(), Web() as web:
    for name in "schema.registry.user.info.file", "sasl.password.file", "ssl.key.location":
        refused(403, web.post("links", {"name": "l", "config": {name: "/secret"}}), name)
    assert_eq(201, web.post("links", {"name": "l", "config": {"topics": "t"}}).status)
    run("echo sasl.password.file=/secret > ../links/l/config")
    refused(403, change({"bootstrap.servers": "127.0.0.1:1"}), "bootstrap.servers")
    assert_eq("/secret", change({"byte.rate": 5}).json["config"]["sasl.password.file"])
    run("printf '%s\\n' sasl.password.file= ssl.key.location=/key > ../links/l/config")
    refused(403, change({"bootstrap.servers": "127.0.0.1:1"}), "bootstrap.servers")

home = CASE_DIR + "/home"
os.mkdir(home)
os.chown(home, 1500, 1500)
with (open(LOG, "ab") as log, Provider() as provider,
      subprocess.Popen([TOPICFS, "broker", "--data", home, "--set", "journal.bytes=0"], user=1500,
                       stderr=log) as broker):
    try:
        wait_until(lambda: not run(TOPICFS, "file", home, "write", "cluster/users", status=None,
                                   stdin=b"service uid=1500\n", cwd="/")[0], READY_S)
        with Web("--data", home, *provider.options(), mount=None) as web:
            wait_until(lambda: web.another(provider.token("anna")).get("me").status == 200)
            refused(401, web.another(provider.token("service")).get("me"), "uid 1500")
    finally:
        broker.terminate()
