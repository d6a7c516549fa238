#!/usr/bin/env python3
# flags: slow timeout=120
# Resumable producers ship each byte exactly once while their coordinators are spread over the
# brokers and one of them crashes, on a client-only mount and over HTTP. A broker that is rescued
# from that cluster still has their positions.
import http.client
import random

from three import *
from openmetrics import read_metrics
from web import *

TOPICS = [f"t{i}" for i in range(9)]
SHARDS = "__topicfs_producers"
LINE = 12
END = CASE_DIR + "/end"


def text(pos, size):
    """A range of an endless source of numbered lines."""
    first = pos // LINE
    lines = b"".join(b"%011d\n" % n for n in range(first, first + size // LINE + 2))
    return lines[pos % LINE:][:size]


def producer(name):
    return f"topics/{name}/producers/a"


def append_to_files(names):
    """The files stay open, and no write may fail."""
    chance = random.Random(1)
    fds = [os.open(client.path(producer(name)), os.O_WRONLY | os.O_APPEND) for name in names]
    pos = 0
    while not os.path.exists(END):
        data = text(pos, chance.randrange(1, 200))
        for fd in fds:
            assert_eq(len(data), os.write(fd, data))
        pos += len(data)
    for fd in fds:
        assert_eq(pos, os.fstat(fd).st_size)


def patch_over_http(names):
    """After a failure, sends the same position to the next gateway."""
    chance, number = random.Random(2), 0
    positions = dict.fromkeys(names, 0)
    while not os.path.exists(END):
        number += 1
        gateway = Client(webs[number % len(webs)].port)
        with contextlib.suppress(OSError, http.client.HTTPException):
            for name, pos in positions.items():
                data = text(pos, chance.randrange(1, 200))
                answer = gateway.ask("PATCH", producer(name), data, {"Upload-Offset": str(pos)},
                                     False)
                assert answer.status in (200, 503, 504), f"{answer!r}"
                if answer.status == 200:
                    assert answer.json["size"] >= pos + len(data), f"{answer!r}"
                    positions[name] += len(data)
        gateway.close()


def sizes(node):
    return [os.stat(node.path(producer(name))).st_size for name in TOPICS]


def await_progress():
    before = sizes(client)
    wait_until(lambda: all(now > then + 1000 for now, then in zip(sizes(client), before)), 30,
               "every producer makes progress")


def shares():
    return [read_metrics(node.mnt)[0]["topicfs_producers_coordinated"] for node in cluster]


def check(node, expected):
    assert_eq(expected, sizes(node))
    for name, size in zip(TOPICS, expected):
        assert text(0, size - size % LINE) == node.read(f"topics/{name}/0"), name
        assert_eq(["a", "idle"], sorted(os.listdir(node.path(f"topics/{name}/producers"))))
        assert_eq(4, os.stat(node.path(f"topics/{name}/producers/idle")).st_size)


def check_rescued(node, expected):
    run(TOPICFS, "verify", node.data, cwd="/")
    assert SHARDS.encode() in run(TOPICFS, "dump", node.data, cwd="/")
    run(TOPICFS, "rescue", node.data, "--yes", cwd="/")
    node.argv = node.argv[:6]  # without the options of the cluster
    node.start()
    node.wait_ready()
    check(node, expected)
    for name, size in zip(TOPICS, expected):
        node.append(producer(name), text(size, 100))
    node.kill()
    node.start()
    node.wait_ready()
    check(node, [size + 100 for size in expected])


with Cluster() as cluster:
    with Mount("client", [each.port for each in cluster]) as client:
        webs = [Web(mount=each.mnt) for each in cluster]
        for topic_name in TOPICS:
            os.mkdir(client.path(f"topics/{topic_name}"))
            client.append(f"topics/{topic_name}/producers/idle", b"idle")
        cluster.converge()
        with Child(append_to_files, TOPICS[:5]) as files, Child(patch_over_http, TOPICS[5:]) as web:
            await_progress()
            assert_eq([0, 0, 2 * len(TOPICS)], sorted(shares()))
            client.append("cluster/control", b"spread\n")
            wait_until(lambda: sorted(found := shares())[1] and sum(found) == 2 * len(TOPICS), 30,
                       "several brokers coordinate producers")
            await_progress()
            victim = max(zip(shares(), NODES))[1]
            cluster[victim].kill()
            await_progress()
            cluster[victim].start()
            cluster[victim].wait_ready()
            cluster.wait_in_sync(SHARDS)
            await_progress()
            open(END, "wb").close()
            files.result(30)
            web.result(30)
        final = sizes(client)
        for topic_name in TOPICS:
            cluster.wait_in_sync(topic_name)
        for each in (*cluster, client):
            check(each, final)
        for each in webs:
            assert_eq(final, [each.get(producer(name)).json["size"] for name in TOPICS])
            each.stop()
    cluster.converge(SHARDS)
    for each in cluster:
        each.stop()
    check_rescued(cluster[1], final)
