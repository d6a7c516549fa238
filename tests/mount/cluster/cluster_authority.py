#!/usr/bin/env python3
# flags: slow timeout=120
# health reports the authorities and chains of brokers and client-only mounts. The procedure in
# tls.md replaces the authority, and a node can connect after each of its steps.
from health import await_clear, await_problem
from three import *

OLD, NEW, LIVE = (f"{CASE_DIR}/{name}" for name in ("old", "new", "live"))
ENCODED = LIVE.replace(" ", "%20")
IDS = [f"{name}@127.0.0.1" for name in (*NODES, "web")]


def shell(script):
    run("sh", "-ec", script, cwd=CASE_DIR)


def step(script, *, restarted):
    """Waits until all nodes use the files, and then forces new connections."""
    before = [node.said().count("new connections use it") for node in nodes]
    shell(script)
    wait_until(lambda: all(node.said().count("new connections use it") > cnt
                           for node, cnt in zip(nodes, before, strict=True)), 20)
    restarted.stop()
    restarted.start()
    restarted.wait_ready()
    cluster.wait_in_sync("t")
    web.append("topics/t/0", b"x\n")


run(TOPICFS, "cert", "--uids", "all", OLD, *IDS, cwd="/")
# The same authority, with five days left.
shell("openssl x509 -in old/ca.pem -signkey old/ca.key -days 5 -out short.pem;"
      "cp -r old live; cp short.pem live/ca.pem; cat short.pem >>live/web.pem")
allow_log("dropped the connection|waiting for a controller")
with (Cluster("--certs", LIVE) as cluster,
      Mount("web", [node.port for node in cluster], "--certs", LIVE, "--name", "web") as web):
    nodes = *cluster, web
    os.mkdir(cluster[1].path("topics/t"))
    await_problem("authority-expiring", f"brokers/1:{ENCODED}/ca.pem", mount=cluster[1].mnt)
    await_problem("authority-expiring", f"mounts/web:{ENCODED}/ca.pem", mount=web.mnt)
    await_problem("authority-expiring", f"mounts/web:{ENCODED}/web.pem#2", "intermediate",
                  web.mnt)

    run(TOPICFS, "cert", "--uids", "all", NEW, *IDS, cwd="/")
    step("cat new/ca.pem >>live/ca.pem", restarted=cluster[1])
    # One broker has a certificate of the new authority, and the others still have the old ones.
    step("cp new/2.* live; touch live/ca.pem", restarted=cluster[2])
    shell("cp new/[13].* new/web.* live")
    step("cp new/ca.pem live/ca.pem", restarted=cluster[3])
    for node in nodes:
        await_clear("authority-expiring", mount=node.mnt)
    assert_eq(b"x\n" * 3, cluster[1].read("topics/t/0"))

    shell("openssl x509 -in old/ca.pem -signkey old/ca.key -days 0 >>live/ca.pem")
    await_problem("authority-expired", f"brokers/1:{ENCODED}/ca.pem#2", mount=cluster[1].mnt)
    shell("cp new/ca.pem live/ca.pem")
    await_clear("authority-expired", mount=cluster[1].mnt)
