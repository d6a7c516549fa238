#!/usr/bin/env python3
# flags: slow timeout=120
# In a cluster, an HTTP producer can resume at any gateway and ships each byte exactly once, even if
# the partition leader or the owner of the producers crashes.
import http.client
import random

from three import *
from web import *

SOURCE = b"".join(b"%d %s\n" % (i, b"#" * (i * i % 300)) for i in range(6000))
PRODUCER = "topics/t/producers/a.log"


def ship(pos, end):
    """After a failure, sends the same data to the next gateway."""
    chance, number = random.Random(1), 0
    while pos < end:
        number = number % len(NODES) + 1
        client = Client(ports[number])
        with contextlib.suppress(OSError, http.client.HTTPException):
            while pos < end:
                answer = client.ask("PATCH", PRODUCER, SOURCE[pos:pos + chance.randrange(1, 6000)],
                                    {"Upload-Offset": str(pos)}, False)
                if answer.status != 200:
                    assert answer.status in (503, 504), f"{answer!r}"
                    break
                pos = answer.json["size"]
        pause()


def leader(name):
    parts = cluster[1].read("cluster/partitions").decode()
    return int(re.search(rf"topic={name} partition=0 leader=(\d+)", parts)[1])


def size():
    return os.stat(cluster[1].path(PRODUCER)).st_size


with Cluster() as cluster:
    webs = [Web(mount=cluster[number].mnt) for number in NODES]
    ports = {number: web.port for number, web in zip(NODES, webs)}
    os.mkdir(cluster[1].path("topics/t"))
    cluster.wait_in_sync("t")
    for role, end in ("t", len(SOURCE) // 2), ("__transaction_state", len(SOURCE)):
        begin = size()
        with Child(lambda begin=begin, end=end: ship(begin, end)) as writer:
            wait_until(lambda begin=begin: size() > begin + 100000, 20)
            victim = cluster[leader(role)]
            victim.kill()
            victim.start()
            victim.wait_ready()
            cluster.wait_in_sync("t")
            writer.result(40)
    assert_eq([len(SOURCE)] * 3, [web.get(PRODUCER).json["size"] for web in webs])
    assert SOURCE == cluster[1].read("topics/t/0")
    for web in webs:
        web.stop()
