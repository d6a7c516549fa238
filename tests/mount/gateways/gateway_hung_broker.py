#!/usr/bin/env python3
# flags: slow
# /livez fails while the broker hangs, through the mount and through the socket. Repeated probes
# leave no threads behind.
from three import *
from web import Web, refused

cluster = Cluster(nodes=(1,), listed=(1,))
node = cluster[1]
with (cluster, Web(mount=node.mnt) as on_mount, Web("--data", node.data, mount=None) as on_socket):
    gateways = on_mount, on_socket
    assert_eq([200, 200], [web.get("/livez").status for web in gateways])
    pid = node.pid
    os.kill(pid, signal.SIGSTOP)
    try:
        for web in gateways:
            wait_until(lambda: web.get("/livez").status == 503, 30, "the hang is detected")
            threads = len(os.listdir(f"/proc/{web.process.pid}/task"))
            for _ in range(30):
                refused(503, web.get("/livez"), "has not responded")
            assert len(os.listdir(f"/proc/{web.process.pid}/task")) <= threads
    finally:
        os.kill(pid, signal.SIGCONT)
    for web in gateways:
        wait_until(lambda: web.get("/livez").status == 200, 30, "the broker is alive again")
