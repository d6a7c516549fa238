#!/usr/bin/env python3
# flags: slow alone timeout=120
"""A gateway or a broker that stops or reloads finishes its requests. No outcome is unknown, and no
fsync() fails."""

import contextlib
import http.client
import os
import pathlib
import ssl

from t import CASE_DIR, Child, assert_eq, wait_until
from thin import CA_FILE, Gateway, ThinMount, token_file
from three import Cluster

APPEND = os.O_WRONLY | os.O_APPEND
STOP = pathlib.Path(CASE_DIR, "stop")


def write(flags):
    fd, cnt = os.open(mount.path(f"topics/t{flags}/0"), APPEND | flags), 0
    while not STOP.exists():
        os.write(fd, b"%d" % cnt)
        os.write(fd, b".\n")
        cnt += 1
    os.fsync(fd)
    return cnt


def post(topic):
    """Publishes until the gateway has gone, and returns the number of acknowledged records."""
    headers = {"Authorization": "Bearer " + pathlib.Path(token_file()).read_text().strip(),
               "Content-Type": "application/json"}
    client = http.client.HTTPSConnection(gateways[0].address,
                                         context=ssl.create_default_context(cafile=CA_FILE))
    cnt = 0
    with contextlib.suppress(OSError):
        while True:
            client.request("POST", f"/api/v1/topics/{topic}/messages", b'{"value":"%d"}' % cnt,
                           headers)
            response = client.getresponse()
            assert response.status < 300, response.read()
            response.read()
            cnt += 1
    return cnt


def await_progress(*topics):
    for name in topics:
        path = cluster[3].path(f"topics/{name}/0")
        size = os.path.getsize(path)
        wait_until(lambda path=path, size=size: os.path.getsize(path) > size + 20, 30, name)


with Cluster() as cluster, contextlib.ExitStack() as stack:
    gateways = [stack.enter_context(Gateway(data=cluster[n].data)) for n in (1, 2)]
    written = "t0", f"t{os.O_SYNC}"
    posted = "p1", "p2", "p3"
    for topic in *written, *posted, "idle":
        os.mkdir(cluster[1].path("topics/" + topic))
        cluster.wait_in_sync(topic)
    with ThinMount("thin", ",".join(gateway.url for gateway in gateways)) as mount:
        writers = [Child(write, flags) for flags in (0, os.O_SYNC)]
        posters = [Child(post, topic) for topic in posted]
        idle = os.open(mount.path("topics/idle/0"), APPEND)
        os.write(idle, b"unsynced\nha")
        await_progress(*written, *posted)
        for node in cluster:
            node.reload()
            await_progress(*written, *posted)
        gateways[0].stop()
        gateways[0].start()
        for restart in gateways[1].stop, gateways[1].start, cluster[1].restart, cluster[2].restart:
            for topic in *written, "idle":
                cluster.wait_in_sync(topic)
            await_progress(*written)
            os.write(idle, b"lf\nha")
            restart()
        STOP.touch()
        os.write(idle, b"lf\n")
        os.fsync(idle)
        os.close(idle)
        assert_eq(b"unsynced\n" + b"half\n" * 5, mount.read("topics/idle/0"))
        for topic, writer in zip(written, writers, strict=True):
            wanted = b"".join(b"%d.\n" % n for n in range(writer.result(60)))
            assert_eq(wanted, mount.read(f"topics/{topic}/0"))
        for topic, poster in zip(posted, posters, strict=True):
            assert_eq(poster.result(60), len(mount.read(f"topics/{topic}/0").split()))
